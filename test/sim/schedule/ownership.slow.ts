import { expect } from 'chai';
import { Metadata } from '../../../src/metadata/index.js';
import { type ScheduleOptions, schedule } from '../../../src/schedule/index.js';
import { placeOf } from '../../../src/schedule/ownership.js';
import { decodeState, keysOf } from '../../../src/schedule/state.js';
import type { Worker } from '../../../src/worker/index.js';
import { replace } from '../mutation.js';
import { scheduledCluster } from './scheduled-cluster.js';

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
  const start = (id: string, own = names, ownOptions = options) => {
    const services = own.map((name) =>
      schedule(name, ownOptions, ({ scheduledAt }) => {
        const lateMs = cluster.clock.wallMs() - Number(scheduledAt);
        runs.push({ name, second: sim.secondOf(scheduledAt), lateMs, worker: id });
      }),
    );
    workers.set(id, cluster.worker(id, services));
  };
  for (let number = 1; number <= workerCount; number += 1) start(`w${number}`);
  await sim.until(20.6);
  return {
    ...sim,
    runs,
    start,
    workers,
    /** The workers of `job` by their place: the owner, the standby, and the rest. */
    async line() {
      const state = decodeState((await cluster.run(operator.metadata.get(keysOf('job').state)))!);
      const place = ({ id }: Worker) => placeOf(id, 'job', state, operator);
      return [...workers.values()].sort((a, b) => place(a) - place(b));
    },
    secondsAfter: (first: number) => runs.map(({ second }) => second).filter((second) => second > first),
  };
}

const NAMES = Array.from({ length: 6 }, (_, index) => `job${index}`);

describe('the owner of a schedule', () => {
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

  it('keeps the requests per run with 30 workers within 1.5 times those with 2', async () => {
    const [few, many] = [await requestsPerRun(2), await requestsPerRun(30)];
    expect(many).to.be.at.most(1.5 * few);
  });

  it('stays the same, and schedules spread over workers that start later', async () => {
    const { start, until, runs } = await ownedCluster(1, NAMES);
    for (const id of ['w2', 'w3', 'w4']) start(id);
    await until(45.6);
    const recent = runs.filter(({ second }) => second > 35);
    expect(new Set(recent.map(({ name, worker }) => `${name} ${worker}`)).size).to.equal(NAMES.length);
    expect(new Set(recent.map(({ worker }) => worker)).size).to.be.at.least(3);
  });

  it('is replaced by its standby when it is killed, within the shortest grace period', async () => {
    const sim = await ownedCluster(8, ['job'], { every: '1s', missed: 'skip', graceMs: 200 });
    const [owner, standby] = await sim.line();
    sim.kill(owner!);
    await sim.until(25.6);
    expect(sim.secondsAfter(20)).to.deep.equal([21, 22, 23, 24, 25]);
    expect(sim.runs.find(({ second }) => second === 21)?.worker).to.equal(standby!.id);
  });

  it('is replaced without a missed occurrence when it drains together with its standby', async () => {
    const sim = await ownedCluster(8);
    const leaving = (await sim.line()).slice(0, 2);
    await sim.cluster.run(Promise.all(leaving.map((worker) => worker.drain())));
    await sim.until(25.6);
    expect(sim.secondsAfter(20)).to.deep.equal([21, 22, 23, 24, 25]);
  });

  it('is replaced within leaseMs when it and its standby restart without the schedule', async () => {
    const sim = await ownedCluster(8, ['job'], { every: '1s', leaseMs: '4s' });
    for (const worker of (await sim.line()).slice(0, 2)) {
      sim.kill(worker);
      sim.cluster.worker(worker.id, [], worker.address);
    }
    await sim.until(26.6);
    expect(sim.secondsAfter(23)).to.deep.equal([24, 25, 26]);
  });

  it('is replaced when the registry drops it, if its standby is killed too', async () => {
    const sim = await ownedCluster(8);
    const [owner, standby] = await sim.line();
    sim.kill(owner!);
    sim.kill(standby!);
    await sim.cluster.until(() => sim.operator.workers().length === 6);
    const second = Math.floor(sim.secondOf(sim.cluster.clock.wallMs()));
    await sim.until(second + 2.6);
    expect(sim.secondsAfter(second)).to.deep.equal([second + 1, second + 2]);
  });

  it('is one of the workers that have the schedule', async () => {
    const sim = await ownedCluster(0, NAMES);
    for (let number = 1; number <= 8; number += 1) sim.start(`w${number}`, [`job${number % 4}`]);
    await sim.until(30.6);
    sim.runs.length = 0;
    await sim.until(40.6);
    expect(sim.runs).to.have.length(40);
    expect(sim.runs.filter(({ lateMs }) => lateMs >= 250)).to.deep.equal([]);
  });

  it('shares no occurrence with workers that ignore ownership and always compete', async () => {
    const sim = await ownedCluster(8);
    for (const worker of (await sim.line()).slice(-3)) (await sim.cluster.run(worker.client())).workers = () => [];
    await sim.until(50.6);
    expect(sim.secondsAfter(20)).to.deep.equal(Array.from({ length: 30 }, (_, index) => 21 + index));
    expect(new Set(sim.runs.slice(-15).map(({ worker }) => worker)).size).to.be.above(1);
  });

  it('does not hold back a worker with a new timetable', async () => {
    const sim = await ownedCluster(8);
    const last = (await sim.line()).at(-1)!;
    await sim.cluster.run(last.drain());
    sim.start(last.id, ['job'], { every: '2s' });
    await sim.until(26.6);
    expect(sim.secondsAfter(21)).to.deep.equal([22, 24, 26]);
  });

  it('continues after an outage of the directors and a restore, and repeats no occurrence', async () => {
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
