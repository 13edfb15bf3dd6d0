// Fails when the build in `dist` lacks something that a release offered, breaks its mocks or changes its defaults, or when the
// report of its own version is stale.
//
//   npm run surface                        compares the build with all reports in test/compat/reports
//   npm run surface -- --write             writes the report of this version first
//   npm run surface -- --root CHECKOUT     takes the build of another checkout
import { existsSync, mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { fileURLToPath } from 'node:url';
import { isDeepStrictEqual, parseArgs } from 'node:util';
import { RELEASES } from '../../dist/test/compat/releases.js';
import { ENTRIES, subpathOf } from '../package/entries.mjs';
import { compareMocks } from './compare-mocks.mjs';
import { compareTypes, readDeclarations } from './compare-types.mjs';
import { compareDefaults, reportDefaults } from './defaults.mjs';
import { reportNames } from './report-names.mjs';
import { reportTypes } from './report-types.mjs';

const REPORTS = fileURLToPath(new URL('../../test/compat/reports', import.meta.url));
/** The first release whose defaults and mockable types later ones must keep. */
const FROZEN_SINCE = '0.5.0';
const { compare } = new Intl.Collator('en', { numeric: true });
const { values } = parseArgs({ options: { write: { type: 'boolean' }, root: { type: 'string' } } });
const root = resolve(values.root ?? join(REPORTS, '../../..'));
const { version, exports } = JSON.parse(readFileSync(join(root, 'package.json'), 'utf8'));
if (values.write && version in RELEASES) {
  console.error(`surface: ${version} is released, so its report never changes; raise the version first`);
  process.exit(2);
}

// These variables replace defaults.
for (const name of Object.keys(process.env)) if (name.startsWith('FLOTILLA_')) delete process.env[name];

// Within `dist`, so that the declarations find the packages that they import.
const build = mkdtempSync(join(root, 'dist/surface-'));
try {
  const entries = entriesOf();
  const expected = values.write ? [] : releases().flatMap((release) => namesIn(join(REPORTS, release)));
  const files = {
    'types.d.ts': reportTypes(entries, build),
    'names.txt': `${(await reportNames(entries, build, expected)).join('\n')}\n`,
  };
  if (isFrozen(version)) {
    files['defaults.json'] = `${JSON.stringify(await reportDefaults(join(root, 'dist')), undefined, 2)}\n`;
  }
  for (const folder of values.write ? [build, join(REPORTS, version)] : [build]) {
    mkdirSync(folder, { recursive: true });
    for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  }
  const problems = findProblems();
  for (const problem of problems) console.error(problem);
  console.log(`surface: ${problems.length} problems in ${version}, compared with ${releases().join(', ')}`);
  process.exitCode = problems.length === 0 ? 0 : 1;
} finally {
  rmSync(build, { recursive: true, force: true });
}

/** Each key of `exports` in package.json is an entry point; the root is called `index`. */
function entriesOf() {
  const names = Object.keys(ENTRIES).filter((name) => subpathOf(name) in exports);
  return Object.fromEntries(names.map((name) => [name, ENTRIES[name]]));
}

/** The versions that have a report, up to that of the build. */
function releases() {
  return readdirSync(REPORTS)
    .filter((release) => compare(release, version) <= 0)
    .sort(compare);
}

function isFrozen(release) {
  return compare(release, FROZEN_SINCE) >= 0;
}

function defaultsIn(folder) {
  return JSON.parse(readFileSync(join(folder, 'defaults.json'), 'utf8'));
}

function hasCurrentDefaults(folder) {
  return existsSync(join(folder, 'defaults.json')) && isDeepStrictEqual(defaultsIn(folder), defaultsIn(build));
}

function namesIn(folder) {
  return readFileSync(join(folder, 'names.txt'), 'utf8').trimEnd().split(/\r?\n/);
}

function findProblems() {
  const typesIn = (folder) => join(folder, 'types.d.ts');
  const program = readDeclarations([build, ...releases().map((release) => join(REPORTS, release))].map(typesIn));
  const missing = (before, after) => {
    const names = new Set(namesIn(after));
    const gone = namesIn(before).filter((name) => !names.has(name));
    return [...compareTypes(program, typesIn(before), typesIn(after)), ...gone.map((name) => `${name} is gone`)];
  };
  const breaks = releases().flatMap((release) => {
    const report = join(REPORTS, release);
    const findings = missing(report, build);
    if (release in RELEASES && isFrozen(release)) {
      findings.push(...compareMocks(program, typesIn(report), typesIn(build)));
      findings.push(...compareDefaults(defaultsIn(report), defaultsIn(build)));
    }
    return findings.map((finding) => `breaks ${release}: ${finding}`);
  });
  const write = 'run `npm run surface -- --write`';
  const advice = version in RELEASES ? `raise the version, then ${write}` : write;
  if (!releases().includes(version)) return [...breaks, `${version} has no report: ${advice}`];
  const added = missing(build, join(REPORTS, version)).filter((finding) => finding.endsWith(' is gone'));
  const stale = added.map((finding) => `the report of ${version} lacks ${finding.replace(/ is gone$/, '')}: ${advice}`);
  if (isFrozen(version) && !hasCurrentDefaults(join(REPORTS, version))) {
    stale.push(`the report of ${version} lacks the current defaults: ${advice}`);
  }
  return [...breaks, ...stale];
}
