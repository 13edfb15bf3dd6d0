import { existsSync, readFileSync } from 'node:fs';
import { LIMITS, messageOf } from '../../src/base/index.js';
import type { BenchOptions } from '../harness/arguments.js';
import type { Progress } from '../harness/progress.js';
import { type Figure, medianRows, type Row } from '../harness/row.js';
import { type Suite, selected, type Timeline } from '../harness/suite.js';
import { formatValue } from '../harness/table.js';
import type { Transfer, TransferJob } from '../systems/snapshot/cluster.js';
import type { LinkPath } from '../systems/snapshot/link.js';
import { openTestbed, storesOf } from '../systems/snapshot/testbed.js';
import type { Probe, ProbeJob, Store } from '../systems/snapshot/types.js';

interface SnapshotCase {
  readonly name: string;
  readonly path: LinkPath;
  readonly operation: ProbeJob['operation'];
}

/** An unlimited link has no queue. */
const BOTTLENECKS = {
  '10M-50ms': { bitsPerSecond: 10e6, queueMs: 50 },
  '10M-1s': { bitsPerSecond: 10e6, queueMs: 1_000 },
  '100M-50ms': { bitsPerSecond: 100e6, queueMs: 50 },
  '100M-1s': { bitsPerSecond: 100e6, queueMs: 1_000 },
  unlimited: { bitsPerSecond: 0, queueMs: 0 },
};

const CASES: readonly SnapshotCase[] = (['read', 'write'] as const).flatMap((operation) =>
  Object.entries(BOTTLENECKS).flatMap(([name, bottleneck]) =>
    [0, 0.02].map((lossRate) => ({
      name: `${name}${lossRate > 0 ? '-loss' : ''}${operation === 'write' ? '-writes' : ''}`,
      path: { ...bottleneck, delayMs: 10, lossRate },
      operation,
    })),
  ),
);

/** A snapshot has the size that its link carries in this time. */
const LINK_SECONDS = 5;
/** The rate that sets the size of the snapshot on an unlimited link. */
const UNLIMITED_BITS_PER_SECOND = 100e6;
/** A slower transfer has less than 50 % of the link, which misses every goal. */
const LIMIT_MS = 2 * LINK_SECONDS * 1_000;
const WRITES_MS = 2_500;
const PROBES = { intervalMs: 30, timeoutMs: 5_000 };
const SAMPLE_MS = 5;
const PLOTTED_IDLE_MS = 2_000;

/**
 * Measures heartbeats and writes while a member receives a snapshot over a slow link.
 *
 * One of three members has fallen behind, and receives a snapshot of random data when it restarts. The leader is alone
 * on its side of the link, whose drop-tail queue holds both heartbeats and the snapshot. Every round starts new
 * processes, with default options and mutual TLS. `Link` lists what the emulated link needs.
 *
 * A heartbeat is measured as a linearizable read at the leader while the third member is down, so each read waits for
 * one heartbeat to the receiver. `linkShare` is the snapshot's rate relative to the link's; it excludes headers, so it
 * cannot reach 100 %. On an unlimited link, CPU time limits the transfer.
 *
 * `etcd` and `tcp` use the machine's TCP congestion control, and their `-cubic` variants use CUBIC, the default of
 * Linux. `single-stream` is Flotilla with everything on one QUIC stream, and does not yield to delay.
 *
 * Reads and writes are sequential, at most one in 30 ms, and percentiles are weighted by time. A transfer has about 170 reads,
 * so its p99 is close to its maximum. A failed call counts as 5 s. The idle figure is that of the same reads in the 1 to 3 s
 * before the receiver starts, and writes cover the first 2.5 s of a separate transfer. A transfer is abandoned after 10 s, and
 * its time and share of the link are then estimated from the packets that arrived. Elections are summed over all rounds.
 */
