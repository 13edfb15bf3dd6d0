import { LIMITS, type NodeId } from '../../base/index.js';
import type { WorkerRecord } from '../../registry/index.js';
import { ATTEMPTS_DEFAULT } from '../protocol/messages.js';
import type { BrokerDependencies } from './dependencies.js';
import { isSuspect, needsEmptyWorker } from './isolation.js';
import type { JobEntry, JobQueue } from './job-queue.js';
import { MethodHealth } from './method-health.js';
import { depthOf, type JobRecord } from './record.js';
import { checkInput, REJECTIONS_MAX, untriedWorker } from './rejections.js';
import type { Claim, WorkerLink } from './worker-link.js';
import type { WorkerLinks } from './worker-links.js';
import { type JobKind, WorkerPool } from './worker-pool.js';

/** Chooses the worker for a job: round-robin among those with a free slot, unless the job's earlier attempts rule some out. */
export class Placement {
  private readonly deps: BrokerDependencies;
  private readonly links: WorkerLinks;
  private readonly methods = new WeakMap<JobQueue, MethodWorkers>();
  /** When all workers of a queue were last woken, and the registry's revision up to which later ones have been. */
  private readonly woken = new WeakMap<JobQueue, { readonly atMs: number; revision: number }>();

  constructor(deps: BrokerDependencies, links: WorkerLinks) {
    this.deps = deps;
    this.links = links;
  }

  /** The worker for the next job of a kind, if {@link needsOf} returns nothing for that job. */
  pick(queue: JobQueue, kind: JobKind): WorkerLink | undefined {
    return this.poolOf(queue, kind).findFree();
  }

  /** The worker for any other job. @param waitedMs how long the job has been waiting for a suitable one */
  pickFor(entry: JobEntry, record: JobRecord, waitedMs: number): WorkerLink | undefined {
    const pool = this.poolOf(entry.queue, kindOf(record));
    const { rejectedBy = [] } = entry;
    const untried = rejectedBy.length === 0 ? undefined : untriedWorker(pool, entry, waitedMs);
    if (untried !== undefined && rejectedBy.length >= REJECTIONS_MAX) return this.ifFree(pool, untried.link, record);
    const isUntried: LinkFilter | undefined = untried && (({ name }) => !rejectedBy.includes(name));
    if (isSuspect(record)) return this.pickForSuspect(pool, record, waitedMs, isUntried);
    if (isUntried !== undefined) return pool.findFree(isUntried);
    const health = this.healthOf(entry.queue);
    return pickForRetry(pool, health, failedWorkers(record), waitedMs) ?? pickForProbe(pool, health, record);
  }

  /** Finds out whether the busy workers for which a rejected job waits would reject it too. Never rejects. */
  checkInput(entry: JobEntry, record: JobRecord, input: Uint8Array): Promise<void> {
    return checkInput(this.deps.channels, this.poolOf(entry.queue, kindOf(record)), entry, input);
  }

  /** Notes that a worker has rejected a job's input, and returns whether the job should go to another one. */
  offerElsewhere({ entry, record, link }: Claim): boolean {
    const before = entry.rejectedBy ?? [];
    // It has come back, because the other workers are gone or do not have its actor.
    if (before.includes(link.name)) return false;
    entry.rejectedBy = [...before, link.name];
    return untriedWorker(this.poolOf(entry.queue, kindOf(record)), entry, 0) !== undefined;
  }

  /** The link of the worker that has a job's actor, if it has a slot. No other worker could run it, so ejection is ignored. */
  ownerOf(worker: string | undefined, queue: JobQueue, record: JobRecord): WorkerLink | undefined {
    const registration = worker === undefined ? undefined : this.deps.registry.get(worker as NodeId);
    const link = registration && this.links.of(registration);
    const pool = this.poolOf(queue, { ...kindOf(record), filter: '' });
    return this.ifFree(pool, link, record);
  }

  /** Moves a link that may have a free slot to the back of its pools. */
  offer(link: WorkerLink, queue: JobQueue): void {
    const pools = this.methods.get(queue)?.pools;
    if (pools === undefined) return;
    dropUnused(pools, queue);
    for (const pool of pools.values()) pool.offer(link);
  }

  healthOf(queue: JobQueue): MethodHealth {
    return this.workersOf(queue).health;
  }

  /** Wakes the workers of a method: all of them at most once per second, and in between those that have changed. */
  wakeFor(queue: JobQueue): void {
    const nowMs = this.deps.clock.nowMs();
    for (const record of this.dueForWake(queue, nowMs)) {
      if (this.links.of(record)?.isAwake(nowMs) !== true) this.links.wake(record);
    }
  }

  private dueForWake(queue: JobQueue, nowMs: number): readonly WorkerRecord[] {
    const { registry } = this.deps;
    const { log } = registry;
    const woken = this.woken.get(queue);
    if (woken === undefined || nowMs - woken.atMs >= WAKE_INTERVAL_MS) {
      this.woken.set(queue, { atMs: nowMs, revision: log.revision });
      return this.registered(queue);
    }
    const changes = log.after(woken.revision) ?? [];
    woken.revision = log.revision;
    return changes
      .flatMap(({ change }) => (change.type === 'put' ? change.worker : []))
      .filter((record) => registry.get(record.id) === record && this.poolOf(queue, ORDINARY).includes(record));
  }

  private ifFree(pool: WorkerPool, link: WorkerLink | undefined, record: JobRecord): WorkerLink | undefined {
    if (link === undefined || !pool.hasSlot(link)) return undefined;
    return link.isolation.admits(record, this.deps.clock.nowMs()) ? link : undefined;
  }

