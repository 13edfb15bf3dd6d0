import type { Clock } from '../../base/index.js';
import type { Claims } from './claims.js';
import type { JobEntry, JobQueue, SetAsideJob } from './job-queue.js';
import type { JobQuota } from './job-quota.js';
import type { JobTable } from './job-table.js';
import { interruptedByRestore } from './outcomes.js';
import { needsOf, type Placement } from './placement.js';
import type { Lane } from './ready-jobs.js';
import { type JobRecord, ownerOf } from './record.js';
import type { Claim, WorkerLink } from './worker-link.js';

/**
 * Starts due jobs in their order. A job that cannot use any of the free workers, such as a retry on the worker where it has
 * failed, is set aside. It then has the first choice among the jobs of its priority, and blocks none of them.
 * `wait-reasons.ts` explains its decisions, so a new condition needs a reason there.
 */
export class Dispatcher {
  private readonly clock: Clock;
  private readonly table: JobTable;
  private readonly quota: JobQuota;
  private readonly placement: Placement;
  private readonly claims: Claims;

  constructor(clock: Clock, table: JobTable, quota: JobQuota, placement: Placement, claims: Claims) {
    this.clock = clock;
    this.table = table;
    this.quota = quota;
    this.placement = placement;
    this.claims = claims;
  }

  /** Claims the due jobs of a queue for which workers have slots. */
  dispatch(queue: JobQueue): void {
    if (queue.settings.paused || queue.counts.waiting === 0) return;
    this.placement.wakeFor(queue);
    if (!this.quota.allowsAttempts()) return;
    queue.ready.releaseUnless((submitter) => this.quota.holdsBack(queue, submitter));
    const round: Round = { queue, nowMs: this.clock.nowMs(), started: [], skipped: 0, blocked: [] };
    for (const priority of PRIORITIES) {
      if (queue.setAside.size > 0) this.startSetAside(round, priority);
      this.startReady(round, priority);
    }
    if (round.started.length > 0) this.claims.sendWhenCommitted(round.started);
  }

  private startSetAside(round: Round, priority: number): void {
    // When a job finds no worker, later ones with the same needs do not either.
    const unmet = new Set<SetAsideJob['needs']>();
    for (const [entry, job] of round.queue.setAside) {
      if (job.lane.priority !== priority || unmet.has(job.needs)) continue;
      if (!mayContinue(round)) return;
      const link = this.placement.pickFor(entry, job.record, round.nowMs - job.sinceMs);
      if (link === undefined) unmet.add(job.needs);
      else this.start(round, entry, job.record, link);
    }
  }

  private startReady(round: Round, priority: number): void {
    while (mayContinue(round)) {
      const next = this.next(round, priority);
      if (next === undefined) return;
      this.place(round, next);
    }
  }

  private next({ queue, blocked }: Round, priority: number): Candidate | undefined {
    for (const lane of queue.ready.lanes) {
      if (lane.priority !== priority || blocked.includes(lane)) continue;
      const link = this.placement.pick(queue, lane);
      if (link === undefined) continue;
      queue.ready.setLimit(link.offers.get(queue.method)?.perKey);
      const entry = queue.ready.next(lane);
      if (entry !== undefined) return { entry, lane, link };
    }
    return undefined;
  }

  private place(round: Round, { entry, lane, link }: Candidate): void {
    const { queue, nowMs } = round;
    const record = this.table.read(entry);
    const submitter = ownerOf(record);
    if (this.quota.holdsBack(queue, submitter)) {
      round.skipped += 1;
      queue.hold(entry, submitter);
      return;
    }
    const needs = needsOf(entry, record);
    const chosen = needs === undefined ? link : this.placement.pickFor(entry, record, 0);
    if (chosen !== undefined) this.start(round, entry, record, chosen);
    else if (record.trial !== undefined || queue.maySetAside) {
      round.skipped += 1;
      void this.putAside(entry, { record, needs, lane, sinceMs: nowMs });
    } else round.blocked.push(lane);
  }

  private async putAside(entry: JobEntry, job: SetAsideJob): Promise<void> {
    entry.queue.putAside(entry, job);
    if (entry.rejectedBy === undefined) return;
    await this.placement.checkInput(entry, job.record, this.table.messageOf(entry, job.record));
    job.needs = needsOf(entry, job.record);
  }

  private start(round: Round, entry: JobEntry, record: JobRecord, link: WorkerLink): void {
    const changes = this.insteadOfStart(entry, link);
    if (changes === undefined) {
      round.queue.rate?.take(round.nowMs);
      round.started.push(this.claims.begin(entry, record, link));
    } else {
      round.skipped += 1;
      this.table.update(entry, record, changes);
    }
  }

  /** What becomes of a job that must not start now. Only a worker knows whether a method is idempotent. */
  private insteadOfStart(entry: JobEntry, link: WorkerLink): Partial<JobRecord> | undefined {
    if (entry.mayHaveRunSinceBackup && !link.isIdempotent(entry.method)) return interruptedByRestore(this.wallMs());
    // Suppose that a job is cancelled and retried immediately. Its old handler may still be cleaning up.
    if (this.claims.isStopping(entry)) return { state: 'delayed', atMs: this.wallMs() + STOPPING_MS };
    return undefined;
  }

  private wallMs(): number {
    return Math.floor(this.clock.wallMs());
  }
}

/** One call of `dispatch`. */
interface Round {
  readonly queue: JobQueue;
  readonly nowMs: number;
  readonly started: Claim[];
  /** The number of jobs that were read and not started. */
  skipped: number;
  /** The lanes whose next job could neither start nor be set aside. */
  readonly blocked: Lane<JobEntry>[];
}

/** The next job, and the next worker with a slot for its lane. */
interface Candidate {
  readonly entry: JobEntry;
  readonly lane: Lane<JobEntry>;
  readonly link: WorkerLink;
}

function mayContinue({ queue, nowMs, skipped }: Round): boolean {
  return skipped < SKIPPED_MAX && (queue.rate?.refill(nowMs) ?? true);
}

/** The positions in `JOB_PRIORITIES`. */
const PRIORITIES = [0, 1, 2];
const STOPPING_MS = 500;
/** Per dispatch, so that a restored backlog does not block the event loop. */
const SKIPPED_MAX = 500;