export const snapshotSuite: Suite = {
  cases: CASES.map(({ name }) => name),
  systems: ['addon', 'matrixai', 'tcp', 'single-stream', 'etcd'],
  onRequest: ['flotilla', 'tcp-cubic', 'etcd-cubic'],
  goals: ['addon', 'matrixai'].flatMap((system) =>
    CASES.flatMap(({ name, path }) => [
      ...['elections', 'notArrived', 'failedRuns'].map((metric) => ({ case: name, metric, system, atMost: 0 })),
      { case: name, metric: 'addedP99Ms', system, atMost: 30 },
      { case: name, metric: 'linkShare', system, atLeast: path.lossRate > 0 ? 60 : 80 },
    ]),
  ),
  describe: ({ rounds, seconds, busyProcesses }) =>
    `${rounds} rounds with new processes, systems interleaved, median of rounds, but counts are totals; a case names the link's ` +
    `bit/s and router queue; 20 ms round trip; loss: 2 % in each direction; a snapshot of ${LINK_SECONDS} s of the link, abandoned after ` +
    `${LIMIT_MS / 1_000} s; heartbeat: sequential linearizable reads with one member down (idle: ${seconds} s before ` +
    `the transfer); writes: the first ${WRITES_MS / 1_000} s of a transfer with all members up; TCP uses ${tcpAlgorithm()}; ` +
    `${busyProcesses} busy processes`,
  datagrams: ({ datagramBytes }) => `at most ${datagramBytes ?? LIMITS.datagramBytesWan} bytes; MTU 1500`,
  run: runSnapshot,
};

async function runSnapshot(options: BenchOptions, progress: Progress, timelines: Timeline[]): Promise<Row[]> {
  const { clusters } = await openTestbed();
  const stores = await storesOf(snapshotSuite, options);
  const names = selected(snapshotSuite.cases, options.cases);
  const rows: Row[] = [];
  for (const each of CASES.filter(({ name }) => names.includes(name))) {
    const results = [...stores].map(([system, store]) => ({ system, store, transfers: [] as Transfer[] }));
    for (let round = 1; round <= options.rounds; round += 1) {
      for (const { system, store, transfers } of results) {
        const run = `${each.name} ${system} round ${round}/${options.rounds}`;
        progress.show(run);
        const startMs = performance.now();
        const outcome = await clusters.measure(jobOf(each, system, store, options)).then(
          (transfer) => {
            transfers.push(transfer);
            return summaryOf(each, transfer, options);
          },
          (error: unknown) => `failed: ${messageOf(error)}`,
        );
        progress.clear();
        process.stdout.write(`${run} (${Math.round((performance.now() - startMs) / 1_000)} s): ${outcome}\n`);
      }
    }
    for (const { system, transfers } of results) {
      rows.push(...rowsOf(each, system, transfers, options));
      const [first] = transfers;
      // Its seconds of latency would flatten the differences between the other lines.
      const isDrawn = system !== 'single-stream' || stores.size <= 2;
      if (first !== undefined && each.operation === 'read' && isDrawn) timelines.push(timelineOf(each, system, first));
    }
  }
  process.stdout.write('\n');
  return rows;
}

function jobOf({ path, operation }: SnapshotCase, system: string, store: Store, options: BenchOptions): TransferJob {
  const isRead = operation === 'read';
  return {
    store,
    path,
    tcpAlgorithm: system.endsWith('-cubic') ? 'cubic' : undefined,
    snapshotBytes: snapshotBytesOf(path, options),
    probes: { operation, ...PROBES },
    // The probes are too few to warm up V8, so this only has to cover the first calls.
    warmupMs: (options.warmupSeconds * 1_000) / 2,
    idleMs: isRead ? options.seconds * 1_000 : 0,
    busyProcesses: options.busyProcesses,
    limitMs: isRead ? LIMIT_MS : WRITES_MS,
    afterMs: isRead && options.plotFile !== undefined ? 500 : 0,
  };
}

function snapshotBytesOf({ bitsPerSecond }: LinkPath, { smoke }: BenchOptions): number {
  return smoke ? 1_000_000 : ((bitsPerSecond || UNLIMITED_BITS_PER_SECOND) / 8) * LINK_SECONDS;
}

function summaryOf(each: SnapshotCase, transfer: Transfer, options: BenchOptions): string {
  const figures = figuresOf(each, transfer, options).map(({ metric, value }) => `${metric} ${formatValue(value)}`);
  const isAbandoned = each.operation === 'read' && !transfer.hasArrived;
  return `${figures.join(', ')}, elections ${transfer.elections}${isAbandoned ? '; abandoned, so time and rate are estimates' : ''}`;
}

