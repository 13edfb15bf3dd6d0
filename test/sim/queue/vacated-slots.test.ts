import { expect } from 'chai';
import { SlotStream } from '../../../src/client/calls/queue/slot-stream.js';
import { VacatedSlots } from '../../../src/client/calls/queue/vacated-slots.js';
import type { ClusterClient } from '../../../src/client/index.js';
import type { Options } from '../../../src/config/index.js';
import { defineService, implement, type RpcServer, type SlotRequest, unary } from '../../../src/rpc/index.js';
import { around } from './mutants.js';
import { type Job, Pool } from './pool.js';

const RTT_MS = 4;
const NO_RETRIES: Options = { retry: { attemptsMax: 1, budget: { tokensMax: 0 } } };

/** A pool with a client that has just made a short call at each worker. */
async function warmPool(workerCount: number, concurrency: number, options = NO_RETRIES, perKey?: number) {
  const pool = await Pool.start('vacated', options, 1, { latencyMs: RTT_MS / 2 });
  pool.perKey = perKey;
  const workers = await pool.workers(workerCount, concurrency);
  const [client, other] = [await pool.client(), await pool.client()];
  expect(await pool.finish(pool.submitMany(workerCount, client, 0))).to.deep.equal([]);
  return { pool, workers, client, other };
}

async function roundTrips(pool: Pool, client: ClusterClient, input: unknown = 0): Promise<number> {
  const startMs = pool.nowMs;
  const call = client.service(pool.service).unary(input as number);
  return Math.round(((await pool.cluster.run(call.then(() => pool.nowMs))) - startMs) / RTT_MS);
}

/** Makes calls as a client does whose last reply was delayed, so that other clients have taken the slots since. */
function asIfJustVacated<Result>(isVacated: boolean, submit: () => Result): Result {
  const restores = [around(VacatedSlots, 'isStale', () => !isVacated), around(VacatedSlots, 'has', () => isVacated)];
  try {
    return submit();
  } finally {
    for (const restore of restores) restore();
  }
}

function workerOf({ runs }: Job): string {
  return runs.map(({ worker }) => worker).join();
}

