import { REASONS } from '../../base/index.js';
import { newOutlierRecord, OutlierDetector, type OutlierRecord } from '../../client/index.js';
import type { FailureReport } from '../protocol/messages.js';
import type { BrokerDependencies } from './dependencies.js';
import type { AttemptEnd } from './outcomes.js';
import type { Claim, WorkerLink } from './worker-link.js';

/**
 * Which workers keep failing the jobs of one method. Jobs also fail for their own reasons, such as a webhook whose receiver
 * is down, and then they fail everywhere. So a worker is judged by comparison with the others.
 */
export class MethodHealth {
  private readonly deps: BrokerDependencies;
  private readonly method: string;
  private readonly pool: () => ComparedWorkers;
  private readonly detector: OutlierDetector;
  private readonly workers = new WeakMap<WorkerLink, WorkerHealth>();
  private readonly ejected = new Set<OutlierRecord>();

  /** @param pool returns the workers that serve the method */
  constructor(deps: BrokerDependencies, method: string, pool: () => ComparedWorkers) {
    this.deps = deps;
    this.method = method;
    this.pool = pool;
    this.detector = new OutlierDetector(deps.outlier);
  }

  onEnd(claim: Claim, end: AttemptEnd): void {
    const { link, record } = claim;
    if (end.type === 'succeeded') this.onSuccess(link);
    if (end.type !== 'failed' || !mayBeFaultOfWorker(end)) return;
    // One bad input fails its whole batch, so that is one failure. The halves that contain the input are expected to fail.
    if (end.isShared !== true) this.onFailure(claim, 1);
    else if (record.batchSizeMax === undefined) this.onFailure(claim, 1 / (end.batchSize ?? 1));
  }

  /** Whether several different jobs have failed on the worker in a row, for whatever reason. */
  isFailing(link: WorkerLink): boolean {
    // The option is 0 if ejection is disabled.
    return this.streakOf(link) >= Math.min(this.deps.outlier.consecutiveFailures || STREAK_MIN, STREAK_MIN);
  }

  /** Whether it is failing, and the failure rate of the other workers does not explain that. */
  isOutlier(link: WorkerLink): boolean {
    return this.isFailing(link) && this.failureRateOfOthers(link) ** this.streakOf(link) < CHANCE_MAX;
  }

  /** An ejection has no effect once the other workers fail too. One of them is always the first to report a common fault. */
  isEjected(link: WorkerLink): boolean {
    const outlier = this.workers.get(link)?.outlier;
    if (outlier === undefined) return false;
    this.readmitWhenDue(outlier);
    return this.ejected.has(outlier) && this.isOutlier(link);
  }

  /** The number of different jobs that have failed on the worker since the last one succeeded there. */
  streakOf(link: WorkerLink): number {
    return Math.round(this.workers.get(link)?.streak ?? 0);
  }

  /** Whether an outlier should get one job, to find out if it has recovered. */
  isProbeDue(link: WorkerLink): boolean {
    const health = this.workers.get(link);
    return health !== undefined && this.deps.clock.nowMs() - health.triedMs >= PROBE_INTERVAL_MS;
  }

  onProbe(link: WorkerLink): void {
    const health = this.workers.get(link);
    if (health !== undefined) health.triedMs = this.deps.clock.nowMs();
  }

  private onSuccess(link: WorkerLink): void {
    const health = this.workers.get(link);
    if (health === undefined) return;
    health.failureRate -= RATE_WEIGHT * health.failureRate;
    health.streak = 0;
    health.failedJobs.length = 0;
    health.failedStartsMs.length = 0;
    health.outlier.failures = 0;
  }

  private onFailure({ link, entry: { id: job }, startedMs }: Claim, weight: number): void {
    const health: WorkerHealth = this.workers.get(link) ?? {
      outlier: newOutlierRecord(),
      failureRate: 0,
      streak: 0,
      failedJobs: [],
      failedStartsMs: [],
      failedMs: 0,
      triedMs: 0,
    };
    this.workers.set(link, health);
    health.failureRate += RATE_WEIGHT * (1 - health.failureRate);
    health.failedMs = this.deps.clock.nowMs();
    health.triedMs = health.failedMs;
    // A job that fails again and again says nothing new about the worker.
    if (health.failedJobs.includes(job)) return;
    if (health.failedJobs.length < STREAK_MIN) health.failedJobs.push(job);
    const before = this.streakOf(link);
    health.streak += weight;
    if (this.streakOf(link) === before) return;
    if (health.failedStartsMs.push(startedMs) > UNMATCHED_FAILURES_MAX) health.failedStartsMs.shift();
    if (this.isOutlier(link)) this.ejectWhenDue(link, health.outlier);
    else health.outlier.failures += 1;
  }