function rowsOf(each: SnapshotCase, system: string, transfers: readonly Transfer[], options: BenchOptions): Row[] {
  const where = { suite: 'snapshot', case: each.name, system };
  // A median would hide a rare election.
  const counts = {
    elections: transfers.reduce((sum, { elections }) => sum + elections, 0),
    ...(each.operation === 'read' && { notArrived: transfers.filter(({ hasArrived }) => !hasArrived).length }),
    ...(transfers.length < options.rounds && { failedRuns: options.rounds - transfers.length }),
  };
  const figures = transfers.map((transfer) => figuresOf(each, transfer, options));
  return [
    ...medianRows(where, figures),
    ...Object.entries(counts).map(([metric, value]) => ({ ...where, metric, value, unit: '' })),
  ];
}

function figuresOf({ path, operation }: SnapshotCase, transfer: Transfer, options: BenchOptions): Figure[] {
  const { probes, receiverStartMs, beginMs, endMs, hasArrived, movedBytes } = transfer;
  const percentiles = (name: string, fromMs: number, toMs: number): Figure[] => {
    const sorted = latenciesBetween(probes, fromMs, toMs).sort((a, b) => a - b);
    return [50, 99].flatMap((percent) => {
      const value = sorted[Math.ceil((sorted.length * percent) / 100) - 1];
      return value === undefined ? [] : [{ metric: `${name}P${percent}Ms`, value, unit: 'ms' }];
    });
  };
  if (operation === 'write') return percentiles('write', beginMs, endMs);
  const idle = percentiles('idle', receiverStartMs - options.seconds * 1_000, receiverStartMs);
  const during = percentiles('heartbeat', beginMs, endMs);
  const [[, idleP99], [, duringP99]] = [idle, during];
  const seconds = (endMs - beginMs) / 1_000;
  const bitsPerSecond = (8 * movedBytes) / seconds;
  return [
    ...idle,
    ...during,
    ...(idleP99 && duringP99 ? [{ metric: 'addedP99Ms', value: duringP99.value - idleP99.value, unit: 'ms' }] : []),
    {
      metric: 'snapshotSeconds',
      value: hasArrived ? seconds : Math.max(seconds, (8 * snapshotBytesOf(path, options)) / bitsPerSecond),
      unit: 's',
    },
    path.bitsPerSecond > 0
      ? { metric: 'linkShare', value: (100 * bitsPerSecond) / path.bitsPerSecond, unit: '%' }
      : { metric: 'snapshotMbits', value: bitsPerSecond / 1e6, unit: 'Mbit/s' },
  ];
}

/** Samples the current probe at regular times. Counting each probe once would underweight slow periods, which have fewer. */
function latenciesBetween(probes: readonly Probe[], fromMs: number, toMs: number): number[] {
  const latencies: number[] = [];
  for (let atMs = fromMs; atMs <= toMs; atMs += SAMPLE_MS) {
    const current = probes.findLast(({ startMs }) => startMs <= atMs);
    if (current !== undefined) latencies.push(current.latencyMs);
  }
  return latencies;
}

function timelineOf({ path }: SnapshotCase, system: string, transfer: Transfer): Timeline {
  const { bitsPerSecond, queueMs, lossRate } = path;
  const link = bitsPerSecond > 0 ? `${bitsPerSecond / 1e6} Mbit/s, router queue of ${queueMs} ms` : 'Unlimited link';
  const { probes, beginMs, endMs } = transfer;
  const fromMs = beginMs - PLOTTED_IDLE_MS;
  return {
    title: `${link}, ${lossRate > 0 ? `${lossRate * 100} %` : 'no'} loss`,
    label: labelOf(system),
    beginSeconds: PLOTTED_IDLE_MS / 1_000,
    endSeconds: transfer.hasArrived ? (endMs - fromMs) / 1_000 : undefined,
    points: probes
      .filter(({ startMs }) => startMs >= fromMs)
      .map(({ startMs, latencyMs }) => [(startMs - fromMs) / 1_000, latencyMs]),
  };
}

function labelOf(system: string): string {
  const tcp = `TCP ${(system.endsWith('-cubic') ? 'cubic' : tcpAlgorithm()).toUpperCase()}`;
  return system.startsWith('etcd') ? `etcd (${tcp})` : `Flotilla (${system.startsWith('tcp') ? tcp : system})`;
}

function tcpAlgorithm(): string {
  const file = '/proc/sys/net/ipv4/tcp_congestion_control';
  return existsSync(file) ? readFileSync(file, 'utf8').trim() : 'the default congestion control';
}
