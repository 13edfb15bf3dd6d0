/** Runs the examples and tests of each release against the current package. Exit code 0: passed, 1: failed, 2: could not run. */
import { parseArgs } from 'node:util';
import { fileFailure } from '../../runner/messages.js';
import { Report } from '../../runner/report.js';
import { RELEASES, releasesUnderTest } from '../releases.js';
import { ACCEPTED_DIFFERENCES } from './accepted-differences.js';
import { runTests } from './run.js';
import { findCovers, type ReleasedTest, selectTests } from './select.js';

const USAGE = `usage: npm run behaviour -- [FILTER...] [OPTION...]

A filter is any part of VERSION/PATH, such as 0.3.0, actors or 0.3.0/test/sim/actors/actors.test.ts.

  --all   also runs the files whose tests are all in a newer file
  --list  prints the qualifying files, and runs nothing

With SAMPLE_SEED=N, only the latest release and one older one run, as in the gate.`;

async function main(): Promise<number> {
  const { values, positionals: filters } = parseArgs({
    allowPositionals: true,
    options: { all: { type: 'boolean' }, list: { type: 'boolean' }, help: { type: 'boolean', short: 'h' } },
  });
  if (values.help) {
    console.log(USAGE);
    return 0;
  }
  const releases = releasesUnderTest().reverse();
  const versions = releases.map(([version]) => version);
  const qualifying = releases.flatMap(([version, commit]) => selectTests(version, commit));
  const matching = applyFilters(qualifying, filters);
  const covers = findCovers(matching);
  if (values.list) {
    for (const { id } of matching) console.log(covers.has(id) ? `${id}: covered by ${covers.get(id)}` : id);
    return 0;
  }

  const report = new Report(process.env.CI_STEP_DIR);
  const differing = new Set(ACCEPTED_DIFFERENCES.flatMap(({ tests }) => tests.map(({ file }) => file)));
  const omittedVersions = Object.keys(RELEASES).filter((version) => !versions.includes(version));
  for (const file of differing) {
    if (omittedVersions.some((version) => file.startsWith(`${version}/`))) continue;
    if (qualifying.some(({ id }) => id === file)) continue;
    report.add(fileFailure(file, 'accepted-differences.ts lists this file, but it is not selected'));
  }
  const tests = matching.filter(({ id }) => values.all || !covers.has(id) || differing.has(id));
  console.log(`Releases under test: ${versions.join(', ')}`);
  console.log(
    `Running ${tests.length} files. Newer files cover ${matching.length - tests.length} more, which --all runs.`,
  );
  await runTests(tests, report);
  return report.finish() ? 0 : 1;
}

function applyFilters(tests: ReleasedTest[], filters: readonly string[]): ReleasedTest[] {
  if (filters.length === 0) return tests;
  const unused = filters.find((filter) => !tests.some(({ id }) => id.includes(filter)));
  if (unused !== undefined) throw new Error(`no qualifying file matches "${unused}"`);
  return tests.filter(({ id }) => filters.some((filter) => id.includes(filter)));
}

// Exiting removes the copies of the releases.
for (const signal of ['SIGINT', 'SIGTERM']) process.on(signal, () => process.exit(130));

try {
  process.exitCode = await main();
} catch (error) {
  console.error(`behaviour: ${error instanceof Error ? error.message : String(error)}\n${USAGE}`);
  process.exitCode = 2;
}
