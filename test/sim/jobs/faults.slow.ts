import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { unary } from '../../../src/index.js';
import { JobTable } from '../../../src/jobs/broker/job-table.js';
import { jobs } from '../../../src/jobs/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import { rejects } from '../../support/rejects.js';
import { itemsOf, jobCluster, outcomesOf, Work } from './job-cluster.js';

describe('a running job', () => {
  it('continues through a change of the leader', async () => {
    const { work, run, start, advance, kill, leader, runs } = await jobCluster('leader', 3);
    start();
    const result = (await run(work.once({ ms: 60_000 }))).result();
    await advance(3_000);
    kill(leader()!);
    expect([await run(result), runs.length]).to.deep.equal(['0', 1]);
  });

  it('continues while a new leader loads the jobs for longer than its lease', async () => {
    const { cluster, work, run, start, advance, kill, leader } = await jobCluster('loading', 3);
    const { load } = JobTable.prototype;
    start();
    const result = (await run(work.once({ ms: 30_000 }))).result();
    await advance(1_000);
    JobTable.prototype.load = async function (onRunning) {
      JobTable.prototype.load = load;
      await load.call(this, onRunning);
      await new Promise<void>((resolve) => cluster.clock.setTimer(22_000, resolve));
    };
    kill(leader()!);
    expect(await run(result)).to.equal('0');
  });

  it('finishes during a drain, or moves without using an attempt, or is interrupted', async () => {
    const { work, run, start, advance, runs } = await jobCluster();
    const worker = start();
    const all = await run(
      Promise.all([work.once({ ms: 5_000 }), work.safe({ ms: 20_000 }, { attempts: 1 }), work.once({ ms: 20_000 })]),
    );
    await advance(1_000);
    start();
    await run(worker.drain({ timeoutMs: 10_000 }));
    await advance(500);
    expect((await run(Promise.all(all.map((job) => job.status())))).map((status) => status?.state)).to.deep.equal([
      'succeeded',
      'running',
      'interrupted',
    ]);
    expect([await run(all[1].result()), runs[3]?.attempt]).to.deep.equal(['3', 1]);
  });

  it('is given up when it has taken down five workers', async () => {
    const { cluster, work, run, start, kill, hooks, runs } = await jobCluster();
    hooks.onRun = ({ worker }) => void cluster.clock.setTimer(10, () => [kill(worker), start()]);
    start();
    await rejects(
      run((await run(work.safe({ ms: 1_000 }))).result()),
      /5 attempts were lost, the last because worker w5 was lost/,
    );
    expect(runs).to.have.length(5);
  });

  it('survives an outage that is shorter than its lease', async () => {
    const { work, run, start, advance, setConnected } = await jobCluster();
    const worker = start();
    const [short, long] = await run(
      Promise.all([work.once({ ms: 90_000 }), work.once({ ms: 90_000 }, { leaseMs: '2m' })]),
    );
    await advance(1_000);
    setConnected(worker, false);
    await advance(60_000);
    setConnected(worker, true);
    await rejects(run(short.result()), /was lost, and the method is not idempotent/);
    expect(await run(long.result())).to.equal('1');
  });

  it('is aborted before its successor starts, although its worker is cut off and its timers are late', async () => {
    const { cluster, work, run, start, advance, setConnected, runs } = await jobCluster();
    const worker = start();
    await run(work.safe({ ms: 1e9 }));
    await cluster.until(() => runs.length === 1);
    start();
    setConnected(worker, false);
    for (let step = 0; step < 100 && runs.length === 1; step += 1) {
      cluster.pause(worker);
      await advance(1_500);
      cluster.resume(worker);
      await advance(1);
    }
    expect(runs.map(({ context }) => context.signal.reason?.reason)).to.deep.equal(['NO_LEADER', undefined]);
  });

  it('survives a pause of its registered worker that is longer than its lease', async () => {
    const { cluster, work, run, start, advance, runs } = await jobCluster('blocked', 1, { lease: { ttlMs: 60_000 } });
    const worker = start();
    const job = await run(work.once({ ms: 40_000 }));
    await cluster.until(() => runs.length === 1);
    cluster.pause(worker);
    await advance(25_000);
    cluster.resume(worker);
    expect(await run(job.result())).to.equal('0');
  });

  it('can tell a lost claim from a cancellation', async () => {
    const { cluster, work, run, start, advance, runs } = await jobCluster();
    const worker = start();
    const job = await run(work.safe({ ms: 1e9 }));
    await cluster.until(() => runs.length === 1);
    start();
    cluster.pause(worker);
    await cluster.until(() => runs.length === 2);
    cluster.resume(worker);
    await advance(5_000);
    await run(job.cancel());
    await advance(100);
    expect(runs.map(({ context }) => context.signal.reason?.reason)).to.deep.equal(['JOB_CLAIM_LOST', 'JOB_CANCELLED']);
  });

  for (const action of ['cancel', 'remove'] as const) {
    it(`holds its key after ${action}() and a change of the leader, until it is aborted`, async () => {
      const { cluster, work, run, start, setConnected, kill, leader, runs } = await jobCluster('key', 3);
      const worker = start();
      const [first] = await run(work.ordered.all(itemsOf(2, { ms: 1e9 }), { fairnessKey: 'a' }));
      await cluster.until(() => runs.length === 1);
      await run(start().ready(10_000));
      setConnected(worker, false);
      await run<unknown>(first![action]());
      kill(leader()!);
      await cluster.until(() => runs.length === 2);
      expect(runs[0]?.context.signal.aborted).to.equal(true);
    });
  }

  it('is not confused with a job of the cluster that replaces its own', async () => {
    const { cluster, directors, work, run, start, kill, runs } = await jobCluster();
    await run(work.once({ ms: 20_000 }, { id: 'old', leaseMs: '2m' }));
    const worker = start();
    await cluster.until(() => runs.length === 1);
    // Both leaders take over the jobs before the worker registers.
    cluster.pause(worker);
    kill(directors[0]!);
    await cluster.director();
    const job = await run(jobs(cluster.client()).service(Work).once({}, { id: 'new' }));
    cluster.resume(worker);
    await cluster.until(() => runs.length === 2, 30_000);
    expect(runs[Number(await run(job.result()))]?.id).to.equal('new');
  });

  it('uses no attempt when its actor is lost, or is interrupted', async () => {
    const { cluster, client, operator, directors, run, advance } = await jobCluster();
    await run(operator.admin.setAccess('worker:*', ['read:*', 'write:*', 'watch:*']));
    const Slow = defineActor('slow', { safe: unary<void, number>({ idempotent: true }), once: unary<void, number>() });
    let runs = 0;
    const handle = () => new Promise<number>((resolve) => cluster.clock.setTimer(9_000, resolve.bind(null, ++runs)));
    cluster.worker('w1', [implementActor(Slow, { state: () => 0, handlers: { safe: handle, once: handle } })]);
    const slow = jobs(client).service(Slow);
    const safe = await run(slow.safe({ key: 'a', input: undefined }, { attempts: 1 }));
    const once = await run(slow.once({ key: 'b', input: undefined }));
    await cluster.until(() => runs === 2);
    // Longer than the actors' lease, and shorter than that of the jobs.
    cluster.pause(directors[0]!);
    await advance(8_000);
    cluster.resume(directors[0]!);
    expect([await run(safe.result()), (await run(once.status()))?.state]).to.deep.equal([3, 'interrupted']);
  });

  it('keeps its claim and its result while the disks are full', async () => {
    const { cluster, client, directors, work, run, start, advance, runs } = await jobCluster('disk', 1, {}, 64 * 1024);
    start();
    const all = await run(work.once.all([20_000, 70_000].map((ms) => ({ input: { ms } }))));
    const delayed = await run(work.once({}, { delayMs: '30s' }));
    const unwanted = await run(work.once({}, { delayMs: '1d' }));
    const results = Promise.all([...all, delayed].map((job) => job.result().catch(({ reason }) => reason)));
    const disk = cluster.diskOf(directors[0]!);
    disk.capacityBytes = 0;
    const fill = async (): Promise<never> => client.metadata.put('key', 'x'.repeat(2_000)).then(fill);
    await rejects(run(fill()), /disk/);
    await advance(60_000);
    for (const write of [() => work.once({}), () => unwanted.cancel()]) await rejects(run<unknown>(write()), /disk/);
    await run(unwanted.remove());
    disk.capacityBytes = Number.POSITIVE_INFINITY;
    expect([await run(results), runs.length]).to.deep.equal([['0', '1', '2'], 3]);
  });
});

