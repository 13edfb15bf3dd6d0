import { jobsInStack } from '../protocol/job-frame.js';
import type { FailureReport } from '../protocol/messages.js';
import type { JobEntry } from './job-queue.js';
import type { JobTable } from './job-table.js';

/** Adds the child whose error a parent has thrown to the parent's report. */
export function withFailedChild(table: JobTable, { asParent }: JobEntry, report: FailureReport): FailureReport {
  const child = jobsInStack(report.stack ?? '')
    .map((job) => table.find(job))
    .findLast((job) => job !== undefined && asParent?.children.has(job));
  if (child === undefined) return report;
  return { ...report, error: { ...report.error, child: { method: child.method, id: child.id } } };
}
