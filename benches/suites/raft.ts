import { rm } from 'node:fs/promises';
import { type BenchOptions, STARTS_MAX } from '../harness/arguments.js';
import type { Goal } from '../harness/goal.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, median, medianRows, type Row, summaryOf } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { caseOfStart, rowsOfStarts } from '../harness/starts.js';
import { type Suite, selected } from '../harness/suite.js';
import { formatValue } from '../harness/table.js';
import { runnableSystems } from '../systems/flotilla/engines.js';
import { raftSystemWith } from '../systems/flotilla/raft-cluster.js';
import { makeDataDirectory } from '../systems/raft/data-directory.js';
import { etcdSystem } from '../systems/raft/etcd.js';
import { measureFdatasync } from '../systems/raft/fdatasync-floor.js';
import { jetStreamSystem } from '../systems/raft/jetstream.js';
import { startTested, type TestedSystem } from '../systems/raft/tested-system.js';
import type { RaftJob, RaftSystem } from '../systems/raft/types.js';

const WRITES = { metric: 'opsPerS', unit: 'Writes per second', better: 'higher' } as const;
const READS = { ...WRITES, unit: 'Reads per second' };
const CPU = { metric: 'cpuPercentMax', unit: 'CPU time in % of a core', better: 'lower' } as const;

/**
 * Compares replicated key-value stores: Flotilla with each engine, etcd and NATS JetStream. Each has three members with
 * default options, three client processes with its native client, and mutual TLS on all connections. Keys have 8 bytes,
 * values 256. All systems run during the whole suite, and every round measures each of them.
 *
 * Flotilla and etcd acknowledge a write after an fsync on a majority. JetStream does so only as `jetstream-fsync`. The
 * case `fdatasync-floor` measures durable writes of a single writer to a file, and `coldWrite-c1` the first writes of
 * new processes.
 *
 * etcd and JetStream use their Go clients, and are skipped without Go or their server. Flotilla's client batches
 * concurrent writes. Flotilla gets a longer warm-up than the peers, for V8. The result of `leaderKill` mostly reflects
 * each system's default election timeout.
 */
export const raftSuite: Suite = {
  cases: [
    'fdatasync-floor',
    'idle',
    'coldWrite-c1',
    'write-c1',
    'write-c64',
    'write-clients64',
    'write-c512',
    'write-c512-oneClient',
    'linearizableRead-c1',
    'linearizableRead-c256',
    'leaseRead-c256',
    'eventualRead-c256',
    'embeddedWrite-c512',
    'leaderKill',
  ],
  systems: ['addon', 'matrixai', 'etcd', 'jetstream', 'disk'],
  onRequest: ['flotilla', 'tcp', 'jetstream-fsync'],
  charts: [
    { case: 'write-c1', title: 'One writer', ...WRITES },
    { case: 'coldWrite-c1', title: 'One writer, in the first second', ...WRITES },
    { case: 'write-clients64', title: '64 separate clients', ...WRITES },
    { case: 'write-c512-oneClient', title: '512 writers on one client', ...WRITES },
    { case: 'linearizableRead-c1', title: 'One linearizable reader', ...READS },
    { case: 'linearizableRead-c256', title: '256 linearizable readers', ...READS },
    { case: 'idle', title: 'Busiest member of an idle cluster', ...CPU },
  ],
  goals: [
    rateGoal('write-c1', 'addon', 0.9),
    rateGoal('write-c1', 'matrixai', 0.8),
    rateGoal('linearizableRead-c1', 'addon', 1.4),
    rateGoal('linearizableRead-c1', 'matrixai', 0.8),
    rateGoal('write-clients64', 'addon', 2),
    rateGoal('write-clients64', 'matrixai', 1),
    rateGoal('write-c512-oneClient', 'addon', 5),
    rateGoal('write-c512-oneClient', 'addon', 1.5, 'jetstream'),
    // Five times as many writes are a goal for each start, too.
    rateGoal('write-c512', 'flotilla', 5),
    ...Array.from({ length: STARTS_MAX }, (_, i) => rateGoal(caseOfStart('write-c512', i + 1), 'flotilla', 5)),
    { case: 'write-c512', metric: 'p99Ms', system: 'flotilla', against: { system: 'etcd' }, atMost: 1 },
    { case: 'write-c1', metric: 'p50Ms', system: 'flotilla', atMost: 1.5 },
    { case: 'linearizableRead-c256', metric: 'opsPerS', system: 'flotilla', atLeast: 40_000 },
    { case: 'leaderKill', metric: 'p99Ms', system: 'flotilla', atMost: 1_300 },
    { case: 'idle', metric: 'cpuPercentMax', system: 'addon', against: { system: 'etcd' }, atMost: 1 },
    { case: 'idle', metric: 'cpuPercentMax', system: 'matrixai', atMost: 2 },
  ],
  describe: (options) =>
    `idle: after ${options.idleSeconds} s; Flotilla gets ${options.settleSeconds} s of load, then ` +
    `${options.rounds} rounds of ${options.seconds} s after ${options.warmupSeconds} s of warm-up (${CASE_WARMUP_FACTOR} times as long in Flotilla's first), ` +
    `systems interleaved, median of rounds; 3 members, 3 client processes; leaderKill: ${killRounds(options)} rounds; ` +
    'mutual TLS; Go clients for etcd and JetStream; jetstream has the default sync_interval of 2 minutes, all others fsync each write',
  run: runRaft,
};

