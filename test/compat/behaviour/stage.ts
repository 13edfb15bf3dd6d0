/** Copies a release without its `src`, and puts modules in its place that forward to the current code. */
import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, symlinkSync, writeFileSync } from 'node:fs';
import { dirname, join, relative } from 'node:path';
import { CURRENT } from '../releases.js';
import { importsOf } from './module-imports.js';
import { PublicApi } from './public-api.js';
import type { Release } from './select.js';
import { SIMULATED_CLUSTER, type TestFile } from './test-file.js';

/** A simulated cluster consists of the compiled `modules`, so its tests cannot use the classes of the bundled `package`. */
export type Target = 'package' | 'modules';

const MANIFEST = JSON.parse(readFileSync(join(CURRENT.dir, 'package.json'), 'utf8'));
const FIXTURES = join(CURRENT.dir, 'dist/test/compat/behaviour/fixtures.js');
const NOT_COPIED = /^(src|dist\/src|lib|node_modules|source\.tar)$|\.(d\.ts|map)$/;

/** Prepares the folder `stage` for running these files of a release. */
export function stageRelease(stage: string, release: Release, files: readonly TestFile[], target: Target): void {
  cpSync(release.dir, stage, { recursive: true, filter: (path) => !NOT_COPIED.test(relative(release.dir, path)) });
  // The first release had a timeout that is too short for a busy machine.
  cpSync(join(CURRENT.dir, '.mocharc.json'), join(stage, '.mocharc.json'));
  for (const folder of ['src', 'dist/src/cli']) mkdirSync(join(stage, folder), { recursive: true });
  symlinkSync(join(release.dir, 'node_modules'), join(stage, 'node_modules'));
  symlinkSync(join(CURRENT.dir, 'lib'), join(stage, 'lib'));
  symlinkSync(join(CURRENT.dir, MANIFEST.bin.flotilla), join(stage, 'dist/src/cli/main.js'));
  for (const [module, lines] of forwardingModules(release, files, target)) {
    const path = join(stage, relative(release.dir, module));
    mkdirSync(dirname(path), { recursive: true });
    writeFileSync(path, [...lines].join('\n'));
  }
  assertCurrentCode(stage, release, target);
}

/** The new lines of each replaced module. */
function forwardingModules(release: Release, files: readonly TestFile[], target: Target): Map<string, Set<string>> {
  const modules = new Map<string, Set<string>>();
  const forward = (module: string, names: string, source: string): void => {
    const lines = modules.get(module) ?? new Set();
    modules.set(module, lines.add(`export ${names} from ${JSON.stringify(source)};`));
  };
  const entries = currentEntries(target);
  for (const [subpath, module] of release.api.entries) forward(module, '*', entries.get(subpath)!);
  forward(join(release.dir, SIMULATED_CLUSTER), '*', join(CURRENT.dir, SIMULATED_CLUSTER));
  for (const imported of files.flatMap((file) => file.imports)) {
    const { module, name } = imported;
    const exported = release.api.find(imported);
    if (exported === undefined) {
      // Loading all fixtures would take longer than most tests do.
      const fixture = importsOf(FIXTURES).find(({ alias }) => alias === name)!;
      forward(module, `{ ${fixture.name} as ${name} }`, fixture.module);
    } else if (name !== '*') {
      forward(module, `{ ${exported.name} as ${name} }`, entries.get(exported.subpath)!);
    }
  }
  return modules;
}

function currentEntries(target: Target): Map<string, string> {
  const { entries } = new PublicApi(CURRENT.dir);
  if (target === 'modules') return entries;
  return new Map([...entries.keys()].map((key) => [key, join(CURRENT.dir, MANIFEST.exports[key].import.default)]));
}

/** A release passes its own tests, so a mistake that let them load its code would otherwise go unnoticed. */
function assertCurrentCode(stage: string, { version }: Release, target: Target): void {
  const probe = `
    import assert from 'node:assert';
    import { realpathSync } from 'node:fs';
    import { Worker } from ${JSON.stringify(currentEntries(target).get('.'))};
    for (const specifier of ['flotilla-rpc', '../src/index.js']) {
      assert((await import(specifier)).Worker === Worker, specifier + ' is not the current code in the tests of ${version}');
    }
    assert.equal(realpathSync('../src/cli/main.js'), ${JSON.stringify(join(CURRENT.dir, MANIFEST.bin.flotilla))});`;
  execFileSync(process.execPath, ['--input-type=module'], {
    input: probe,
    cwd: join(stage, 'dist/examples'),
    stdio: 'pipe',
  });
}
