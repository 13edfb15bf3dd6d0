import { expect } from 'chai';
import { Prng, type RpcError } from '../../../src/base/index.js';
import { directorMetrics } from '../../../src/director/metrics.js';
import { type Job, jobsService, KINDS, Pool } from './pool.js';

function inStartOrder(jobs: readonly Job[]): number[] {
  return [...jobs].sort((a, b) => a.runs[0]!.atMs - b.runs[0]!.atMs).map(({ id }) => id);
}

function countsByWorker(jobs: readonly Job[]): number[] {
  const workers = jobs.map(({ runs }) => runs[0]!.worker);
  return [...new Set(workers)].sort().map((id) => workers.filter((each) => each === id).length);
}

describe('the queue', () => {
  for (const kind of KINDS) {
    it(`runs 12 ${kind} calls in 4 slots in 3 rounds, without retries, rejections or delay for other methods`, async () => {
      const pool = await Pool.start(kind, { retry: { attemptsMax: 1, budget: { tokensMax: 0 } } });
      const workers = await pool.workers(2, 2);
      const client = await pool.client();
      const startMs = pool.nowMs;
      pool.submitMany(12, client, 1_000, { headers: { own: 'x' } }, kind);
      await pool.cluster.run(client.service(pool.service).cheap(null), 100);
      expect(await pool.finish()).to.deep.equal([]);
      expect(pool.nowMs - startMs).to.be.within(3_000, 3_100);
      expect(pool.excesses).to.deep.equal([]);
      expect([...pool.headers]).to.deep.equal(['own']);
      expect(client.stats().retries).to.equal(0);
      expect(workers.map((worker) => worker.stats().server.refusedOverload)).to.deep.equal([0, 0]);
    });

    it(`lets ${kind} calls with waitForReady wait at rpc.concurrentCallsMax`, async () => {
      const pool = await Pool.start(kind, { rpc: { concurrentCallsMax: 2 }, retry: { budget: { tokensMax: 0 } } });
      pool.service = jobsService(undefined);
      await pool.workers(2, undefined);
      const client = await pool.client();
      const startMs = pool.nowMs;
      pool.submitMany(12, client, 1_000, { waitForReady: true }, kind);
      expect(await pool.finish()).to.deep.equal([]);
      expect(pool.nowMs - startMs).to.be.within(3_000, 3_100);
    });
  }

  it('parks no call behind a slow one', async () => {
    const pool = await Pool.start('slow');
    await pool.workers(2, 1);
    const client = await pool.client();
    const slow = pool.submit(client, 60_000);
    expect(await pool.finish(pool.submitMany(10, client, 100))).to.deep.equal([]);
    expect(slow.endedMs).to.equal(undefined);
  });

  it('waits without a worker, and spreads the backlog over those that start', async () => {
    const pool = await Pool.start('zero');
    const jobs = pool.submitMany(18, await pool.client(), 1_500);
    await pool.cluster.clock.advance(3_000);
    for (let count = 0; count < 3; count += 1) await pool.workers(1, 2);
    expect(await pool.finish()).to.deep.equal([]);
    expect(countsByWorker(jobs)).to.deep.equal([6, 6, 6]);
  });

  it('starts calls by priority, and within a priority in arrival order across the clients of a certificate', async () => {
    const pool = await Pool.start('order');
    await pool.workers(1, 1);
    const [a, b] = [await pool.client('web'), await pool.client('web')];
    const calls = [
      [a, 'data'],
      [a, 'bulk'],
      [a, 'data'],
      [a, 'data'],
      [b, 'data'],
      [a, 'data'],
      [b, 'control'],
    ] as const;
    for (const [client, priority] of calls) {
      pool.submit(client, 1_000, { priority });
      await pool.cluster.clock.advance(50);
    }
    await pool.finish();
    expect(inStartOrder(pool.jobs)).to.deep.equal([0, 6, 2, 3, 4, 5, 1]);
  });

  it('finishes heavy-tailed jobs of four clients within 5 % of the time of a central queue', async () => {
    const pool = await Pool.start('tails');
    await pool.workers(4, 2);
    const clients = [await pool.client(), await pool.client(), await pool.client(), await pool.client()];
    const random = new Prng('tails');
    const startMs = pool.nowMs;
    const freeAtMs = new Array<number>(8).fill(startMs);
    for (let count = 0; count < 300; count += 1) {
      const workMs = Math.min(1_500, 100 / random.float() ** 0.7);
      freeAtMs.sort((a, b) => a - b)[0] = Math.max(freeAtMs[0]!, pool.nowMs) + workMs;
      pool.submit(clients[count % 4]!, workMs);
      await pool.cluster.clock.advance(1);
    }
    expect(await pool.finish()).to.deep.equal([]);
    expect(pool.nowMs - startMs).to.be.below(1.05 * (Math.max(...freeAtMs) - startMs));
  });

  it('ends a wait at the limit, on cancellation, at the deadline and on close(), without executing the call', async () => {
    const pool = await Pool.start('ends', { rpc: { queuedCallsMax: 3 } });
    await pool.workers(1, 1);
    const client = await pool.client();
    pool.submit(client, 60_000);
    await pool.cluster.clock.advance(100);
    const cancel = new AbortController();
    const jobs = [{ signal: cancel.signal }, { timeoutMs: 500 }, {}, {}].map((options) =>
      pool.submit(client, 1, options),
    );
    await pool.cluster.clock.advance(100);
    cancel.abort();
    await pool.cluster.clock.advance(1_000);
    await pool.cluster.run(client.close());
    await pool.finish(jobs);
    expect(jobs.map(({ error }) => error?.reason)).to.deep.equal([
      'CANCELLED_BY_CALLER',
      'DEADLINE',
      'CLOSED',
      'QUEUE_FULL',
    ]);
    expect(jobs.map(({ error, runs }) => error?.maybeExecuted || runs.length > 0)).to.not.include(true);
    expect(jobs[1]?.error?.message).to.contain('waiting for a free slot of jobs.unary');
  });

  it('does not eject a worker at which calls time out because they were queued', async () => {
    const pool = await Pool.start('late');
    await pool.workers(3, 1);
    const client = await pool.client();
    for (let count = 0; count < 200; count += 1) {
      pool.submit(client, 300, { timeoutMs: 400 });
      await pool.cluster.clock.advance(20);
      expect(client.stats().workers.filter(({ ejected }) => ejected)).to.deep.equal([]);
    }
  });

  for (const kind of KINDS) {
    it(`gives the slots of a paused client to the others, and runs its ${kind} calls afterwards`, async () => {
      const pool = await Pool.start('paused');
      await pool.workers(1, 1);
      const [paused, other] = [await pool.client(), await pool.client()];
      pool.submitMany(3, paused, 500, {}, kind);
      await pool.cluster.clock.advance(100);
      pool.cluster.process(paused).pause();
      const job = pool.submit(other, 2_000, {}, kind);
      await pool.cluster.until(() => job.runs.length > 0, 3_000);
      pool.cluster.process(paused).resume();
      expect(await pool.finish()).to.deep.equal([]);
      expect(pool.jobs.map(({ runs }) => runs.length)).to.deep.equal([1, 1, 1, 1]);
    });
  }

  it('keeps a slot reserved while the event loop of its worker is blocked', async () => {
    const pool = await Pool.start('blocked');
    const [worker] = await pool.workers(1, 1);
    const [first, second] = [await pool.client('web'), await pool.client('web')];
    pool.submitMany(2, first, 500);
    await pool.cluster.clock.advance(100);
    pool.submit(second, 500);
    // The call for the next slot is delayed until the worker has run again for a moment.
    await pool.cluster.clock.advance(300);
    pool.cluster.process(first).pause();
    await pool.cluster.clock.advance(200);
    pool.cluster.process(worker!).pause();
    await pool.cluster.clock.advance(3_000);
    pool.cluster.process(worker!).resume();
    await pool.cluster.clock.advance(100);
    pool.cluster.process(first).resume();
    expect(await pool.finish()).to.deep.equal([]);
    expect(inStartOrder(pool.jobs)).to.deep.equal([0, 1, 2]);
  });

  it('does not delay the drain of a worker, and moves the waiting calls to another', async () => {
    const pool = await Pool.start('drain');
    const [worker] = await pool.workers(1, 1);
    const jobs = pool.submitMany(4, await pool.client(), 500);
    await pool.cluster.clock.advance(100);
    expect(worker?.stats().inFlight).to.equal(1);
    expect(await pool.cluster.run(worker!.drain({ timeoutMs: 1_000 }))).to.equal(true);
    await pool.workers(1, 1);
    expect(await pool.finish()).to.deep.equal([]);
    expect(countsByWorker(jobs)).to.deep.equal([1, 3]);
  });

  it('respects a filter and a hashKey, and such calls block no others', async () => {
    const pool = await Pool.start('keys');
    await pool.workers(3, 1);
    const client = await pool.client();
    const stuck = pool.submit(client, 1, { filter: 'name=nobody', timeoutMs: 30_000 });
    const keyed = pool.submitMany(5, client, 100, { hashKey: 'k' });
    const filtered = pool.submitMany(5, client, 100, { filter: 'name=w2' });
    expect(await pool.finish([...keyed, ...filtered, ...pool.submitMany(5, client, 100)])).to.deep.equal([]);
    expect(countsByWorker(keyed)).to.deep.equal([5]);
    expect(filtered.map(({ runs }) => runs[0]?.worker)).to.deep.equal(new Array(5).fill('w2'));
    expect(await pool.finish([stuck])).to.match(
      /waiting for a worker that serves jobs.unary and matches "name=nobody"/,
    );
  });

  it('follows the balancing strategy while slots are free', async () => {
    const pool = await Pool.start('idle', { balancing: { strategy: 'roundRobin' } });
    await pool.workers(3, 4);
    const client = await pool.client();
    for (let count = 0; count < 9; count += 1) await pool.finish([pool.submit(client, 10)]);
    expect(countsByWorker(pool.jobs)).to.deep.equal([3, 3, 3]);
  });

  it('learns a limit from a rejection when neither the definition nor the registry has it', async () => {
    const pool = await Pool.start('unadvertised', { retry: { attemptsMax: 1 } });
    pool.service = jobsService(undefined);
    await pool.workers(2, 1);
    const client = await pool.client();
    // The client's copy of the registry may be out of date.
    for (const method of client.workers().flatMap(({ methods }) => methods))
      Reflect.deleteProperty(method, 'concurrency');
    pool.submitMany(8, client, 100);
    expect(await pool.finish()).to.deep.equal([]);
    expect(pool.excesses).to.deep.equal([]);
  });

  it('rejects a call that arrives without a slot when all are taken', async () => {
    const pool = await Pool.start('direct');
    const [worker] = await pool.workers(1, 1);
    const job = pool.submit(await pool.client(), 5_000);
    await pool.cluster.clock.advance(100);
    const target = { address: worker!.address, role: 'worker', id: undefined } as const;
    const method = { name: 'jobs.unary', definition: { kind: 'unary' } } as const;
    const call = pool.cluster.channels().ask(target, method, job.id, { timeoutMs: 1_000 });
    const error = (await pool.cluster.run(call.catch((thrown: unknown) => thrown))) as RpcError;
    expect(error).to.include({ reason: 'OVERLOADED', maybeExecuted: false });
    expect(error.message).to.contain('concurrency limit (1) of jobs.unary');
  });

  it('fails the calls of a client without the permission instead of letting them wait', async () => {
    const pool = await Pool.start('forbidden');
    await pool.workers(1, 1);
    const operator = pool.cluster.client('operator');
    await pool.cluster.run(operator.begin(10_000));
    pool.submit(operator, 60_000);
    await pool.cluster.run(operator.admin.setAccess('client:c*', []));
    const job = pool.submit(await pool.client(), 1, { timeoutMs: 5_000 });
    await pool.finish([job]);
    expect(job.error?.reason).to.equal('FORBIDDEN');
  });

  it('is reported by every director for the whole cluster, from zero workers until it is empty', async () => {
    const pool = await Pool.start('metrics', {}, 3);
    const { clock } = pool.cluster;
    const [a, b] = [await pool.client(), await pool.client()];
    pool.submitMany(5, a, 10_000);
    pool.submitMany(2, b, 10_000);
    const gauges = (): Record<string, number>[] =>
      pool.directors.map((director) => {
        const metrics = directorMetrics(director.status()).filter(({ name }) => name.startsWith('queue_'));
        return Object.fromEntries(
          metrics.map(({ name, samples }) => {
            const sample = samples.find(({ labels }) => labels?.method === 'jobs.unary') as { value: number };
            return [name.slice('queue_'.length), sample.value];
          }),
        );
      });
    await clock.advance(4_500);
    for (const each of gauges()) {
      expect(each).to.include({ waiting_calls: 7, busy_slots: 0, slots: 0 });
      expect(each.oldest_wait_seconds).to.be.within(2.5, 4.5);
    }
    expect((await pool.cluster.run(a.status())).missing?.map(({ method }) => method)).to.deep.equal(['jobs.unary']);
    await pool.workers(2, 2);
    expect((await pool.cluster.run(a.status())).missing).to.equal(undefined);
    await clock.advance(2_500);
    for (const each of gauges()) expect(each).to.include({ waiting_calls: 3, busy_slots: 4, slots: 4 });
    await pool.finish();
    await clock.advance(2_500);
    for (const each of gauges()) {
      expect(each).to.deep.equal({ waiting_calls: 0, oldest_wait_seconds: 0, busy_slots: 0, slots: 4 });
    }
  });
});

describe('a call with a hashKey', () => {
  for (const strategy of [undefined, 'roundRobin', 'p2c'] as const) {
    it(`goes to the worker of its key under the ${strategy ?? 'default'} strategy`, async () => {
      const pool = await Pool.start('hash', strategy === undefined ? {} : { balancing: { strategy } });
      pool.service = jobsService(undefined);
      await pool.workers(3, undefined);
      const client = await pool.client();
      const same = pool.submitMany(9, client, 100, { hashKey: 'k' });
      const different = Array.from({ length: 30 }, (_, key) => pool.submit(client, 1, { hashKey: String(key) }));
      await pool.finish();
      expect(countsByWorker(same)).to.deep.equal([9]);
      expect(countsByWorker(different)).to.have.length(3);
    });
  }
});