const PEERS: Readonly<Record<string, () => Promise<RaftSystem>>> = {
  etcd: etcdSystem,
  jetstream: () => jetStreamSystem('2m'),
  'jetstream-fsync': () => jetStreamSystem('always'),
};

const OPERATIONS: Readonly<Record<string, Omit<RaftJob, 'warmupMs' | 'measureMs'>>> = {
  'write-c1': { operation: 'write', concurrency: 1 },
  'write-c64': { operation: 'write', concurrency: 64 },
  'write-c512': { operation: 'write', concurrency: 512 },
  'write-clients64': { operation: 'write', concurrency: 64, clients: 'separate' },
  'write-c512-oneClient': { operation: 'write', concurrency: 512, clients: 'one' },
  'linearizableRead-c1': { operation: 'linearizable', concurrency: 1 },
  'linearizableRead-c256': { operation: 'linearizable', concurrency: 256 },
  'leaseRead-c256': { operation: 'lease', concurrency: 256 },
  'eventualRead-c256': { operation: 'eventual', concurrency: 256 },
  'embeddedWrite-c512': { operation: 'write', concurrency: 512 },
};

function rateGoal(name: string, system: string, atLeast: number, peer = 'etcd'): Goal {
  return { case: name, metric: 'opsPerS', system, against: { system: peer }, atLeast };
}

async function runRaft(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const starts: Row[][] = [];
  for (let start = 1; start <= options.starts; start++) starts.push(await runStart(options, progress));
  return rowsOfStarts(starts, 'opsPerS');
}

async function runStart(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const dir = await makeDataDirectory();
  const testedSystems: TestedSystem[] = [];
  const rows: Row[] = [];
  const cases = selected(raftSuite.cases, options.cases);
  try {
    const systems = await systemsToRun(options);
    if (cases.includes('fdatasync-floor') && systems.includes('disk')) rows.push(...(await runFloor(dir, options)));
    for (const name of systems.filter((each) => each !== 'disk')) {
      const find = PEERS[name] ?? (async () => raftSystemWith(undefined, name));
      const started = await startTested(name, find, dir, progress);
      if (started !== undefined) testedSystems.push(started);
    }
    if (cases.includes('idle')) rows.push(...(await runIdle(testedSystems, options, progress)));
    if (cases.every((name) => name === 'idle' || name === 'fdatasync-floor')) return rows;
    for (const tested of testedSystems) {
      progress.show(`connecting and warming up the clients of ${tested.name}`);
      await tested.connect();
      if (cases.includes('coldWrite-c1')) rows.push(...(await runCold(tested, options)));
      await tested.settle(settleMsOf(tested, options));
    }
    for (const name of cases) rows.push(...(await runCase(name, testedSystems, options, progress)));
    if (cases.includes('leaderKill')) rows.push(...(await runLeaderKill(testedSystems, options, progress)));
  } finally {
    await Promise.all(testedSystems.map((tested) => tested.stop()));
    await rm(dir, { recursive: true, force: true });
  }
  return rows;
}

/** With `--smoke`, only Flotilla with its default options runs, unless systems are named. */
async function systemsToRun(options: BenchOptions): Promise<string[]> {
  if (options.smoke && options.systems.length === 0) return ['flotilla', 'disk'];
  return await runnableSystems(raftSuite, options);
}

async function runCold(tested: TestedSystem, { seconds }: BenchOptions): Promise<Row[]> {
  const figures = await tested.measure({ operation: 'write', concurrency: 1, warmupMs: 0, measureMs: seconds * 1000 });
  return medianRows({ suite: 'raft', case: 'coldWrite-c1', system: tested.name }, [figures]);
}

async function runFloor(dir: string, options: BenchOptions): Promise<Row[]> {
  const rounds: Figure[][] = [];
  for (let round = 1; round <= options.rounds; round++)
    rounds.push(await measureFdatasync(dir, options.seconds * 1000));
  return medianRows({ suite: 'raft', case: 'fdatasync-floor', system: 'disk' }, rounds);
}

