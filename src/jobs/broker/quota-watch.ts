import { type FullShare, type MethodJobs, quotaAdvice } from '../protocol/obstacles.js';
import type { BrokerDependencies } from './dependencies.js';
import type { JobQuota } from './job-quota.js';
import type { JobTable } from './job-table.js';

/** Reports the shares of the job quota that are running out, for the log and the status. */
export class QuotaWatch {
  private readonly deps: BrokerDependencies;
  private readonly table: JobTable;
  private readonly quota: JobQuota;
  /** By level and submitter. */
  private readonly warnedMs = new Map<string, number>();

  constructor(deps: BrokerDependencies, table: JobTable, quota: JobQuota) {
    this.deps = deps;
    this.table = table;
    this.quota = quota;
  }

  list(level: keyof typeof WARNINGS): FullShare[] {
    const shares = this.quota.tightShares()[level].slice(0, SHARES_MAX);
    return shares.map((share) => ({ largest: this.largestMethodOf(share.submitter), ...share }));
  }

  /** Logs the warnings that are due. Must be called regularly. */
  update(): void {
    const { clock, logger } = this.deps;
    for (const [key, atMs] of this.warnedMs) {
      if (clock.nowMs() - atMs >= REPEAT_MS) this.warnedMs.delete(key);
    }
    for (const level of ['filling', 'full'] as const) {
      for (const share of this.list(level)) {
        const { submitter, bytes, shareBytes } = share;
        const key = `${level} ${submitter}`;
        if (this.warnedMs.has(key)) continue;
        this.warnedMs.set(key, clock.nowMs());
        logger.warn({ submitter, bytes, shareBytes, todo: quotaAdvice(share) }, WARNINGS[level]);
      }
    }
  }

  private largestMethodOf(submitter: string): MethodJobs | undefined {
    const [largest] = [...this.table.queues.values()]
      .filter((queue) => queue.bytesBySubmitter.of(submitter) > 0)
      .sort((a, b) => b.bytesBySubmitter.of(submitter) - a.bytesBySubmitter.of(submitter));
    if (largest === undefined) return undefined;
    const { waiting, delayed, running, succeeded, failed, interrupted, cancelled } = largest.counts;
    const unfinished = waiting + delayed + running;
    return { method: largest.method, unfinished, succeeded, unsuccessful: failed + interrupted + cancelled };
  }
}

const WARNINGS = {
  filling: 'a submitter has used most of its share of the job quota; beyond it, submits fail with JOBS_FULL',
  full: 'the job quota has little or no space for a submitter; its submits fail with JOBS_FULL, or soon will',
};
const SHARES_MAX = 100;
const REPEAT_MS = 3_600_000;
