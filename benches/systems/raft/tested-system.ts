import { mkdir } from 'node:fs/promises';
import { join } from 'node:path';
import { performance } from 'node:perf_hooks';
import type { Child } from '../../harness/child.js';
import { type LoadResult, mergeLoads } from '../../harness/load.js';
import type { Progress } from '../../harness/progress.js';
import type { Figure } from '../../harness/row.js';
import { type GoLoad, loadResultOf } from './go-client.js';
import { processCpuMs, residentMiB } from './process-cpu.js';
import type { RaftCluster, RaftJob, RaftSystem, ReadKind } from './types.js';

/** A system under test, with its cluster and its client processes. */
export class TestedSystem {
  readonly name: string;
  readonly cluster: RaftCluster;
  readonly reads: readonly ReadKind[];
  private readonly clients: readonly Child[];

  private constructor(name: string, cluster: RaftCluster, system: RaftSystem) {
    this.name = name;
    this.cluster = cluster;
    this.reads = system.reads;
    this.clients = Array.from({ length: CLIENT_PROCESSES }, (_, i) => system.startClient(`${name} client ${i + 1}`, i));
  }

  /** Starts the members of the cluster. Call `connect` for the clients. */
  static async start(name: string, system: RaftSystem, dir: string): Promise<TestedSystem> {
    const own = join(dir, name);
    await mkdir(own);
    return new TestedSystem(name, await system.start(own), system);
  }

  async connect(): Promise<void> {
    await this.requestAll('connect', this.cluster.target);
  }

  /**
   * Writes every key. Then runs operations of each kind, so that the JIT compilers of new processes have begun with all
   * of them before the first measurement.
   */
  async settle(forMs: number): Promise<void> {
    await this.clients[0]?.request('fill');
    for (const operation of ['write', 'linearizable', 'eventual', 'write'] as const) {
      if (!this.has(operation)) continue;
      await this.measure({ operation, concurrency: SETTLE_CONCURRENCY, warmupMs: 0, measureMs: forMs / 4 });
    }
  }

  has(operation: RaftJob['operation']): boolean {
    return operation === 'write' || operation === 'watch' || this.reads.includes(operation);
  }

  /** Closes the clients that a job with `clients: 'separate'` has connected. */
  async closeSeparate(): Promise<void> {
    await this.requestAll('closeSeparate');
  }

  async measure(job: RaftJob): Promise<Figure[]> {
    const active = this.clients.slice(0, job.clients === 'one' ? 1 : job.concurrency);
    let before: Promise<number> | undefined;
    const onMeasuring = () => {
      before ??= this.cpuMs();
    };
    const results = await Promise.all(
      active.map((client, i) => {
        const concurrency = share(job.concurrency, active.length, i);
        return client.request<LoadResult | GoLoad>('measure', { ...job, concurrency }, onMeasuring);
      }),
    );
    const cpuMs = (await this.cpuMs()) - ((await before) ?? 0);
    const loads = results.map((result) => ('latenciesMs' in result ? loadResultOf(result) : result));
    return [...this.figures(mergeLoads(loads), cpuMs), ...(await this.memory())];
  }

  /** Measures writes that the leader makes itself; `undefined` when the system cannot do that. */
  async measureEmbedded(job: RaftJob): Promise<Figure[] | undefined> {
    let before: Promise<number> | undefined;
    const result = await this.cluster.writeEmbedded?.(job, () => {
      before = this.cpuMs();
    });
    return result === undefined ? undefined : this.figures(result, (await this.cpuMs()) - ((await before) ?? 0));
  }

  /**
   * Kills the leader, and resolves to the milliseconds until the next successful write. The member is restarted
   * afterwards.
   */
  async killLeader(): Promise<number> {
    const leader = await this.cluster.settled();
    const [client] = this.clients;
    if (client === undefined) throw new Error('there is no client process');
    await client.request('refresh');
    const interruptedMs = await client.request<number>('killAndWrite', this.cluster.pids()[leader]);
    await this.cluster.restart(leader);
    await this.cluster.settled();
    return interruptedMs;
  }

  /** Lets every client find the leader again after members were killed. */
  async refresh(): Promise<void> {
    await this.cluster.settled();
    await this.requestAll('refresh');
  }

  /** CPU usage of each member in percent of a core; `undefined` when the operating system does not report it. */
  async cpuPercents(forMs: number): Promise<number[] | undefined> {
    const pids = this.cluster.pids();
    const startMs = performance.now();
    const before = await Promise.all(pids.map(processCpuMs));
    await new Promise((resolve) => setTimeout(resolve, forMs));
    const after = await Promise.all(pids.map(processCpuMs));
    const elapsedMs = performance.now() - startMs;
    if (after.includes(undefined)) return undefined;
    return after.map((cpuMs, i) => (100 * ((cpuMs ?? 0) - (before[i] ?? 0))) / elapsedMs);
  }

  /** The resident memory of the largest member; empty when the operating system does not report it. */
  async memory(): Promise<Figure[]> {
    const sizes = (await Promise.all(this.cluster.pids().map(residentMiB))).filter((size) => size !== undefined);
    return sizes.length === 0 ? [] : [{ metric: 'memberRssMiB', value: Math.max(...sizes), unit: 'MiB' }];
  }

  async stop(): Promise<void> {
    await Promise.all(this.clients.map((client) => client.stop()));
    await this.cluster.stop();
  }

  private async requestAll(method: string, args?: unknown): Promise<void> {
    await Promise.all(this.clients.map((client) => client.request(method, args)));
  }

  /** CPU time that all members together have used. */
  private async cpuMs(): Promise<number> {
    const times = await Promise.all(this.cluster.pids().map(processCpuMs));
    return times.reduce<number>((sum, ms) => sum + (ms ?? 0), 0);
  }

  private figures(result: LoadResult, membersCpuMs: number): Figure[] {
    if (result.calls === 0) throw new Error(`${this.name} answered no call within ten seconds`);
    return [
      { metric: 'opsPerS', value: result.calls / (result.elapsedMs / 1000), unit: 'ops/s' },
      ...result.latency,
      { metric: 'clientCpuUsPerOp', value: result.cpuUs / result.calls, unit: 'us' },
      { metric: 'memberCpuUsPerOp', value: (membersCpuMs * 1000) / result.calls, unit: 'us' },
    ];
  }
}

/** Starts the system that `find` returns. When `find` rejects, a line gives the reason, and the result is `undefined`. */
export async function startTested(
  name: string,
  find: () => Promise<RaftSystem>,
  dir: string,
  progress: Progress,
): Promise<TestedSystem | undefined> {
  progress.show(`starting ${name}`);
  const system = await find().catch((error: Error) => {
    progress.clear();
    process.stdout.write(`skipped: ${name}, because ${error.message}\n\n`);
  });
  return system === undefined ? undefined : await TestedSystem.start(name, system, dir);
}

/** Divides `total` among `count` processes as evenly as possible, and returns the part of the process `index`. */
export function share(total: number, count: number, index: number): number {
  return Math.floor(total / count) + (index < total % count ? 1 : 0);
}

const CLIENT_PROCESSES = 3;
const SETTLE_CONCURRENCY = 64;
