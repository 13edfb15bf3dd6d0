import { expect } from 'chai';
import { Metadata } from '../../../src/metadata/index.js';
import { type ScheduleOptions, schedule } from '../../../src/schedule/index.js';
import { Ownership } from '../../../src/schedule/ownership.js';
import { keysOf, SCHEDULE_PERMISSIONS } from '../../../src/schedule/state.js';
import { readiness, type Worker } from '../../../src/worker/index.js';
import { replace } from '../mutation.js';
import { scheduledCluster, withJob } from './scheduled-cluster.js';

interface Run {
  readonly name: string;
  readonly second: number;
  readonly lateMs: number;
  readonly worker: string;
}

/** A cluster whose workers have the schedules `names`, at second 20.6, when their owners have settled. */
async function ownedCluster(workerCount: number, names = ['job'], options: ScheduleOptions = { every: '1s' }) {
  // Ownership needs no key beyond those of the schedule.
  const rights = names.flatMap((name) => ['read', 'write', 'watch'].map((verb) => `${verb}:${keysOf(name).prefix}*`));
  const sim = await scheduledCluster('ownership', 1, rights);
  const { cluster, operator } = sim;
  const runs: Run[] = [];
  const workers = new Map<string, Worker>();
  const unready = new Set<string>();
  const start = (id: string, own = names, ownOptions = options) => {
    const services = own.map((name) =>
      schedule(name, ownOptions, ({ scheduledAt }) => {
        const lateMs = cluster.clock.wallMs() - Number(scheduledAt);
        runs.push({ name, second: sim.secondOf(scheduledAt), lateMs, worker: id });
      }),
    );
    workers.set(id, cluster.worker(id, [...services, readiness('test', { check: () => !unready.has(id) })]));
  };
  for (let number = 1; number <= workerCount; number += 1) start(`w${number}`);
  await sim.until(20.6);
  return {
    ...sim,
    runs,
    start,
    workers,
    unready,
    async owners(name = 'job') {
      const { items } = await cluster.run(operator.metadata.range({ prefix: keysOf(name).owners }));
      return items.map(({ key }) => workers.get(key.split('-').at(-1)!)!);
    },
    secondsAfter: (first: number) => runs.map(({ second }) => second).filter((second) => second > first),
  };
}

const NAMES = Array.from({ length: 6 }, (_, index) => `job${index}`);

