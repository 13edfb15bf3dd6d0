import { rm } from 'node:fs/promises';
import { type BenchOptions, STARTS_MAX } from '../harness/arguments.js';
import type { Goal } from '../harness/goal.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, median, medianRows, type Row } from '../harness/row.js';
import { caseOfStart, rowsOfStarts } from '../harness/starts.js';
import { type Suite, selected } from '../harness/suite.js';
import { formatValue } from '../harness/table.js';
import { makeDataDirectory } from '../systems/raft/data-directory.js';
import { measureFdatasync } from '../systems/raft/fdatasync-floor.js';
import { RAFT_SYSTEMS } from '../systems/raft/registry.js';
import { TestedSystem } from '../systems/raft/tested-system.js';
import type { RaftJob } from '../systems/raft/types.js';

/**
 * Compares durable, replicated key-value stores: Flotilla, and etcd with its default options, as it is installed (`etcd`) and
 * in its current release (`etcd-current`). Each has three members
 * and three client processes. Keys have 8 bytes, values 256. All systems run during the whole suite, and every round
 * measures each in turn.
 *
 * Flotilla uses mutual TLS 1.3 on all connections. The connections to etcd are plaintext, and all its load goes to the
 * leader, because etcd is fastest that way. The case `fdatasync-floor` measures durable writes of a single writer to a
 * file.
 */
export const raftSuite: Suite = {
  cases: [
    'fdatasync-floor',
    'idle',
    'write-c1',
    'write-c64',
    'write-c512',
    'linearizableRead-c256',
    'leaseRead-c256',
    'eventualRead-c256',
    'embeddedWrite-c512',
    'leaderKill',
  ],
  systems: [...Object.keys(RAFT_SYSTEMS), 'disk'],
  goals: [
    ...goalsAgainst('etcd'),
    ...goalsAgainst('etcd-current'),
    { case: 'write-c1', metric: 'p50Ms', system: 'flotilla', atMost: 1.5 },
    { case: 'linearizableRead-c256', metric: 'opsPerS', system: 'flotilla', atLeast: 40_000 },
    { case: 'leaderKill', metric: 'p99Ms', system: 'flotilla', atMost: 1_300 },
    { case: 'idle', metric: 'cpuPercentMax', system: 'flotilla', atMost: 2 },
  ],
  describe: (options) =>
    `${options.rounds} rounds of ${options.seconds} s after ${options.warmupSeconds} s of warm-up, systems in turn, ` +
    `median of rounds; 3 members, 3 client processes; leaderKill: ${killRounds(options)} rounds; ` +
    'flotilla: mutual TLS 1.3, etcd: plaintext',
  run: runRaft,
};

const OPERATIONS: Readonly<
  Record<string, Pick<RaftJob, 'operation' | 'concurrency'> & { readonly systems?: string[] }>
> = {
  'write-c1': { operation: 'write', concurrency: 1 },
  'write-c64': { operation: 'write', concurrency: 64 },
  'write-c512': { operation: 'write', concurrency: 512 },
  'linearizableRead-c256': { operation: 'linearizable', concurrency: 256 },
  'leaseRead-c256': { operation: 'lease', concurrency: 256, systems: ['flotilla'] },
  'eventualRead-c256': { operation: 'eventual', concurrency: 256 },
  'embeddedWrite-c512': { operation: 'write', concurrency: 512, systems: ['flotilla'] },
};

/** Five times as many writes are a goal for each start, too. */
function goalsAgainst(system: string): Goal[] {
  const ofStarts = Array.from({ length: STARTS_MAX }, (_, i) => caseOfStart('write-c512', i + 1));
  const against = { system };
  return [
    ...['write-c512', ...ofStarts].map((name) => ({
      case: name,
      metric: 'opsPerS',
      system: 'flotilla',
      against,
      atLeast: 5,
    })),
    { case: 'write-c512', metric: 'p99Ms', system: 'flotilla', against, atMost: 1 },
  ];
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
    if (cases.includes('fdatasync-floor') && isRequested('disk', options)) rows.push(...(await runFloor(dir, options)));
    for (const name of systemsToRun(options, progress)) {
      const system = RAFT_SYSTEMS[name];
      if (system === undefined) continue;
      progress.show(`starting ${name}`);
      testedSystems.push(await TestedSystem.start(name, system, dir));
    }
    if (cases.includes('idle')) rows.push(...(await runIdle(testedSystems, options, progress)));
    for (const tested of testedSystems) {
      progress.show(`connecting and warming up the clients of ${tested.name}`);
      await tested.connect();
      await tested.settle(options.smoke ? 200 : SETTLE_MS);
    }
    for (const name of cases) rows.push(...(await runCase(name, testedSystems, options, progress)));
    if (cases.includes('leaderKill')) rows.push(...(await runLeaderKill(testedSystems, options, progress)));
  } finally {
    await Promise.all(testedSystems.map((tested) => tested.stop()));
    await rm(dir, { recursive: true, force: true });
  }
  return rows;
}

