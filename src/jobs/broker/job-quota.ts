import { RpcError } from '../../base/index.js';
import type { BrokerDependencies } from './dependencies.js';
import type { JobTable } from './job-table.js';

/**
 * Divides the space for jobs among their submitters. Each gets a share of what the others leave. The share for results is
 * larger than that for new jobs, so that a full backlog still runs.
 */
export class JobQuota {
  /** The size of the jobs that are admitted, and not in the table yet. */
  reservedBytes = 0;
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  private warnedMs = Number.NEGATIVE_INFINITY;

  constructor(deps: BrokerDependencies, table: JobTable) {
    this.deps = deps;
    this.table = table;
  }

  /** Whether the store has space to record the start or end of an attempt. */
  allowsAttempts(): boolean {
    const { outOfSpace } = this.table.journal;
    if (outOfSpace !== undefined) return this.warn(outOfSpace.message);
    return this.deps.metadata.machine.fullness <= ATTEMPTS_FULLNESS_MAX || this.warn(STORE_FULL);
  }

  allowsResult(submitter: string, growthBytes: number): boolean {
    const excess = growthBytes <= ALLOWANCE_BYTES ? undefined : this.excessOf(submitter, growthBytes, RESULTS_SHARE);
    return excess === undefined || this.warn(excess);
  }

  /** @throws RpcError `DISK_FULL`, `KV_FULL` */
  checkWrite(): void {
    const { outOfSpace } = this.table.journal;
    if (outOfSpace !== undefined) throw outOfSpace;
  }

  /** A gateway's user gets half of what its other users leave. @throws RpcError `JOBS_FULL` */
  checkSubmit(submitter: string, user: string | undefined, bytes: number): void {
    this.checkWrite();
    const excess = this.excessOf(submitter, bytes, SUBMITS_SHARE);
    if (excess !== undefined) throw RpcError.of('JOBS_FULL', excess);
    if (user === undefined) return;
    const freeBytes = this.shareOf(submitter, SUBMITS_SHARE) - this.table.bytesBySubmitter.of(submitter);
    if (this.table.bytesByUser.of(`${submitter} ${user}`) + bytes <= freeBytes) return;
    throw RpcError.of('JOBS_FULL', 'the jobs of this user have their share of the quota');
  }

  private shareOf(submitter: string, share: number): number {
    const ofOthers = this.table.bytes - this.table.bytesBySubmitter.of(submitter);
    return Math.max(0, share * (this.deps.bytesMax - ofOthers - this.reservedBytes));
  }

  private excessOf(submitter: string, bytes: number, share: number): string | undefined {
    const { bytesMax, metadata } = this.deps;
    const own = this.table.bytesBySubmitter.of(submitter);
    const shareBytes = this.shareOf(submitter, share);
    if (own + bytes <= shareBytes) return metadata.machine.fullness > GROWTH_FULLNESS_MAX ? STORE_FULL : undefined;
    const mebibytes = (size: number): string => `${(size / 2 ** 20).toFixed(1)} MiB`;
    const use = `the jobs of ${submitter} would exceed its ${mebibytes(shareBytes)} of the ${mebibytes(bytesMax)} for jobs`;
    return `${use}: wait, keep fewer ended jobs (keepMs, keepCount), or raise metadata.jobBytesMax`;
  }

  private warn(why: string): false {
    const { clock, logger } = this.deps;
    if (clock.nowMs() - this.warnedMs < WARNING_INTERVAL_MS) return false;
    this.warnedMs = clock.nowMs();
    logger.warn({ why }, 'jobs are waiting for space');
    return false;
  }
}

const SUBMITS_SHARE = 3 / 4;
const RESULTS_SHARE = 15 / 16;
/** An ended job frees about this much of its index. */
const ALLOWANCE_BYTES = 64;
const GROWTH_FULLNESS_MAX = 0.9;
const ATTEMPTS_FULLNESS_MAX = 0.97;
const WARNING_INTERVAL_MS = 60_000;
const STORE_FULL = 'the key-value store is almost full: delete keys or jobs, or raise metadata.memoryBytesMax';
