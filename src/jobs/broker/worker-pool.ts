import { type Filter, parseFilter } from '../../client/index.js';
import type { WorkerRecord } from '../../registry/index.js';
import type { BrokerDependencies } from './dependencies.js';
import type { MethodHealth } from './method-health.js';
import type { WorkerLink } from './worker-link.js';
import { linkNameOf, WAKE_TIMEOUT_MS, type WorkerLinks } from './worker-links.js';

/** What decides which workers and slots a job can use. */
export interface JobKind {
  readonly filter: string;
  readonly isChild: boolean;
}

/** The workers that can run one kind of a method's jobs. */
export class WorkerPool {
  readonly kind: JobKind;
  private readonly deps: BrokerDependencies;
  private readonly links: WorkerLinks;
  private readonly health: MethodHealth;
  private readonly method: string;
  private readonly matches: Filter;
  /** In round-robin order. It may contain links that have no slot, which {@link findFree} removes. */
  private readonly free: Set<WorkerLink>;
  private readonly matching = new WeakMap<WorkerRecord, boolean>();
  private cache: { readonly revision: number; readonly workers: ReadonlyMap<string, WorkerRecord> } | undefined;

  constructor(deps: BrokerDependencies, links: WorkerLinks, health: MethodHealth, method: string, kind: JobKind) {
    this.kind = kind;
    this.deps = deps;
    this.links = links;
    this.health = health;
    this.method = method;
    this.matches = parseFilter(kind.filter);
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
      if (!this.hasSlot(link) || !link.isolation.admitsOrdinaryJobs(nowMs)) this.free.delete(link);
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
    if (!link.hasSlot(this.method, this.kind.isChild, clock.nowMs())) return false;
    const record = this.links.recordOf(link);
    if (record === undefined || !this.includes(record)) return false;
    return liveness.of(link.worker) !== 'failed' && !liveness.isBusy(link.worker);
  }

  /** By the name of their link, in the order in which their registrations last changed. */
  registered(): ReadonlyMap<string, WorkerRecord> {
    const { registry } = this.deps;
    if (this.cache?.revision === registry.revision) return this.cache.workers;
    const records = registry.snapshot().workers.filter((record) => this.includes(record));
    records.sort((a, b) => a.revision - b.revision);
    const workers = new Map(records.map((record) => [linkNameOf(record), record]));
    this.cache = { revision: registry.revision, workers };
    return workers;
  }

  /**
   * The workers that are worth waiting for, even if they are busy. One that does not ask for jobs counts only until the job
   * has waited for as long as waking it can take.
   */
  *available(waitedMs: number): Generator<{ readonly name: string; readonly link: WorkerLink | undefined }> {
    for (const [name, { id, unready }] of this.registered()) {
      if (unready !== undefined || this.deps.liveness.of(id) === 'failed') continue;
      const link = this.links.byName.get(name);
      if (link?.isDraining === true) continue;
      if (link?.offers.has(this.method) === true || waitedMs < WAKE_TIMEOUT_MS) yield { name, link };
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
  private includes(record: WorkerRecord): boolean {
    let isIncluded = this.matching.get(record);
    if (isIncluded === undefined) {
      const { state, methods, tags } = record;
      isIncluded = state === 'active' && methods.some(({ name }) => name === this.method) && this.matches(tags);
      this.matching.set(record, isIncluded);
    }
    return isIncluded;
  }
}
