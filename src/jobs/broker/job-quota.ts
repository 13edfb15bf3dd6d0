import { isPublicReason, LIMITS, loggedFailureOf, RpcError, Tally } from '../../base/index.js';
import { clip, type FailureReport } from '../protocol/messages.js';
import type { FullShare } from '../protocol/obstacles.js';
import type { BrokerDependencies } from './dependencies.js';
import type { JobQueue } from './job-queue.js';
import type { JobTable } from './job-table.js';
import { type Account, type JobRecord, ownerOf } from './record.js';

/**
 * Divides the space for jobs among their submitters: each gets a share of what the others leave. The quota limits submits.
 * A result is finished work, so it is stored even beyond the share, but then counts only against its own submitter.
 */
export class JobQuota {
  /** The size of the jobs that are admitted, and not in the table yet. */
  reservedBytes = 0;
  /** The size of the parts of unfinished submits, in total and by submitter. */
  private stagedBytes = 0;
  private readonly stagedBySubmitter = new Tally();
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  /** The latest submit that did not fit. Large ones fail well before their share is used up. */
  private rejected: { readonly submitter: string; readonly bytes: number; readonly atMs: number } | undefined;
  private warnedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: BrokerDependencies, table: JobTable) {
    this.deps = deps;
    this.table = table;
  }

  /** Whether attempts may start. They stop first when the store fills, which leaves space for the running ones' outcomes. */
  allowsAttempts(): boolean {
    return this.hasSpaceInStore(ATTEMPTS_FULLNESS_MAX);
  }

  allowsOutcomes(): boolean {
    return this.hasSpaceInStore(OUTCOMES_FULLNESS_MAX);
  }

  /** Whether a result fits its submitter's share. It replaces the job's input. */
  hasSpaceForResult(record: JobRecord, output: Uint8Array): boolean {
    const inputBytes = typeof record.message === 'number' ? record.message : record.message.length;
    const growthBytes = output.length - inputBytes;
    return growthBytes <= ALLOWANCE_BYTES || this.excessOf(ownerOf(record), growthBytes) === undefined;
  }

  /** Whether a progress message may replace the stored one. */
  hasSpaceForProgress(record: JobRecord, progress: Uint8Array): boolean {
    const growthBytes = progress.length - (record.progress?.length ?? 0);
    const fits = growthBytes <= 0 || this.excessOf(ownerOf(record), growthBytes, ACCEPTED_WORK_SHARE) === undefined;
    if (!fits) this.warn(`the progress of the jobs of ${ownerOf(record)} is not stored: raise metadata.jobBytesMax`);
    return fits && this.allowsAttempts();
  }

  /**
   * Whether a submitter's jobs of a method must wait, because their results would otherwise fill the directors' memory.
   * Its other methods, and other submitters, continue.
   */
  holdsBack(queue: JobQueue, submitter: string): boolean {
    if (queue.overQuota.of(submitter) === 0) return false;
    const { bytesMax, metadata } = this.deps;
    const hasReserve =
      this.table.bytes < OVER_QUOTA_FACTOR * bytesMax && metadata.machine.fullness < OVER_QUOTA_FULLNESS_MAX;
    const excess = hasReserve ? undefined : this.excessOf(submitter, 0);
    if (excess !== undefined) this.warn(excess);
    return excess !== undefined;
  }

  /** Whether the job's submitter has space for what is useful, but not essential. */
  hasSpareSpace(record: JobRecord): boolean {
    return this.excessOf(ownerOf(record), LIMITS.jobDetailsBytesMax, SPARE_SHARE) === undefined;
  }

  /** Shortens a failure for which there is little space: first by its stack, and then by the rest of its description. */
  fitFailure(record: JobRecord, report: FailureReport): FailureReport {
    const submitter = ownerOf(record);
    if (this.hasSpareSpace(record)) return report;
    if (this.excessOf(submitter, LIMITS.jobDetailsBytesMax, ACCEPTED_WORK_SHARE) === undefined) {
      return { ...report, stack: undefined };
    }
    const { code, reason, message, maybeExecuted, cause, failureId } = report.error;
    const short = {
      code,
      reason,
      message: clip(message, SHORT_ERROR_CHARS),
      maybeExecuted,
      ...loggedFailureOf({ failureId }),
    };
    // Without any cause, an internal error would pass for the handler's own.
    const error = cause !== undefined && isPublicReason(reason) ? { ...short, cause: 'internal error' } : short;
    return { ...report, error, stack: undefined };
  }

  /** @throws RpcError `DISK_FULL`, `KV_FULL` */
  checkWrite(): void {
    const { outOfSpace } = this.table.journal;
    if (outOfSpace !== undefined) throw outOfSpace;
  }

  /**
   * A gateway's user gets half of what its other users leave.
   *
   * @param areChildren they continue accepted work, so that a full backlog of parents can still run
   * @throws RpcError `JOBS_FULL`
   */
  checkSubmit([submitter, user]: Account, bytes: number, areChildren: boolean): void {
    this.checkWrite();
    const share = areChildren ? ACCEPTED_WORK_SHARE : SUBMITS_SHARE;
    const excess = this.excessOf(submitter, bytes, share);
    if (excess !== undefined) {
      this.rejected = { submitter, bytes, atMs: this.deps.clock.nowMs() };
      throw RpcError.of('JOBS_FULL', excess);
    }
    if (user === undefined) return;
    const freeBytes = this.shareOf(submitter, share) - this.table.bytesBySubmitter.of(submitter);
    if (this.table.bytesByUser.of(`${submitter} ${user}`) + bytes <= freeBytes) return;
    throw RpcError.of('JOBS_FULL', 'the jobs of this user have their share of the quota');
  }

  /** Counts staged jobs as the submitter's own, or frees them if `bytes` is negative. */
  countStaged(submitter: string, bytes: number): void {
    this.stagedBytes += bytes;
    this.stagedBySubmitter.add(submitter, bytes);
  }

  /**
   * The submitters that are running out of space, the largest first. A share is also `full` while it has no space for a
   * recently rejected submit.
   */
  tightShares(): Record<'full' | 'filling', FullShare[]> {
    const { rejected } = this;
    const isRecent = rejected !== undefined && this.deps.clock.nowMs() - rejected.atMs < WARNING_INTERVAL_MS;
    const usage = new Map(this.table.bytesBySubmitter.entries());
    if (isRecent && !usage.has(rejected.submitter)) usage.set(rejected.submitter, 0);
    const full: FullShare[] = [];
    const filling: FullShare[] = [];
    for (const [submitter, bytes] of usage) {
      const shareBytes = Math.floor(this.shareOf(submitter, SUBMITS_SHARE));
      const wantedBytes = isRecent && rejected.submitter === submitter ? rejected.bytes : 0;
      if (bytes + wantedBytes > NEARLY_FULL * shareBytes) full.push({ submitter, bytes, shareBytes });
      else if (bytes > FILLING * shareBytes) filling.push({ submitter, bytes, shareBytes });
    }
    const largestFirst = (a: FullShare, b: FullShare): number => b.bytes - a.bytes;
    return { full: full.sort(largestFirst), filling: filling.sort(largestFirst) };
  }

  private hasSpaceInStore(fullnessMax: number): boolean {
    const { outOfSpace } = this.table.journal;
    if (outOfSpace === undefined && this.deps.metadata.machine.fullness <= fullnessMax) return true;
    this.warn(outOfSpace?.message ?? STORE_FULL);
    return false;
  }

  private shareOf(submitter: string, share: number): number {
    const ofOthers = this.table.bytesOfOthers(submitter) + this.stagedBytes - this.stagedBySubmitter.of(submitter);
    return Math.max(0, share * (this.deps.bytesMax - ofOthers - this.reservedBytes));
  }

  /** Says why the submitter has no space for `bytes` more; `undefined` if it has. */
  private excessOf(submitter: string, bytes: number, share = SUBMITS_SHARE): string | undefined {
    const { bytesMax, metadata } = this.deps;
    const own = this.table.bytesBySubmitter.of(submitter) + this.stagedBySubmitter.of(submitter);
    const shareBytes = this.shareOf(submitter, share);
    if (own + bytes <= shareBytes) return metadata.machine.fullness > GROWTH_FULLNESS_MAX ? STORE_FULL : undefined;
    const mebibytes = (size: number): string => `${(size / 2 ** 20).toFixed(1)} MiB`;
    const use = `the jobs of ${submitter} would exceed its ${mebibytes(shareBytes)} of the ${mebibytes(bytesMax)} for jobs`;
    return `${use}: wait, keep fewer ended jobs (keepMs, keepCount), remove failed parents, or raise metadata.jobBytesMax`;
  }

  private warn(why: string): void {
    const { clock, logger } = this.deps;
    if (clock.nowMs() - this.warnedMs < WARNING_INTERVAL_MS) return;
    this.warnedMs = clock.nowMs();
    logger.warn({ why }, 'jobs are waiting for space');
  }
}

