import { rm } from 'node:fs/promises';
import type { BenchOptions } from '../harness/arguments.js';
import { BenchCertificates } from '../harness/certificates.js';
import { Child } from '../harness/child.js';
import { figuresOf, type LoadOptions } from '../harness/load.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { needsRound } from '../harness/spread.js';
import { type Suite, selected } from '../harness/suite.js';
import { BenchCluster } from '../systems/flotilla/bench-cluster.js';
import { loadWorkers } from '../systems/flotilla/load-workers.js';
import { DirectorCluster } from '../systems/flotilla/raft-cluster.js';
import type {
  BusyLoad,
  ClientsStart,
  GroupsLoad,
  GroupsStart,
  IdleCost,
  RestartCost,
} from '../systems/flotilla/scale-process.js';
import { makeDataDirectory } from '../systems/raft/data-directory.js';

type Measure = (options: BenchOptions) => Promise<Figure[][]>;

/** Each case is named after a dimension of a cluster and its size. */
const CASES: Readonly<Record<string, Measure>> = {
  'groups-1': (options) => groups(1, options),
  'groups-10': (options) => groups(10, options),
  'groups-100': (options) => groups(100, options),
  'groups-1000': (options) => groups(1_000, options),
  'busy-groups-1': (options) => busyGroups(1, options),
  'busy-groups-10': (options) => busyGroups(10, options),
  'busy-groups-100': (options) => busyGroups(100, options),
  'busy-groups-1000': (options) => busyGroups(1_000, options),
  'disk-groups-1': (options) => groupsOnDisk(1, options),
  'disk-groups-100': (options) => groupsOnDisk(100, options),
  'scrape-groups-1000': (options) => scrape(1_000, options),
  'workers-1': (options) => workers(1, 64, options),
  'workers-3': (options) => workers(3, 64, options),
  'workers-10': (options) => workers(10, 64, options),
  'workers-100': (options) => workers(100, 64, options),
  'payload-64B': (options) => workers(1, 64, options),
  'payload-10KB': (options) => workers(1, 10_000, options),
  'payload-1MB': (options) => workers(1, 1_000_000, options),
  'payload-10MB': (options) => workers(1, 10_000_000, options),
  'clients-100': (options) => clients(100, options),
  'clients-1000': (options) => clients(1_000, options),
  'watchers-1': (options) => watchers(1, options),
  'watchers-100': (options) => watchers(100, options),
  'watchers-10000': (options) => watchers(10_000, options),
  'group-alone': (options) => groupBeside(false, options),
  'group-beside-3MB': (options) => groupBeside(true, options),
  'compaction-300000': (options) => compaction(3, options),
  'log-100000': () => restart(100_000),
  'log-1000000': () => restart(1_000_000),
  'start-groups-1000': () => restart(1_000, 'restartGroups'),
  'entries-100000': () => restart(100_000, 'restartLog'),
  'entries-10000000': () => restart(10_000_000, 'restartLog'),
};

/** Measures how a cluster behaves when it grows in one dimension. */
export const scaleSuite: Suite = {
  cases: Object.keys(CASES),
  systems: ['flotilla'],
  plotted: [
    'rps',
    'throughput',
    'idleCpuPercent',
    'idleBytes',
    'allToldMs',
    'compactionPauseMs',
    'startCpuMs',
    'rssMb',
  ],
  goals: [
    { case: 'group-beside-3MB', metric: 'p99Ms', system: 'flotilla', against: { case: 'group-alone' }, atMost: 3 },
    {
      case: 'groups-100',
      metric: 'idleCpuPercent',
      system: 'flotilla',
      against: { case: 'groups-1' },
      atMost: 2,
    },
    ...[10, 100, 1_000].map((count) => ({
      case: `busy-groups-${count}`,
      metric: 'rps',
      system: 'flotilla',
      against: { case: 'busy-groups-1' },
      atLeast: 1,
    })),
    { case: 'log-1000000', metric: 'startCpuMs', system: 'flotilla', atMost: 5_000 },
    { case: 'clients-1000', metric: 'rps', system: 'flotilla', against: { case: 'clients-100' }, atLeast: 0.7 },
  ],
  describe: ({ rounds, seconds }) =>
    `${rounds} rounds of ${seconds} s. groups: three directors in one process with N Raft groups, in memory or on disk; busy-groups: each has 64 writers at its leader; scrape-groups: the metrics of one of them, and the longest event-loop pause during the scrape; workers: each a process, ` +
    'one client with 256 calls; payload: 64 calls, or 64 MB in flight; clients: connections of two processes to ten workers; ' +
    'group: small writes to one group, alongside entries of 3 MB in another; watchers: of one key that changes, all in one client; compaction: of N old versions, during writes; log: restart of a director with N keys; start-groups: bootstrap and restart of a director with N groups; entries: with a group log of N entries',
  run: runScale,
};

