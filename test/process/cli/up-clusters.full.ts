import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { isRunning, Sandbox, type Started, until } from './flotilla.js';
import { writeProbeService } from './probe-service.js';
import { FAILOVER_TIMEOUTS, PRODUCTION_TIMEOUTS } from './timeouts.js';

const CLUSTER =
  /^flotilla: ready role=cluster id=local address=(\S+) directors=1 workers=3 http=\S+ dashboard=http:\S+$/m;

describe('flotilla up with a service', () => {
  const sandbox = new Sandbox(PRODUCTION_TIMEOUTS);
  let up: Started;
  let env: { FLOTILLA_CONNECT: string };

  before(async () => {
    const service = ['--service', writeProbeService(sandbox)];
    up = sandbox.start(['up', '--listen', '127.0.0.1:0', '--watchdog', '2', ...service]);
    env = { FLOTILLA_CONNECT: (await up.sees(CLUSTER))[1] ?? '' };
  });

  after(async () => {
    await sandbox.clean();
  });

  async function call(args: readonly string[], input = ''): Promise<string> {
    const { code, stdout, stderr } = await sandbox.run(['call', ...args], { env, input });
    expect(stderr).to.equal('');
    expect(code).to.equal(0);
    return stdout;
  }

  /** Process ids by worker. It waits for a worker that is restarting or has lost its lease. */
  async function pids(): Promise<Map<string, number>> {
    for (;;) {
      const { code, stdout } = await sandbox.run(['call', 'probe.pid', '--all', '--json'], { env });
      const results: { worker: string; value: number }[] = code === 0 ? JSON.parse(stdout) : [];
      if (results.length === 3) return new Map(results.map(({ worker, value }) => [worker, value]));
    }
  }

  it('serves what the module exports, instead of the built-in services', async () => {
    expect([...(await pids()).keys()]).to.deep.equal(['w1', 'w2', 'w3']);
    const builtIn = await sandbox.run(['call', 'text.count', '{"text":""}'], { env });
    expect(builtIn.code).to.equal(1);
  });

  it('prints bytes and bigints', async () => {
    expect(await call(['probe.values', '{}', '--json'])).to.equal(
      '{"big":"1152921504606846976","bytes":"aGk=","text":"ä","nothing":null}\n',
    );
  });

  it('takes the input from standard input', async () => {
    expect(await call(['echo.echo', '-', '--json'], ' {"__proto__": 1,\n "b": [true]}\n')).to.include('"b":[true]');
  });

  it('calls streaming methods according to their kind', async () => {
    expect(await call(['probe.range', '{"to":3}', '--json'])).to.equal('{"n":1}\n{"n":2}\n{"n":3}\n');
    expect(await call(['probe.sum', '[1,2,3]'])).to.equal('6\n');
    expect(await call(['probe.sum', '-', '--stream'], '1\n\n2\n')).to.equal('3\n');
    expect(await call(['probe.double', '-', '--stream', '--json'], '4\n5\n')).to.equal('8\n10\n');
    const unary = await sandbox.run(['call', 'probe.pid', '{}', '--stream'], { env });
    expect(unary.code).to.equal(2);
  });

  it('loses no idempotent call when a worker is killed under load, and restarts it', async () => {
    const before = await pids();
    const load = sandbox.start(['loadtest', '--duration', '4', '--concurrency', '32', '--json'], env);
    await load.sees(/^1\/4 s/m, 'stderr');
    process.kill(before.get('w2')!, 'SIGKILL');
    await up.sees(/worker w2 exited \(SIGKILL\); restarting it in 0\.25 s/, 'stderr');
    const { code, stdout, stderr } = await load.ended;
    const report = JSON.parse(stdout);
    expect(report.errors, stderr).to.deep.equal([]);
    expect(code).to.equal(0);
    expect(report.failed).to.equal(0);
    expect(Object.keys(report.workers)).to.deep.equal(['w1', 'w2', 'w3']);
    await until(async () => (await pids()).get('w2') !== before.get('w2'));
    const ready = up.stdout.match(/^flotilla: ready role=worker id=w2 .*$/gm) ?? [];
    expect(ready).to.have.length(2);
    expect(ready[1], 'it is at its old address').to.equal(ready[0]);
  });

  it('restarts a worker that the watchdog killed', async () => {
    const before = await pids();
    await sandbox.run(['call', 'probe.spin', '{}', '--timeout', '30000'], { env });
    await up.sees(/the watchdog terminates the process/, 'stderr');
    await until(async () => {
      const now = await pids();
      return [...now].filter(([id, pid]) => before.get(id) !== pid).length === 1;
    });
  });

  it('drains everything on SIGTERM, exits with 0 and leaves nothing running', async () => {
    const before = [...(await pids()).values()];
    expect((await up.signal('SIGTERM')).code).to.equal(0);
    expect(before.filter(isRunning)).to.deep.equal([]);
  });
});

