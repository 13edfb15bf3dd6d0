import { execFileSync } from 'node:child_process';
import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import type { Worker } from 'node:worker_threads';
import { expect } from 'chai';
import { defineService, implement, serverStream, unary } from '../../../src/index.js';
import { inThreads, type ThreadOptions } from '../../../src/worker/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { isAlive } from '../../support/processes.js';
import { rejects } from '../../support/rejects.js';
import { errorOf, until } from '../cluster/support.js';
import { HANDLERS, ThreadCluster } from './thread-cluster.js';
import { Helper, Jobs, type NestedCall } from './thread-handlers.js';

describe('a pool of threads or processes', () => {
  let pool: ThreadCluster;
  const threads: Worker[] = [];
  const onThread = (thread: Worker): void => void threads.push(thread);

  before(() => process.on('worker', onThread));
  after(() => process.off('worker', onThread));

  beforeEach(async () => {
    pool = await ThreadCluster.start();
  });

  afterEach(async () => {
    await pool.close();
  });

  /** Resolves when a thread with an addon has hung and been terminated, in a pool with one thread. */
  async function terminateHungThread(how: string): Promise<void> {
    const cancel = new AbortController();
    const call = errorOf(pool.run('hangWithAddon', how, { signal: cancel.signal }));
    await pool.sees('hanging');
    const thread = threads.at(-1)!;
    cancel.abort();
    await Promise.all([call, once(thread, 'exit')]);
  }

  it('fails only the call of a crashed thread, releases its lock, and replaces the thread', async () => {
    await pool.addWorker({ threads: 2, graceMs: 600_000 });
    const cancel = new AbortController();
    const other = errorOf(pool.run('compute', null, { signal: cancel.signal }));
    await pool.sees('computing');
    // The second crash needs a new thread, and the lock that the first thread held.
    for (const how of ['exit', 'throw']) {
      expect(await errorOf(pool.run('crash', how))).to.include({ reason: 'HANDLER_FAILED', retryable: false });
    }
    expect(pool.logged.map(({ err }) => err?.message)).to.deep.equal([
      'the thread that ran jobs.run has crashed: exit code 3',
      'the thread that ran jobs.run has crashed: uncaught',
    ]);
    expect(await pool.run('echo', 1)).to.equal(1);
    cancel.abort();
    expect((await other).reason).to.equal('CANCELLED_BY_CALLER');
    await pool.sees('CANCELLED_BY_CALLER');
  });

  it('fails only the call of a crashed process, releases its lock, and replaces the process', async () => {
    await pool.addWorker({ processes: 1 });
    for (const how of ['kill', 'throw'])
      expect((await errorOf(pool.run('crash', how))).reason).to.equal('HANDLER_FAILED');
    expect(pool.logged.map(({ err }) => err?.message)).to.deep.equal([
      'the process that ran jobs.run has crashed: SIGKILL',
      'the process that ran jobs.run has crashed: uncaught',
    ]);
    const pid = (await pool.run('thread')) as number;
    process.kill(pid, 'SIGTERM');
    expect(await pool.run('thread')).to.equal(pid);
    await pool.cluster.workers[1]?.close();
    await until(() => !isAlive(pid));
  });

  it('replaces a process whose exit never completes', async () => {
    await pool.addWorker({ processes: 1 });
    const pid = await pool.run('thread');
    expect((await errorOf(pool.run('hangInExit'))).reason).to.equal('HANDLER_FAILED');
    expect(await pool.run('thread')).not.to.equal(pid);
  });

  for (const kind of ['threads', 'processes']) {
    const killsAll: ThreadOptions = kind === 'threads' ? { killPrograms: 'all' } : {};
    const killsAttached: ThreadOptions = kind === 'threads' ? {} : { killPrograms: 'attached' };

    it(`spares detached programs, or all if told so, in ${kind}`, async () => {
      for (const options of [killsAttached, { killPrograms: 'none' } as const]) {
        await pool.addWorker({ [kind]: 1, ...options });
        const [plain, detached] = (await pool.run('leavePrograms')) as [number, number];
        await pool.cluster.workers.at(-1)?.drain();
        if (options === killsAttached) await until(() => !isAlive(plain));
        const survivors = [plain, detached].filter(isAlive);
        for (const pid of survivors) process.kill(pid);
        expect(survivors).to.deep.equal(options === killsAttached ? [detached] : [plain, detached]);
      }
    });

    it(`kills the programs of a handler that exits, in ${kind}`, async () => {
      await pool.addWorker({ [kind]: 1, ...killsAll });
      await errorOf(pool.run('abandonPrograms'));
      const pids = (await pool.sees('pids ')).split(' ').slice(1).map(Number);
      await until(() => !pids.some(isAlive));
    });
  }

  it('spares the detached program of a thread that it replaces after a missed deadline', async () => {
    await pool.addWorker({ threads: 1, graceMs: 0 });
    const [plain, detached] = (await pool.run('leavePrograms')) as [number, number];
    const thread = threads.at(-1)!;
    // On a busy machine, the deadline can pass before the handler begins.
    await until(async () => {
      await errorOf(pool.run('startProgram', 'sync', { timeoutMs: 100 }));
      return thread.threadId === -1 && !isAlive(plain);
    });
    expect(isAlive(detached)).to.equal(true);
    process.kill(detached);
  });

  it('terminates any number of threads that have an addon and hang in JavaScript', async () => {
    await pool.addWorker({ threads: 1, graceMs: 0 });
    for (const how of ['wait', 'regex', 'calls', 'work', 'promise', 'exit']) await terminateHungThread(how);
    expect(await pool.run('echo', 1)).to.equal(1);
  });

  it('survives a drain while the addon of an idle thread is still working', async () => {
    await pool.addWorker({ threads: 1 });
    const exited = once(threads.at(-1)!, 'exit');
    const pipe = namedPipe();
    await pool.run('leaveNativeWork', pipe);
    const drained = pool.cluster.workers[1]?.drain();
    await pool.sees('exiting');
    await pool.addWorker({ threads: 1, graceMs: 0 });
    // This takes longer than the first pool needs to examine a thread that does not answer.
    for (const how of ['wait', 'wait']) await terminateHungThread(how);
    writeFileSync(pipe, '');
    await Promise.all([exited, drained]);
  });

  for (const type of ['async', 'poll', 'timer']) {
    it(`ends a replaced thread only after its addon has closed a libuv ${type} handle`, async () => {
      await pool.addWorker({ threads: 1, graceMs: 0 });
      for (const blocks of [false, true]) {
        const exited = once(threads.at(-1)!, 'exit');
        const gate = join(temporaryDirectory(), 'gate');
        const cancel = new AbortController();
        const input = { type, pipe: namedPipe(), gate, blocks };
        const call = errorOf(pool.run('holdHandle', input, { signal: cancel.signal }));
        await pool.sees('native');
        cancel.abort();
        await call;
        expect(await pool.run('echo', 1)).to.equal(1);
        writeFileSync(gate, '');
        await Promise.all([exited, pool.sees('closing')]);
      }
    });
  }

  it('terminates a thread that hangs after it has passed a callback to a synchronous call', async () => {
    await pool.addWorker({ threads: 1, graceMs: 0 });
    await terminateHungThread('after callback');
  });

  it('ends a replaced thread only when native threads can no longer call it', async () => {
    await pool.addWorker({ threads: 1, graceMs: 0 });
    const thread = threads.at(-1)!;
    const gate = join(temporaryDirectory(), 'gate');
    const cancel = new AbortController();
    const call = errorOf(pool.run('holdCallback', gate, { signal: cancel.signal }));
    await pool.sees('native');
    cancel.abort();
    await call;
    expect(await pool.run('echo', 1)).to.equal(1);
    expect(thread.threadId).not.to.equal(-1);
    writeFileSync(gate, '');
    await once(thread, 'exit');
    expect(pool.events).to.include('unregistering');
  });

  it('ends a replaced thread only after the asynchronous work of its addon', async () => {
    await pool.addWorker({ threads: 1, graceMs: 0 });
    const exited = once(threads.at(-1)!, 'exit');
    const pipe = namedPipe();
    const cancel = new AbortController();
    const call = errorOf(pool.run('nativeWork', pipe, { signal: cancel.signal }));
    await pool.sees('native');
    cancel.abort();
    await call;
    expect(await pool.run('echo', 1)).to.equal(1);
    writeFileSync(pipe, '');
    await exited;
    expect(pool.events).to.include('opened');
  });

  it('replaces threads that are stuck inside an addon without terminating them, and reports when it cannot', async () => {
    await pool.addWorker({ threads: 1, graceMs: 10 }, { http: '127.0.0.1:0' });
    const isLive = async () => (await fetch(`http://${pool.cluster.workers[1]?.httpAddress}/livez`)).ok;
    const file = join(temporaryDirectory(), 'done');
    for (const cancel of [new AbortController(), new AbortController()]) {
      const call = errorOf(pool.run('native', file, { signal: cancel.signal }));
      await pool.sees('native');
      cancel.abort();
      await call;
    }
    const waiting = pool.run('echo', 1);
    await until(() => pool.cluster.workers[1]?.notReady()?.includes('stuck') === true);
    expect(await isLive()).to.equal(false);
    writeFileSync(file, '');
    await pool.sees('returned');
    await until(isLive);
    expect(await waiting).to.equal(1);
  });

  it('lets a handler finish before it stops the thread for a nested call that hangs', async () => {
    await pool.addWorker({ threads: 1, graceMs: 0 });
    expect(await pool.run('abandonNested')).to.equal('fallback');
    await until(() => pool.logged.some(({ message }) => message.includes('replacing a thread')));
  });

  it('finishes handlers on two workers whose nested calls have gone to the other worker', async () => {
    for (const n of ['1', '2']) await pool.addWorker({ threads: 1, graceMs: 600_000 }, { tags: { n } });
    const inFlight = () => pool.cluster.workers.slice(1).map((worker) => worker.stats().inFlight);
    for (const holdsStream of [false, true]) {
      const gate = join(temporaryDirectory(), 'gate');
      const run = (filter: string, nested: Pick<NestedCall, 'method' | 'filter'>) =>
        pool.run('callAt', { ...nested, gate, holdsStream }, { filter });
      await until(() => inFlight().join() === '0,0');
      const first = run('n=1', { method: 'limited', filter: holdsStream ? 'n=1' : 'n=2' });
      await until(() => inFlight().join() === (holdsStream ? '2,0' : '1,0'));
      const second = run('n=2', { method: 'scarce', filter: 'n=1' });
      await until(() => inFlight().join() === (holdsStream ? '3,1' : '1,1'));
      writeFileSync(gate, '');
      expect(await Promise.all([first, second])).to.deep.equal([1, 2]);
    }
  });

  it('finishes a handler whose own stream occupies the only thread of the worker that it calls', async () => {
    for (const n of ['1', '2']) await pool.addWorker({ threads: 1, graceMs: 600_000 }, { tags: { n } });
    const nested: NestedCall = { method: 'scarce', filter: 'n=1', gate: temporaryDirectory(), holdsStream: true };
    expect(await pool.run('callAt', nested, { filter: 'n=2' })).to.equal(2);
  });

  it('takes no calls while a replacement cannot load the module, and recovers', async () => {
    const module = join(temporaryDirectory(), 'changing.mjs');
    const working = `export { jobs } from '${HANDLERS}';`;
    writeFileSync(module, working);
    await pool.addWorker({}, { services: [inThreads(Jobs, module, { threads: 1 })] });
    writeFileSync(module, "throw new Error('no model');");
    await errorOf(pool.run('crash', 'exit'));
    const waiting = pool.run('echo', 1);
    await until(() => pool.cluster.workers[1]?.notReady() === 'no thread can load changing.mjs');
    expect(pool.logged.at(-1)?.err?.message).to.include('no model');
    writeFileSync(module, working);
    expect(await waiting).to.equal(1);
  });

  it('fails only its own calls while it cannot load the module, with whenBroken: fail', async () => {
    const module = join(temporaryDirectory(), 'changing.mjs');
    const working = `export { jobs } from '${HANDLERS}';`;
    writeFileSync(module, working);
    const Users = defineService('users', { get: unary<null, string>() });
    const services = [
      inThreads(Jobs, module, { threads: 1, whenBroken: 'fail' }),
      implement(Users, { get: () => 'ann' }),
    ];
    await pool.addWorker({}, { services });
    writeFileSync(module, "throw new Error('no model');");
    await errorOf(pool.run('crash', 'exit'));
    expect((await errorOf(pool.run('echo', 1))).reason).to.equal('HANDLER_FAILED');
    expect(await pool.client.service(Users).get(null)).to.equal('ann');
    writeFileSync(module, working);
    // A replacement may have read the broken module just before.
    expect(await pool.run('echo', 1).catch(() => pool.run('echo', 1))).to.equal(1);
  });

  it('moves a call to another thread when its thread crashes before the call starts', async () => {
    await pool.addWorker({ threads: 1, graceMs: 600_000 });
    await pool.run('crashLater');
    await pool.run('thread');
    const crash = new Int32Array(new SharedArrayBuffer(4));
    pool.channel.postMessage(crash);
    await pool.sees('about to crash');
    const call = pool.run('echo', 1);
    await until(() => pool.cluster.workers[1]?.stats().inFlight === 1);
    Atomics.store(crash, 0, 1);
    Atomics.notify(crash, 0);
    expect(await call).to.equal(1);
  });

  it('replaces a thread that ignores a cancellation', async () => {
    await pool.addWorker({ threads: 1, graceMs: 50 });
    const cancel = new AbortController();
    const call = errorOf(pool.run('ignoreSignal', null, { signal: cancel.signal }));
    await pool.sees('ignoring');
    cancel.abort();
    await call;
    await until(() => pool.logged.length > 0);
    expect(pool.logged[0]).to.include({ method: 'jobs.run' });
    expect(pool.logged[0]?.message).to.include('replacing a thread');
    expect(await pool.run('echo', 1)).to.equal(1);
  });

  it('keeps the thread of a call that has ended, even without a grace period', async () => {
    await pool.addWorker({ threads: 1, graceMs: 0 });
    const thread = await pool.run('thread');
    expect([await pool.run('thread'), await pool.run('thread')]).to.deep.equal([thread, thread]);
  });

  it('replaces a thread that has blocked between two calls', async () => {
    await pool.addWorker({ threads: 1, graceMs: 5_000 });
    await pool.run('blockLater');
    const thread = await pool.run('thread');
    pool.channel.postMessage('now');
    await pool.sees('ignoring');
    const cancel = new AbortController();
    const call = errorOf(pool.run('echo', 1, { signal: cancel.signal }));
    await until(() => pool.cluster.workers[1]?.stats().inFlight === 1);
    cancel.abort();
    await call;
    await until(() => pool.logged.length > 0);
    expect(await pool.run('thread')).not.to.equal(thread);
  });

  it('leaves calls of all its methods to other workers while its threads are busy', async () => {
    await pool.addWorker({ threads: 1, graceMs: 600_000 });
    const cancel = new AbortController();
    const busy = errorOf(pool.run('compute', null, { signal: cancel.signal }));
    await pool.sees('computing');
    // These begin while the only worker is busy.
    const waiting = Array.from({ length: 6 }, () => pool.jobs.parse('https://a.example/b', { timeoutMs: 150_000 }));
    await pool.addWorker({ threads: 1 });
    expect(await Promise.all(waiting)).to.deep.equal(Array(6).fill('b'));
    cancel.abort();
    expect((await busy).reason).to.equal('CANCELLED_BY_CALLER');
  });

  it('prevents worker startup when its module does not load or lacks a handler', async () => {
    const start = (...args: Parameters<typeof inThreads>) => pool.cluster.addWorker({ services: [inThreads(...args)] });
    const broken = join(temporaryDirectory(), 'broken.mjs');
    writeFileSync(broken, "throw new Error('no model');");
    const one = { threads: 1 };
    await rejects(start(Jobs, broken, one), /broken\.mjs cannot be loaded in a thread: no model/, 'SERVICE_INVALID');
    await rejects(start(Helper, HANDLERS, one), /does not implement service helper/, 'SERVICE_INVALID');
    const changed = defineService('jobs', { run: serverStream() });
    await rejects(start(changed, HANDLERS, one), /has no serverStream handler for jobs\.run/, 'SERVICE_INVALID');
  });
});

describe('a worker whose process exits', () => {
  it('kills the program that a thread waits for', async () => {
    const script = fileURLToPath(new URL('./exiting-worker.js', import.meta.url));
    const pid = Number(execFileSync(process.execPath, [script], { timeout: 120_000, killSignal: 'SIGKILL' }));
    await until(() => !isAlive(pid));
  });
});

function namedPipe(): string {
  const pipe = join(temporaryDirectory(), 'pipe');
  execFileSync('mkfifo', [pipe]);
  return pipe;
}