describe('a cluster with jobs', () => {
  it('makes no job requests while idle, and wakes its workers for the next job', async () => {
    const { directors, work, run, start, advance } = await jobCluster();
    const takes = () =>
      JSON.stringify(
        directors[0]!
          .metrics()
          .flatMap(({ samples }) =>
            samples.filter(({ labels, part }) => labels?.method === 'flotilla.jobs.take' && part === 'count'),
          ),
      );
    start();
    await run((await run(work.safe({}))).result());
    await advance(70_000);
    const before = takes();
    await advance(30_000);
    expect(takes()).to.equal(before);
    await run((await run(work.safe({}))).result());
    expect(takes()).to.not.equal(before);
  });

  it('stores results beyond the quota, and holds back only that method of their submitter at twice the quota', async () => {
    const { operator, work, run, start, advance, runs } = await jobCluster('results', 1, {
      metadata: { jobBytesMax: '1MiB' },
    });
    const all = await run(work.single.all(itemsOf(8, { resultBytes: 400_000 })));
    const small = await run(work.once({}, { delayMs: '10s' }));
    const outcomes = outcomesOf(all);
    const worker = start();
    await advance(5_000);
    await run(worker.drain({ timeoutMs: 2_000 }));
    start();
    await run(small.result());
    expect((await run(jobs(operator).queues()))[1]?.counts).to.include({ succeeded: 6, running: 0, waiting: 2 });
    await rejects(run(work.once({})), /would exceed its/);
    await run((await run(jobs(operator).service(Work).single({ resultBytes: 1_000 }))).result());
    await run(work.single.configure({ keepCount: 0 }));
    expect(await run(outcomes)).to.deep.equal(all.map(() => 'succeeded'));
    expect(runs).to.have.length(10);
  });

  it('fails a job whose result exceeds rpc.messageBytesMax, and reports the next', async () => {
    const { work, run, start } = await jobCluster('small', 1, { rpc: { messageBytesMax: '128KiB' } });
    start();
    const [large, small] = await run(work.safe.all([{ input: { resultBytes: 200_000 } }, { input: {} }]));
    await rejects(run(large!.result()), /131072/);
    expect(await run(small!.result())).to.equal('1');
  });

  it('fails a job whose input does not reach the worker, and runs the next', async () => {
    const { cluster, work, run, start } = await jobCluster('small', 1, { rpc: { messageBytesMax: '128KiB' } });
    const large = await run(work.single({ data: new Uint8Array(130_000) }, { headers: { tenant: 'a'.repeat(2_000) } }));
    const small = await run(work.single({}));
    start();
    await rejects(cluster.run(large.result()), /131072/);
    expect(await run(small.result())).to.equal('0');
  });

  it('runs jobs whose inputs and results exceed rpc.messageBytesMax only together', async () => {
    const { work, run, start } = await jobCluster('tiny', 1, { rpc: { messageBytesMax: '16KiB' } });
    const task = { data: new Uint8Array(10_000), resultBytes: 10_000, ms: 1_000 };
    const all = await run(Promise.all([work.once(task), work.once(task), work.once(task)]));
    start();
    for (const job of all) expect(await run(job.result())).to.have.length(10_000);
  });

  it('takes its last job out of the queue gauges, although a worker registers just then', async () => {
    const { cluster, directors, work, run, advance } = await jobCluster();
    const waiting = () => directors[0]!.status().queues?.find(({ method }) => method === 'work.once')?.waiting ?? 0;
    const job = await run(work.once({}));
    await cluster.until(() => waiting() === 1);
    await run(job.remove());
    cluster.worker('other');
    await advance(3_000);
    expect(waiting()).to.equal(0);
  });

  it('fails the jobs of a revoked certificate', async () => {
    const { cluster, operator, run, start, runs } = await jobCluster();
    await run(jobs(cluster.client('thief')).service(Work).safe({}, { id: 'a' }));
    await run(operator.admin.denyCertificate(testIdentity('client', 'thief').fingerprint));
    start();
    const job = jobs(operator).service(Work).safe.get('a');
    await rejects(run(job.result()), /is revoked/);
    await rejects(run(job.retry()), /is revoked: remove the job/);
    expect(runs).to.deep.equal([]);
  });

  it('runs a job beside a backlog of calls, although it arrives after its reserved slot has expired', async () => {
    const { cluster, client, directors, work, run, start, ids } = await jobCluster('slow', 1, {
      lease: { ttlMs: 30_000 },
    });
    const worker = start();
    await run(worker.ready(10_000));
    for (let count = 0; count < 60; count += 1) void client.service(Work).single({ ms: 1_000 }, { timeoutMs: 0 });
    const job = await run(work.single({}, { id: 'job' }));
    for (let round = 0; round < 15 && !ids().includes('job'); round += 1) {
      await cluster.clock.advance(20);
      cluster.pause(directors[0]!);
      await cluster.clock.advance(2_500);
      cluster.resume(directors[0]!);
    }
    expect(ids()).to.include('job');
    await run(job.result());
  });

  it('ends a burst of submits promptly while it has no leader', async () => {
    const { cluster, directors, work, kill } = await jobCluster();
    kill(directors[0]!);
    const burst = Promise.all(Array.from({ length: 800 }, () => work.safe({}).catch(({ reason }) => reason)));
    await rejects(cluster.run(work.safe({}, { signal: AbortSignal.abort() }), 100), /still waiting/);
    expect([...new Set(await cluster.run(burst, 41_000))]).to.deep.equal(['NO_LEADER']);
  });

  it('yields to the event loop at least every 20 ms while a new leader loads a backlog', async () => {
    const { cluster, work, run, kill, leader } = await jobCluster('slices', 3);
    for (let part = 0; part < 3; part += 1) await run(work.safe.all(new Array(1_000).fill({ input: {} })));
    const { index } = JobTable.prototype;
    const slices: number[] = [];
    let count = 0;
    JobTable.prototype.index = function (...args) {
      if (count++ === 0) {
        cluster.clock.setTimer(0, () => {
          slices.push(count);
          count = 0;
        });
      }
      cluster.clock.standStill(0.02);
      return index.apply(this, args);
    };
    kill(leader()!);
    await run(work.safe.list()).finally(() => Object.assign(JobTable.prototype, { index }));
    expect(slices.reduce((sum, jobCount) => sum + jobCount)).to.equal(3_000);
    expect(0.02 * Math.max(...slices)).to.be.at.most(20);
  });

  it('waits for thousands of results that are requested one by one', async () => {
    const { work, run, start, advance, directors } = await jobCluster();
    const all = await run(Promise.all(Array.from({ length: 3_000 }, () => work.safe({}))));
    const results: Promise<string>[] = [];
    for (const job of all) if (results.push(job.result()) % 10 === 0) await advance(1);
    expect(directors[0]!.nodeStats().inFlight).to.be.below(50);
    start();
    expect(new Set(await run(Promise.all(results))).size).to.equal(3_000);
  });
});
