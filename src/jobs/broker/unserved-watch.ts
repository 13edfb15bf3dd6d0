import { parseWorkerFilter } from '../../client/index.js';
import type { WorkerRecord } from '../../registry/index.js';
import type { UnservedJobs } from '../protocol/obstacles.js';
import type { BrokerDependencies } from './dependencies.js';
import type { JobQueue } from './job-queue.js';

/**
 * Measures how long due jobs have been without any worker for their method and filter. Their age would not do: a backlog can be
 * hours old when its only worker restarts.
 */
export class UnservedWatch {
  private readonly deps: BrokerDependencies;
  /** By method and filter. */
  private groups = new Map<string, WaitingGroup>();
  private revision = -1;

  constructor(deps: BrokerDependencies) {
    this.deps = deps;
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
      const key = `${method} ${filter}`;
      const known = before.get(key);
      let missing = known?.missing;
      if (known === undefined || hasChanged) {
        workers ??= new ServingWorkers(registry.snapshot().workers);
        missing = workers.missingFor(method, filter);
      }
      const sinceMs = known?.missing === undefined ? clock.nowMs() : known.sinceMs;
      this.groups.set(key, { method, filter, waiting, missing, sinceMs });
    }
  }

  /** The longest waits first. */
  list(): UnservedJobs[] {
    const nowMs = this.deps.clock.nowMs();
    const unserved: UnservedJobs[] = [];
    for (const { sinceMs, missing, ...jobs } of this.groups.values()) {
      if (missing !== undefined) unserved.push({ missing, unservedMs: Math.round(nowMs - sinceMs), ...jobs });
    }
    return unserved.sort((a, b) => b.unservedMs - a.unservedMs);
  }
}

type DueJobs = Pick<UnservedJobs, 'method' | 'filter' | 'waiting'>;

interface WaitingGroup extends DueJobs {
  readonly missing: UnservedJobs['missing'] | undefined;
  readonly sinceMs: number;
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