  /** Prefers the worker on which a crash would hit the fewest other jobs. */
  private pickForSuspect(
    pool: WorkerPool,
    record: JobRecord,
    waitedMs: number,
    isSuitable: LinkFilter = () => true,
  ): WorkerLink | undefined {
    const nowMs = this.deps.clock.nowMs();
    let emptiest: WorkerLink | undefined;
    for (const link of pool.withSlot()) {
      if (!isSuitable(link) || !link.isolation.admits(record, nowMs)) continue;
      if (emptiest === undefined || riskOf(link) < riskOf(emptiest)) emptiest = link;
    }
    if (emptiest === undefined || emptiest.activeClaims === 0 || !needsEmptyWorker(record, waitedMs)) return emptiest;
    return emptiest.isolation.reserve(nowMs) ? undefined : emptiest;
  }

  private registered(queue: JobQueue): readonly WorkerRecord[] {
    return this.poolOf(queue, ORDINARY).registered();
  }

  private poolOf(queue: JobQueue, { filter, depth }: JobKind): WorkerPool {
    const { pools, health } = this.workersOf(queue);
    const name = `${depth} ${filter}`;
    const known = pools.get(name);
    if (known !== undefined) return known;
    dropUnused(pools, queue);
    const pool = new WorkerPool(this.deps, this.links, health, queue.method, { filter, depth });
    pools.set(name, pool);
    return pool;
  }

  private workersOf(queue: JobQueue): MethodWorkers {
    const known = this.methods.get(queue);
    if (known !== undefined) return known;
    const health = new MethodHealth(this.deps, queue.method, () => this.registered(queue).length);
    const workers: MethodWorkers = { health, pools: new Map() };
    this.methods.set(queue, workers);
    return workers;
  }
}

/** `undefined` for a job that any worker of its kind may run. Jobs with equal results can use the same workers. */
export function needsOf({ rejectedBy }: JobEntry, record: JobRecord): string | undefined {
  if (rejectedBy === undefined && !isSuspect(record) && !record.attempts.some(({ outcome }) => outcome === 'failed'))
    return undefined;
  return JSON.stringify([
    kindOf(record),
    record.workerLosses,
    isLastAttempt(record),
    rejectedBy,
    failedWorkers(record),
  ]);
}

/**
 * Prefers a worker on which the job has not failed, and then the one with the fewest failures since its last success. A
 * broken worker fails quickly, so it is always free. The job therefore waits for a busy but better worker, and it waits
 * longer the more failures the free one has had.
 */
function pickForRetry(
  pool: WorkerPool,
  health: MethodHealth,
  failedOn: readonly string[],
  waitedMs: number,
): WorkerLink | undefined {
  const untried = pool.findFree((link) => !failedOn.includes(link.worker) && health.consecutiveFailures(link) === 0);
  if (untried !== undefined || pool.findFree() === undefined) return untried;
  let fewestFailures = Number.POSITIVE_INFINITY;
  for (const { link } of pool.available(waitedMs)) {
    if (link !== undefined && health.isEjected(link)) continue;
    fewestFailures = Math.min(fewestFailures, link === undefined ? 0 : health.consecutiveFailures(link));
    if (fewestFailures === 0) break;
  }
  // When all workers fail about equally often, the cause is elsewhere, and waiting would not help.
  const failuresMax = Math.max(2 * fewestFailures, waitedMs / WAIT_PER_FAILURE_MS);
  const isAcceptable: LinkFilter = (link) => health.consecutiveFailures(link) <= failuresMax;
  return (
    pool.findFree((link) => isAcceptable(link) && !failedOn.includes(link.worker)) ??
    pool.findFree((link) => isAcceptable(link) && link.worker !== failedOn.at(-1)) ??
    pool.findFree(isAcceptable)
  );
}

/** After an outage the backlog may consist of retries, so a worker with many failures could never show that it has recovered. */
function pickForProbe(pool: WorkerPool, health: MethodHealth, record: JobRecord): WorkerLink | undefined {
  if (isLastAttempt(record)) return undefined;
  const previous = failedWorkers(record).at(-1);
  const link = pool.findFree((each) => each.worker !== previous && health.isProbeDue(each));
  if (link !== undefined) health.onProbe(link);
  return link;
}

function isLastAttempt({ failures, policy }: JobRecord): boolean {
  return failures + 1 >= (policy.attempts ?? ATTEMPTS_DEFAULT);
}

/** Fewer is better. Another suspect counts most, even if it is a parent that only waits. */
function riskOf({ isolation, activeClaims }: WorkerLink): number {
  return isolation.suspectCount * LIMITS.jobsPerWorkerMax + activeClaims;
}

function dropUnused(pools: Map<string, WorkerPool>, { filters }: JobQueue): void {
  for (const [name, { kind }] of pools) {
    if (kind.filter !== '' && !filters.has(kind.filter)) pools.delete(name);
  }
}

function failedWorkers({ attempts }: JobRecord): string[] {
  return attempts.filter(({ outcome }) => outcome === 'failed').map(({ worker }) => worker);
}

function kindOf(record: JobRecord): JobKind {
  return { filter: record.policy.filter ?? '', depth: depthOf(record) };
}

type LinkFilter = (link: WorkerLink) => boolean;

interface MethodWorkers {
  readonly health: MethodHealth;
  readonly pools: Map<string, WorkerPool>;
}

const ORDINARY: JobKind = { filter: '', depth: 0 };
const WAKE_INTERVAL_MS = 900;
const WAIT_PER_FAILURE_MS = 30_000;
