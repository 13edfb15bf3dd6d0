import { abandonedAtMsOf, isInOpenFamily, isNeeded } from './child-index.js';
import type { JobEntry, JobQueue } from './job-queue.js';
import type { JobQuota } from './job-quota.js';
import type { JobTable } from './job-table.js';
import { isSafeToRepeat } from './record.js';

/** Deletes the ended jobs that exceed `keepMs` or `keepCount`, unless a parent needs them. */
export class Expiry {
  private readonly table: JobTable;
  private readonly quota: JobQuota;

  constructor(table: JobTable, quota: JobQuota) {
    this.table = table;
    this.quota = quota;
  }

  /** Handles one job. Returns false if none has expired. */
  expireNext({ retention, settings }: JobQueue, wallMs: number): boolean {
    const job = retention.expired(wallMs, settings);
    if (job === undefined) return false;
    if (this.isKept(job)) job.queue.keepForParents(job);
    else if (this.isNewlyAbandoned(job)) retention.move(job, abandonedAtMsOf(job));
    else this.table.remove(job, false);
    return true;
  }

  /** A succeeded parent may be replaced or computed again for an ancestor, and must then find the children that are not idempotent. */
  private isKept(job: JobEntry): boolean {
    return isNeeded(job) ? !this.givesWay(job) : isInOpenFamily(job) && !isSafeToRepeat(this.table.read(job));
  }

  /**
   * Suppose that an order has charged a card and failed, and is removed and corrected much later. If the charge expired with the
   * removal, it would run again. So the retention of a job that is not idempotent begins anew when such an ancestor is deleted.
   */
  private isNewlyAbandoned(job: JobEntry): boolean {
    return (abandonedAtMsOf(job) ?? 0) > (job.time?.deadlineMs ?? 0) && !isSafeToRepeat(this.table.read(job));
  }

  /**
   * A parent may go through more results than its quota holds. When space is short, it therefore loses those that it has read,
   * and that its next attempt could compute again.
   */
  private givesWay(job: JobEntry): boolean {
    if (job.asChild?.isResultRead !== true || job.asChild.parents.size > 1 || job.asParent !== undefined) return false;
    const record = this.table.read(job);
    return isSafeToRepeat(record) && !this.quota.hasSpareSpace(record);
  }
}
