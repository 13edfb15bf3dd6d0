import { WorkSlices } from '../../base/index.js';
import { parseWorkerFilter } from '../../client/index.js';
import type { WorkerRecord } from '../../registry/index.js';
import type { UnservedJobs } from '../protocol/obstacles.js';
import type { BrokerDependencies } from './dependencies.js';
import type { JobEntry, JobQueue } from './job-queue.js';
import type { JobTable } from './job-table.js';
import { recordKey } from './record.js';
import { runsJobs } from './worker-pool.js';

/**
 * Measures how long due jobs have been without any worker for their method and filter. Their age would not do: a backlog can be
 * hours old when its only worker restarts.
 */
export class UnservedWatch {
  private readonly deps: BrokerDependencies;
  /** By method and filter. */
  private groups = new Map<string, Map<string, WaitingGroup>>();
  private revision = -1;

  constructor(deps: BrokerDependencies) {
    this.deps = deps;
  }

  /**
   * Finds out since when the loaded jobs have been without a worker: since the oldest became due, or since the last worker
   * left, which this director has also seen as a follower.
   */
  async recall({ queues, journal }: JobTable): Promise<void> {
    const { registry, clock } = this.deps;
    const slices = new WorkSlices(clock);
    this.update(queues.values());
    for (const queue of queues.values()) {
      const groups = this.groups.get(queue.method);
      const oldest = new Map<WaitingGroup, JobEntry>();
      for (const job of queue.backlog()) {
        if (slices.isOver) await slices.next();
        const group = job.state === 'waiting' ? groups?.get(queue.laneOf(job).filter) : undefined;
        if (group?.missing !== undefined && dueMs(job) <= dueMs(oldest.get(group) ?? job)) oldest.set(group, job);
      }
      for (const [group, job] of oldest) {
        if (slices.isOver) await slices.next();
        const couldRun = runsJobs(queue.method, group.filter);
        const leftMs = registry.lastLeftMs(couldRun, journal.createRevisionOf(recordKey(job)));
        group.sinceMs = Math.min(group.sinceMs, Math.max(dueMs(job), Math.floor(leftMs)));
      }
    }
  }

  /** Must be called regularly while jobs are due. */
  update(queues: Iterable<JobQueue>): void {
    const { registry, clock } = this.deps;
    const before = this.groups;
    const hasChanged = this.revision !== registry.log.revision;
    this.revision = registry.log.revision;
    this.groups = new Map();
    let workers: ServingWorkers | undefined;
    for (const { method, filter, waiting } of dueJobsOf(queues)) {
      const known = before.get(method)?.get(filter);
      let missing = known?.missing;
      if (known === undefined || hasChanged) {
        workers ??= new ServingWorkers(registry.snapshot().workers);
        missing = workers.missingFor(method, filter);
      }
      const sinceMs = known?.missing === undefined ? Math.floor(clock.wallMs()) : known.sinceMs;
      this.groups
        .getOrInsertComputed(method, () => new Map())
        .set(filter, { method, filter, waiting, missing, sinceMs });
    }
  }

  /** Since when jobs have been without a worker, by the wall clock; `undefined` if they have one. */
  sinceMs(method: string, filter: string): number | undefined {
    const group = this.groups.get(method)?.get(filter);
    return group?.missing === undefined ? undefined : group.sinceMs;
  }

  /** The longest waits first. */
  list(): UnservedJobs[] {
    const wallMs = this.deps.clock.wallMs();
    const unserved: UnservedJobs[] = [];
    for (const { sinceMs, missing, ...jobs } of this.groups.values().flatMap((groups) => groups.values())) {
      const unservedMs = Math.max(0, Math.round(wallMs - sinceMs));
      if (missing !== undefined) unserved.push({ missing, unservedMs, ...jobs });
    }
    return unserved.sort((a, b) => b.unservedMs - a.unservedMs);
  }
}

type DueJobs = Pick<UnservedJobs, 'method' | 'filter' | 'waiting'>;

interface WaitingGroup extends DueJobs {
  readonly missing: UnservedJobs['missing'] | undefined;
  sinceMs: number;
}

function dueMs({ time }: JobEntry): number {
  return time?.deadlineMs ?? 0;
}

function* dueJobsOf(queues: Iterable<JobQueue>): Generator<DueJobs> {
  for (const { method, settings, waitingCounts } of queues) {
    if (settings.paused) continue;
    for (const [filter, bySubmitter] of waitingCounts.entries()) {
      const waiting = [...bySubmitter.entries()].reduce((sum, [, count]) => sum + count, 0);
      yield { method, filter, waiting };
    }
  }
}

/** The active workers by method. Those that are not ready count, because they are reported themselves. */
class ServingWorkers {
  private readonly byMethod = new Map<string, WorkerRecord[]>();
  private readonly services: ReadonlySet<string>;

  constructor(workers: readonly WorkerRecord[]) {
    for (const worker of workers.filter(({ state }) => state === 'active')) {
      for (const { name } of worker.methods) {
        const serving = this.byMethod.get(name);
        if (serving === undefined) this.byMethod.set(name, [worker]);
        else serving.push(worker);
      }
    }
    this.services = new Set(Array.from(this.byMethod.keys(), serviceOf));
  }

  missingFor(method: string, filter: string): UnservedJobs['missing'] | undefined {
    const serving = this.byMethod.get(method);
    if (serving === undefined) return this.services.has(serviceOf(method)) ? 'method' : 'service';
    return serving.some(parseWorkerFilter(filter)) ? undefined : 'tags';
  }
}

function serviceOf(method: string): string {
  return method.slice(0, method.lastIndexOf('.'));
}
