import { symlinkSync } from 'node:fs';
import { SourceMap } from 'node:module';
import { join } from 'node:path';
import { setTimeout } from 'node:timers/promises';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { ClusterClient, ensureNodeCertificate, silentLogger } from '../../../src/index.js';
import { DebuggerClient } from './debugger-client.js';
import { PUBLIC_API, Sandbox, type Started, until } from './flotilla.js';
import { PATIENT_CLIENT_TIMEOUTS } from './timeouts.js';

const source = (
  version: number,
) => `import { defineService, implement, inProcesses, inThreads, unary } from '${PUBLIC_API}';
  const [Main, Thread, Child] = ['main', 'thread', 'child'].map((name) => defineService(name, { add: unary(), crash: unary() }));
  function add(input: number): number {
    debugger;
    return input + ${version};
  }
  const crash = () => new Promise(() => setImmediate(() => { throw new Error('crash'); }));
  export default [
    ...[Main, Thread, Child].map((service) => implement(service, { add, crash })),
    inThreads(Thread, import.meta.url, { threads: 1, graceMs: 1 }),
    inProcesses(Child, import.meta.url, { processes: 4, graceMs: 1 }),
  ];`;

describe('flotilla up --inspect', () => {
  const sandbox = new Sandbox({ lease: { ttlMs: 500 }, rpc: { silenceMs: 500 } });
  const addresses = { worker: '', pool: '' };
  let up: Started;
  let client: ClusterClient;
  let worker: DebuggerClient;
  let pool: DebuggerClient;

  async function attach(): Promise<void> {
    worker = await DebuggerClient.attach(addresses.worker);
    pool = await DebuggerClient.attach(addresses.pool);
  }

  async function pauseIn(service: string, signal?: AbortSignal) {
    const reply = client.callWorker(`${service}.add`, 10, undefined, { signal }).catch(({ reason }) => reason);
    return { reply, ...(await (service === 'child' ? pool : worker).paused()) };
  }

  /** The main thread comes last, because it passes the calls to the pools. */
  async function pauseAll() {
    return [await pauseIn('child'), await pauseIn('thread'), await pauseIn('main')];
  }

  before(async () => {
    symlinkSync(fileURLToPath(new URL('../../../../node_modules', import.meta.url)), join(sandbox.dir, 'node_modules'));
    sandbox.file('package.json', '{ "type": "module" }');
    sandbox.file('app.ts', source(1));
    up = sandbox.start('up --listen 127.0.0.1:0 --service app.ts --watch --inspect 0'.split(' '));
    const directors = (await up.sees(/role=cluster id=local address=(\S+) directors=1 workers=1/))[1]!;
    addresses.worker = (await up.sees(/debug worker w1 at (127.0.0.1:\d+)/, 'stderr'))[1]!;
    addresses.pool = (await up.sees(/debug app.ts of worker w1 at (127.0.0.1:\d+)/, 'stderr'))[1]!;
    const tls = await ensureNodeCertificate({ dir: join(sandbox.dir, 'certs'), role: 'client', id: 'tester' });
    client = await ClusterClient.connect({ directors, tls, logger: silentLogger, ...PATIENT_CLIENT_TIMEOUTS });
    await attach();
  });

  after(async () => {
    await client?.close();
    await sandbox.clean();
  });

  it('pauses at the TypeScript line in each kind of handler, for longer than the lease', async () => {
    const pauses = await pauseAll();
    await setTimeout(2_000);
    for (const { location, sourceMapUrl, evaluate, resume, reply } of pauses.reverse()) {
      const map = new SourceMap(JSON.parse(atob(sourceMapUrl.split(',')[1]!)));
      expect(map.findEntry(location.lineNumber, location.columnNumber!)).to.include({ originalLine: 3 });
      expect(await evaluate('input')).to.equal(10);
      await resume();
      expect(await reply).to.equal(11);
    }
  });

  it('keeps a paused runner for longer than graceMs after its caller has given up', async () => {
    for (const service of ['thread', 'child']) {
      const caller = new AbortController();
      const { evaluate, resume } = await pauseIn(service, caller.signal);
      caller.abort();
      await setTimeout(500);
      expect(await evaluate('input')).to.equal(10);
      await resume();
    }
  });

  it('rejects a port that is in use, before it starts a node', async () => {
    expect(await sandbox.run(['up', '--listen', '127.0.0.1:0', '--inspect', addresses.worker])).to.deep.equal({
      code: 1,
      stdout: '',
      stderr: `flotilla: --inspect: ${addresses.worker} cannot be bound (EADDRINUSE); choose another port with --inspect PORT\n`,
    });
  });

  it('restarts a worker that crashes while a debugger is attached', async () => {
    client.callWorker('main.crash', null).catch(() => undefined);
    await Promise.all([worker.closed, pool.closed]);
    await up.sees(/role=cluster.*ready role=worker/s);
    await until(async () => (await client.callWorker('main.add', 1).catch(() => undefined)) === 2);
    await attach();
  });

  it('stays attached after a failed reload, and moves the same ports to the new worker after a successful one', async () => {
    sandbox.file('app.ts', `${source(2)} if (process.argv.includes('worker')) throw new Error('no database');`);
    await up.sees(/the previous workers keep serving/, 'stderr');
    const pauses = await pauseAll();
    sandbox.file('app.ts', source(2));
    await Promise.all([worker.closed, pool.closed]);
    expect(await Promise.all(pauses.map(({ reply }) => reply))).to.deep.equal([11, 11, 11]);
    await until(async () => (await client.callAllWorkers('main.add', 0)).length === 1);
    await attach();
  });

  it('finishes the paused calls and exits after Ctrl-C', async () => {
    const pauses = await pauseAll();
    const { code, stdout, stderr } = await up.signal('SIGINT');
    expect(await Promise.all(pauses.map(({ reply }) => reply))).to.deep.equal([12, 12, 12]);
    expect(code).to.equal(0);
    expect(stdout + stderr).not.to.match(/ws:\/\/|inspector port=/);
  });
});
