import { setTimeout as sleep } from 'node:timers/promises';
import type { BenchOptions } from '../harness/arguments.js';
import type { Child } from '../harness/child.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, median, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import { JobDeployment, measureStarts } from '../systems/jobs/deployment.js';

/**
 * Measures durable jobs on one and on three directors, alongside BullMQ on a Redis with `appendfsync always` and on one
 * without persistence. BullMQ deletes completed jobs and uses no TLS; Flotilla stores their results.
 *
 * Two workers run empty jobs, and BullMQ needs `redis-server`. `empty` measures the throughput, and `idle` the time
 * from a submit to its start on an idle worker.
 *
 * `backlog` stores a million waiting jobs on three directors, and then kills the leader. `loadSeconds` is the time in
 * which the new leader loads the jobs and starts none. The case runs once, so `timesShortQueue`, the rate of jobs
 * relative to a short queue, reveals only a large slowdown.
 */
export const jobsSuite: Suite = {
  cases: ['empty', 'idle', 'backlog'],
  systems: ['flotilla', 'flotilla-3', 'bullmq-fsync', 'bullmq-memory'],
  goals: [
    { case: 'empty', system: 'flotilla', metric: 'jobsPerSecond', against: { system: 'bullmq-fsync' }, atLeast: 2 },
    { case: 'empty', system: 'flotilla-3', metric: 'jobsPerSecond', against: { system: 'bullmq-fsync' }, atLeast: 1 },
    { case: 'idle', system: 'flotilla', metric: 'p50Ms', atMost: 10 },
    { case: 'idle', system: 'flotilla-3', metric: 'p50Ms', atMost: 10 },
    { case: 'backlog', system: 'flotilla-3', metric: 'timesShortQueue', atLeast: 0.8 },
  ],
  describe: (options) => {
    const { jobs, probes, backlog } = sizesOf(options);
    return `2 workers with 256 slots; empty: ${jobs} jobs in batches of 250, until the client has all results; idle: submit to start of ${probes} jobs, ${IDLE_MS} ms apart; backlog (flotilla-3 only): running stored jobs while ${backlog} more wait; ${options.rounds} rounds`;
  },
  run: async (options, progress) => {
    const cases = selected(jobsSuite.cases, options.cases);
    const systems = selected(jobsSuite.systems, options.systems);
    const compared = cases.filter((name) => name !== 'backlog');
    const rows = compared.length === 0 ? [] : await compare(compared, systems, options, progress);
    if (!cases.includes('backlog') || !systems.includes('flotilla-3')) return rows;
    const deployment = new JobDeployment('flotilla-3');
    const figures = await measureBacklog(deployment, options, progress).finally(() => deployment.stop());
    return [...rows, ...medianRows({ suite: 'jobs', case: 'backlog', system: deployment.system }, [figures])];
  },
};

/** `--seconds` scales the rounds. */
function sizesOf({ smoke, seconds }: BenchOptions): { jobs: number; probes: number; backlog: number } {
  if (smoke) return { jobs: 300, probes: 5, backlog: 10_000 };
  return { jobs: Math.ceil(5_000 * seconds), probes: Math.ceil(25 * seconds), backlog: 1_000_000 };
}

async function compare(cases: string[], systems: string[], options: BenchOptions, progress: Progress): Promise<Row[]> {
  const { jobs, probes } = sizesOf(options);
  const deployments = systems.map((system) => new JobDeployment(system));
  const rows: Row[] = [];
  try {
    for (const deployment of deployments) {
      progress.show(`starting ${deployment.system}`);
      await deployment.start();
      await measureRate(deployment.client, 2 * jobs);
    }
    for (const name of cases) {
      const runs = deployments.map(({ system, client }) => ({ system, client, rounds: [] as Figure[][] }));
      const measured = runs.map(({ rounds }) => rounds);
      for (let round = 1; needsRound(round, options, measured); round += 1) {
        for (const { system, client, rounds } of runs) {
          progress.show(`${name}: ${system}, round ${round} of ${options.rounds}`);
          rounds.push(await (name === 'empty' ? measureRate(client, jobs) : measureStarts(client, probes, IDLE_MS)));
        }
      }
      rows.push(...runs.flatMap(({ system, rounds }) => medianRows({ suite: 'jobs', case: name, system }, rounds)));
    }
  } finally {
    for (const deployment of deployments) await deployment.stop();
  }
  return rows;
}

