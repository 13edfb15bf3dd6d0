/**
 * Ends every run of mocha with its slowest files, the tests that were skipped and those that passed only on a retry. It listens in
 * the main process, so it works with every reporter and with --parallel.
 *
 * `.ci/run` sets TEST_TOTALS_FILE. Such tests then count as failed unless `test-exceptions.cjs` lists them, and the file gets a line
 * `PASSED FAILED SKIPPED` followed by the failures. It appears only if the run reached its end.
 */
const { writeFileSync } = require('node:fs');
const { join, relative, sep } = require('node:path');
const { skips, quarantine } = require('./test-exceptions.cjs');

const ROOT = join(__dirname, '..');
const ERROR_LINES_MAX = 12;
const SLOWEST_FILES = 20;
/** The only conformance check of our own HTTP/2 server. No entry of the list can excuse it on Linux. */
const H2SPEC_FILE = 'test/process/etcd/h2spec.slow.ts';

const outcomes = { passed: 0, failed: [], skipped: [], retried: [] };
/** The time that the tests and hooks of each file took, in milliseconds. */
const durations = new Map();
let totalsFile;

/** `this` is the runner. */
exports.mochaGlobalSetup = function () {
  totalsFile = process.env.TEST_TOTALS_FILE;
  // A test that starts mocha must not write the totals of this run.
  Reflect.deleteProperty(process.env, 'TEST_TOTALS_FILE');
  let firstError;
  this.on('retry', (_test, error) => {
    firstError = error;
  });
  for (const event of ['retry', 'test end', 'hook end']) this.on(event, addDuration);
  this.on('pass', (test) => {
    if (test.currentRetry() === 0) outcomes.passed += 1;
    else outcomes.retried.push(outcomeOf(test, excerpt(firstError)));
  });
  this.on('fail', (test, error) => outcomes.failed.push(outcomeOf(test, excerpt(error))));
  this.on('pending', (test) => outcomes.skipped.push(outcomeOf(test, test.err?.message ?? 'no reason given')));
};

exports.mochaGlobalTeardown = () => {
  printSlowest();
  printList('skipped', outcomes.skipped);
  printList('passed only on a retry', outcomes.retried);
  if (totalsFile !== undefined) writeTotals();
};

function outcomeOf(test, detail) {
  return { file: sourceOf(test.file ?? ROOT), title: test.fullTitle(), detail };
}

function sourceOf(compiled) {
  return relative(ROOT, compiled)
    .replaceAll(sep, '/')
    .replace(/^dist\/(.*)\.js$/, '$1.ts');
}

/** Root hooks belong to no file. */
function addDuration({ file, duration }) {
  if (file) durations.set(file, (durations.get(file) ?? 0) + (duration ?? 0));
}

function printSlowest() {
  if (durations.size < 2) return;
  const slowest = [...durations].sort(([, a], [, b]) => b - a).slice(0, SLOWEST_FILES);
  console.log(`  the ${slowest.length} slowest files:\n`);
  for (const [file, ms] of slowest) console.log(`  ${(ms / 1000).toFixed(1).padStart(7)} s  ${sourceOf(file)}`);
  console.log();
}

function excerpt(error) {
  return String(error?.stack ?? error)
    .split('\n')
    .slice(0, ERROR_LINES_MAX)
    .join('\n');
}

/** Tests of one file with the same reason share a heading. */
function printList(what, tests) {
  if (tests.length === 0) return;
  const groups = new Map();
  for (const { file, title, detail } of tests) {
    const heading = `${file}: ${detail}`;
    groups.set(heading, [...(groups.get(heading) ?? []), `- ${title}`]);
  }
  console.log(`  ${tests.length} ${what}:\n`);
  for (const [heading, titles] of groups) console.log(`${indent(`${heading}\n${indent(titles.join('\n'))}`)}\n`);
}

function writeTotals() {
  const { passed, failed, skipped, retried } = outcomes;
  const forbidden = skipped.filter((test) => !maySkip(test));
  const flaky = retried.filter((test) => !quarantine.some((entry) => entry.suspectedCause && covers(entry, test)));
  const failures = [
    ...failed.map((test) => describe(test, 'failed')),
    ...forbidden.map((test) => describe(test, 'was skipped, which .ci/test-exceptions.cjs does not allow here')),
    ...flaky.map((test) => describe(test, 'passed only on a retry, and is not in quarantine')),
  ];
  const totals = [passed + retried.length - flaky.length, failures.length, skipped.length - forbidden.length];
  writeFileSync(totalsFile, [totals.join(' '), ...failures, ''].join('\n'));
}

function maySkip(test) {
  if (process.platform === 'linux' && test.file === H2SPEC_FILE) return false;
  return skips.some((entry) => entry.when && entry.reason && covers(entry, test));
}

function covers(entry, test) {
  return entry.file === test.file && test.title.includes(entry.title ?? '');
}

function describe({ file, title, detail }, verdict) {
  return `${file}: "${title}" ${verdict}:\n${indent(detail)}`;
}

function indent(text) {
  return text.replace(/^/gm, '    ');
}