/** The requested systems that can run on this machine. With `--smoke`, other systems run only when they are named. */
function systemsToRun(options: BenchOptions, progress: Progress): string[] {
  return Object.entries(RAFT_SYSTEMS)
    .filter(
      ([name]) => isRequested(name, options) && (!options.smoke || name === 'flotilla' || options.systems.length > 0),
    )
    .filter(([name, system]) => {
      const missing = system.missing((text) => progress.show(text));
      if (missing !== undefined) progress.show(`${name} is skipped: ${missing}`);
      return missing === undefined;
    })
    .map(([name]) => name);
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
  await new Promise((resolve) => setTimeout(resolve, options.smoke ? 100 : IDLE_SETTLE_MS));
  for (const tested of testedSystems) {
    const percents = await tested.cpuPercents(options.smoke ? 300 : Math.max(5, options.seconds * 2) * 1000);
    if (percents === undefined) continue;
    progress.show(`idle ${tested.name}: ${percents.map(formatValue).join(', ')} % of a core`);
    const of = { suite: 'raft', case: 'idle', system: tested.name, unit: '% core' };
    rows.push({ ...of, metric: 'cpuPercentMax', value: Math.max(...percents) });
    rows.push({ ...of, metric: 'cpuPercentMedian', value: median(percents) });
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
  const { operation, concurrency, systems } = spec;
  const job: RaftJob = {
    operation,
    concurrency,
    warmupMs: options.warmupSeconds * 1000,
    measureMs: options.seconds * 1000,
  };
  const able = testedSystems.filter((tested) => systems?.includes(tested.name) ?? true);
  const rounds = new Map<string, Figure[][]>(able.map((tested) => [tested.name, []]));
  for (let round = 1; round <= options.rounds; round++) {
    for (const tested of able) {
      const isEmbedded = name.startsWith('embedded');
      const figures = isEmbedded ? await tested.measureEmbedded(job) : await tested.measure(job);
      if (figures === undefined) continue;
      rounds.get(tested.name)?.push(figures);
      progress.show(`${name} ${tested.name} round ${round}/${options.rounds}: ${formatValue(figures[0]?.value)} ops/s`);
    }
  }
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
    for (const [percentile, value] of [
      ['p50', median(interruptedMs)],
      ['p99', percentileOf(interruptedMs, 0.99)],
    ] as const) {
      rows.push({ ...of, metric: `${percentile}Ms`, value, unit: 'ms' });
      const timeouts = value / tested.cluster.electionTimeoutMs;
      rows.push({ ...of, metric: `${percentile}ElectionTimeouts`, value: timeouts, unit: 'timeouts' });
    }
  }
  return rows;
}

/** The smallest of the sorted values that is at least as large as a fraction `share` of them. */
function percentileOf(sorted: readonly number[], share: number): number {
  return sorted[Math.max(0, Math.ceil(share * sorted.length) - 1)] ?? 0;
}

function isRequested(system: string, { systems }: BenchOptions): boolean {
  return systems.length === 0 || systems.includes(system);
}

function killRounds({ smoke, rounds }: BenchOptions): number {
  return smoke ? 1 : rounds * KILLS_PER_ROUND;
}

const KILLS_PER_ROUND = 7;
const SETTLE_MS = 8_000;
/**
 * Time until the work after a start is over, such as compilation and the first election. V8 frees memory after ten
 * seconds.
 */
const IDLE_SETTLE_MS = 15_000;