  /** Counts a failure by the same rules and options as for calls. */
  private ejectWhenDue(link: WorkerLink, outlier: OutlierRecord): void {
    const { clock, logger } = this.deps;
    // A worker that has left must not count as ejected forever.
    for (const each of this.ejected) this.readmitWhenDue(each);
    if (!this.detector.countFailure(outlier, this.pool().registered().length, clock.nowMs())) return;
    this.ejected.add(outlier);
    const warnIfConfirmed = (): void => {
      if (!this.isOutlier(link)) return;
      const fields = { worker: link.worker, method: this.method, failures: this.streakOf(link) };
      logger.warn(fields, 'worker temporarily ejected after consecutive failed jobs');
    };
    clock.setTimer(CONFIRMATION_MS, warnIfConfirmed, { unref: true });
  }

  /** 1 if there are none, so that the only worker is never an outlier. */
  private failureRateOfOthers(link: WorkerLink): number {
    // Suppose that all workers but this one recover from an outage, and start long jobs. Their rates stay high until those
    // end, and must not excuse this worker while it fails the whole backlog.
    const startsMs = this.workers.get(link)?.failedStartsMs ?? [];
    const sinceMs = startsMs.length < UNMATCHED_FAILURES_MAX ? Number.NEGATIVE_INFINITY : Math.min(...startsMs);
    let sum = 0;
    let count = 0;
    for (const { link: other } of this.pool().available(0)) {
      if (other === link) continue;
      const health = other && this.workers.get(other);
      if (health !== undefined && health.failedMs >= sinceMs) sum += health.failureRate;
      count += 1;
      if (count === COMPARED_MAX) break;
    }
    return count === 0 ? 1 : sum / count;
  }

  private readmitWhenDue(outlier: OutlierRecord): void {
    if (this.detector.readmitWhenDue(outlier, this.deps.clock.nowMs())) this.ejected.delete(outlier);
  }
}

/** See `WorkerPool`. */
interface ComparedWorkers {
  registered(): readonly unknown[];
  available(waitedMs: number): Iterable<{ readonly link: WorkerLink | undefined }>;
}

interface WorkerHealth {
  readonly outlier: OutlierRecord;
  /** A moving average over its attempts, from 0 to 1. */
  failureRate: number;
  /** Unlike the count in `outlier`, it is not reset at the end of an ejection. */
  streak: number;
  /** The first jobs of the streak. */
  readonly failedJobs: string[];
  /** When the latest attempts of the streak started. */
  readonly failedStartsMs: number[];
  /** The time of its last failure. */
  failedMs: number;
  /** The time of its last failure or probe. */
  triedMs: number;
}

/** A worker is failing once this many different jobs have failed there in a row, or fewer if the option says so. */
const STREAK_MIN = 5;
/** A streak is put down to the worker if it is less likely than this at the failure rate of the others. */
const CHANCE_MAX = 1e-6;
/** Another worker's failure rate is out of date once this many jobs have started and failed here since its last failure. */
const UNMATCHED_FAILURES_MAX = 20;
/** The weight of the latest attempt in a failure rate. */
const RATE_WEIGHT = 0.1;
/** Limits the cost of a failure in a large cluster. */
const COMPARED_MAX = 32;
/** Leaves the other workers time to report their jobs and the first retries. */
const CONFIRMATION_MS = 2_000;
/** How often an outlier gets a retry to show that it has recovered. That is never a job's last attempt. */
const PROBE_INTERVAL_MS = 5_000;

/** An error that is final, or that asks for a later retry, is the answer of a handler that works. */
function mayBeFaultOfWorker(end: FailureReport): boolean {
  if (end.retryAfterMs !== undefined) return false;
  const { reason } = end.error;
  return end.retryable || (Object.hasOwn(REASONS, reason) && REASONS[reason].againstPeer);
}
