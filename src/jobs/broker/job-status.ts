/** What a requester that may use a job sees of it. */
import { isPublicReason, loggedFailureOf } from '../../base/index.js';
import type { CallPeer } from '../../rpc/index.js';
import { ADMINISTER } from '../protocol/permissions.js';
import { type JobAttempt, type JobError, type JobStatus, withoutInput } from '../protocol/status.js';
import { isSameIdentity, mayInvestigate, type Requester } from './job-access.js';
import type { JobEntry } from './job-queue.js';
import { type JobRecord, nameOf, submitterOf } from './record.js';

/** The status for a request that names the job. */
export function statusFor(requester: Requester, job: JobEntry, record: JobRecord): JobStatus {
  const error = errorFor(requester.peer, job, record);
  return statusOf(requester, job, record, error && (mayInvestigate(job, requester) ? error : withoutInput(error)));
}

/**
 * The status for a list. It omits the error's details, which may be large.
 *
 * @param quotesOwnInput whether the submitter gets the reason for which a schema has rejected the input
 */
export function summaryFor(requester: Requester, job: JobEntry, record: JobRecord, quotesOwnInput = false): JobStatus {
  const error = errorFor(requester.peer, job, record);
  const isOwn = isSameIdentity(submitterOf(record), nameOf(requester.peer)) && mayInvestigate(job, requester);
  const shown = error && { ...(quotesOwnInput && isOwn ? error : withoutInput(error)), details: undefined };
  return statusOf(requester, job, record, shown);
}

export function attemptsFor(requester: Requester, job: JobEntry, record: JobRecord): JobAttempt[] | undefined {
  if (!mayInvestigate(job, requester)) return undefined;
  return record.attempts.map(({ startedAtMs, endedAtMs, worker, outcome, error }) => {
    const publicError = error && {
      code: error.code,
      reason: error.reason,
      message: error.message,
      ...loggedFailureOf(error),
    };
    return { startedAtMs, endedAtMs, worker, outcome, error: requester.peer.may(ADMINISTER) ? error : publicError };
  });
}

function errorFor(peer: CallPeer, { method }: JobEntry, record: JobRecord): JobError | undefined {
  // The error that a handler throws deliberately is stored without a cause.
  const error = record.error?.cause === undefined ? record.error : asInternal(record.error);
  if (error === undefined || peer.may(ADMINISTER)) return error;
  // A parent's children may have methods that the peer cannot call.
  if (peer.may(`call:${method}`)) return error.cause === undefined ? error : { ...error, cause: undefined };
  const { code, reason, maybeExecuted } = error;
  return asInternal({ code, reason, message: `reading this error needs the permission call:${method}`, maybeExecuted });
}

function asInternal(error: JobError): JobError {
  return isPublicReason(error.reason) ? { ...error, isInternal: true } : error;
}

/** The state is that of the index, which is ahead of the record when a delayed job becomes due. */
function statusOf(requester: Requester, job: JobEntry, record: JobRecord, error: JobError | undefined): JobStatus {
  const { method, id, state } = job;
  const [submitter, user] = job.submitter;
  const { sequence, submittedAtMs, atMs, policy, parent } = record;
  let status: JobStatus = {
    method,
    id,
    sequence,
    state,
    fairnessKey: policy.fairnessKey,
    priority: policy.priority ?? 'normal',
    submitter,
    user,
    submittedAtMs,
    atMs,
    failedAttempts: record.failures,
    worker: state === 'running' ? record.claim?.worker : undefined,
    error,
  };
  if (policy.filter && mayInvestigate(job, requester)) status = { ...status, filter: policy.filter };
  return parent === undefined ? status : { ...status, parent: { method: parent.method, id: parent.id } };
}
