/** The advice of `book/src/guide/deploying.md` and `book/src/guide/changing-services.md`. */
import { getEventListeners, once } from 'node:events';
import { expect } from 'chai';
import * as v from 'valibot';
import {
  Cluster,
  type ClusterClient,
  defineService,
  type Implementation,
  implement,
  type RpcError,
  silentLogger,
  unary,
} from '../../../src/index.js';
import { rejects } from '../../support/rejects.js';
import { errorOf, until } from '../cluster/support.js';

describe('a service during a rolling deploy', () => {
  type Job = { width: number; format?: string | undefined };
  const V1 = defineService('thumbs', {
    render: unary({ input: v.object({ width: v.number() }) }),
    strict: unary({ input: v.strictObject({ width: v.number() }) }),
  });
  const input = v.object({ width: v.number(), format: v.optional(v.string(), 'jpeg') });
  const V2 = defineService('thumbs', {
    render: unary<Job, unknown>({ input }),
    strict: unary<Job, unknown>({ input }),
    renderAs: unary<Job, unknown>({ input }),
  });
  const old = (job: Job) => `1:${job.format ?? 'jpeg'}`;
  const changed = (job: Job) => `2:${job.format}`;
  const webp = { width: 1, format: 'webp' };
  let cluster: Cluster;
  let client: ClusterClient;

  before(async () => {
    cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
    const add = (service: Implementation, tags: Record<string, string>) =>
      cluster.addWorker({ services: [service], tags });
    await add(implement(V1, { render: old, strict: old }), { version: '1' });
    await add(implement(V2, { render: changed, strict: changed, renderAs: changed }), { version: '2' });
    client = await cluster.client({ strategy: 'roundRobin' });
  });

  after(async () => {
    await cluster.close();
  });

  /** Makes 20 calls, one at a time, and counts their results. */
  async function results(call: () => Promise<unknown>): Promise<Record<string, number>> {
    const counts: Record<string, number> = {};
    for (let i = 0; i < 20; i++) {
      const result = String(await call().catch((error: RpcError) => error.reason));
      counts[result] = (counts[result] ?? 0) + 1;
    }
    return counts;
  }

  it('loses an added field at old workers, unless a filter excludes them', async () => {
    const thumbs = client.service(V2);
    expect(await thumbs.render(webp, { filter: 'version=1' })).to.equal('1:jpeg');
    expect(await results(() => thumbs.render(webp, { filter: 'version!=1' }))).to.deep.equal({ '2:webp': 20 });
  });

  it('serves old callers when the added field has a default', async () => {
    expect(await client.service(V1).render({ width: 1 }, { filter: 'version=2' })).to.equal('2:jpeg');
  });

  it('rejects an added field at old workers with a strict schema', async () => {
    const error = await errorOf(client.service(V2).strict(webp, { filter: 'version=1' }));
    expect(error).to.include({ reason: 'INPUT_INVALID', maybeExecuted: false });
  });

  it('routes an added method only to workers that have it', async () => {
    const thumbs = client.service(V2);
    expect(await results(() => thumbs.renderAs(webp))).to.deep.equal({ '2:webp': 20 });
    expect((await errorOf(thumbs.renderAs(webp, { filter: 'version=1' }))).reason).to.equal('NO_WORKER');
  });
});

