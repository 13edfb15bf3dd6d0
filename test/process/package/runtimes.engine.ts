import { execFileSync } from 'node:child_process';
import { cpSync, mkdirSync, readFileSync, rmSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { transform } from 'esbuild';
import { addonPath, addonPlatform } from '../../../src/transport/quic/index.js';
import { ROOT } from '../examples/program.js';
import { Project } from './project.js';

const PRINTED = '3\n4\n';
/** With these, a program fails if the addon does not load. */
const ADDON_ONLY = { FLOTILLA_ENGINE: 'addon', FLOTILLA_PROTOCOL: 'quic' };

describe('the package with the addon', () => {
  it('is packed with the binary and its licences', () => {
    const [{ files }] = JSON.parse(
      `${execFileSync('npm', ['pack', '--dry-run', '--json', '--ignore-scripts'], { cwd: ROOT })}`,
    );
    const paths = files.map(({ path }: { path: string }) => path);
    const binary = addonPath('lib/engine', addonPlatform());
    expect(paths).to.include.members([binary, binary.replace(/node$/, 'LICENSES.txt')]);
  });

  for (const [transport, env] of [
    ['the addon', ADDON_ONLY],
    ['TCP, where the addon is not built', { FLOTILLA_ENGINE: 'auto' }],
  ] as const) {
    it(`runs the example of Cluster.local in a worker thread, on ${transport}`, async () => {
      const project = await projectWith(env);
      if (env !== ADDON_ONLY) rmSync(join(project.folder, 'node_modules/flotilla-rpc/lib/engine'), { recursive: true });
      project.write('main.mjs', "import { Worker } from 'node:worker_threads';new Worker('./in-process.mjs');");
      expect(await project.node('main.mjs')).to.equal(PRINTED);
    });
  }

  it('runs the example of Cluster.local in the thread pool of vitest, in several threads concurrently', async () => {
    const project = await projectWith(ADDON_ONLY);
    const test = `import { isMainThread } from 'node:worker_threads';
      test('counts', async () => {
        const log = vi.spyOn(console, 'log').mockImplementation(() => {});
        await import('./in-process.mjs');
        expect([isMainThread, ...log.mock.calls.flat()]).toEqual([false, 3, 4]);
      }, 120000);`;
    for (const name of ['first', 'second', 'third']) project.write(`${name}.test.mjs`, test);
    const report = await project.vitest(['--pool=threads', '--maxWorkers=2', '--no-cache']);
    expect(report).to.include({ numPassedTests: 3, success: true });
  });
});

/** A project with a copy of the package as `npm run build:engine` has left it, and the dependencies of the checkout. */
async function projectWith(env: NodeJS.ProcessEnv): Promise<Project> {
  const project = new Project(env);
  const installed = join(project.folder, 'node_modules/flotilla-rpc');
  mkdirSync(installed, { recursive: true });
  for (const path of ['package.json', 'lib']) cpSync(join(ROOT, path), join(installed, path), { recursive: true });
  symlinkSync(join(ROOT, 'node_modules'), join(installed, 'node_modules'), 'junction');
  const source = readFileSync(join(ROOT, 'examples/typed-service/in-process.ts'), 'utf8');
  // The program's deadline is for idle machines.
  const patient = source.replace(/timeoutMs: [\d_]+/, 'timeoutMs: 60_000');
  project.write('in-process.mjs', (await transform(patient, { loader: 'ts' })).code);
  return project;
}
