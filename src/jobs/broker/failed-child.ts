import { jobsInStack } from '../protocol/job-frame.js';
import type { FailureReport } from '../protocol/messages.js';
import type { Parent } from './child-index.js';
import type { JobEntry } from './job-queue.js';
import type { JobTable } from './job-table.js';

/** Adds the child whose error a parent has thrown to the parent's report. */
export function withFailedChild(table: JobTable, { asParent }: JobEntry, report: FailureReport): FailureReport {
  const child = asParent && failedChild(table, asParent, report);
  if (child === undefined) return report;
  return { ...report, error: { ...report.error, child: { method: child.method, id: child.id } } };
}

function failedChild(table: JobTable, { children }: Parent, { stack, error }: FailureReport): JobEntry | undefined {
  if (stack !== undefined) {
    return jobsInStack(stack)
      .map((job) => table.find(job))
      .findLast((job) => job !== undefined && children.has(job));
  }
  // The error of a rejected input is reported without its stack, which may quote the input.
  const failed = [...children].filter(({ state }) => state === 'failed').slice(0, CANDIDATES_MAX);
  return failed.find((job) => table.read(job).error?.reason === error.reason);
}

const CANDIDATES_MAX = 1_000;
