/**
 * A job record is a message with an array. Each format appends its number and further fields to those of the previous one.
 * A reader ignores the fields that it does not know, so it can still lead during a rolling upgrade or after a rollback. A format
 * that it must not read has to raise the first of these numbers instead.
 */
import { unsupportedFormat } from '../../base/index.js';
import type { Headers } from '../../rpc/index.js';
import { fromBytes, type JobPolicy, type Submitter, toBytes } from '../protocol/messages.js';
import { ATTEMPT_OUTCOMES, JOB_STATES, type JobAttempt, type JobError, type JobState } from '../protocol/status.js';
import type { JobRecord, Sharing, StoredAttempt, StoredClaim, StoredParent, StoredRestart } from './record.js';

export const RECORD_FORMAT = 6;

export function encodeRecord(record: JobRecord): Uint8Array {
  const fields: RecordFields = [
    JOB_STATES.indexOf(record.state),
    record.sequence,
    record.submittedAtMs,
    record.atMs,
    record.submitter,
    record.policy,
    record.message,
    record.failures,
    record.losses,
    record.headers ?? null,
    record.claim === undefined ? null : encodeClaim(record.claim),
    record.error ?? null,
    2,
    record.attempts.length === 0 ? null : record.attempts.map(encodeAttempt),
    null,
    record.requestId ?? null,
    record.transactionDigest ?? null,
    record.parent ?? null,
    record.restart ?? null,
    record.isUnbatched || null,
    record.isOverQuota || null,
    record.workerLosses === record.losses ? null : record.workerLosses,
  ];
  appendLaterFormats(fields, record);
  // Most jobs have the defaults in the last fields.
  while (fields.at(-1) === null) fields.pop();
  return toBytes(fields, 'job');
}

/** Appends the formats up to the last one whose fields the record uses. */
function appendLaterFormats(fields: RecordFields, record: JobRecord): void {
  const { inputDigest, formerParent, trial, batchSizeMax, progress, sharing } = record;
  const hasStarted = record.claim !== undefined || record.attempts.length > 0;
  // A leader that does not know format 6 opens a job to all callers, unless its handler has read who they are.
  const reads = sharing === 'never' || (sharing === 'undeclared' && hasStarted) ? READS_OF_CALLER : undefined;
  const usesFormat6 = sharing === 'declared' || (sharing === 'undeclared' && hasStarted);
  const usesFormat5 = usesFormat6 || progress !== undefined;
  if (usesFormat5 || (inputDigest ?? formerParent ?? trial ?? batchSizeMax ?? reads) !== undefined) {
    fields.push(3, inputDigest ?? null, formerParent ?? null, trial ?? null, batchSizeMax ?? null);
  }
  if (usesFormat5 || reads !== undefined) fields.push(4, reads ?? null);
  if (usesFormat5) fields.push(5, progress ?? null);
  if (usesFormat6) fields.push(RECORD_FORMAT, sharing === 'declared');
}

const READS_OF_CALLER = [':identity', ':headers'];

