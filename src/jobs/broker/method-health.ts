import { REASONS } from '../../base/index.js';
import { newOutlierRecord, OutlierDetector, type OutlierRecord } from '../../client/index.js';
import type { BrokerDependencies } from './dependencies.js';
import type { AttemptEnd } from './outcomes.js';
import type { Claim, WorkerLink } from './worker-link.js';

/** Which workers keep failing the jobs of one method. They are ejected by the same rules and options as for calls. */
export class MethodHealth {
  private readonly deps: BrokerDependencies;
  private readonly method: string;
  private readonly workerCount: () => number;
  private readonly detector: OutlierDetector;
  private readonly workers = new WeakMap<WorkerLink, WorkerHealth>();
  private readonly ejected = new Set<OutlierRecord>();

  /** @param workerCount returns the number of workers that serve the method */
  constructor(deps: BrokerDependencies, method: string, workerCount: () => number) {
    this.deps = deps;
    this.method = method;
    this.workerCount = workerCount;
    this.detector = new OutlierDetector(deps.outlier);
  }

  onEnd({ link, entry }: Claim, end: AttemptEnd): void {
    if (end.type === 'succeeded') this.onSuccess(link);
    else if (mayBeFaultOfWorker(end)) this.onFailure(link, entry.id);
  }

  isEjected(link: WorkerLink): boolean {
    const outlier = this.workers.get(link)?.outlier;
    if (outlier === undefined) return false;
    this.readmitWhenDue(outlier);
    return this.ejected.has(outlier);
  }

  /** The number of attempts that have failed on the worker since the last one succeeded there. */
  consecutiveFailures(link: WorkerLink): number {
    return this.workers.get(link)?.consecutiveFailures ?? 0;
  }

  /** Whether a failing worker should get one job, to find out if it has recovered. */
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
    health.consecutiveFailures = 0;
    health.outlier.failures = 0;
  }

  private onFailure(link: WorkerLink, job: string): void {
    const { clock, logger } = this.deps;
    const health: WorkerHealth = this.workers.get(link) ?? {
      outlier: newOutlierRecord(),
      consecutiveFailures: 0,
      triedMs: 0,
    };
    this.workers.set(link, health);
    health.consecutiveFailures += 1;
    health.triedMs = clock.nowMs();
    // One job that fails again and again says nothing new about the worker.
    if (health.lastFailedJob === job) return;
    health.lastFailedJob = job;
    // A worker that has left must not count as ejected forever.
    for (const outlier of this.ejected) this.readmitWhenDue(outlier);
    if (!this.detector.countFailure(health.outlier, this.workerCount(), clock.nowMs())) return;
    this.ejected.add(health.outlier);
    logger.warn(
      { worker: link.worker, method: this.method, failures: health.consecutiveFailures },
      'worker temporarily ejected after consecutive failed jobs',
    );
  }

  private readmitWhenDue(outlier: OutlierRecord): void {
    if (this.detector.readmitWhenDue(outlier, this.deps.clock.nowMs())) this.ejected.delete(outlier);
  }
}

interface WorkerHealth {
  readonly outlier: OutlierRecord;
  /** Unlike the count in `outlier`, it is not reset at the end of an ejection. */
  consecutiveFailures: number;
  /** The time of its last failure or probe. */
  triedMs: number;
  lastFailedJob?: string;
}

const PROBE_INTERVAL_MS = 5_000;

/** An error that is final, or that asks for a later retry, is the answer of a handler that works. */
function mayBeFaultOfWorker(end: AttemptEnd): boolean {
  if (end.type !== 'failed' || end.retryAfterMs !== undefined) return false;
  const { reason } = end.error;
  return end.retryable || (Object.hasOwn(REASONS, reason) && REASONS[reason].againstPeer);
}
