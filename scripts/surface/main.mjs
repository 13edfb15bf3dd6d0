// Fails if the build in `dist` lacks a name that the user docs of the latest release show, unless the changelog lists it as removed.
//
//   npm run surface               checks the build
//   npm run surface -- --write    regenerates the baseline from the commit of the latest release
import { readFileSync, writeFileSync } from 'node:fs';
import { parseArgs } from 'node:util';
import { buildOf, LATEST_RELEASE, RELEASES } from '../../dist/test/compat/releases.js';
import { removedNames } from './changelog.mjs';
import { declaredNames } from './declared-names.mjs';
import { readDocs } from './docs.mjs';
import { Names } from './names.mjs';
import { servedNames } from './served-names.mjs';

const BASELINE = 'test/compat/surface.txt';
const HEADER = `# What the user docs of ${LATEST_RELEASE} show. Written by \`npm run surface -- --write\`.\n`;

const { values } = parseArgs({ options: { write: { type: 'boolean' } } });
await (values.write ? write() : check());

async function check() {
  const text = readFileSync(BASELINE, 'utf8');
  if (!text.startsWith(HEADER))
    return fail(`${BASELINE} is not that of ${LATEST_RELEASE}: run npm run surface -- --write`);
  const baseline = [...Names.parse(text.slice(HEADER.length))];
  const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
  // Until the version is raised, its own section lists what an earlier release had.
  const section = version === LATEST_RELEASE ? 'Unreleased' : version;
  const removed = removedNames(readFileSync('CHANGELOG.md', 'utf8'), section);

  const declared = await declaredNames('.');
  const unlisted = (served) => {
    const current = new Names([...declared, ...served]);
    // The members of a removed type and the flags of a removed command need no entries.
    const isListed = (group, name) => removed.has(name) || (!current.hasGroup(group) && removed.has(ownerOf(group)));
    return baseline.filter(([group, name]) => !current.has(group, name) && !isListed(group, name));
  };
  const paths = baseline.filter(([group]) => group.startsWith('routes ')).map(([, path]) => path);
  const hasMetrics = (served) => !unlisted(served).some(([group]) => /^(metrics|labels) /.test(group));
  const missing = unlisted(await servedNames('.', paths, hasMetrics));

  if (missing.length > 0) {
    const advice = `Restore them, or list them in the column "Removed" of ${section} in CHANGELOG.md.`;
    return fail(`these names of ${LATEST_RELEASE} are missing. ${advice}\n${new Names(missing)}`);
  }
  console.log(`surface: all ${baseline.length} names of ${LATEST_RELEASE} exist or are listed as removed`);
}

async function write() {
  const { dir } = buildOf(RELEASES[LATEST_RELEASE]);
  const docs = readDocs(dir);
  const names = [...(await declaredNames(dir)), ...(await servedNames(dir, docs.paths, () => false))];
  const shown = names.filter(([group, name]) => {
    // The generated references show all of these.
    if (/^(exports|options|values|error reasons)/.test(group)) return true;
    return docs.shows(name) && (!group.startsWith('labels ') || docs.shows(ownerOf(group)));
  });
  writeFileSync(BASELINE, `${HEADER}${new Names(shown)}\n`);
  const unseen = docs.metrics.filter((metric) => !shown.some(([, name]) => name === metric));
  if (unseen.length > 0) console.log(`surface: these metrics of the docs are not in the baseline: ${unseen.join(' ')}`);
}

/** The type, command, option or metric to which the names of a group belong. */
function ownerOf(group) {
  return group.split(' ').at(-1);
}

function fail(message) {
  console.error(`surface: ${message}`);
  process.exitCode = 1;
}
