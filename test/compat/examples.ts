/**
 * Checks the types of the latest release's examples against the package in `lib`, and runs that release's tests of them. Arguments
 * replace the default selection, and are those of `npm test`. Exit code 0: passed, 1: failed.
 */
import { spawnSync } from 'node:child_process';
import { cpSync, mkdirSync, mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, relative, resolve } from 'node:path';
import { buildOf, LATEST_RELEASE, RELEASES } from './releases.js';

/** The release's tests that run its examples, its README and the guides that a test follows. */
const TESTS = [
  'test/process/examples',
  'test/process/demo',
  'test/process/deployment/kubernetes.full.ts',
  'test/integration/http/web-front.slow.ts',
  'test/integration/jobs/webhooks.full.ts',
];
/** The changelog's upgrade steps that the release's examples need. Each replaces a text in a file of the built release. */
const UPGRADE_STEPS = [
  // Pausing a method's jobs needs `configure:METHOD` or `administer`.
  {
    file: 'dist/examples/demo/demo-cluster.js',
    from: "role: 'client', id: 'client'",
    to: "role: 'client', id: 'operator'",
  },
  // In each of these, a client follows a job that a handler has submitted.
  { file: 'book/src/guide/uploads.md', from: 'count: unary({', to: 'count: unary({ shared: true,' },
  { file: 'dist/examples/image-service/service.js', from: 'concurrency: 2,', to: 'concurrency: 2, shared: true,' },
];
const NOT_COPIED = /^(src|lib|node_modules|source\.tar|dist\/src\/cli\/main\.js)$/;

const selection = process.argv.length > 2 ? process.argv.slice(2) : ['--tier', 'test,slow,full', ...TESTS];
const stage = mkdtempSync(join(tmpdir(), 'flotilla-examples-'));
try {
  stageRelease();
  applyUpgradeSteps();
  console.log(`Checking the examples of ${LATEST_RELEASE}`);
  const compiler = resolve('node_modules/.bin/tsc');
  const hasPassed =
    ['.', 'examples/next'].every((project) => run(compiler, '--noEmit', '--types', 'node', '--project', project)) &&
    run('dist/test/runner/main.js', ...selection);
  process.exitCode = hasPassed ? 0 : 1;
} finally {
  rmSync(stage, { recursive: true });
}

/**
 * Copies the built release, and replaces its package, its entry points and its command by the current ones. Its internal modules
 * remain, because its tests use a few to prepare certificates and ports.
 */
function stageRelease(): void {
  const { dir } = buildOf(RELEASES[LATEST_RELEASE]!);
  cpSync(dir, stage, { recursive: true, filter: (path) => !NOT_COPIED.test(relative(dir, path)) });
  // The tests use `lib` only if it is newer than every file in `src`.
  mkdirSync(join(stage, 'src'));
  symlinkSync(join(dir, 'node_modules'), join(stage, 'node_modules'));
  symlinkSync(resolve('lib'), join(stage, 'lib'));
  cpSync('package.json', join(stage, 'package.json'));

  const { bin, exports } = readJson('package.json');
  symlinkSync(resolve(bin.flotilla), join(stage, 'dist/src/cli/main.js'));
  const fileOf = (subpath: string): string => resolve(exports[subpath].import.default);
  for (const [subpath, file] of Object.entries<string>(readJson(join(dir, 'dist/package.json')).exports)) {
    writeFileSync(join(stage, 'dist', file), `export * from '${fileOf(subpath)}';\n`);
  }
  // A test helper imports this from the root. The type check shows that no example does.
  const alias = `export { connectDirectors } from '${fileOf('./admin')}';\n`;
  writeFileSync(join(stage, 'dist/src/index.js'), alias, { flag: 'a' });

  // Without `paths`, `flotilla-rpc` resolves through package.json to `lib`.
  const { compilerOptions, exclude } = readJson(join(dir, 'tsconfig.json'));
  const config = { compilerOptions: { ...compilerOptions, paths: {} }, include: ['examples'], exclude };
  writeFileSync(join(stage, 'tsconfig.json'), JSON.stringify(config));
}

function applyUpgradeSteps(): void {
  for (const { file, from, to } of UPGRADE_STEPS) {
    const parts = readFileSync(join(stage, file), 'utf8').split(from);
    if (parts.length !== 2) throw new Error(`${file} of ${LATEST_RELEASE} must contain "${from}" exactly once`);
    writeFileSync(join(stage, file), parts.join(to));
  }
}

function run(...args: string[]): boolean {
  return spawnSync(process.execPath, args, { cwd: stage, stdio: 'inherit' }).status === 0;
}

function readJson(file: string) {
  return JSON.parse(readFileSync(file, 'utf8'));
}