async function runScale(options: BenchOptions, progress: Progress): Promise<Row[]> {
  const rows: Row[] = [];
  for (const name of selected(scaleSuite.cases, options.cases)) {
    progress.show(name);
    const rounds = (await CASES[name]?.(options)) ?? [];
    rows.push(...medianRows({ suite: 'scale', case: name, system: 'flotilla' }, rounds));
  }
  return rows;
}

async function groups(count: number, options: BenchOptions): Promise<Figure[][]> {
  return await groupsIn({ count }, options);
}

async function groupsOnDisk(count: number, options: BenchOptions): Promise<Figure[][]> {
  const dir = await makeDataDirectory();
  try {
    return await groupsIn({ count, dir }, options);
  } finally {
    await rm(dir, { recursive: true, force: true });
  }
}

async function groupsIn(start: GroupsStart, options: BenchOptions): Promise<Figure[][]> {
  return await inProcess(async (child) => {
    await child.request('startGroups', start);
    return await inRounds(options, async () => {
      const idle = await child.request<IdleCost>('idle', options.seconds * 1_000);
      const load = await child.request<GroupsLoad>('writeGroups', loadOf(options, 256));
      return [
        { metric: 'idleCpuPercent', value: idle.cpuPercent, unit: '%' },
        { metric: 'idleDatagrams', value: idle.datagramsPerSecond, unit: '1/s' },
        { metric: 'idleBytes', value: idle.bytesPerSecond, unit: 'B/s' },
        ...figuresOf(load, load.cpuUs, 'writes/s').filter(({ metric }) => GROUP_METRICS.includes(metric)),
        { metric: 'messagesPerWrite', value: load.messagesPerWrite, unit: '' },
      ];
    });
  });
}

async function busyGroups(count: number, options: BenchOptions): Promise<Figure[][]> {
  return await inProcess(async (child) => {
    await child.request('startGroups', { count });
    return await inRounds(options, async () => {
      const load = await child.request<BusyLoad>('writeAtLeaders', loadOf(options, GROUP_WRITERS * count));
      return [
        ...figuresOf(load, load.cpuUs, 'writes/s').filter(({ metric }) => GROUP_METRICS.includes(metric)),
        { metric: 'leaderChanges', value: load.leaderChanges, unit: '' },
      ];
    });
  });
}

async function scrape(count: number, options: BenchOptions): Promise<Figure[][]> {
  return await inProcess(async (child) => {
    await child.request('startGroups', { count });
    return await inRounds(options, async () => {
      const { bytes, pauseMs } = await child.request<Record<'bytes' | 'pauseMs', number>>('scrape');
      return [
        { metric: 'scrapePauseMs', value: pauseMs, unit: 'ms' },
        { metric: 'scrapeMb', value: bytes / 1e6, unit: 'MB' },
      ];
    });
  });
}

async function groupBeside(isBesideLong: boolean, options: BenchOptions): Promise<Figure[][]> {
  return await inRounds(options, async () => {
    const dir = await makeDataDirectory();
    const cluster = await DirectorCluster.start(dir, undefined, { userGroups: 2 });
    try {
      const load = await cluster.measureGroup(isBesideLong, { ...loadOf(options, 1), warmupMs: 3_000 });
      return figuresOf(load, 0, 'writes/s').filter(({ metric }) => /^(rps|p50Ms|p99Ms)$/.test(metric));
    } finally {
      await cluster.stop();
      await rm(dir, { recursive: true, force: true });
    }
  });
}

async function workers(count: number, payloadBytes: number, options: BenchOptions): Promise<Figure[][]> {
  const cluster = new BenchCluster(count, payloadBytes > 4_000_000 ? { messageBytesMax: 2 * payloadBytes } : {});
  try {
    await cluster.start();
    const concurrency = payloadBytes === 64 ? 256 : Math.max(2, Math.min(64, Math.floor(64_000_000 / payloadBytes)));
    const job = { ...loadOf(options, concurrency), payloadBytes, ratePerSecond: options.ratePerSecond };
    return await inRounds(options, async () => {
      const { load, workersCpuUs } = await loadWorkers(cluster, [cluster.client], 'measure', job);
      const rate = (load.calls * payloadBytes) / 1_000 / load.elapsedMs;
      return [...figuresOf(load, workersCpuUs, 'calls/s'), { metric: 'throughput', value: rate, unit: 'MB/s' }];
    });
  } finally {
    await cluster.stop();
  }
}