describe('a drain', () => {
  /** Longer than a test, so that nothing is freed by expiry. */
  const ttlMs = 600_000;
  let cluster: Cluster;
  let client: ClusterClient;

  before(async () => {
    cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
    client = await cluster.client();
    await client.admin.setAccess('worker:*', ['*']);
  });

  after(async () => {
    await cluster.close();
  });

  it('of a worker needs no arguments, and ends its locks, leaderships and campaigns after its calls', async () => {
    const finish = new AbortController();
    const Slow = defineService('slow', { run: unary<null, boolean>() });
    const slow = implement(Slow, {
      run: async (_, context) => {
        const lock = await context.client.metadata.lock('job', { ttlMs });
        await once(finish.signal, 'abort');
        return lock.isHeld;
      },
    });
    const worker = await cluster.addWorker({ services: [slow] });
    const { metadata } = await worker.client();
    const leadership = await metadata.election('scheduler').campaign('w', { ttlMs });
    const taken = await client.metadata.election('other').campaign('c', { ttlMs });
    const campaign = errorOf(metadata.election('other').campaign('w', { ttlMs }));
    const call = client.service(Slow).run(null, { waitForReady: true, timeoutMs: ttlMs });
    const keys = async () => (await client.metadata.range({ prefix: 'flotilla/' })).items.map(({ key }) => key);
    await until(async () => (await keys()).length === 4);

    const drained = worker.drain();
    await until(() => worker.stats().draining);
    await until(() => getEventListeners(finish.signal, 'abort').length > 0);
    finish.abort();
    expect(await Promise.all([call, drained])).to.deep.equal([true, true]);
    expect(leadership.lost.reason).to.include({ reason: 'LOCK_LOST' });
    expect((await campaign).reason).to.equal('LOCK_LOST');
    await until(async () => (await keys()).length === 1);
    expect(await keys()).to.deep.equal([taken.key]);
  });

  it('that times out cancels the remaining calls before it releases their locks', async () => {
    const Stuck = defineService('stuck', { run: unary<null, void>() });
    const events: string[] = [];
    const stuck = implement(Stuck, {
      run: async (_, { client: { metadata }, signal }) => {
        const { lost } = await metadata.lock('stuck', { ttlMs });
        signal.addEventListener('abort', () => events.push('cancelled'));
        lost.addEventListener('abort', () => events.push('lost'));
        events.push('locked');
        await once(lost, 'abort');
      },
    });
    const worker = await cluster.addWorker({ services: [stuck] });
    const call = client.service(Stuck).run(null, { waitForReady: true, timeoutMs: ttlMs });
    const ended = Promise.allSettled([call]);
    await until(() => events.length > 0);
    expect(await worker.drain({ timeoutMs: 0 })).to.equal(false);
    await ended;
    expect(events).to.deep.equal(['locked', 'cancelled', 'lost']);
  });

  it('of a client resigns, so that fenced transactions of its leadership fail', async () => {
    const leader = await cluster.client();
    const { key, fencingToken } = await leader.metadata.election('fenced').campaign('a', { ttlMs });
    const fenced = async () => (await client.metadata.txn({ if: [{ key, createRevision: fencingToken }] })).succeeded;
    expect(await fenced()).to.equal(true);
    await leader.drain();
    await client.metadata.election('fenced').campaign('b');
    expect(await fenced()).to.equal(false);
  });

  it('on a signal leaves the exit to a program that has its own listener, and leaks no listener', async () => {
    const before = process.listeners('SIGTERM');
    const worker = await cluster.addWorker({ drainOnSignal: true });
    const [listener] = process.listeners('SIGTERM');
    const own = (): void => undefined;
    process.on('SIGTERM', own);
    // A real signal would also reach the test runner.
    listener?.('SIGTERM');
    // The package signal-exit kills the process when it finds that no other listener is left.
    expect(process.listeners('SIGTERM')).to.include(listener);
    await until(() => worker.stats().draining);
    await worker.drain();
    process.off('SIGTERM', own);
    expect(process.listeners('SIGTERM')).to.deep.equal(before);
  });

  it('rejects unknown options before it starts', async () => {
    const worker = await cluster.addWorker();
    await rejects(worker.drain({ timeout: 5 } as never), /did you mean timeoutMs/, 'OPTION_INVALID');
    await rejects(worker.drain(5 as never), /timeoutMs: 5/, 'OPTION_INVALID');
    expect(worker.stats().draining).to.equal(false);
  });

  it('of a director releases its locks', async () => {
    const [director] = cluster.directors;
    const lock = await director?.metadata.lock('nightly', { ttlMs });
    await client.close();
    await director?.drain();
    expect(lock?.lost.aborted).to.equal(true);
  });
});
