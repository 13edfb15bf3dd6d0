import { mkdirSync, rmSync, symlinkSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { ClusterClient, ensureNodeCertificate, silentLogger } from '../../../src/index.js';
import { PUBLIC_API, Sandbox, type Started, until } from './flotilla.js';

describe('flotilla up --watch in a workspace', () => {
  const sandbox = new Sandbox();
  let up: Started;
  let client: ClusterClient;

  function write(file: string, text: string): void {
    mkdirSync(dirname(join(sandbox.dir, file)), { recursive: true });
    sandbox.file(file, text);
  }

  /** npm links a package in the root, and pnpm in each package that depends on it. */
  function addPackage(name: string, main: string, source: string, linkedIn = '.'): void {
    write(`${name}/package.json`, JSON.stringify({ name, type: 'module', exports: `./${main}` }));
    write(`${name}/${main}`, source);
    mkdirSync(join(sandbox.dir, linkedIn, 'node_modules'), { recursive: true });
    symlinkSync(join(sandbox.dir, name), join(sandbox.dir, linkedIn, 'node_modules', name));
  }

  function build(version: number): void {
    write('built/dist/package.json', '{ "type": "commonjs" }');
    write('built/dist/index.js', `exports.built = ${version};`);
  }

  async function untilServed(name: string, version: number): Promise<void> {
    await until(async () => Object(await client.callWorker('app.versions', null))[name] === version);
  }

  before(async () => {
    write('package.json', '{ "name": "root", "workspaces": ["*"] }');
    write('app/package.json', '{ "type": "module", "dependencies": { "lazy": "workspace:*" } }');
    addPackage(
      'contracts',
      'index.ts',
      `import { writeFileSync } from 'node:fs';
      import { defineService, unary } from '${PUBLIC_API}';
      writeFileSync(new URL('generated.js', import.meta.url), '// Must not cause a reload loop: ' + Math.random());
      export { built } from 'built';
      export const App = defineService('app', { versions: unary<null, object>() });`,
      'app',
    );
    addPackage('built', 'dist/index.js', '', 'contracts');
    build(1);
    addPackage('pooled', 'index.js', 'export const pooled = 1;');
    addPackage('lazy', 'index.js', 'export const lazy = 1;');
    addPackage('broken', 'index.ts', 'export const = 1;');
    addPackage('telemetry', 'setup.js', 'export const interceptors = [];');
    const tsx = fileURLToPath(new URL('../../../../node_modules/tsx', import.meta.url));
    symlinkSync(tsx, join(sandbox.dir, 'node_modules/tsx'));
    write(
      'app/service.ts',
      `import { inProcesses } from '${PUBLIC_API}';
      import { App } from 'contracts';
      export const app = inProcesses(App, new URL('handlers.ts', import.meta.url), { processes: 1 });`,
    );
    write(
      'app/handlers.ts',
      `import { implement } from '${PUBLIC_API}';
      import { App, built } from 'contracts';
      import { pooled } from 'pooled';
      export const app = implement(App, { versions: async () => ({ built, pooled, lazy: (await import('lazy')).lazy }) });`,
    );
    const flags = '--workers 1 --service app/service.ts --setup telemetry/setup.js --watch';
    up = sandbox.start(`up --listen 127.0.0.1:0 ${flags}`.split(' '));
    const directors = (await up.sees(/role=cluster id=local address=(\S+)/))[1]!;
    const tls = await ensureNodeCertificate({ dir: join(sandbox.dir, 'certs'), role: 'client', id: 'tester' });
    client = await ClusterClient.connect({ directors, tls, logger: silentLogger, timeoutMs: 150_000 });
  });

  after(async () => {
    await client?.close();
    await sandbox.clean();
  });

  it('follows a transitive CommonJS package through a clean build', async () => {
    rmSync(join(sandbox.dir, 'built/dist'), { recursive: true });
    await up.sees(/built.*the previous workers keep serving/, 'stderr');
    build(2);
    await untilServed('built', 2);
  });

  it('follows a dependency that a handler imports during a call', async () => {
    await untilServed('lazy', 1);
    write('lazy/index.js', 'export const lazy = 2;');
    await untilServed('lazy', 2);
  });

  it('follows the imports of a pool, and recovers from a syntax error in a package that has never loaded', async () => {
    write('pooled/index.js', "export { pooled } from 'broken';");
    await up.sees(/broken.index\.ts.*the previous workers keep serving/s, 'stderr');
    expect(await client.callWorker('app.versions', null)).to.include({ pooled: 1 });
    write('broken/index.ts', 'export const pooled: number = 2;');
    await untilServed('pooled', 2);
  });

  it('follows the setup module', async () => {
    write('telemetry/setup.js', 'export const interceptors = [() => () => ({ setup: 2 })];');
    await untilServed('setup', 2);
  });
});
