import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import { isRunning, PUBLIC_API, Sandbox, type Started, until } from './flotilla.js';

describe('stopping flotilla up', () => {
  const sandbox = new Sandbox();
  const UP = ['up', '--listen', '127.0.0.1:0', '--workers', '1', '--log-level', 'info', '--drain-timeout', '600000'];
  /** A call ends when the file `release` exists. */
  const GATE = `import { existsSync } from 'node:fs';
import { setTimeout } from 'node:timers/promises';
import { defineService, implement, unary } from '${PUBLIC_API}';

const isWorker = process.argv.includes('worker');
export const gate = implement(defineService('gate', { wait: unary() }), {
  wait: async ({ release }) => {
    console.log('waiting in process ' + process.pid);
    while (!existsSync(release)) await setTimeout(20);
    return 'done';
  },
});
`;
  const AS_ON_WINDOWS = `const { prototype } = (await import('node:child_process')).ChildProcess;
prototype.kill = function () { return process.kill(this.pid, 'SIGKILL'); };`;
  const NEVER_LOADS = `if (isWorker) console.log('loading in process ' + process.pid);
while (isWorker) await setTimeout(20);`;

  afterEach(async () => {
    await sandbox.clean();
  });

  function startUp(more: string, ...args: readonly string[]): Started {
    return sandbox.start([...UP, '--service', sandbox.file('gate.mjs', GATE + more), ...args]);
  }

  /** Starts a call, and resolves when it is in flight. */
  async function startCall(up: Started, release: string): Promise<{ call: Started; pid: number }> {
    const [, address = ''] = await up.sees(/role=cluster id=local address=(\S+)/);
    const input = JSON.stringify({ release });
    const call = sandbox.start(['call', 'gate.wait', input, '--connect', address, '--timeout', '600000']);
    return { call, pid: Number((await up.sees(/waiting in process (\d+)/))[1]) };
  }

  it('drains a worker that SIGTERM would kill, as it does on Windows', async () => {
    const env = { NODE_OPTIONS: `--import ${pathToFileURL(sandbox.file('windows.mjs', AS_ON_WINDOWS))}` };
    const up = sandbox.start([...UP, '--service', sandbox.file('gate.mjs', GATE), '--exit-with-parent'], env);
    const { call } = await startCall(up, 'first');
    up.child.send('shutdown');
    await up.sees(/"id":"w1".*"draining"/, 'stderr');
    sandbox.file('first', '');
    expect(await call.ended).to.include({ code: 0, stdout: 'done\n' });
    const { code, stderr } = await up.ended;
    expect(code).to.equal(0);
    expect(stderr).to.match(/"id":"w1".*"drained"[\s\S]*"id":"d1".*"draining"/);
  });

  it('runs the SIGTERM listeners of a service in its worker', async () => {
    const up = startUp("if (isWorker) process.once('SIGTERM', () => console.log('cleaned up'));", '--exit-with-parent');
    await up.sees(/role=cluster/);
    up.child.send('shutdown');
    expect(await up.ended)
      .to.have.property('stdout')
      .that.includes('cleaned up');
  });

  it('drains a worker that also receives the signal, as from a service manager', async () => {
    const up = startUp("if (isWorker) process.on('SIGTERM', () => setImmediate(console.log, 'still running'));");
    const { call, pid } = await startCall(up, 'second');
    up.child.kill('SIGTERM');
    await up.sees(/"id":"w1".*"draining"/, 'stderr');
    await up.sees(/still running/);
    process.kill(pid, 'SIGTERM');
    await up.sees(/still running[\s\S]*still running/);
    sandbox.file('second', '');
    expect(await call.ended).to.include({ code: 0, stdout: 'done\n' });
    expect((await up.ended).code).to.equal(0);
  });

  it('does not wait for a worker that is still loading its service', async () => {
    const up = startUp(NEVER_LOADS, '--exit-with-parent');
    await up.sees(/loading in process/);
    up.child.send('shutdown');
    expect((await up.ended).code).to.equal(0);
  });

  it('leaves no process behind when it is killed, even one that is still loading its service', async () => {
    const up = startUp(NEVER_LOADS);
    const pid = Number((await up.sees(/loading in process (\d+)/))[1]);
    // The pipes close when the last process that holds them has ended, so this also waits for the director.
    await up.signal('SIGKILL');
    await until(() => !isRunning(pid));
  });
});
