import { Prng } from '../../src/base/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import { Pool, type PoolShape } from '../systems/pool/pools.js';

/**
 * Measures the queue of a method with `concurrency` alongside BullMQ. Jobs sleep instead of computing, so that the result shows
 * the scheduling and not the number of cores. A job counts when its caller has the result.
 */
export const poolSuite: Suite = {
  cases: ['heavy-tailed', 'empty', 'idle'],
  systems: ['flotilla', 'bullmq'],
  goals: [
    { case: 'heavy-tailed', system: 'flotilla', metric: 'timesIdeal', atMost: 1.1 },
    { case: 'empty', system: 'flotilla', metric: 'jobsPerSecond', against: { system: 'bullmq' }, atLeast: 5 },
    { case: 'idle', system: 'flotilla', metric: 'timesPlain', atMost: 1.3 },
  ],
  plotted: ['timesIdeal', 'jobsPerSecond'],
  describe: ({ rounds }) =>
    `heavy-tailed: 1,000 jobs of 40 ms to 2 s from 4 clients for 4 workers with 2 slots; empty: 20,000 jobs from 1 client for 2 workers with 256 slots; idle: one call at a time for 1 worker with 4 slots, against a method without concurrency; Redis without TLS or persistence; ${rounds} rounds`,
  run: async (options, progress) => {
    const rows: Row[] = [];
    for (const name of selected(poolSuite.cases, options.cases)) {
      rows.push(...(await (name === 'idle' ? runIdle(options, progress) : runCase(name, options, progress))));
    }
    return rows;
  },
};

interface Workload extends PoolShape {
  readonly jobs: number;
  /** Empty jobs that run first. */
  readonly warmupJobs: number;
  durationMs(random: Prng): number;
  figures(durationsMs: readonly number[], totalMs: number, slots: number): Figure[];
}

const WORKLOADS: Readonly<Record<string, Workload>> = {
  'heavy-tailed': {
    workers: 4,
    concurrency: 2,
    clients: 4,
    jobs: 1_000,
    warmupJobs: 2_000,
    // A Pareto distribution with shape 1.5.
    durationMs: (random) => Math.min(2_000, Math.round(40 / (1 - random.float()) ** (1 / 1.5))),
    figures: (durationsMs, totalMs, slots) => [
      { metric: 'totalSeconds', value: totalMs / 1_000, unit: 's' },
      { metric: 'timesIdeal', value: totalMs / idealMs(durationsMs, slots), unit: 'x' },
    ],
  },
  empty: {
    workers: 2,
    concurrency: 256,
    clients: 1,
    jobs: 20_000,
    warmupJobs: 40_000,
    durationMs: () => 0,
    figures: ({ length }, totalMs) => [{ metric: 'jobsPerSecond', value: (1_000 * length) / totalMs, unit: 'jobs/s' }],
  },
};

async function runCase(name: string, options: BenchOptions, progress: Progress): Promise<Row[]> {
  const workload = { ...(WORKLOADS[name] as Workload), ...(options.smoke ? SMOKE_SHAPE : {}) };
  const systems = selected(poolSuite.systems, options.systems).map((system) => ({
    system,
    pool: new Pool(),
    rounds: [] as Figure[][],
  }));
  const sized = (jobs: number): number => (options.smoke ? SMOKE_JOBS : jobs);
  try {
    for (const { system, pool } of systems) {
      progress.show(`${name}: starting ${system}`);
      await pool.start(system, workload);
      await pool.run(new Array(sized(workload.warmupJobs)).fill(0));
    }
    const measured = systems.map(({ rounds }) => rounds);
    for (let round = 1; needsRound(round, options, measured); round += 1) {
      const random = new Prng(round);
      const durationsMs = Array.from({ length: sized(workload.jobs) }, () => workload.durationMs(random));
      for (const { system, pool, rounds } of systems) {
        progress.show(`${name}: ${system}, round ${round} of ${options.rounds}`);
        rounds.push(
          workload.figures(durationsMs, await pool.run(durationsMs), workload.workers * workload.concurrency),
        );
      }
    }
  } finally {
    for (const { pool } of systems) await pool.stop();
  }
  return systems.flatMap(({ system, rounds }) => medianRows({ suite: 'pool', case: name, system }, rounds));
}

/** Measures what `concurrency` adds to a call that need not wait. */
async function runIdle(options: BenchOptions, progress: Progress): Promise<Row[]> {
  if (!selected(poolSuite.systems, options.systems).includes('flotilla')) return [];
  const calls = options.smoke ? SMOKE_JOBS : IDLE_CALLS;
  const pool = new Pool();
  const rounds: Figure[][] = [];
  try {
    progress.show('idle: starting flotilla');
    await pool.start('flotilla', { workers: 1, concurrency: 4, clients: 1 });
    await pool.timeCalls(IDLE_WARMUP_ROUNDS * calls);
    for (let round = 1; needsRound(round, options, [rounds]); round += 1) {
      progress.show(`idle: round ${round} of ${options.rounds}`);
      const { run, plain } = await pool.timeCalls(calls);
      rounds.push([
        { metric: 'p50Ms', value: run, unit: 'ms' },
        { metric: 'timesPlain', value: run / plain, unit: 'x' },
      ]);
    }
  } finally {
    await pool.stop();
  }
  return medianRows({ suite: 'pool', case: 'idle', system: 'flotilla' }, rounds);
}

/** The total time of a central FIFO queue without any overhead: each job starts in the first slot that is free. */
export function idealMs(durationsMs: readonly number[], slots: number): number {
  const freeAtMs = new Array<number>(slots).fill(0);
  for (const durationMs of durationsMs) {
    const earliestMs = Math.min(...freeAtMs);
    freeAtMs[freeAtMs.indexOf(earliestMs)] = earliestMs + durationMs;
  }
  return Math.max(...freeAtMs);
}

const IDLE_CALLS = 2_000;
const IDLE_WARMUP_ROUNDS = 5;
const SMOKE_JOBS = 24;
const SMOKE_SHAPE = { workers: 1, clients: 1 };
