import { type ChildProcessByStdio, spawn, spawnSync } from 'node:child_process';
import type { Readable, Writable } from 'node:stream';
import { expect } from 'chai';
import { CURRENT } from '../../compat/releases.js';
import { skip } from '../../support/skip.js';
import { Sandbox, Started } from './flotilla.js';
import { writeProbeService } from './probe-service.js';
import { PRODUCTION_TIMEOUTS } from './timeouts.js';

const READY = /^flotilla: ready .* address=(\S+)/m;

describe('the watchdog of a worker', () => {
  const sandbox = new Sandbox(PRODUCTION_TIMEOUTS);
  sandbox.main = CURRENT.main;
  let env: Record<string, string>;

  before(async () => {
    await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '1']);
    const director = sandbox.start(['director', '--id', 'd1', '--in-memory', '--listen', '127.0.0.1:0']);
    env = { FLOTILLA_CONNECT: (await director.sees(READY))[1] ?? '' };
  });

  after(() => sandbox.clean());

  async function startWorker(id: string, config: string): Promise<Started> {
    const service = writeProbeService(sandbox, CURRENT.api);
    const worker = sandbox.start([
      ...['worker', '--id', id, '--listen', '127.0.0.1:0', '--join', env.FLOTILLA_CONNECT ?? '', '--watchdog', '1'],
      ...['--log-level', 'warn'],
      ...['--service', service, '--config', sandbox.file(`${id}.toml`, config), '--tags', `n=${id}`],
    ]);
    await worker.sees(READY);
    return worker;
  }

  const call = (id: string, ...args: string[]) =>
    sandbox.run(['call', ...args, '--filter', `n=${id}`, '--timeout', '120000'], { env });

  it('spares a handler that computes for longer than the idle timeout, whose caller gets the reply', async () => {
    const worker = await startWorker('busy', '[transport]\nidleTimeoutMs = 6000\n');
    const { stdout, stderr } = await call('busy', 'probe.compute', '{"ms":9000}');
    expect(stdout, stderr).to.include('done');
    await worker.sees(/a handler of probe\.compute blocked the event loop.*--threads/, 'stderr');
    expect((await worker.signal('SIGTERM')).code).to.equal(0);
  });

  it('kills a worker that loops in the transport although a handler is running', async () => {
    const worker = await startWorker('jammed', '');
    await call('jammed', 'probe.jam', '{}');
    await worker.ended;
    expect(worker.stderr).to.include('1 s of CPU time, in the transport; the watchdog terminates the process');
  });

  it('kills a worker with an endless handler after lease.busyMsMax, and names the method', async () => {
    const worker = await startWorker('endless', '[lease]\nbusyMsMax = 1000\n');
    const blocked = await call('endless', 'probe.block', '{}');
    await worker.ended;
    expect(blocked.code).to.equal(1);
    expect(blocked.stderr).to.match(/^flotilla: UNAVAILABLE \(CONNECTION_LOST\): /);
    expect(worker.stderr).to.include('beyond lease.busyMsMax, in a handler of probe.block');
  });
});

describe('the watchdog of process 1', () => {
  it('kills it', async function () {
    const namespace = ['--pid', '--fork', '--kill-child'];
    if (spawnSync('unshare', [...namespace, 'true']).status !== 0) skip(this, 'it needs root and unshare');
    const program = `import { startWatchdog } from '${new URL('entries/system.js', CURRENT.api).href}';
      console.log('pid', process.pid);
      startWatchdog({ stallMs: 500, onFailure: console.error });
      for (;;);`;
    const command = ['ulimit -c 0; exec "$@"', 'sh', 'unshare', ...namespace, process.execPath, '--input-type=module'];
    const child = spawn('sh', ['-c', ...command, '-e', program]) as ChildProcessByStdio<Writable, Readable, Readable>;
    const started = new Started(child);
    const deadline = setTimeout(() => child.kill('SIGKILL'), 120_000);
    await started.ended;
    clearTimeout(deadline);
    expect(started.stdout).to.equal('pid 1\n');
    expect(started.stderr).to.include('the watchdog terminates the process');
    expect(child.killed, 'it had to be killed from outside').to.equal(false);
  });
});
