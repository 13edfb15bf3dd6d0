/**
 * What a client that may call a method may see of its jobs, and do with them. A job gives no client what its direct call
 * would be refused, so the permissions that the handler has checked also protect the job. If the handler has looked at its
 * caller, the job is personal: it belongs to that caller alone.
 */
import { isPublicReason, loggedFailureOf, RpcError, Tally } from '../../base/index.js';
import { type CallPeer, type Headers, mayNameCaller, USER_HEADER } from '../../rpc/index.js';
import {
  type CallerReads,
  DENIAL,
  includesHeader,
  isPersonal,
  wasDenied,
  withReads,
} from '../protocol/caller-reads.js';
import { type AskedWith, idConflict, type JobRef, type StampedRef, toSubmitter } from '../protocol/messages.js';
import { ADMINISTER, PERSONAL_JOB, UNLISTED_PERMISSIONS } from '../protocol/permissions.js';
import { type JobAttempt, type JobError, type JobState, type JobStatus, withoutInput } from '../protocol/status.js';
import type { JobCounts } from './job-counts.js';
import { type JobRecord, nameOf, submitterOf } from './record.js';

type ProtectedJob = Pick<JobRecord, 'submitter' | 'permissions' | 'reads'>;

/** Whether the peer has submitted the job, or is an administrator. */
export function mayInvestigate(record: ProtectedJob, peer: CallPeer): boolean {
  return submitterOf(record) === nameOf(peer) || peer.may(ADMINISTER);
}

/** A filter may name a tenant or its machines. So a backlog shows it only to those who see it in one of its jobs. */
export function maySeeFilter(waiting: JobCounts | undefined, filter: string, peer: CallPeer): boolean {
  return waiting?.has(filter, nameOf(peer)) === true || peer.may(ADMINISTER);
}

/** All workers count as one, because any of them may run the next call or attempt of the handler that has submitted the job. */
function hasAskedFor(record: ProtectedJob, peer: CallPeer): boolean {
  return submitterOf(record) === nameOf(peer) || (record.submitter[0] === 'worker' && peer.role === 'worker');
}

/**
 * A permission that the job requires, and that the peer lacks.
 *
 * @param root of a child, whose submitter has asked for the whole family
 */
export function missingPermission(record: ProtectedJob, peer: CallPeer, root = record): string | undefined {
  const { permissions = [], reads } = record;
  if (peer.may(ADMINISTER)) return undefined;
  if (isPersonal(reads) && !hasAskedFor(record, peer) && !hasAskedFor(root, peer)) return ADMINISTER;
  if (permissions.includes(UNLISTED_PERMISSIONS)) return mayInvestigate(record, peer) ? undefined : ADMINISTER;
  return permissions.find((permission) => !peer.may(permission));
}

/** Like `peer.demand`, but does not advise making another tenant an administrator. @throws RpcError `FORBIDDEN` */
export function demandForJob(peer: CallPeer, missing: string | undefined): void {
  if (missing === ADMINISTER) {
    const problem = `${peer.role} ${peer.id} has not submitted it, and has no right "${ADMINISTER}"`;
    throw RpcError.of('FORBIDDEN', `${PERSONAL_JOB}: ${problem}`, { details: { right: ADMINISTER } });
  }
  if (missing !== undefined) peer.demand(missing);
}

/** The headers in which a submit differs from the job with its id, or `undefined` if there are none. */
export function otherHeaders({ headers }: Pick<JobRecord, 'headers'>, own: Headers | undefined): AskedWith | undefined {
  const names = Object.keys({ ...headers, ...own }).filter(
    (name) => mayNameCaller(name) && headers?.[name] !== own?.[name],
  );
  return names.length === 0 ? undefined : Object.fromEntries(names.map((name) => [name, null]));
}

/**
 * Separates the users of one client, such as a gateway. That client is trusted to say for whom it asks, as it is in a direct call.
 * A job without the header was submitted for no particular user, so only a submit that differs from it is excluded.
 */
export function isForOtherUser(
  { headers, reads }: Pick<JobRecord, 'headers' | 'reads'>,
  askedWith: AskedWith | undefined,
): boolean {
  if (reads === undefined || askedWith === undefined) return false;
  return Object.entries(askedWith).some(([name, value]) => {
    const differs = value === null || value !== (headers?.[name] ?? value);
    return differs && mayNameCaller(name) && includesHeader(reads, name);
  });
}

/** @throws RpcError `JOB_ID_CONFLICT` if the job's result is not the one that the request's caller would get */
export function checkCaller(ref: StampedRef, record: JobRecord, peer: CallPeer): void {
  // Only the handle from a submit has a stamp. A client that asks for the job by its id wants the submitter's result.
  if (ref.stamp !== undefined && wasDenied(record.reads) && !hasAskedFor(record, peer))
    throw idConflict(ref, 'another caller, on whom its result depends');
  if (!isForOtherUser(record, ref.askedWith)) return;
  const problem = `the job ${JSON.stringify(ref.id)} of ${ref.method} has other values in headers that its handler reads`;
  throw RpcError.of('JOB_ID_CONFLICT', `${problem}: put the user or tenant into the id`, { details: { id: ref.id } });
}

/** Whether a job is known to depend on a caller other than that of a submit with its id. */
export function isForAnother(record: JobRecord, peer: CallPeer, askedWith: AskedWith | undefined): boolean {
  const dependsOnClient = isPersonal(record.reads) || wasDenied(record.reads);
  return (dependsOnClient && !hasAskedFor(record, peer)) || isForOtherUser(record, askedWith);
}