/** Measures the CPU time of idle members. No client may have connected yet. */
async function runIdle(
  testedSystems: readonly TestedSystem[],
  options: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  const rows: Row[] = [];
  progress.show(`leaving the members idle for ${options.idleSeconds} s`);
  await new Promise((resolve) => setTimeout(resolve, options.idleSeconds * 1000));
  const forMs = options.smoke ? 300 : Math.max(30, options.seconds * 2) * 1000;
  const measured = await Promise.all(testedSystems.map((tested) => tested.cpuPercents(forMs)));
  for (const [index, tested] of testedSystems.entries()) {
    const percents = measured[index];
    if (percents === undefined) continue;
    progress.show(`idle ${tested.name}: ${percents.map(formatValue).join(', ')} % of a core`);
    const of = { suite: 'raft', case: 'idle', system: tested.name, unit: '% core' };
    rows.push({ ...of, metric: 'cpuPercentMax', value: Math.max(...percents) });
    rows.push({ ...of, metric: 'cpuPercentMedian', value: median(percents) });
    rows.push(...(await tested.memory()).map((figure) => ({ ...of, ...figure })));
  }
  return rows;
}

async function runCase(
  name: string,
  testedSystems: readonly TestedSystem[],
  options: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  const spec = OPERATIONS[name];
  if (spec === undefined) return [];
  const able = testedSystems.filter((tested) => tested.has(spec.operation));
  const rounds = new Map<string, Figure[][]>(able.map((tested) => [tested.name, []]));
  for (let round = 1; needsRound(round, options, rounds.values()); round++) {
    for (const tested of able) {
      const isCompiling = round === 1 && !options.smoke && !(tested.name in PEERS);
      const warmupMs = options.warmupSeconds * 1000 * (isCompiling ? CASE_WARMUP_FACTOR : 1);
      const job: RaftJob = { ...spec, warmupMs, measureMs: options.seconds * 1000 };
      const isEmbedded = name.startsWith('embedded');
      const figures = isEmbedded ? await tested.measureEmbedded(job) : await tested.measure(job);
      if (figures === undefined) continue;
      rounds.get(tested.name)?.push(figures);
      progress.show(`${name} ${tested.name} round ${round}/${options.rounds}: ${formatValue(figures[0]?.value)} ops/s`);
    }
  }
  for (const tested of able) await tested.closeSeparate();
  return able.flatMap((tested) =>
    medianRows({ suite: 'raft', case: name, system: tested.name }, rounds.get(tested.name) ?? []),
  );
}

/** Measures how long writes are interrupted when the leader is killed, in milliseconds and in election timeouts. */
async function runLeaderKill(
  testedSystems: readonly TestedSystem[],
  options: BenchOptions,
  progress: Progress,
): Promise<Row[]> {
  const rows: Row[] = [];
  for (const tested of testedSystems) {
    const interruptedMs: number[] = [];
    for (let round = 1; round <= killRounds(options); round++) {
      interruptedMs.push(await tested.killLeader());
      const shown = formatValue(interruptedMs.at(-1));
      progress.show(`leaderKill ${tested.name} round ${round}/${killRounds(options)}: ${shown} ms`);
    }
    await tested.refresh();
    interruptedMs.sort((a, b) => a - b);
    const of = { suite: 'raft', case: 'leaderKill', system: tested.name };
    for (const [percentile, summary] of [
      ['p50', summaryOf(interruptedMs)],
      ['p99', { value: percentileOf(interruptedMs, 0.99) }],
    ] as const) {
      rows.push({ ...of, metric: `${percentile}Ms`, ...summary, unit: 'ms' });
      const timeouts = summary.value / tested.cluster.electionTimeoutMs;
      rows.push({ ...of, metric: `${percentile}ElectionTimeouts`, value: timeouts, unit: 'timeouts' });
    }
  }
  return rows;
}

/** The smallest of the sorted values that is at least as large as a fraction `share` of them. */
function percentileOf(sorted: readonly number[], share: number): number {
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? 0;
}

/** The peers have no JIT compiler, and only need to fill their caches. */
function settleMsOf({ name }: TestedSystem, { settleSeconds }: BenchOptions): number {
  return 1000 * Math.max(0.2, name in PEERS ? Math.min(4, settleSeconds) : settleSeconds);
}

function killRounds({ smoke, rounds }: BenchOptions): number {
  return smoke ? 1 : rounds * KILLS_PER_ROUND;
}

const KILLS_PER_ROUND = 7;
/** V8 optimizes a function after thousands of calls, and again when the shape of the load changes. */
const CASE_WARMUP_FACTOR = 12;
