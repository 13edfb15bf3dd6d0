import { rm } from 'node:fs/promises';
import type { BenchOptions } from '../harness/arguments.js';
import { BenchCertificates } from '../harness/certificates.js';
import { figuresOf } from '../harness/load.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import { formatValue } from '../harness/table.js';
import { callOver, type NarrowPath } from '../systems/flotilla/narrow-path.js';
import { raftSystemWith } from '../systems/flotilla/raft-cluster.js';
import { makeDataDirectory } from '../systems/raft/data-directory.js';
import { TestedSystem } from '../systems/raft/tested-system.js';
import type { RaftJob } from '../systems/raft/types.js';
import { type Beside, measureLocks } from './locks.js';

type RaftOptions = Parameters<typeof raftSystemWith>[0];

/** Values of options, by the names of the systems in the results. */
const PERSISTENCE: Readonly<Record<string, RaftOptions>> = {
  diskFirst: { persistence: { strategy: 'diskFirst' } },
  'memFirst-immediate': { persistence: { strategy: 'memFirst', flushPolicy: 'immediate' } },
  'memFirst-batch-100': { persistence: { strategy: 'memFirst', flushPolicy: 'batch', flushThreshold: 100 } },
  'memFirst-batch-1000': { persistence: { strategy: 'memFirst', flushPolicy: 'batch', flushThreshold: 1_000 } },
};
const READS: Readonly<Record<string, RaftOptions>> = Object.fromEntries(
  [
    [10, 5],
    [100, 10],
    [100, 50],
    [120, 50],
    [1_000, 50],
  ].map(([sizeThreshold, timeThresholdMs]) => [
    `${sizeThreshold}/${timeThresholdMs}ms`,
    { read: { sizeThreshold, timeThresholdMs } },
  ]),
);
const BESIDE: readonly Beside[] = ['idle', 'low', 'normal'];
const COMPRESSION = ['off', 'deflate-raw', 'gzip'] as const;

/** A case with directors, whose options differ. */
interface RaftCase {
  readonly systems: Readonly<Record<string, RaftOptions>>;
  readonly job: Pick<RaftJob, 'operation' | 'concurrency'>;
}

const RAFT_CASES: Readonly<Record<string, RaftCase>> = {
  'persistence-c1': { systems: PERSISTENCE, job: { operation: 'write', concurrency: 1 } },
  'persistence-c64': { systems: PERSISTENCE, job: { operation: 'write', concurrency: 64 } },
  'reads-c1000': { systems: READS, job: { operation: 'linearizable', concurrency: 1_000 } },
};
const PATHS: Readonly<Record<string, NarrowPath>> = {
  'compression-10Gbit': { delayMs: 0, bytesPerSecond: Number.POSITIVE_INFINITY },
  'compression-100Mbit': { delayMs: 5, bytesPerSecond: 12_500_000 },
  'compression-10Mbit': { delayMs: 25, bytesPerSecond: 1_250_000 },
};

const LOCKS = 'lock-beside-import';

/** Measures values of options against each other: persistence, reads, priorities and compression. */
export const optionsSuite: Suite = {
  cases: [...Object.keys(RAFT_CASES), LOCKS, ...Object.keys(PATHS)],
  systems: [...Object.keys(PERSISTENCE), ...Object.keys(READS), ...BESIDE, ...COMPRESSION],
  goals: [{ case: LOCKS, metric: 'p50Ms', system: 'low', against: { system: 'idle' }, atMost: 2 }],
  describe: ({ rounds, seconds }) =>
    `${rounds} rounds of ${seconds} s, values in turn, median of rounds; persistence and reads: 3 directors, 3 client processes; ` +
    'locks: one client, beside an import with this priority; compression: 64 calls at once with 10 KB of JSON both ways, over a UDP proxy',
  run: runOptions,
};

async function runOptions(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const rows: Row[] = [];
  for (const name of selected(optionsSuite.cases, options.cases)) {
    const [raft, path] = [RAFT_CASES[name], PATHS[name]];
    if (raft !== undefined) rows.push(...(await runRaft(name, raft, options, progress)));
    if (name === LOCKS) rows.push(...(await runLocks(options, progress)));
    if (path !== undefined) rows.push(...(await runCompression(name, path, options, progress)));
  }
  return rows;
}

async function runRaft(
  name: string,
  { systems, job }: RaftCase,
  options: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  const dir = await makeDataDirectory();
  const tested: TestedSystem[] = [];
  try {
    for (const system of selected(Object.keys(systems), options.systems)) {
      progress.show(`${name}: starting directors with ${system}`);
      const started = await TestedSystem.start(system.replace('/', '-'), raftSystemWith(systems[system]), dir);
      tested.push(started);
      await started.connect();
      await started.settle(options.smoke ? 200 : SETTLE_MS);
    }
    const load = { ...job, warmupMs: options.warmupSeconds * 1_000, measureMs: options.seconds * 1_000 };
    const measure = (system: TestedSystem) => system.measure(load);
    return await runAlternately(name, tested, measure, options, progress);
  } finally {
    await Promise.all(tested.map((system) => system.stop()));
    await rm(dir, { recursive: true, force: true });
  }
}

async function runLocks(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const load = { concurrency: 1, warmupMs: WARM_MS, measureMs: options.seconds * 1_000 };
  const values = BESIDE.filter((each) => options.systems.length === 0 || options.systems.includes(each));
  const systems = values.map((name) => ({ name }));
  const measure = async ({ name }: { readonly name: Beside }) => {
    const dir = await makeDataDirectory();
    return await measureLocks(dir, name, load).finally(() => rm(dir, { recursive: true, force: true }));
  };
  return await runAlternately(LOCKS, systems, measure, options, progress);
}

async function runCompression(
  name: string,
  path: NarrowPath,
  options: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  const certificates = new BenchCertificates();
  const load = { concurrency: 64, warmupMs: options.warmupSeconds * 1_000, measureMs: options.seconds * 1_000 };
  const algorithms = COMPRESSION.filter((each) => options.systems.length === 0 || options.systems.includes(each));
  const measure = async ({ name: algorithm }: { readonly name: (typeof COMPRESSION)[number] }) => {
    const result = await callOver(path, algorithm, certificates, load);
    return figuresOf(result, result.cpuUs, 'calls/s');
  };
  return await runAlternately(
    name,
    algorithms.map((algorithm) => ({ name: algorithm })),
    measure,
    options,
    progress,
  );
}

/** Measures each system in each round. */
async function runAlternately<System extends { readonly name: string }>(
  name: string,
  systems: readonly System[],
  measure: (system: System) => Promise<Figure[]>,
  options: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  const figures = new Map<string, Figure[][]>(systems.map((system) => [system.name, []]));
  for (let round = 1; needsRound(round, options, figures.values()); round += 1) {
    for (const system of systems) {
      const measured = await measure(system);
      figures.get(system.name)?.push(measured);
      progress.show(`${name} ${system.name} round ${round}/${options.rounds}: ${formatValue(measured[0]?.value)}/s`);
    }
  }
  return [...figures].flatMap(([system, all]) => medianRows({ suite: 'options', case: name, system }, all));
}

const SETTLE_MS = 4_000;
/** Each measurement of locks has new directors. */
const WARM_MS = 3_000;
