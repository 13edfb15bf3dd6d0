import { escapeText, formatDuration } from '../../base/index.js';
import type { JobAttempt, JobSnapshot, JobStatus } from '../../jobs/index.js';
import { describeWait, type JobWaitReason } from '../../jobs/protocol/index.js';
import { toJson } from '../../observability/index.js';
import { formatPairs, formatTime, orDash, type TableColumn } from './format.js';

/** Formats a job for `flotilla jobs show`: its fields, and then a paragraph for each attempt. */
export function formatJob(status: JobSnapshot, input: unknown): string {
  const {
    submitter,
    submittedAtMs,
    user,
    fairnessKey,
    priority,
    filter,
    parent,
    error,
    progress,
    result,
    attempts = [],
  } = status;
  const fields = {
    'failed child': error?.child && `${error.child.method} ${error.child.id}`,
    details: error?.details,
    'failure id': error?.failureId,
    'failed node': error?.failedNode,
    submitter,
    submitted: formatTime(submittedAtMs),
    user,
    'fairness key': fairnessKey,
    priority,
    filter,
    parent: parent && `${parent.method} ${parent.id}`,
    // Even a string is shown as JSON: the difference between "7" and 7 may be why the job has failed.
    input: input === undefined ? undefined : toJson(input),
    progress,
    result,
  };
  const pairs = JOB_COLUMNS.map(({ title, value }) => [title.toLowerCase(), value(status)] as const);
  for (const [name, value] of Object.entries(fields)) {
    if (value !== undefined) pairs.push([name, typeof value === 'string' ? value : toJson(value)]);
  }
  return [formatPairs(pairs), ...attempts.map(formatAttempt)].join('\n\n');
}

export const JOB_COLUMNS: readonly TableColumn<JobStatus>[] = [
  { title: 'ID', value: ({ id }) => id },
  { title: 'STATE', value: ({ state }) => state },
  { title: 'AT', value: ({ atMs }) => formatTime(atMs) },
  { title: 'FAILURES', value: ({ failedAttempts }) => String(failedAttempts), align: 'right' },
  { title: 'WORKER', value: ({ worker }) => worker ?? '-' },
  { title: 'WAITS BECAUSE', value: ({ waitReason }) => orDash(waitReason, formatWait) },
  { title: 'LAST ERROR', value: ({ error }) => orDash(error, formatError) },
];

export const CHILD_COLUMNS: readonly TableColumn<JobStatus>[] = [
  { title: 'METHOD', value: ({ method }) => method },
  ...JOB_COLUMNS,
];

export function formatWait(reason: JobWaitReason): string {
  const until = reason.untilMs === undefined ? '' : `, until ${formatTime(reason.untilMs)}`;
  return `${describeWait(reason)}, waiting since ${formatTime(reason.sinceMs)}${until}`;
}

function formatAttempt({ startedAtMs, endedAtMs, worker, outcome, error }: JobAttempt): string {
  // After a change of leader, the two times come from different clocks.
  const duration = formatDuration(Math.max(0, endedAtMs - startedAtMs));
  const lines = [`attempt at ${formatTime(startedAtMs)} on ${worker}: ${outcome} after ${duration}`];
  if (error !== undefined) lines.push(`  ${formatError(error)}`);
  // Indented, so that no line of an exception's message can pass for a field or an attempt.
  for (const line of error?.stack?.split('\n') ?? []) lines.push(`    ${line}`);
  return lines.map(escapeText).join('\n');
}

function formatError({ code, cause, message }: NonNullable<JobAttempt['error']>): string {
  return `${code}: ${cause ?? message}`;
}
