import { parseWorkerFilter, type WorkerFilter } from '../../client/index.js';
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

type Order = 'oldestFirst' | 'newestFirst';

/** The workers that can run one kind of a method's jobs. */
export class WorkerPool {
  readonly kind: JobKind;
  private readonly deps: BrokerDependencies;
  private readonly links: WorkerLinks;
  private readonly health: MethodHealth;
  private readonly method: string;
  private readonly matches: WorkerFilter;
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
    this.matches = parseWorkerFilter(kind.filter);
    this.free = new Set(links.byName.values());
  }

  offer(link: WorkerLink): void {
    this.free.delete(link);
    this.free.add(link);
  }

  /** The next worker that can start a job now, and that passes the test. */
  findFree(isSuitable?: (link: WorkerLink) => boolean): WorkerLink | undefined {
    const nowMs = this.deps.clock.nowMs();
    for (const link of this.free) {
      if (!this.hasSlot(link) || !link.isolation.admits(undefined, nowMs)) this.free.delete(link);
      else if (!this.avoids(link) && (isSuitable === undefined || isSuitable(link))) return link;
    }
    return undefined;
  }

  /** Unlike {@link findFree}, this includes the workers that are kept for suspects. */
  *withSlot(): Generator<WorkerLink> {
    for (const link of this.links.byName.values()) {
      if (this.hasSlot(link) && !this.avoids(link)) yield link;
    }
  }

  hasSlot(link: WorkerLink): boolean {
    const { clock, liveness } = this.deps;
    if (!link.hasSlot(this.method, this.kind.depth, clock.nowMs())) return false;
    const record = this.links.recordOf(link);
    if (record === undefined || !this.includes(record)) return false;
    return liveness.of(link.worker) !== 'failed' && !liveness.isBusy(link.worker);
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
      const { state, methods } = record;
      isIncluded = state === 'active' && methods.some(({ name }) => name === this.method) && this.matches(record);
      this.matching.set(record, isIncluded);
    }
    return isIncluded;
  }
}