/** Of the space that other submitters leave, so that one of them cannot lock out the rest. */
const SUBMITS_SHARE = 3 / 4;
/** Larger than the share for submits, so that a full backlog has space for its children and for whole errors. */
const ACCEPTED_WORK_SHARE = 15 / 16;
/** Smaller, so that the stacks of an outage do not stop the submits. */
const SPARE_SHARE = 1 / 2;
/** An ended job frees about this much of its index. */
const ALLOWANCE_BYTES = 64;
/** With a single submitter, this is the 60 % of the quota at which the alert `FlotillaJobsFull` fires. */
const FILLING = 0.8;
const NEARLY_FULL = 0.95;
/** What remains of an error's message once its submitter is beyond {@link ACCEPTED_WORK_SHARE}. */
const SHORT_ERROR_CHARS = 60;
/** Jobs whose results exceed their share keep starting until all jobs use this multiple of the quota. */
const OVER_QUOTA_FACTOR = 2;
/** What stops as the key-value store fills, in this order. */
const OVER_QUOTA_FULLNESS_MAX = 0.8;
const GROWTH_FULLNESS_MAX = 0.9;
const ATTEMPTS_FULLNESS_MAX = 0.95;
const OUTCOMES_FULLNESS_MAX = 0.98;
const WARNING_INTERVAL_MS = 60_000;
const STORE_FULL = 'the key-value store is almost full: delete keys or jobs, or raise metadata.memoryBytesMax';