describe('flotilla up with three directors', () => {
  const sandbox = new Sandbox(FAILOVER_TIMEOUTS);
  const args = ['up', '--directors', '3', '--workers', '1', '--listen', '127.0.0.1:0', '--data', 'data'];
  const ready = /^flotilla: ready role=cluster id=local address=(\S+) directors=3 workers=1 http=\S+ dashboard=\S+$/m;
  const put = ['kv', 'put', 'kept', 'yes'];
  const get = ['kv', 'get', 'kept'];
  let up: Started;
  let env: { FLOTILLA_CONNECT: string };

  after(async () => {
    await sandbox.clean();
  });

  /** The id and the process of the leader. */
  async function leader(): Promise<{ id: string; pid: number }> {
    for (;;) {
      const { stdout } = await sandbox.run(['status'], { env });
      const id = /, leader (d\d),/.exec(stdout)?.[1];
      if (id === undefined) continue;
      const lock = JSON.parse(readFileSync(join(sandbox.dir, 'data', id, 'LOCK'), 'utf8')) as { pid: number };
      return { id, pid: lock.pid };
    }
  }

  it('restarts a killed director with its data, and keeps serving meanwhile', async () => {
    up = sandbox.start(args);
    env = { FLOTILLA_CONNECT: (await up.sees(ready))[1] ?? '' };
    const { id, pid } = await leader();
    expect((await sandbox.run(put, { env })).code).to.equal(0);
    process.kill(pid, 'SIGKILL');
    await up.sees(new RegExp(`director ${id} exited \\(SIGKILL\\); restarting it`), 'stderr');
    const call = await sandbox.run(['call', 'text.count', '{"text":"a"}', '--json'], { env });
    expect(call).to.include({ code: 0, stdout: '{"counts":{"a":1},"total":1}\n' });
    await up.sees(new RegExp(`(?:^flotilla: ready role=director id=${id} .*$[^]*){2}`, 'm'));
    expect(await sandbox.run(get, { env })).to.include({ code: 0, stdout: 'yes\n' });
  });

  it('reuses its data and addresses when it is started with the same directory', async () => {
    expect((await up.signal('SIGTERM')).code).to.equal(0);
    up = sandbox.start(args);
    expect((await up.sees(ready))[1]).to.equal(env.FLOTILLA_CONNECT);
    expect(await sandbox.run(get, { env })).to.include({ code: 0, stdout: 'yes\n' });
    const other = await sandbox.run(['up', '--directors', '1', '--data', 'data']);
    expect(other.code).to.equal(1);
    expect(other.stderr).to.match(/--data data holds a cluster of --directors 3 at --listen 127/);
    expect((await up.signal('SIGTERM')).code).to.equal(0);
  });
});

describe('flotilla up that ends in other ways', () => {
  const sandbox = new Sandbox();
  after(async () => {
    await sandbox.clean();
  });

  it('leaves nothing running when it is killed', async () => {
    const service = ['--service', writeProbeService(sandbox)];
    const up = sandbox.start(['up', '--listen', '127.0.0.1:0', '--workers', '1', ...service]);
    const [, address = ''] = await up.sees(/role=cluster id=local address=(\S+)/);
    const { stdout } = await sandbox.run(['call', 'probe.pid', '--connect', address]);
    const worker = Number(stdout);
    expect(isRunning(worker)).to.equal(true);
    up.child.kill('SIGKILL');
    // Its pipes close when the last process that holds them has ended: the director and the worker.
    await up.ended;
    await until(() => !isRunning(worker));
  });

  it('fails when a process cannot start, and stops the others', async () => {
    const file = sandbox.file('late.mjs', 'export const x = 1;');
    const early = await sandbox.run(['up', '--listen', '127.0.0.1:0', '--service', file]);
    expect(early.code).to.equal(1);
    expect(early.stderr).to.match(/^flotilla: --service .*late\.mjs exports no implementation/);
    const first = sandbox.start(['up', '--listen', '127.0.0.1:0', '--workers', '0']);
    const [, address = ''] = await first.sees(/role=cluster id=local address=(\S+)/);
    const second = await sandbox.run(['up', '--listen', address]);
    expect(second.code).to.equal(1);
    expect(second.stderr).to.match(
      /ADDRESS_IN_USE[^\n]*\nflotilla: director d1 exited before it was ready \(exit code 1\)\n$/,
    );
    expect((await first.signal('SIGINT')).code).to.equal(0);
  });

  it('shuts down cleanly when it is stopped during startup', async () => {
    const up = sandbox.start(['up', '--listen', '127.0.0.1:0', '--workers', '2']);
    await up.sees(/role=director/);
    const { code, stderr } = await up.signal('SIGTERM');
    expect(code).to.equal(0);
    expect(stderr).to.not.include('exited');
  });
});
