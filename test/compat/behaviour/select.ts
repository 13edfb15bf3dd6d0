/** Chooses the test files of releases that can run against the current package. */
import { readdirSync } from 'node:fs';
import { basename, join } from 'node:path';
import { buildOf, CURRENT } from '../releases.js';
import * as fixtures from './fixtures.js';
import { PublicApi } from './public-api.js';
import { TestFile } from './test-file.js';

export interface Release {
  readonly version: string;
  readonly dir: string;
  readonly api: PublicApi;
}

export interface ReleasedTest {
  /** The version and the path, as in `0.3.0/test/sim/actors/actors.test.ts`. */
  readonly id: string;
  readonly release: Release;
  readonly file: TestFile;
}

/** Tests of the repository and of its tools, and searches over many seeds. */
const OTHER_SUBJECTS = /^test\/(fuzz|\w+\/(benches|ci|project))\/|\/invariants\./;
/** It recognises Flotilla's stack frames by the folder `src`, which the package does not have. */
const NEEDS_SOURCE_TREE = /\/caller-stack\./;
/** Most tests of these features need `fixtures.ts` or a simulated cluster. The gate has no time to allow that in all areas. */
const FEATURES = /^test\/(integration|sim)\/(actors|http|jobs|queue|schedule|worker)\//;

/** The qualifying files of a release. Throws if it has none, or if one of its examples cannot run. */
export function selectTests(version: string, commit: string): ReleasedTest[] {
  const { dir } = buildOf(commit);
  const release = { version, dir, api: new PublicApi(dir) };
  const files = testPathsIn(dir)
    .map((path) => new TestFile(dir, path))
    .filter((file) => qualifies(file, release));
  const examples = files.filter((file) => file.isExample);
  if (examples.length === 0) throw new Error(`no example of ${version} was selected`);
  if (examples.length === files.length) throw new Error(`no test of ${version} was selected`);
  return files.map((file) => ({ id: `${version}/${file.path}`, release, file }));
}

/**
 * Maps the id of each file that a run can omit to a file with the same tests: one of the current tree, or a newer one of that run.
 * That file may run with another `compatibility`, so the whole matrix omits none.
 *
 * @param tests the files of the run, newest first
 */
export function findCovers(tests: readonly ReleasedTest[]): Map<string, string> {
  const currentPaths = testPathsIn(CURRENT.dir);
  const covers = new Map<string, string>();
  for (const [index, { id, file }] of tests.entries()) {
    const cover =
      currentPaths.find((path) => nameOf(path) === nameOf(file.path) && new TestFile(CURRENT.dir, path).covers(file)) ??
      tests.slice(0, index).find((newer) => newer.file.covers(file))?.id;
    if (cover !== undefined) covers.set(id, cover);
  }
  return covers;
}

function qualifies(file: TestFile, { version, api }: Release): boolean {
  const internal = file.imports.filter((imported) => api.find(imported) === undefined);
  const missing = internal.find(({ name }) => !(name in fixtures));
  if (file.isExample) {
    if (missing === undefined) return true;
    throw new Error(`${version}/${file.path} needs ${missing.name} of ${missing.module}: add it to fixtures.ts`);
  }
  if (FEATURES.test(file.path)) return missing === undefined;
  return file.imports.length > 0 && internal.length === 0 && !file.isSimulated;
}

function testPathsIn(dir: string): string[] {
  return readdirSync(join(dir, 'test'), { recursive: true, encoding: 'utf8' })
    .map((path) => `test/${path}`)
    .filter(
      (path) => /\.(test|slow|full)\.ts$/.test(path) && !OTHER_SUBJECTS.test(path) && !NEEDS_SOURCE_TREE.test(path),
    )
    .sort();
}

/** Files keep their name when they move to another area or tier. */
function nameOf(path: string): string {
  return basename(path).replace(/\.\w+\.ts$/, '');
}
