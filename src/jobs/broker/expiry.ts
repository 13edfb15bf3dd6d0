import { CallingPeer } from '../../rpc/index.js';
import { identityOf } from '../protocol/messages.js';
import { abandonedAtMsOf, isInOpenFamily, isNeeded } from './child-index.js';
import type { BrokerDependencies } from './dependencies.js';
import type { JobGuard } from './job-guard.js';
import type { JobEntry, JobQueue } from './job-queue.js';
import type { JobQuota } from './job-quota.js';
import type { JobTable } from './job-table.js';
import { isSafeToRepeat, nameOf } from './record.js';
import { authorsOf, type RetentionRule } from './retention.js';

/** Deletes the ended jobs that exceed `keepMs` or `keepCount`, unless a parent needs them or they are protected. */
export class Expiry {
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  private readonly guard: JobGuard;
  private readonly quota: JobQuota;
  private readonly authors = new WeakMap<RetentionRule, CallingPeer[]>();
  private readonly warned = new WeakSet<RetentionRule>();

  constructor(deps: BrokerDependencies, table: JobTable, guard: JobGuard, quota: JobQuota) {
    this.deps = deps;
    this.table = table;
    this.guard = guard;
    this.quota = quota;
  }

  /** Handles one job. Returns false if none has expired. */
  expireNext({ retention }: JobQueue, wallMs: number): boolean {
    const expired = retention.expired(wallMs);
    if (expired === undefined) return false;
    const { job, position } = expired;
    if (!this.appliesTo(job, retention.rules[position] as RetentionRule)) retention.move(job, position + 1);
    else if (this.isKept(job)) job.queue.keepForParents(job);
    else if (this.isNewlyAbandoned(job)) retention.move(job, position, abandonedAtMsOf(job));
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

  private appliesTo(job: JobEntry, rule: RetentionRule): boolean {
    const authors =
      this.authors.get(rule) ?? authorsOf(rule).map((author) => new CallingPeer(identityOf(author), this.deps.access));
    this.authors.set(rule, authors);
    return authors.every((author) => this.mayRemove(job, author, rule));
  }

  private mayRemove(job: JobEntry, author: CallingPeer, rule: RetentionRule): boolean {
    const missing = this.guard.missingToChange(job, this.table.read(job), author);
    if (missing !== undefined && !this.warned.has(rule)) {
      this.warned.add(rule);
      this.deps.logger.warn(
        { method: job.method, job: job.id, client: nameOf(author), missing },
        'jobs are kept beyond keepMs or keepCount, because the client that set those may not remove them: set them as an administrator',
      );
    }
    return missing === undefined;
  }
}
