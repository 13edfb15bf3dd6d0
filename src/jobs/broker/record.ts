/**
 * The stored form of jobs, under reserved keys:
 *
 * - `jobs/leader`: the format. Each leader rewrites it, and its other writes compare its revision.
 * - `jobs/methods/METHOD`: the settings that differ from the defaults, as a message.
 * - `jobs/j/METHOD/ID`: a {@link JobRecord}, as a message with an array.
 * - `jobs/i/METHOD/ID`: a large input, so that it is not rewritten with each change of state.
 * - `jobs-restored`: when this cluster took over jobs from a backup, as decimal text, or 0. Backups omit it, which is how
 *   the first leader after a restore recognizes one.
 */
import { JOB_KEYS, keyOfText } from '../../metadata/index.js';
import { type Headers, USER_HEADER } from '../../rpc/index.js';
import { fromBytes, type JobPolicy, type JobRef, type Submitter, toBytes } from '../protocol/messages.js';
import { JOB_STATES, type JobError, type JobState, type JobStatus } from '../protocol/status.js';

export interface JobRecord {
  /** A `delayed` job stays so in the store when it becomes due. */
  state: JobState;
  readonly sequence: number;
  readonly submittedAtMs: number;
  /** See {@link JobStatus.atMs}. */
  atMs: number;
  readonly submitter: Submitter;
  readonly headers: Headers | undefined;
  readonly policy: JobPolicy;
  /** A small input, or the size of a large one. A succeeded job has its result here instead. */
  message: Uint8Array | number;
  failures: number;
  /** The attempts whose worker was lost. */
  losses: number;
  /** The last claim. A waiting job that has one is the first of its key. */
  claim: StoredClaim | undefined;
  error: JobError | undefined;
}

/** `link` is the id of the worker's certificate, a space, and its instance. */
export type StoredClaim = readonly [token: string, link: string, worker: string, isIdempotent: boolean];

export const JOBS_FORMAT = 1;
export const RESTORED_KEY = `${JOB_KEYS.from.slice(0, -1)}-restored`;
export const SETTINGS_PREFIX = `${JOB_KEYS.from}methods/`;
export const RECORD_PREFIX = `${JOB_KEYS.from}j/`;
/** Larger inputs have their own key. */
export const INLINE_BYTES_MAX = 512;

export function recordKey({ method, id }: JobRef): string {
  return `${RECORD_PREFIX}${method}/${keyOfText(id)}`;
}

export function inputKey({ method, id }: JobRef): string {
  return `${JOB_KEYS.from}i/${method}/${keyOfText(id)}`;
}

export function refOf(key: string): JobRef {
  const slash = key.indexOf('/', RECORD_PREFIX.length);
  return { method: key.slice(RECORD_PREFIX.length, slash), id: Buffer.from(key.slice(slash + 1), 'latin1').toString() };
}

export function encodeRecord(record: JobRecord): Uint8Array {
  const { state, sequence, submittedAtMs, atMs, submitter, headers, policy, message, failures, losses, claim, error } =
    record;
  const fixed = [
    JOB_STATES.indexOf(state),
    sequence,
    submittedAtMs,
    atMs,
    submitter,
    policy,
    message,
    failures,
    losses,
  ];
  return toBytes([...fixed, headers ?? null, claim ?? null, error ?? null], 'job');
}

export function decodeRecord(bytes: Uint8Array): JobRecord {
  const [state, sequence, submittedAtMs, atMs, submitter, policy, message, failures, losses, headers, claim, error] =
    fromBytes(bytes) as unknown[];
  return {
    state: JOB_STATES[state as number],
    sequence,
    submittedAtMs,
    atMs,
    submitter,
    headers: headers ?? undefined,
    policy,
    message,
    failures,
    losses,
    claim: claim ?? undefined,
    error: error ?? undefined,
  } as JobRecord;
}

/** What a job uses of the quota, including an allowance for the indexes. */
export function sizeOf({ method, id }: JobRef, { message, policy }: JobRecord, encoded: Uint8Array): number {
  const indexBytes = policy.fairnessKey === undefined ? 128 : 512;
  return indexBytes + method.length + id.length + encoded.length + (typeof message === 'number' ? message : 0);
}

export function submitterOf({ submitter }: Pick<JobRecord, 'submitter'>): string {
  return `${submitter[0]}:${submitter[1]}`;
}

export function statusOf(
  { method, id, state }: JobRef & { readonly state: JobState },
  record: JobRecord,
  showsCause: boolean,
): JobStatus {
  const { sequence, submittedAtMs, atMs, policy, error } = record;
  return {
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
    worker: state === 'running' ? record.claim?.[2] : undefined,
    error: showsCause || error?.cause === undefined ? error : { ...error, cause: undefined },
  };
}