describe('a call after a short call of a method with concurrency', () => {
  it('gets a lent slot for its own nested call, if a worker has made it', async () => {
    const pool = await Pool.start('recursion', {}, 1, { latencyMs: RTT_MS / 2 });
    const { cluster } = pool;
    await cluster.run(cluster.client('operator').admin.setAccess('worker:*', ['call:*']));
    const Tree = defineService('tree', { descend: unary<number, string>({ concurrency: 1 }) });
    const tree = implement(Tree, {
      async descend(depth, { client }): Promise<string> {
        if (depth === 0) return 'leaf';
        // As a pool does for a handler that calls the pool's own method.
        const endLoan = (Reflect.get(worker, 'server') as RpcServer).lendSlot('tree.descend');
        return await client
          .service(Tree)
          .descend(depth - 1)
          .finally(endLoan);
      },
    });
    const worker = pool.addWorker(1, [tree]);
    await cluster.until(() => worker.registered);
    const { descend } = (await cluster.run(worker.client())).service(Tree);
    for (const depth of [0, 0, 2]) expect(await cluster.run(descend(depth))).to.equal('leaf');
  });

  it('takes one round trip', async () => {
    const { pool, client } = await warmPool(1, 1);
    for (let call = 0; call < 5; call += 1) {
      expect(await roundTrips(pool, client)).to.equal(1);
      await pool.cluster.clock.advance(4);
    }
    expect([...pool.headers]).to.deep.equal([]);
  });

  it('reserves a slot after a pause, and after a long call', async () => {
    const { pool, client } = await warmPool(1, 1);
    await pool.cluster.clock.advance(5);
    expect(await roundTrips(pool, client)).to.equal(2);
    await pool.finish([pool.submit(client, 100)]);
    expect([await roundTrips(pool, client), await roundTrips(pool, client)]).to.deep.equal([2, 1]);
  });

  it('is not overtaken by the later calls of its client, although their slot request could arrive first', async () => {
    const { pool, client } = await warmPool(1, 1);
    const counts: number[] = [];
    const restore = around(SlotStream, 'request', (_stream, proceed, { count }: SlotRequest) => {
      if (jobs[0]!.runs.length === 0) counts.push(count);
      return proceed();
    });
    const jobs = pool.submitMany(3, client, 1);
    expect(await pool.finish().finally(restore)).to.deep.equal([]);
    expect(counts).to.deep.equal([0]);
    expect(jobs[2]!.endedMs! - jobs[0]!.endedMs!).to.be.within(1, 4 * RTT_MS);
  });

  it('reserves a slot for a large input', async () => {
    const { pool, client } = await warmPool(1, 1);
    const large = 'x'.repeat(20_000);
    // The handler looks up its job by the input.
    Object.assign(pool.jobs, { [large]: pool.jobs[0] });
    for (const input of [large, [large]]) expect(await roundTrips(pool, client, input)).to.equal(2);
  });

  it('waits behind another client if the slot is taken, which counts as neither retry nor overload', async () => {
    const { pool, workers, client, other } = await warmPool(1, 1);
    const third = await pool.client();
    const jobs: Job[] = [];
    for (const caller of [other, third, client]) {
      jobs.push(asIfJustVacated(caller === client, () => pool.submit(caller, 100)));
      await pool.cluster.clock.advance(10);
    }
    expect(await pool.finish()).to.deep.equal([]);
    expect(jobs[2]!.runs).to.have.length(1);
    expect(jobs[2]!.runs[0]!.atMs).to.be.above(jobs[1]!.runs[0]!.atMs);
    expect(pool.excesses).to.deep.equal([]);
    expect([client.stats().retries, workers[0]!.stats().server.refusedOverload]).to.deep.equal([0, 0]);
  });

  it('moves to the first worker with a free slot', async () => {
    const { pool, client, other } = await warmPool(2, 1);
    const [slow, quick] = [pool.submit(other, 60_000), pool.submit(other, 100)];
    await pool.cluster.clock.advance(20);
    const jobs = asIfJustVacated(true, () => pool.submitMany(2, client, 0));
    expect(await pool.finish(jobs)).to.deep.equal([]);
    expect(jobs.map(workerOf)).to.deep.equal([workerOf(quick), workerOf(quick)]);
    expect(slow.endedMs).to.equal(undefined);
  });

  it('alternates with the backlog of another certificate', async () => {
    const { pool, client, other } = await warmPool(1, 1);
    const backlog = pool.submitMany(100, other, 5);
    for (let call = 0; call < 20; call += 1) await roundTrips(pool, client);
    expect(backlog.filter(({ runs }) => runs.length > 0).length).to.be.within(18, 22);
  });

  it('keeps concurrencyPerKey across workers', async () => {
    const { pool, client } = await warmPool(2, 2, NO_RETRIES, 1);
    const [first, second] = pool.submitMany(2, client, 100, { fairnessKey: 'tenant' });
    expect(await pool.finish()).to.deep.equal([]);
    expect(second!.runs[0]!.atMs).to.be.above(first!.endedMs!);
  });

  for (const strategy of ['leastConnections', 'roundRobin'] as const) {
    it(`begins a burst that ${strategy} spreads evenly`, async () => {
      const { pool, client } = await warmPool(2, 50, { balancing: { strategy } });
      await pool.finish(pool.submitMany(3, client, 0));
      const jobs = pool.submitMany(40, client, 1_000);
      await pool.finish();
      expect(jobs.filter((job) => workerOf(job) === 'w1')).to.have.length(20);
    });
  }

  it('moves to another worker if its own has begun to drain', async () => {
    const { pool, workers, client } = await warmPool(2, 1);
    // A worker first announces its drain. This client has missed that.
    (workers[0] as unknown as { server: RpcServer }).server.startDraining();
    const jobs = pool.submitMany(2, client, 0);
    expect(await pool.finish()).to.deep.equal([]);
    expect(jobs.map(workerOf)).to.deep.equal(['w2', 'w2']);
  });

  for (const idempotent of [true, false]) {
    it(`survives the earlier crash of a worker if it is ${idempotent ? '' : 'not '}idempotent`, async () => {
      const { pool, workers, client } = await warmPool(2, 8, {});
      pool.cluster.kill(workers[0]!);
      await pool.cluster.clock.advance(5);
      expect(await pool.finish(pool.submitMany(10, client, 0, { idempotent }))).to.deep.equal([]);
    });
  }

  it('goes to a worker that has just crashed', async () => {
    const { pool, workers, client } = await warmPool(2, 1, {});
    pool.cluster.kill(workers[0]!);
    const failures = await pool.finish(pool.submitMany(4, client, 0, { idempotent: false }));
    expect(failures).to.have.length(1);
  });
});