/** The changes that start an ended job again. Another client's request must not borrow the submitter's permissions. */
export function restartedBy(peer: CallPeer, record: JobRecord, atMs: number, isByParent = false): Partial<JobRecord> {
  const restart = { atMs, isByParent, by: mayInvestigate(record, peer) ? undefined : toSubmitter(peer) };
  return { state: 'waiting', atMs, failures: 0, losses: 0, workerLosses: 0, trial: undefined, restart };
}

/** The status for a request that names the job, and whose peer may read it. */
export function statusFor(peer: CallPeer, job: IndexedJob, record: JobRecord): JobStatus {
  const error = errorFor(peer, record, undefined);
  return statusOf(peer, job, record, error === undefined || mayInvestigate(record, peer) ? error : withoutInput(error));
}

/**
 * The status for a list. It omits the error's details, which may be large.
 *
 * @param missing a permission that the peer lacks for reading the job
 * @param quotesInput whether it includes the reason for which a schema has rejected the input
 */
export function summaryFor(
  peer: CallPeer,
  job: IndexedJob,
  record: JobRecord,
  missing: string | undefined,
  quotesInput: boolean,
): JobStatus {
  const error = errorFor(peer, record, missing);
  return statusOf(peer, job, record, error && { ...(quotesInput ? error : withoutInput(error)), details: undefined });
}

export function attemptsFor(peer: CallPeer, record: JobRecord): JobAttempt[] | undefined {
  if (!mayInvestigate(record, peer)) return undefined;
  return record.attempts.map(({ startedAtMs, endedAtMs, worker, outcome, error }) => {
    const publicError = error && {
      code: error.code,
      reason: error.reason,
      message: error.message,
      ...loggedFailureOf(error),
    };
    return { startedAtMs, endedAtMs, worker, outcome, error: peer.may(ADMINISTER) ? error : publicError };
  });
}

/**
 * Predicts what the handler of a method will check for a job that has not run yet: the permissions that it has checked for
 * every kept success of the same submitter, and whatever it has read about the caller of any job.
 */
export class UsualPermissions {
  private readonly successes = new Tally();
  /** By submitter: the number of its successes with each permission. */
  private readonly checks = new Map<string, Tally>();
  private reads: CallerReads;

  noteReads({ reads }: JobRecord): void {
    // A denial concerns only the submitter of its own job.
    this.reads = withReads(
      this.reads,
      reads?.filter((name) => name !== DENIAL),
    );
  }

  /** What the handler has read about the job's caller, or may still read. */
  readsOf({ reads }: ProtectedJob, state: JobState): CallerReads {
    return state === 'succeeded' ? reads : withReads(this.reads, reads);
  }

  /** Counts a succeeded job that is added (1) or removed (-1). */
  count(record: JobRecord, by: 1 | -1): void {
    const submitter = submitterOf(record);
    this.successes.add(submitter, by);
    if (record.permissions !== undefined) {
      const checks = this.checks.getOrInsertComputed(submitter, () => new Tally());
      for (const permission of record.permissions) checks.add(permission, by);
    }
    if (by === -1 && this.successes.of(submitter) === 0) this.checks.delete(submitter);
  }

  /** Like {@link missingPermission}, for a peer that wants to change the job. */
  missingForChange(
    record: ProtectedJob & Pick<JobRecord, 'state'>,
    peer: CallPeer,
    root?: ProtectedJob,
  ): string | undefined {
    if (mayInvestigate(record, peer)) return undefined;
    const permissions = record.permissions ?? this.of(submitterOf(record));
    return missingPermission({ ...record, permissions, reads: this.readsOf(record, record.state) }, peer, root);
  }

  private of(submitter: string): string[] {
    const successes = this.successes.of(submitter);
    const usual: string[] = [];
    for (const [permission, count] of this.checks.get(submitter)?.entries() ?? []) {
      if (count === successes) usual.push(permission);
    }
    return usual;
  }
}

/** The state is that of the index, which is ahead of the record when a delayed job becomes due. */
interface IndexedJob extends JobRef {
  readonly state: JobState;
}

function errorFor(peer: CallPeer, record: JobRecord, missing: string | undefined): JobError | undefined {
  // The error that a handler throws deliberately is stored without a cause.
  const error = record.error?.cause === undefined ? record.error : asInternal(record.error);
  if (error === undefined || peer.may(ADMINISTER)) return error;
  if (missing === undefined) return error.cause === undefined ? error : { ...error, cause: undefined };
  const { code, reason, maybeExecuted } = error;
  return asInternal({ code, reason, message: `reading this error needs the permission ${missing}`, maybeExecuted });
}

function asInternal(error: JobError): JobError {
  return isPublicReason(error.reason) ? { ...error, isInternal: true } : error;
}

function statusOf(
  peer: CallPeer,
  { method, id, state }: IndexedJob,
  record: JobRecord,
  error: JobError | undefined,
): JobStatus {
  const { sequence, submittedAtMs, atMs, policy, parent } = record;
  let status: JobStatus = {
    method,
    id,
    sequence,
    state,
    fairnessKey: policy.fairnessKey,
    priority: policy.priority ?? 'normal',
    submitter: submitterOf(record),
    user: record.headers?.[USER_HEADER],
    submittedAtMs,
    atMs,
    failedAttempts: record.failures,
    worker: state === 'running' ? record.claim?.worker : undefined,
    error,
  };
  if (policy.filter && mayInvestigate(record, peer)) status = { ...status, filter: policy.filter };
  return parent === undefined ? status : { ...status, parent: { method: parent.method, id: parent.id } };
}
