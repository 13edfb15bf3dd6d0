/** Entry point of a process of the scale suite: a whole cluster, or many clients of another one. */
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { monitorEventLoopDelay, performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { Cluster, ClusterClient, Director, type DirectorOptions, formatMetrics, RpcError } from '../../../src/index.js';
import { cpuUs, serveRequests } from '../../harness/child.js';
import { closedLoop, type LoadOptions, type LoadResult, MeasureWindow } from '../../harness/load.js';
import type { TlsMaterial } from '../types.js';
import { countingMachine } from './counting-machine.js';
import { Echo } from './echo-service.js';
import { startDirectors } from './three-directors.js';
import { benchTransport } from './transport.js';

/** Figures of an idle cluster. */
export interface IdleCost {
  readonly cpuPercent: number;
  readonly datagramsPerSecond: number;
  readonly bytesPerSecond: number;
}

export interface GroupsStart {
  readonly count: number;
  /** Where the directors store their data. Default: in memory. */
  readonly dir?: string;
}

export interface GroupsLoad extends LoadResult {
  /** Raft messages between the directors, also during the warm-up. */
  readonly messagesPerWrite: number;
}

export interface BusyLoad extends LoadResult {
  readonly leaderChanges: number;
}

export interface ClientsStart {
  readonly count: number;
  readonly director: string;
  readonly tls: TlsMaterial;
}

const clients: ClusterClient[] = [];
let directors: readonly Director[] = [];
let groups = 0;
let proposals = 0;

serveRequests({
  /** Starts three directors with `count` user groups. Resolves when each group has a leader. */
  startGroups: async ({ count, dir }: GroupsStart) => {
    groups = count;
    const own = () => Array.from({ length: count }, (_, i) => ({ id: i + 1, machine: countingMachine() }));
    directors = await startDirectors(dir, own);
    for (let id = 1; id <= count; id += 1) await propose(id);
  },
  idle: async (ms: number): Promise<IdleCost> => {
    // Groups quiesce only after an idle period.
    await sleep(SETTLE_MS);
    const [sentBefore, bytesBefore] = [sumOf('datagramsSent'), sumOf('bytesSent')];
    const [cpuBefore, startMs] = [cpuUs(), performance.now()];
    await sleep(ms);
    const seconds = (performance.now() - startMs) / 1_000;
    const cpuPercent = (cpuUs() - cpuBefore) / 10_000 / seconds;
    return {
      cpuPercent,
      datagramsPerSecond: (sumOf('datagramsSent') - sentBefore) / seconds,
      bytesPerSecond: (sumOf('bytesSent') - bytesBefore) / seconds,
    };
  },
  /** Writes to all groups round-robin. */
  writeGroups: async (job: LoadOptions): Promise<GroupsLoad> => {
    const messagesBefore = sumOf('messagesSent');
    let writes = 0;
    const load = await closedLoop(() => {
      writes += 1;
      return propose(1 + (writes % groups));
    }, job);
    return { ...load, messagesPerWrite: (sumOf('messagesSent') - messagesBefore) / writes };
  },
  /** The same number of writers for each group, at the director that leads it. */
  writeAtLeaders: async (job: LoadOptions): Promise<BusyLoad> => {
    const termsBefore = sumOfTerms();
    const writers = job.concurrency / groups;
    const window = new MeasureWindow();
    const write = async (id: number) => {
      let group = leaderOf(id);
      while (!window.stopped) {
        const startMs = performance.now();
        try {
          await group.propose(COMMAND);
          window.record(performance.now() - startMs);
        } catch (error) {
          if (!/^(PROPOSAL|NO_LEADER)/.test(RpcError.from(error).reason)) throw error;
          await sleep(RETRY_MS);
          group = leaderOf(id);
        }
      }
    };
    const all = Array.from({ length: job.concurrency }, (_, i) => write(1 + Math.floor(i / writers)));
    const load = await window.measure(Promise.all(all), job);
    return { ...load, leaderChanges: sumOfTerms() - termsBefore };
  },
  /** Renders `/metrics` of one director. */
  scrape: async () => {
    await sleep(SETTLE_MS);
    const delay = monitorEventLoopDelay({ resolution: 1 });
    delay.enable();
    // The monitor detects a pause only between two of its ticks.
    await sleep(TICKS_MS);
    const { length: bytes } = await formatMetrics(...directors.slice(0, 1));
    await sleep(TICKS_MS);
    delay.disable();
    return { bytes, pauseMs: delay.max / 1e6 };
  },
  connectClients: async ({ count, director, tls }: ClientsStart) => {
    for (let i = 0; i < count; i += 1)
      clients.push(await ClusterClient.connect({ directors: [director], tls, transport: benchTransport() }));
  },
  /** All clients call concurrently. */
  callAll: (job: LoadOptions, emit): Promise<LoadResult> => {
    const payload = Buffer.alloc(64, 0x61);
    let next = 0;
    return closedLoop(
      () => {
        next = (next + 1) % clients.length;
        return (clients[next] as ClusterClient).service(Echo).echo(payload);
      },
      { ...job, onMeasuring: () => emit('measuring') },
    );
  },
  /** Opens `count` watches, and returns how long it takes until all of them have seen each of ten changes, in milliseconds. */
  watch: async (count: number): Promise<number[]> => {
    const cluster = await Cluster.local({ workers: 0, services: [], transport: benchTransport() });
    ({ directors } = cluster);
    const watcher = await cluster.client();
    const watches = Array.from({ length: count }, () => watcher.metadata.watch('key'));
    await Promise.all(watches.map((watch) => watch.ready()));
    const { metadata } = await cluster.client();
    // The watches stay open, so that neither this time nor the idle cost after it includes closing them.
    const readers = watches.map((watch) => watch[Symbol.asyncIterator]());
    const tookMs: number[] = [];
    while (tookMs.length < 10) {
      const seen = readers.map((reader) => reader.next());
      const startMs = performance.now();
      await metadata.put('key', 'value');
      await Promise.all(seen);
      tookMs.push(performance.now() - startMs);
    }
    return tookMs;
  },
  /**
   * Writes 100,000 keys `versions` times. Returns the longest pause of the event loop while the old versions are removed, and
   * during the same writes without that.
   */
  compact: async (versions: number) => {
    ({ directors } = await Cluster.local({ workers: 0, services: [], transport: benchTransport() }));
    const [director] = directors as [Director];
    const { metadata } = director;
    const value = Buffer.alloc(100, 0x61);
    const writeAll = async (): Promise<number> => {
      let longestMs = 0;
      for (let at = 0; at < COMPACTED_KEYS; at += 500) {
        const startMs = performance.now();
        const puts = Array.from({ length: 500 }, (_, i) => metadata.put(`key${at + i}`, value));
        const delay = monitorEventLoopDelay({ resolution: 1 });
        delay.enable();
        await Promise.all(puts);
        delay.disable();
        longestMs = Math.max(longestMs, Math.min(delay.max / 1e6, performance.now() - startMs));
      }
      return longestMs;
    };
    for (let version = 1; version < versions; version += 1) await writeAll();
    const usualMs = await writeAll();
    const { revision } = await metadata.range({ prefix: 'key' }, { limit: 1 });
    await metadata.compact(revision);
    return { usualMs, compactingMs: await writeAll() };
  },
  /** Writes `count` keys at a director, and returns what its next start costs. */
  restart: ({ count, tls }: Restart) => {
    const value = Buffer.alloc(100, 0x61);
    return costOfRestart({ tls }, count, ({ metadata }, at) => metadata.put(`key${at}`, value));
  },
  /** Bootstraps a cluster of one director with `count` groups, each with one command, and returns what both starts cost. */
  restartGroups: async ({ count, tls }: Restart) => {
    const groups = Array.from({ length: count }, (_, i) => ({ id: i + 1, machine: countingMachine() }));
    const [cpuBefore, startMs] = [cpuUs(), performance.now()];
    let founded: Pick<RestartCost, 'foundedMs' | 'foundedCpuMs'> | undefined;
    const cost = await costOfRestart({ tls, groups }, count, (director, at) => {
      founded ??= { foundedMs: performance.now() - startMs, foundedCpuMs: (cpuUs() - cpuBefore) / 1_000 };
      return director.group(at + 1).propose(COMMAND);
    });
    return { ...founded, ...cost };
  },
  /** The same with `count` entries in the log of a user group, each with one command. */
  restartLog: ({ count, tls }: Restart) => {
    const groups = [{ id: 1, machine: countingMachine() }];
    const raft = { batch: { enabled: false } };
    return costOfRestart({ tls, groups, raft }, count, (director) => director.group(1).propose(COMMAND));
  },
});

export interface Restart {
  readonly count: number;
  readonly tls: TlsMaterial;
}

export interface RestartCost {
  /** How long the first start took, where it matters. */
  readonly foundedMs?: number;
  readonly foundedCpuMs?: number;
  readonly ms: number;
  readonly cpuMs: number;
  readonly rssMb: number;
}

async function costOfRestart(
  options: Partial<DirectorOptions> & Pick<DirectorOptions, 'tls'>,
  count: number,
  write: (director: Director, at: number) => Promise<unknown>,
): Promise<RestartCost> {
  const dataDir = mkdtempSync(join(tmpdir(), 'flotilla-scale-'));
  const start = () =>
    Director.start({ id: 'd1', listen: '127.0.0.1:0', dataDir, transport: benchTransport(), ...options });
  try {
    const first = await start();
    for (let at = 0; at < count; at += 1_000) {
      await Promise.all(Array.from({ length: 1_000 }, (_, i) => write(first, at + i)));
    }
    await first.close();
    const [cpuBefore, startMs] = [cpuUs(), performance.now()];
    const second = await start();
    const cost = { ms: performance.now() - startMs, cpuMs: (cpuUs() - cpuBefore) / 1_000 };
    const rssMb = process.memoryUsage.rss() / 2 ** 20;
    await second.close();
    return { ...cost, rssMb };
  } finally {
    rmSync(dataDir, { recursive: true, force: true });
  }
}

/** Proposes at the directors round-robin, so two of three commands are forwarded. Retries during a leader change. */
async function propose(id: number): Promise<unknown> {
  for (;;) {
    try {
      proposals += 1;
      return await directors[proposals % directors.length]?.group(id).propose(COMMAND);
    } catch (error) {
      if (!RpcError.from(error).retryable) throw error;
    }
  }
}

/** A group at the director that leads it, or at the first one while none does. */
function leaderOf(id: number): ReturnType<Director['group']> {
  const leader = directors.find((director) => director.group(id).leadership.isLeading) ?? directors[0];
  return (leader as Director).group(id);
}

function sumOfTerms(): number {
  return Array.from({ length: groups }, (_, i) => leaderOf(i + 1).leadership.term as number).reduce((a, b) => a + b);
}

/** The sum of a counter over all directors. */
function sumOf(counter: string): number {
  return directors.reduce((sum, director) => sum + (director.status().counters[counter] ?? 0), 0);
}

const COMPACTED_KEYS = 100_000;
/** Longer than `raft.quietAfterMs`. */
const SETTLE_MS = 2_000;
const TICKS_MS = 10;
const RETRY_MS = 100;
const COMMAND = Buffer.alloc(64, 0x61);
