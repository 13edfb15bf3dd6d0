import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { defineService, serverStream } from '../../../src/index.js';
import { inThreads } from '../../../src/worker/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { rejects } from '../../support/rejects.js';
import { errorOf, until } from '../cluster/support.js';
import { HANDLERS, ThreadCluster } from './thread-cluster.js';
import { Helper, Jobs } from './thread-handlers.js';

describe('a pool of threads', () => {
  let pool: ThreadCluster;

  beforeEach(async () => {
    pool = await ThreadCluster.start();
  });

  afterEach(async () => {
    await pool.close();
  });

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
      'the thread that ran jobs.run has crashed: worker exited with code: 3',
      'the thread that ran jobs.run has crashed: uncaught',
    ]);
    expect(await pool.run('echo', 1)).to.equal(1);
    cancel.abort();
    expect((await other).reason).to.equal('CANCELLED_BY_CALLER');
    await pool.sees('CANCELLED_BY_CALLER');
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