async function measureRate(client: Child, jobs: number): Promise<Figure[]> {
  const startMs = performance.now();
  await client.request('run', new Array(jobs).fill(0));
  return [{ metric: 'jobsPerSecond', value: (1_000 * jobs) / (performance.now() - startMs), unit: 'jobs/s' }];
}

async function measureBacklog(deployment: JobDeployment, options: BenchOptions, progress: Progress): Promise<Figure[]> {
  const { jobs, backlog } = sizesOf(options);
  const { client, directors } = deployment;
  const rateWith = async (waiting: number): Promise<number> => {
    progress.show(`backlog: running jobs while ${waiting} more wait`);
    const rates: number[] = [];
    while (rates.length < options.rounds) {
      await client.request('fill', waiting + jobs);
      rates.push(await client.request('drain', jobs));
    }
    return median(rates);
  };
  // One at a time, because a collection pauses a director. The leader has the most.
  const liveBytes = async (): Promise<{ leader: number; follower: number }> => {
    const sizes: number[] = [];
    for (const director of directors) sizes.push(await director.request('liveBytes'));
    return { leader: Math.max(...sizes), follower: Math.min(...sizes) };
  };
  await deployment.start();
  await measureRate(client, 3 * jobs);
  const shortRate = await rateWith(0);
  const before = await liveBytes();
  progress.show(`backlog: submitting ${backlog} jobs`);
  const countWhileFilling = await watchDisruptions(directors);
  const fillStartMs = performance.now();
  await client.request('fill', backlog);
  const submitRate = (1_000 * backlog) / (performance.now() - fillStartMs);
  const rate = await rateWith(backlog);
  const waiting = await client.request<number>('waiting');
  const filling = await countWhileFilling();
  const after = await liveBytes();
  const added = waiting + options.rounds * jobs;

  progress.show('backlog: replacing the leader');
  const leader = await firstThat('isLeader', directors);
  const others = directors.filter((director) => director !== leader);
  leader.kill();
  await firstThat('isLeader', others);
  const electedMs = performance.now();
  const countWhileLoading = await watchDisruptions(others);
  await firstThat('hasLoaded', others);
  const loadMs = performance.now() - electedMs;
  const loaded = await client.request<number>('waiting');
  const loading = await countWhileLoading();
  if (loaded !== waiting) throw new Error(`the new leader has ${loaded} of ${waiting} waiting jobs`);
  return [
    { metric: 'jobsPerSecond', value: rate, unit: 'jobs/s' },
    { metric: 'timesShortQueue', value: rate / shortRate, unit: 'x' },
    { metric: 'submitsPerSecond', value: submitRate, unit: 'jobs/s' },
    { metric: 'leaderBytesPerJob', value: (after.leader - before.leader) / added, unit: 'B' },
    { metric: 'followerBytesPerJob', value: (after.follower - before.follower) / added, unit: 'B' },
    { metric: 'loadSeconds', value: loadMs / 1_000, unit: 's' },
    { metric: 'elections', value: filling.elections + loading.elections, unit: 'count' },
    { metric: 'expiredLeases', value: filling.expiredLeases + loading.expiredLeases, unit: 'count' },
  ];
}

interface Disruptions {
  readonly elections: number;
  readonly expiredLeases: number;
}

/** Returns a function that counts the elections and the expired leases of workers from now on. */
async function watchDisruptions(directors: readonly Child[]): Promise<() => Promise<Disruptions>> {
  const ask = (name: string): Promise<number[]> => Promise.all(directors.map((each) => each.request<number>(name)));
  const countSince = async (start: Disruptions): Promise<Disruptions> => ({
    elections: Math.max(...(await ask('term'))) - start.elections,
    expiredLeases: (await ask('expiredLeases')).reduce((sum, count) => sum + count) - start.expiredLeases,
  });
  const start = await countSince({ elections: 0, expiredLeases: 0 });
  return () => countSince(start);
}

async function firstThat(condition: 'isLeader' | 'hasLoaded', directors: readonly Child[]): Promise<Child> {
  for (const endMs = performance.now() + 120_000; performance.now() < endMs; await sleep(20)) {
    for (const director of directors) if (await director.request(condition)) return director;
  }
  throw new Error(`no director reported ${condition} within 2 minutes`);
}

const IDLE_MS = 20;
