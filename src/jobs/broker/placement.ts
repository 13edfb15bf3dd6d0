import type { NodeId } from '../../base/index.js';
import type { WorkerRecord } from '../../registry/index.js';
import { ATTEMPTS_DEFAULT } from '../protocol/messages.js';
import type { BrokerDependencies } from './dependencies.js';
import type { JobEntry, JobQueue } from './job-queue.js';
import { MethodHealth } from './method-health.js';
import { depthOf, type JobRecord } from './record.js';
import { checkInput, REJECTIONS_MAX, untriedWorker } from './rejections.js';
import { isLastTrial, isSuspect, trialOf } from './suspects.js';
import type { Claim, WorkerLink } from './worker-link.js';
import type { WorkerLinks } from './worker-links.js';
import { type JobKind, type PoolObstacle, WorkerPool } from './worker-pool.js';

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

  /** Why {@link pick} finds no worker; `undefined` if it does. */
  obstacleFor(queue: JobQueue, kind: JobKind): PoolObstacle | undefined {
    return this.registered(queue).length === 0 ? 'noWorker' : this.poolOf(queue, kind).obstacle();
  }

  /** The worker for any other job. @param waitedMs how long the job has been waiting for a suitable one */
  pickFor(entry: JobEntry, record: JobRecord, waitedMs: number): WorkerLink | undefined {
    const pool = this.poolOf(entry.queue, kindOf(record));
    const { rejectedBy = [] } = entry;
    const untried = rejectedBy.length === 0 ? undefined : untriedWorker(pool, entry, waitedMs);
    if (untried !== undefined && rejectedBy.length >= REJECTIONS_MAX) return this.ifFree(pool, untried.link, record);
    const isUntried: LinkFilter | undefined = untried && (({ name }) => !rejectedBy.includes(name));
    if (isSuspect(record)) return this.pickForSuspect(pool, record, isUntried);
    const isAdmitted: LinkFilter = ({ isolation }) => isolation.admits(record, this.deps.clock.nowMs());
    if (isUntried !== undefined) return pool.findFree((link) => isUntried(link) && isAdmitted(link));
    return pickForRetry(pool, this.healthOf(entry.queue), record, waitedMs, isAdmitted);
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

  /** Prefers the worker on which it can start first, and then the one on which a crash would hit the fewest other jobs. */
  private pickForSuspect(
    pool: WorkerPool,
    record: JobRecord,
    isSuitable: LinkFilter = () => true,
  ): WorkerLink | undefined {
    const nowMs = this.deps.clock.nowMs();
    const [best] = [...pool.withSlot()]
      .filter((link) => isSuitable(link) && link.isolation.admits(record, nowMs))
      .map((link) => ({ link, delayMs: link.isolation.delayMs(record, nowMs) }))
      .sort((a, b) => a.delayMs - b.delayMs || a.link.claims.size - b.link.claims.size);
    if (best === undefined || best.delayMs === 0) return best?.link;
    best.link.isolation.reserve(best.delayMs, nowMs);
    return undefined;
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
    const health = new MethodHealth(this.deps, queue.method, () => this.poolOf(queue, ORDINARY));
    const workers: MethodWorkers = { health, pools: new Map() };
    this.methods.set(queue, workers);
    return workers;
  }
}

/** `undefined` for a job that any worker of its kind may run. Jobs with equal results can use the same workers. */
export function needsOf({ rejectedBy }: JobEntry, record: JobRecord): string | undefined {
  if (
    rejectedBy === undefined &&
    record.trial === undefined &&
    !record.attempts.some(({ outcome }) => outcome === 'failed')
  )
    return undefined;
  return JSON.stringify([
    kindOf(record),
    trialOf(record)?.groupSize ?? record.trial,
    isLastTrial(record),
    isLastAttempt(record),
    rejectedBy,
    failedWorkers(record),
  ]);
}

/**
 * Takes a free worker, preferably one on which the job has not failed. But a broken worker fails quickly, so it is always
 * free. The job therefore waits for a busy worker rather than use an outlier, and longer the more jobs have failed there.
 */
function pickForRetry(
  pool: WorkerPool,
  health: MethodHealth,
  record: JobRecord,
  waitedMs: number,
  isAdmitted: LinkFilter,
): WorkerLink | undefined {
  const failedOn = failedWorkers(record);
  // A last attempt is not risked on a worker that may yet prove to be an outlier.
  const isRisky: LinkFilter = (link) =>
    health.isFailing(link) || (health.streakOf(link) > 0 && failedOn.filter((each) => each === link.worker).length > 1);
  const isHealthy: LinkFilter = (link) => !(isLastAttempt(record) ? isRisky(link) : health.isOutlier(link));
  const preferences: LinkFilter[] = [
    (link) => !failedOn.includes(link.worker) && health.streakOf(link) === 0,
    (link) => !failedOn.includes(link.worker) && isHealthy(link),
    (link) => link.worker !== failedOn.at(-1) && isHealthy(link),
    isHealthy,
    (link) => waitedMs >= health.streakOf(link) * WAIT_PER_FAILURE_MS || !hasAvailable(pool, waitedMs, isHealthy),
  ];
  for (const isPreferred of preferences) {
    const link = pool.findFree((each) => isAdmitted(each) && isPreferred(each));
    if (link !== undefined) return link;
  }
  if (isLastAttempt(record)) return undefined;
  // After an outage the backlog may consist of retries, so an outlier could never show that it has recovered.
  const probed = pool.findFree((link) => isAdmitted(link) && health.isProbeDue(link));
  if (probed !== undefined) health.onProbe(probed);
  return probed;
}

function hasAvailable(pool: WorkerPool, waitedMs: number, isSuitable: LinkFilter): boolean {
  for (const { link } of pool.available(waitedMs)) {
    if (link === undefined || isSuitable(link)) return true;
  }
  return false;
}

function isLastAttempt({ failures, policy }: JobRecord): boolean {
  return failures + 1 >= (policy.attempts ?? ATTEMPTS_DEFAULT);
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
/** A retry accepts an unhealthy worker once it has waited this long for each job that has failed there in a row. */
const WAIT_PER_FAILURE_MS = 30_000;