async function clients(count: number, options: BenchOptions): Promise<Figure[][]> {
  const cluster = new BenchCluster(10);
  const processes = [1, 2].map((at) => child(`clients ${at}`));
  try {
    const director = await cluster.startNodes();
    for (const [at, process] of processes.entries()) {
      const tls = await cluster.certificates.issue('client', `many${at}`);
      const start: ClientsStart = { count: count / processes.length, director, tls };
      await process.request('connectClients', start);
    }
    return await inRounds(options, async () => {
      const job = loadOf(options, count / processes.length);
      const { load, workersCpuUs } = await loadWorkers(cluster, processes, 'callAll', job);
      const memory = Math.max(...(await cluster.ofWorkers('rssMb')));
      return [...figuresOf(load, workersCpuUs, 'calls/s'), { metric: 'workerRssMb', value: memory, unit: 'MB' }];
    });
  } finally {
    await Promise.all(processes.map((each) => each.stop()));
    await cluster.stop();
  }
}

async function watchers(count: number, options: BenchOptions): Promise<Figure[][]> {
  return await inProcess(async (process) => {
    const [firstMs = 0, ...laterMs] = await process.request<number[]>('watch', count);
    const idle = await process.request<IdleCost>('idle', options.seconds * 1_000);
    return [
      [
        { metric: 'allToldMs', value: firstMs, unit: 'ms' },
        { metric: 'laterToldMs', value: laterMs.sort((a, b) => a - b)[laterMs.length >> 1] ?? 0, unit: 'ms' },
        { metric: 'idleCpuPercent', value: idle.cpuPercent, unit: '%' },
      ],
    ];
  });
}

async function compaction(versions: number, { rounds, smoke }: BenchOptions): Promise<Figure[][]> {
  const figures: Figure[][] = [];
  for (let round = 0; round < rounds; round += 1) {
    figures.push(
      await inProcess(async (process) => {
        const { usualMs, compactingMs } = await process.request<Record<'usualMs' | 'compactingMs', number>>(
          'compact',
          smoke ? 1 : versions,
        );
        return [
          { metric: 'usualPauseMs', value: usualMs, unit: 'ms' },
          { metric: 'compactionPauseMs', value: compactingMs, unit: 'ms' },
        ];
      }),
    );
  }
  return figures;
}

async function restart(
  count: number,
  request: 'restart' | 'restartGroups' | 'restartLog' = 'restart',
): Promise<Figure[][]> {
  const tls = await new BenchCertificates().issue('director', 'd1');
  return await inProcess(async (process) => {
    const { foundedMs, foundedCpuMs, ms, cpuMs, rssMb } = await process.request<RestartCost>(request, { count, tls });
    return [
      [
        ...(foundedMs === undefined ? [] : [{ metric: 'foundedMs', value: foundedMs, unit: 'ms' }]),
        ...(foundedCpuMs === undefined ? [] : [{ metric: 'foundedCpuMs', value: foundedCpuMs, unit: 'ms' }]),
        { metric: 'startMs', value: ms, unit: 'ms' },
        { metric: 'startCpuMs', value: cpuMs, unit: 'ms' },
        { metric: 'rssMb', value: rssMb, unit: 'MB' },
      ],
    ];
  });
}

async function inProcess<Result>(measure: (child: Child) => Promise<Result>): Promise<Result> {
  const process = child('scale');
  try {
    return await measure(process);
  } finally {
    await process.stop();
  }
}

async function inRounds(options: BenchOptions, measure: () => Promise<Figure[]>): Promise<Figure[][]> {
  const figures: Figure[][] = [];
  for (let round = 1; needsRound(round, options, [figures], ['rps']); round += 1) figures.push(await measure());
  return figures;
}

function child(name: string): Child {
  return new Child(name, '../systems/flotilla/scale-process.js', import.meta.url);
}

function loadOf({ seconds, warmupSeconds }: BenchOptions, concurrency: number): LoadOptions {
  return { concurrency, warmupMs: warmupSeconds * 1_000, measureMs: seconds * 1_000 };
}

/** Concurrent writes for each busy group. */
const GROUP_WRITERS = 64;
const GROUP_METRICS = ['rps', 'p99Ms', 'serverCpuUsPerCall'];
