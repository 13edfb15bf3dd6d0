import { machineMs } from '../../harness/child.js';
import { sumOf } from '../fleet/totals.js';
import { processCpuMs } from '../raft/process-cpu.js';
import type { DefaultCluster } from './default-cluster.js';
import type { DirectorState, WorkerState } from './messages.js';
import type { ObservedNode } from './observed-node.js';

/** Describes a cluster for the progress display, without a request to any of its processes. */
export class StatusLine {
  private readonly cluster: DefaultCluster;
  private readonly totals = new Map<string, number>();

  constructor(cluster: DefaultCluster) {
    this.cluster = cluster;
  }

  /** The current state, and the events and CPU use since the previous call. */
  async next(): Promise<string> {
    const { directors, workers } = this.cluster;
    const { client } = this.cluster.state();
    const loaded = workers.filter(({ loadedAtMs }) => loadedAtMs !== undefined).length;
    const started = workers.flatMap(({ state }) => state ?? []);
    const registered = started.filter(({ isRegistered }) => isRegistered).length;
    const ofWorkers = (counter: Exclude<keyof WorkerState, 'isRegistered'>): number => {
      const total = sumOf(started, (state) => state[counter]);
      return this.increase(counter, total);
    };
    const failed = (kind: 'calls' | 'writes'): number => this.increase(kind, client?.[kind].failures ?? 0);
    return [
      `workers ${loaded} loaded, ${started.length} started, ${registered} registered, ${client?.knownWorkers ?? 0} known`,
      directors.map(describeDirector).join(', '),
      `workers' handshakes +${ofWorkers('handshakes')}, failed +${ofWorkers('failedHandshakes')}`,
      `lost leases +${ofWorkers('lostLeases')}, extended ${client?.extendedLeases ?? 0}`,
      `failed renewals +${ofWorkers('failedRenewals')}, calls +${failed('calls')}, writes +${failed('writes')}`,
      await this.cpuUse(),
    ].join('; ');
  }

  private async cpuUse(): Promise<string> {
    const elapsedMs = this.increase('time', machineMs());
    const percentOf = async (pid: number | undefined): Promise<number> => {
      const cpuMs = pid === undefined ? undefined : await processCpuMs(pid);
      return cpuMs === undefined ? 0 : (100 * this.increase(`cpu ${pid}`, cpuMs)) / elapsedMs;
    };
    const [directors, workers, own] = await Promise.all([
      Promise.all(this.cluster.directors.map(({ child }) => percentOf(child.pid))),
      Promise.all(this.cluster.workers.map(({ child }) => percentOf(child.pid))),
      percentOf(process.pid),
    ]);
    const allWorkers = Math.round(sumOf(workers, (percent) => percent));
    return `CPU % directors ${directors.map(Math.round).join('/')}, workers ${allWorkers}, benchmark ${Math.round(own)}`;
  }

  private increase(name: string, total: number): number {
    const previous = this.totals.get(name) ?? 0;
    this.totals.set(name, total);
    return total - previous;
  }
}

function describeDirector({ name, state }: ObservedNode<DirectorState>): string {
  if (state === undefined) return `${name} not started`;
  return `${name} ${state.isLeader ? 'leads ' : ''}term ${state.term} lists ${state.registeredWorkers}`;
}