/** @throws FlotillaError `FORMAT_UNSUPPORTED` */
export function decodeRecord(bytes: Uint8Array): JobRecord {
  const [
    state,
    sequence,
    submittedAtMs,
    atMs,
    submitter,
    policy,
    message,
    failures,
    losses,
    headers,
    claim,
    error,
    format = 1,
    attempts,
    permissions,
    requestId,
    transactionDigest,
    parent,
    restart,
    isUnbatched,
    isOverQuota,
    workerLosses,
    _format3,
    inputDigest,
    formerParent,
    trial,
    batchSizeMax,
    _format4,
    reads,
    _format5,
    progress,
    _format6,
    isShared,
  ] = fromBytes(bytes) as RecordFields;
  if (format > RECORD_FORMAT) throw unsupportedFormat('a job record', format, RECORD_FORMAT);
  return {
    state: JOB_STATES[state] as JobState,
    sequence,
    submittedAtMs,
    atMs,
    submitter,
    headers: headers ?? undefined,
    policy,
    message,
    failures,
    losses,
    workerLosses: workerLosses ?? losses,
    trial: trial ?? undefined,
    claim: claim === null ? undefined : decodeClaim(claim),
    error: error ?? undefined,
    attempts: attempts?.map(decodeAttempt) ?? [],
    sharing: decodeSharing(isShared, permissions ?? reads),
    progress: progress ?? undefined,
    requestId: requestId ?? undefined,
    transactionDigest: transactionDigest ?? undefined,
    parent: parent ?? undefined,
    formerParent: formerParent ?? undefined,
    inputDigest: inputDigest ?? undefined,
    restart: restart ?? undefined,
    isUnbatched: isUnbatched ?? false,
    batchSizeMax: batchSizeMax ?? undefined,
    isOverQuota: isOverQuota ?? false,
  };
}

/**
 * @param dependsOn the permissions that a handler has checked, or what it has read about its caller, as the writers of formats 2
 *   to 5 recorded them. Such a job's outcome depends on that caller, whatever its method declares later.
 */
function decodeSharing(isShared: boolean | undefined, dependsOn: readonly string[] | null | undefined): Sharing {
  if (isShared !== undefined) return isShared ? 'declared' : 'undeclared';
  return Array.isArray(dependsOn) ? 'never' : 'undeclared';
}

function encodeClaim({ token, link, worker, isIdempotent }: StoredClaim): ClaimFields {
  return [token, link, worker, isIdempotent];
}

function decodeClaim([token, link, worker, isIdempotent]: ClaimFields): StoredClaim {
  return { token, link, worker, isIdempotent };
}

function encodeAttempt({ startedAtMs, endedAtMs, worker, outcome, isIdempotent, error }: StoredAttempt): AttemptFields {
  return [startedAtMs, endedAtMs - startedAtMs, worker, ATTEMPT_OUTCOMES.indexOf(outcome), isIdempotent, error ?? null];
}

function decodeAttempt([startedAtMs, durationMs, worker, outcome, isIdempotent, error]: AttemptFields): StoredAttempt {
  return {
    startedAtMs,
    endedAtMs: startedAtMs + durationMs,
    worker,
    outcome: ATTEMPT_OUTCOMES[outcome] as JobAttempt['outcome'],
    isIdempotent,
    error: error ?? undefined,
  };
}

type RecordFields = [
  state: number,
  sequence: number,
  submittedAtMs: number,
  atMs: number,
  submitter: Submitter,
  policy: JobPolicy,
  message: Uint8Array | number,
  failures: number,
  losses: number,
  headers: Headers | null,
  claim: ClaimFields | null,
  error: JobError | null,
  // Format 1 ends here.
  format?: number,
  attempts?: readonly AttemptFields[] | null,
  permissions?: readonly string[] | null,
  requestId?: number | null,
  transactionDigest?: number | null,
  parent?: StoredParent | null,
  restart?: StoredRestart | null,
  isUnbatched?: true | null,
  isOverQuota?: true | null,
  workerLosses?: number | null,
  // Format 2 ends here.
  format3?: number,
  inputDigest?: string | null,
  formerParent?: StoredParent | null,
  trial?: JobRecord['trial'] | null,
  batchSizeMax?: number | null,
  // Format 3 ends here.
  format4?: number,
  reads?: readonly string[] | null,
  // Format 4 ends here.
  format5?: number,
  progress?: Uint8Array | null,
  // Format 5 ends here.
  format6?: number,
  isShared?: boolean,
];

type ClaimFields = readonly [token: string, link: string, worker: string, isIdempotent: boolean];

type AttemptFields = readonly [
  startedAtMs: number,
  durationMs: number,
  worker: string,
  outcome: number,
  isIdempotent: boolean,
  error: JobAttempt['error'] | null,
];