describe('the owners of a schedule', () => {
  /** Reads, transactions, watches and leases, each with its revocation. */
  async function requestsPerRun(workerCount: number): Promise<number> {
    const { until, runs } = await ownedCluster(workerCount, NAMES);
    let requests = 0;
    const restores = (['range', 'txn', 'watch', 'lease'] as const).map((method) => {
      const original = Metadata.prototype[method];
      return replace(Metadata.prototype, method, function (this: Metadata, ...values: unknown[]) {
        requests += method === 'lease' ? 2 : 1;
        return Reflect.apply(original, this, values);
      });
    });
    runs.length = 0;
    await until(40.6).finally(() => {
      for (const restore of restores) restore();
    });
    expect(runs).to.have.length(20 * NAMES.length);
    return requests / runs.length;
  }

  it('keep the requests per run with 30 workers within 1.1 times those with 2', async () => {
    const [few, many] = [await requestsPerRun(2), await requestsPerRun(30)];
    expect(many).to.be.at.most(1.1 * few);
  });

  it('are two, and spread over workers that start later', async () => {
    const sim = await ownedCluster(1, NAMES);
    for (const id of ['w2', 'w3', 'w4', 'w5', 'w6']) sim.start(id);
    await sim.until(35.6);
    const owners: Worker[][] = [];
    for (const name of NAMES) owners.push(await sim.owners(name));
    expect(owners.map(({ length }) => length)).to.deep.equal(NAMES.map(() => 2));
    expect(new Set(owners.flat()).size).to.be.at.least(4);
  });

  it('are not mistaken for the claim of a run', async () => {
    const sim = await withJob({ every: '10s' }, 5_000);
    sim.start();
    await sim.until(12);
    expect((await sim.status()).lastRun?.outcome).to.equal('running');
  });

  it('are replaced when both become unready', async () => {
    const sim = await ownedCluster(8);
    for (const { id } of await sim.owners()) sim.unready.add(id);
    await sim.until(40.6);
    expect(sim.secondsAfter(20)).to.have.length(20);
    expect((await sim.owners()).filter(({ id }) => !sim.unready.has(id))).to.have.length(2);
  });

  it('are replaced when both lose their permissions', async () => {
    const sim = await ownedCluster(8, ['job'], { every: '1s', leaseMs: '4s' });
    const owners = await sim.owners();
    for (const worker of sim.workers.values()) {
      if (!owners.includes(worker))
        await sim.cluster.run(sim.operator.admin.setAccess(`worker:${worker.id}`, SCHEDULE_PERMISSIONS));
    }
    await sim.grant([]);
    await sim.until(30.6);
    expect(sim.secondsAfter(27)).to.deep.equal([28, 29, 30]);
  });

  it('do not exist for a rare schedule', async () => {
    const sim = await ownedCluster(3, ['job'], { cron: '0 0 1 6 *' });
    expect(await sim.owners()).to.deep.equal([]);
  });

  it('miss no occurrence when one is killed, although most workers lack the schedules', async () => {
    const sim = await ownedCluster(3, NAMES, { every: '1s', missed: 'skip', graceMs: 200 });
    for (let number = 4; number <= 10; number += 1) sim.start(`w${number}`, []);
    await sim.until(23.6);
    sim.runs.length = 0;
    sim.kill(sim.workers.get('w1')!);
    await sim.until(43.6);
    expect(sim.runs).to.have.length(20 * NAMES.length);
  });

  it('are replaced without a late run when both drain', async () => {
    const sim = await ownedCluster(8, ['job'], { every: '1s', missed: 'skip', graceMs: 200 });
    await sim.cluster.run(Promise.all((await sim.owners()).map((worker) => worker.drain())));
    await sim.until(25.6);
    expect(sim.secondsAfter(20)).to.deep.equal([21, 22, 23, 24, 25]);
  });

  it('are replaced after leaseMs when both are killed', async () => {
    const sim = await ownedCluster(8, ['job'], { every: '1s', leaseMs: '4s' });
    for (const worker of await sim.owners()) sim.kill(worker);
    await sim.until(27.6);
    expect(sim.secondsAfter(24)).to.deep.equal([25, 26, 27]);
  });

  it('are replaced within 10 s when both are killed between runs, however long leaseMs is', async () => {
    const sim = await ownedCluster(4, ['job'], { every: '1s', leaseMs: '1h' });
    for (const worker of await sim.owners()) sim.kill(worker);
    await sim.until(33.6);
    expect(sim.secondsAfter(30)).to.deep.equal([31, 32, 33]);
  });

  it('are not displaced by workers that keep crashing after their start', async () => {
    const sim = await ownedCluster(2, NAMES);
    sim.runs.length = 0;
    for (let second = 21; second < 41; second += 2) {
      sim.start(`crashing${second}`);
      await sim.until(second + 1.6);
      sim.kill(sim.workers.get(`crashing${second}`)!);
    }
    expect(sim.runs).to.have.length(20 * NAMES.length);
  });

  it('are replaced when both have lost a claim and their handlers never return', async () => {
    const sim = await scheduledCluster('ownership');
    let runs = 0;
    const hangTwice = () => (++runs <= 2 ? new Promise(() => undefined) : undefined);
    for (let count = 0; count < 4; count += 1) sim.start(() => schedule('job', { every: '1s' }, hangTwice));
    for (const second of [20, 25]) {
      await sim.until(second);
      await sim.cluster.run(sim.operator.metadata.delete(keysOf('job').claim));
    }
    await sim.until(50);
    expect(runs).to.be.above(20);
  });

  it('share no occurrence with workers that always compete', async () => {
    const sim = await ownedCluster(2);
    const owners = await sim.owners();
    const restore = replace(Ownership.prototype, 'acquire', async () => true);
    try {
      for (const id of ['w3', 'w4', 'w5']) sim.start(id);
      await sim.until(50.6);
    } finally {
      restore();
    }
    expect(await sim.owners()).to.deep.equal(owners);
    expect(sim.secondsAfter(20)).to.deep.equal(Array.from({ length: 30 }, (_, index) => 21 + index));
    expect(new Set(sim.runs.map(({ worker }) => worker)).size).to.be.above(2);
  });

  it('give way to a worker with a new timetable', async () => {
    const sim = await ownedCluster(8);
    sim.start('w9', ['job'], { every: '2s' });
    await sim.until(26.6);
    expect(sim.secondsAfter(21)).to.deep.equal([22, 24, 26]);
    expect((await sim.owners()).map(({ id }) => id)).to.deep.equal(['w9']);
  });

  it('continue after an outage of the directors and a restore, and repeat no occurrence', async () => {
    const sim = await ownedCluster(8);
    const backup = await sim.cluster.backup(sim.operator);
    await sim.until(25.6);
    sim.kill(sim.directors[0]!);
    sim.kill(sim.workers.get(sim.runs.at(-1)!.worker)!);
    await sim.until(28.6);
    await sim.replaceDirector(backup);
    await sim.until(42.6);
    const seconds = sim.secondsAfter(0);
    expect(seconds).to.deep.equal([...new Set(seconds)]);
    expect(seconds.slice(-3)).to.deep.equal([40, 41, 42]);
  });
});
