import { parseWorkerFilter } from '../../client/index.js';
import type { WorkerRecord } from '../../registry/index.js';
import type { BrokerDependencies } from './dependencies.js';
import type { MethodHealth } from './method-health.js';
import type { WorkerLink } from './worker-link.js';
import { linkNameOf, WAKE_TIMEOUT_MS, type WorkerLinks } from './worker-links.js';

/** What decides which workers and slots a job can use. */
export interface JobKind {
  readonly filter: string;
  /** The number of its ancestors. */
  readonly depth: number;
}

export interface AvailableWorker {
  readonly record: WorkerRecord;
  /** The name of its link, which it has only while it asks for jobs. */
  readonly name: string;
  readonly link: WorkerLink | undefined;
}

/** Why no worker of a pool can start a job. */
export type PoolObstacle = 'noWorker' | 'noMatch' | 'unready' | 'unresponsive' | WorkerObstacle;
type WorkerObstacle = 'slots' | 'isolation' | 'otherWorker';
type Order = 'oldestFirst' | 'newestFirst';

/** The workers that can run one kind of a method's jobs. */
export class WorkerPool {
  readonly kind: JobKind;
  private readonly deps: BrokerDependencies;
  private readonly links: WorkerLinks;
  private readonly health: MethodHealth;
  private readonly method: string;
  private readonly matches: (worker: WorkerRecord) => boolean;
  /** In round-robin order. It may contain links that have no slot, which {@link findFree} removes. */
  private readonly free: Set<WorkerLink>;
  private readonly matching = new WeakMap<WorkerRecord, boolean>();
  private cache: ({ readonly revision: number } & Record<Order, readonly WorkerRecord[]>) | undefined;

  constructor(deps: BrokerDependencies, links: WorkerLinks, health: MethodHealth, method: string, kind: JobKind) {
    this.kind = kind;
    this.deps = deps;
    this.links = links;
    this.health = health;
    this.method = method;
    this.matches = runsJobs(method, kind.filter);
    this.free = new Set(links.byName.values());
  }

  offer(link: WorkerLink): void {
    this.free.delete(link);
    this.free.add(link);
  }

  /** The next worker that can start a job now, and that passes the test. */
  findFree(isSuitable?: (link: WorkerLink) => boolean): WorkerLink | undefined {
    for (const link of this.free) {
      const obstacle = this.obstacleAt(link);
      if (obstacle === 'slots' || obstacle === 'isolation') this.free.delete(link);
      else if (obstacle === undefined && (isSuitable === undefined || isSuitable(link))) return link;
    }
    return undefined;
  }

  /** Why {@link findFree} finds no worker. A worker with a free slot says more than the busy ones. */
  obstacle(): PoolObstacle | undefined {
    let found: WorkerObstacle | undefined;
    for (const link of this.links.byName.values()) {
      if (!this.takesJobs(link)) continue;
      const obstacle = this.obstacleAt(link);
      if (obstacle === undefined) return undefined;
      if (found === undefined || found === 'slots') found = obstacle;
    }
    if (found !== undefined) return found;
    const workers = this.registered();
    if (workers.length === 0) return 'noMatch';
    return workers.every(({ unready }) => unready !== undefined) ? 'unready' : 'unresponsive';
  }

  /** Unlike {@link findFree}, this includes the workers that are kept for suspects. */
  *withSlot(): Generator<WorkerLink> {
    for (const link of this.links.byName.values()) {
      if (this.hasSlot(link) && !this.avoids(link)) yield link;
    }
  }

  hasSlot(link: WorkerLink): boolean {
    return link.hasSlot(this.method, this.kind.depth, this.deps.clock.nowMs()) && this.takesJobs(link);
  }

  /** In the order in which their registrations last changed. */
  registered(order: Order = 'oldestFirst'): readonly WorkerRecord[] {
    const { registry } = this.deps;
    // `registry.revision` would also grow with every write of a job.
    const { revision } = registry.log;
    if (this.cache?.revision !== revision) {
      const records = registry.snapshot().workers.filter((record) => this.includes(record));
      records.sort((a, b) => a.revision - b.revision);
      this.cache = { revision, oldestFirst: records, newestFirst: records.toReversed() };
    }
    return this.cache[order];
  }

  /**
   * The workers that are worth waiting for, even if they are busy. One that does not ask for jobs counts only until the job
   * has waited for as long as waking it can take.
   */
  *available(waitedMs: number, order?: Order): Generator<AvailableWorker> {
    for (const record of this.registered(order)) {
      if (record.unready !== undefined || this.deps.liveness.of(record.id) === 'failed') continue;
      const name = linkNameOf(record);
      const link = this.links.byName.get(name);
      if (link?.isDraining === true) continue;
      if (link?.offers.has(this.method) === true || waitedMs < WAKE_TIMEOUT_MS) yield { record, name, link };
    }
  }

  private obstacleAt(link: WorkerLink): WorkerObstacle | undefined {
    if (!this.hasSlot(link)) return 'slots';
    if (!link.isolation.admits(undefined, this.deps.clock.nowMs())) return 'isolation';
    return this.avoids(link) ? 'otherWorker' : undefined;
  }

  private takesJobs(link: WorkerLink): boolean {
    const { clock, liveness } = this.deps;
    if (!link.takesJobs(clock.nowMs())) return false;
    const record = this.links.recordOf(link);
    if (record === undefined || !this.includes(record)) return false;
    return liveness.of(link.worker) !== 'failed' && !liveness.isBusy(link.worker);
  }

  /** An ejected worker still gets the jobs that no other worker could run. */
  private avoids(link: WorkerLink): boolean {
    if (!this.health.isEjected(link)) return false;
    for (const { link: other } of this.available(Number.POSITIVE_INFINITY)) {
      if (other !== undefined && !this.health.isEjected(other)) return true;
    }
    return false;
  }

  /** The registration decides, which operators can see. What a worker offers in its requests is not enough. */
  includes(record: WorkerRecord): boolean {
    let isIncluded = this.matching.get(record);
    if (isIncluded === undefined) {
      isIncluded = this.matches(record);
      this.matching.set(record, isIncluded);
    }
    return isIncluded;
  }
}

/** Returns a test of whether a registration is one for a method's jobs with a filter. */
export function runsJobs(method: string, filter: string): (worker: WorkerRecord) => boolean {
  const matches = parseWorkerFilter(filter);
  return (worker) => worker.state === 'active' && worker.methods.some(({ name }) => name === method) && matches(worker);
}
