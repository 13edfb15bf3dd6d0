import { mkdirSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { ClusterClient, ensureNodeCertificate, silentLogger } from '../../../src/index.js';
import { isAlive } from '../../support/processes.js';
import { PUBLIC_API, Sandbox, type Started, until } from './flotilla.js';

const IMPORTS = `import { defineService, implement, inProcesses, inThreads, unary } from '${PUBLIC_API}';`;

describe('a service under development', () => {
  const sandbox = new Sandbox();
  const save = (version: string) => sandbox.file('src/version.ts', `export const version: number = ${version};`);
  let up: Started;
  let client: ClusterClient;
  let director: string;

  before(async () => {
    for (const folder of ['node_modules', 'src']) mkdirSync(join(sandbox.dir, folder));
    symlinkSync(
      fileURLToPath(new URL('../../../../node_modules/tsx', import.meta.url)),
      join(sandbox.dir, 'node_modules/tsx'),
    );
    sandbox.file('package.json', '{ "type": "module" }');
    save('1');
    sandbox.file(
      'app.ts',
      `${IMPORTS}
      import { version } from './src/version.js';
      const tool = (await import('node:child_process')).spawn('sleep', ['600'], { stdio: 'inherit' });
      (await import('node:fs')).writeSync(1, 'tool ' + tool.pid + '\\n');
      defineService('billing', { charge: unary() });
      const App = defineService('app', { version: unary<null, number>(), outer: unary({ concurrency: 1 }) });
      export const app = implement(App, { version: () => version, outer: (_, { client }) => client.service(App).version(null) });`,
    );
    up = sandbox.start(
      'up --listen 127.0.0.1:0 --workers 1 --service app.ts --watch --processes 1 --tags gpu=no'.split(' '),
    );
    director = (await up.sees(/ready role=cluster id=local address=(\S+)/))[1]!;
    const tls = await ensureNodeCertificate({ dir: join(sandbox.dir, 'certs'), role: 'client', id: 'tester' });
    client = await ClusterClient.connect({ directors: director, tls, logger: silentLogger, timeoutMs: 150_000 });
  });

  after(async () => {
    await client?.close();
    await sandbox.clean();
  });

  it('is replaced on each save that loads, without failing a call or a nested call', async () => {
    const calling = until(async () => (await client.callWorker('app.outer', null, 'gpu=no')) === 2);
    save('=');
    await up.sees(/version\.ts.*the previous workers keep serving/, 'stderr');
    expect(await client.callWorker('app.version', null)).to.equal(1);
    save('2');
    await calling;
    await until(async () => {
      await client.callWorker('app.outer', null);
      return (await client.callAllWorkers('app.version', null)).length === 1;
    });
    expect(await client.callWorker('app.outer', null)).to.equal(2);
  });

  it('leaves no program of a replaced worker running', async () => {
    const [, pid] = await up.sees(/\[worker w1\] tool (\d+)/);
    await until(() => !isAlive(Number(pid)));
  });

  it('has its production rules printed, and leaves no program running for that', async () => {
    const { stdout, stderr } = await sandbox.run(['access', 'needs', 'app.ts']);
    await until(() => !isAlive(Number(/tool (\d+)/.exec(stderr)![1])));
    expect(stdout).to.equal(
      "flotilla access grant 'worker:*' 'call:app.*' 'call:billing.*'\nflotilla access grant 'client:*' 'call:app.*'\n",
    );
  });

  it('asks for tsx if Node.js cannot run its TypeScript', async () => {
    const file = new Sandbox().file('enum.mts', 'export enum Size { Small }');
    expect((await sandbox.run(['access', 'needs', file])).stderr).to.include('run `npm install --save-dev tsx`');
  });

  it('answers probes while it loads, survives a full heap, and leaves no process after SIGKILL', async () => {
    // Hidden, so that `up` does not reload.
    const module = sandbox.file(
      '.model.mjs',
      `${IMPORTS}
      import { spawn } from 'node:child_process';
      import { once } from 'node:events';
      import { existsSync } from 'node:fs';
      import { setTimeout } from 'node:timers/promises';
      const stage = process.argv.includes('worker') ? 'main' : 'pool';
      const server = process._getActiveHandles().find((handle) => handle.listening);
      console.log(stage, server?.address().port);
      while (!existsSync(stage)) await setTimeout(20);
      const [P, T] = ['p', 't'].map((name) => defineService(name, { hang: unary(), fill: unary() }));
      const handlers = {
        async hang(_, { method }) {
          const child = spawn('sleep', ['600']);
          await once(child, 'spawn');
          console.log(method, process.pid, child.pid);
          await setTimeout(100);
          Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0);
        },
        fill() { for (const all = []; ; ) all.push(new Array(1e6).fill(0.5)); },
      };
      export default [implement(P, handlers), implement(T, handlers),
        inProcesses(P, import.meta.url, { processes: 1 }), inThreads(T, import.meta.url, { threads: 1 })];`,
    );
    const flags = ['--listen', '127.0.0.1:0', '--join', director, '--http', '0', '--service', module];
    const worker = sandbox.start(['worker', ...flags], { NODE_OPTIONS: '--max-old-space-size=128' });
    const [, port] = await worker.sees(/main (\d+)/);
    const probe = (path: string) =>
      fetch(`http://127.0.0.1:${port}/${path}`).then(async (reply) => `${reply.status} ${await reply.text()}`);
    expect([await probe('livez'), await probe('readyz')]).to.deep.equal(['200 ok\n', '503 loading .model.mjs\n']);
    sandbox.file('main', '');
    await worker.sees(/pool/);
    expect(await probe('readyz')).to.equal('503 loading .model.mjs: 0 of 1 processes ready\n');
    sandbox.file('pool', '');
    await worker.sees(/ready role=worker/);
    expect(await probe('readyz')).to.equal('200 ok\n');

    const call = (method: string) =>
      client.callWorker(method, null, undefined, { waitForReady: true }).catch(({ reason }) => reason);
    expect(await call('p.fill')).to.equal('HANDLER_FAILED');
    const pids: number[] = [];
    for (const method of ['t.hang', 'p.hang']) {
      void call(method);
      pids.push(...(await worker.sees(new RegExp(`${method} (\\d+) (\\d+)`))).slice(1).map(Number));
    }
    expect(pids.filter(isAlive)).to.have.length(4);
    await worker.signal('SIGKILL');
    await until(() => !pids.some(isAlive));
  });
});
