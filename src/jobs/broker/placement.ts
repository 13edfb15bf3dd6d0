import { type Filter, parseFilter } from '../../client/index.js';
import type { WorkerRecord } from '../../registry/index.js';
import { methodRef } from '../../rpc/index.js';
import { JobWorkerService } from '../protocol/messages.js';
import type { BrokerDependencies } from './dependencies.js';
import type { JobQueue } from './job-queue.js';
import type { WorkerLink } from './worker-link.js';

/** Chooses workers for jobs, round-robin among those with a free slot, and wakes the ones that are not asking for any. */
export class Placement {
  /** By name. */
  readonly links = new Map<string, WorkerLink>();
  private readonly deps: BrokerDependencies;
  /** By queue and filter. A pool may contain links that have no slot, which {@link pick} removes. */
  private readonly pools = new WeakMap<JobQueue, Map<string, Pool>>();
  private wokenMs = new WeakMap<JobQueue, number>();
  private readonly waking = new Set<string>();

  constructor(deps: BrokerDependencies) {
    this.deps = deps;
  }

  /** The worker that should get the next job with this filter. */
  pick(queue: JobQueue, filter: string): WorkerLink | undefined {
    const { free, matches } = this.poolOf(queue, filter);
    for (const link of free) {
      if (this.accepts(link, queue.method) && matches(this.recordOf(link)?.tags ?? {})) return link;
      free.delete(link);
    }
    return undefined;
  }

  accepts(link: WorkerLink, method: string): boolean {
    const { clock, liveness } = this.deps;
    if (!link.hasSlot(method, clock.nowMs()) || this.recordOf(link)?.state !== 'active') return false;
    return liveness.of(link.worker) !== 'failed' && !liveness.isBusy(link.worker);
  }

  /** Moves a link that may have a free slot to the back of its pools. */
  offer(link: WorkerLink, queue: JobQueue): void {
    const pools = this.pools.get(queue);
    for (const [filter, { free }] of pools ?? []) {
      free.delete(link);
      free.add(link);
      if (filter !== '' && !queue.filters.has(filter)) pools?.delete(filter);
    }
  }

  /** `undefined` if the process is not registered. */
  recordOf({ worker, name }: WorkerLink): WorkerRecord | undefined {
    const record = this.deps.registry.get(worker);
    return record !== undefined && linkNameOf(record) === name ? record : undefined;
  }

  /** Wakes the workers of a method, at most once per second unless the registry has changed. */
  wakeFor(queue: JobQueue): void {
    const { clock, registry } = this.deps;
    const nowMs = clock.nowMs();
    if (nowMs - (this.wokenMs.get(queue) ?? Number.NEGATIVE_INFINITY) < WAKE_INTERVAL_MS) return;
    this.wokenMs.set(queue, nowMs);
    for (const record of registry.snapshot().workers) {
      if (record.state !== 'active' || this.links.get(linkNameOf(record))?.isAwake(nowMs)) continue;
      if (record.methods.some(({ name }) => name === queue.method)) this.wake(record);
    }
  }

  onRegistryChange(): void {
    this.wokenMs = new WeakMap();
  }

  wake({ id, address, instance }: WorkerRecord): void {
    if (this.waking.has(instance)) return;
    this.waking.add(instance);
    void this.deps.channels
      .ask({ address, role: 'worker', id }, WAKE, {}, { priority: 'control', timeoutMs: 5_000 })
      .catch((error: unknown) => this.deps.logger.debug({ worker: id, error }, 'a worker cannot be woken for jobs'))
      .finally(() => this.waking.delete(instance));
  }

  private poolOf(queue: JobQueue, filter: string): Pool {
    const known = this.pools.get(queue)?.get(filter);
    if (known !== undefined) return known;
    const pool = { matches: parseFilter(filter), free: new Set(this.links.values()) };
    const used = [...(this.pools.get(queue) ?? [])].filter(([other]) => other === '' || queue.filters.has(other));
    this.pools.set(queue, new Map(used).set(filter, pool));
    return pool;
  }
}

export function linkNameOf({ id, certificate = id, instance }: WorkerRecord): string {
  return `${certificate} ${instance}`;
}

interface Pool {
  readonly matches: Filter;
  readonly free: Set<WorkerLink>;
}

const WAKE = methodRef(JobWorkerService, 'wake');
const WAKE_INTERVAL_MS = 900;
