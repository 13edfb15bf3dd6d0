/**
 * The stored form of jobs, under reserved keys:
 *
 * - `jobs/leader`: the format of the keys. Each leader rewrites it, and its other writes compare its revision.
 * - `jobs/methods/METHOD`: the settings that differ from the defaults, as a message.
 * - `jobs/j/METHOD/ID`: a {@link JobRecord}; see `record-codec.ts`.
 * - `jobs/i/METHOD/ID`: a large input, so that it is not rewritten with each change of state.
 * - `jobs/s/METHOD/ID`: a record with the claim of a cancelled job, until its worker has stopped the attempt.
 * - `jobs/h/METHOD/STAMP/SHARER`: a further parent of a job; see `family-store.ts`.
 * - `jobs/p/METHOD/STAMP`: a deleted parent whose children are still kept.
 * - `jobs-restored`: when this cluster took over jobs from a backup, as decimal text, or 0. Backups omit it and a recovery
 *   deletes it, which is how the first leader of the new cluster recognizes either.
 */
import type { PeerIdentity } from '../../base/index.js';
import { JOB_KEYS, keyOfText } from '../../metadata/index.js';
import { type CallPeer, type Headers, USER_HEADER } from '../../rpc/index.js';
import { type JobPolicy, type JobRef, type Submitter, toSubmitter } from '../protocol/messages.js';
import { ADMINISTER } from '../protocol/permissions.js';
import type { JobAttempt, JobError, JobState } from '../protocol/status.js';

export interface JobRecord {
  /** A `delayed` job stays so in the store when it becomes due. */
  state: JobState;
  readonly sequence: number;
  readonly submittedAtMs: number;
  /** See `JobStatus.atMs`. */
  atMs: number;
  readonly submitter: Submitter;
  readonly headers: Headers | undefined;
  readonly policy: JobPolicy;
  /** A small input, or the size of a large one. A succeeded job has its result here instead. */
  message: Uint8Array | number;
  failures: number;
  /** The attempts whose worker or actor was lost. */
  losses: number;
  /** Those of them whose worker was lost. */
  workerLosses: number;
  /** Set while it is suspected of crashing workers, and when another suspect has taken the blame. */
  trial?: Trial | 'cleared' | undefined;
  /** The last claim. A waiting job that has one is the first of its key. */
  claim: StoredClaim | undefined;
  error: JobError | undefined;
  /** The last attempts that have ended, oldest first. */
  attempts: readonly StoredAttempt[];
  readonly sharing: Sharing;
  /** The latest stored message of its stream, for the next attempt. */
  progress?: Uint8Array | undefined;
  /** See `SubmitRequest.requestId`. */
  readonly requestId: number | undefined;
  /** Identifies the transaction that was committed with the job. */
  readonly transactionDigest: number | undefined;
  parent: StoredParent | undefined;
  /** Replaces `parent` when a client retries the child of a cancelled parent, which then no longer cancels it. */
  formerParent: StoredParent | undefined;
  /** Set when the job has succeeded; see `input-digest.ts`. */
  inputDigest: string | undefined;
  restart: StoredRestart | undefined;
  /** Whether it has failed together with a batch, and is no longer batched. */
  isUnbatched: boolean;
  /** Until then, half the size of the last batch that has failed with it. */
  batchSizeMax?: number | undefined;
  /** Whether its result was stored although its submitter had no space left. */
  isOverQuota: boolean;
}

/** Whether a job's method was `shared` at its submit. No declaration opens a job with `never`; see `record-codec.ts`. */
export type Sharing = 'declared' | 'undeclared' | 'never';

/** How a suspect runs next; see `suspects.ts`. */
export interface Trial {
  /** Maximum number of suspects that start together on one worker. */
  readonly groupSize: number;
  /** The suspect is cleared when it has run for this long. */
  readonly durationMs: number;
}

export interface StoredClaim {
  readonly token: string;
  /** The id of the worker's certificate, a space, and its instance. */
  readonly link: string;
  readonly worker: string;
  /** According to that worker's definition of the method. */
  readonly isIdempotent: boolean;
}

export interface StoredAttempt extends JobAttempt {
  readonly isIdempotent: boolean;
}

/** The parent of a job, as it was when it last started that job. */
export interface StoredParent extends JobRef {
  /** The number of the child's ancestors. */
  readonly depth: number;
  /** When a client last asked for this work again, by retrying any ancestor. Otherwise no later than the root's submit. */
  readonly requestedAtMs: number;
  /** When the parent was submitted or last restarted, and its failures since. */
  readonly sinceMs: number;
  readonly failures: number;
  /** Which submission of the parent it was; see {@link stampOf}. The writers of job record 2 set neither this nor the next fields. */
  readonly stamp?: string | undefined;
  /** Set if the job was submitted without a parent. */
  readonly isAdopted?: boolean | undefined;
  /** That of the family's root. */
  readonly account?: Account | undefined;
}

/** Who owns a job, and whose share of the quota it uses: an identity as `ROLE:ID`, and the user if that is a gateway. */
export type Account = readonly [owner: string, user?: string];

/** A job, as distinct from earlier and later ones with its id. */
export interface Submission extends JobRef {
  readonly sequence: number;
  readonly submittedAtMs: number;
}

/** The last time that a job was started again after an outcome. */
export interface StoredRestart {
  readonly atMs: number;
  /** Set if its parent has restarted it, instead of a client with `retry()`. */
  readonly isByParent?: boolean | undefined;
  /** Who asked for it, unless that was the submitter or an administrator. */
  readonly by?: Submitter | undefined;
}

export const JOBS_FORMAT = 1;
export const SETTINGS_PREFIX = `${JOB_KEYS.from}methods/`;
export const RECORD_PREFIX = `${JOB_KEYS.from}j/`;
export const STOPPING_PREFIX = `${JOB_KEYS.from}s/`;
export const SHARE_PREFIX = `${JOB_KEYS.from}h/`;
export const DELETED_PARENT_PREFIX = `${JOB_KEYS.from}p/`;
/** Larger inputs have their own key. */
export const INLINE_BYTES_MAX = 512;

export function recordKey({ method, id }: JobRef): string {
  return `${RECORD_PREFIX}${method}/${keyOfText(id)}`;
}

export function inputKey({ method, id }: JobRef): string {
  return `${JOB_KEYS.from}i/${method}/${keyOfText(id)}`;
}

export function stoppingKey({ method, id }: JobRef): string {
  return `${STOPPING_PREFIX}${method}/${keyOfText(id)}`;
}

export function refOf(key: string, prefix: string): JobRef {
  const slash = key.indexOf('/', prefix.length);
  return { method: key.slice(prefix.length, slash), id: Buffer.from(key.slice(slash + 1), 'latin1').toString() };
}

/** What a job uses of the quota, including an allowance for the indexes. */
export function sizeOf({ method, id }: JobRef, { message, policy }: JobRecord, encoded: Uint8Array): number {
  const indexBytes = policy.fairnessKey === undefined ? 128 : 512;
  return indexBytes + method.length + id.length + encoded.length + (typeof message === 'number' ? message : 0);
}

/** Identifies a submission within its method. The sequence is not enough, because that of a deleted job may be used again. */
export function stampOf({ sequence, submittedAtMs }: Pick<Submission, 'sequence' | 'submittedAtMs'>): string {
  return `${submittedAtMs}.${sequence}`;
}

/** The parent to whose family a job belongs. */
export function linkOf({ parent, formerParent }: Pick<JobRecord, 'parent' | 'formerParent'>): StoredParent | undefined {
  return parent ?? formerParent;
}

/** The account of the job's root. */
export function accountOf(record: Pick<JobRecord, 'submitter' | 'headers' | 'parent' | 'formerParent'>): Account {
  return linkOf(record)?.account ?? ownAccountOf(record);
}

/** The account of the job's own submitter. */
export function ownAccountOf(record: Pick<JobRecord, 'submitter' | 'headers'>): Account {
  const user = record.headers?.[USER_HEADER];
  return user === undefined ? [submitterOf(record)] : [submitterOf(record), user];
}

/** The identity of {@link accountOf}. */
export function ownerOf(record: JobRecord): string {
  return linkOf(record)?.account?.[0] ?? submitterOf(record);
}

/** The changes that start an ended job again. Another client's request must not borrow the submitter's permissions. */
export function restartedBy(peer: CallPeer, record: JobRecord, atMs: number, isByParent = false): Partial<JobRecord> {
  const hasAllPermissions = submitterOf(record) === nameOf(peer) || peer.may(ADMINISTER);
  const restart = { atMs, isByParent, by: hasAllPermissions ? undefined : toSubmitter(peer) };
  return { state: 'waiting', atMs, failures: 0, losses: 0, workerLosses: 0, trial: undefined, restart };
}

export function isSafeToRepeat({ state, attempts }: JobRecord): boolean {
  // Job record 1 has no history of attempts, and neither has a job that has run after its backup.
  if (attempts.length === 0) return state !== 'succeeded' && state !== 'failed' && state !== 'interrupted';
  return attempts.every(({ isIdempotent, outcome }) => isIdempotent || outcome === 'rejected');
}

/** The number of a job's ancestors. */
export function depthOf({ parent }: JobRecord): number {
  return parent?.depth ?? 0;
}

/** `ROLE:ID`. It is the key of several maps, so consecutive jobs reuse one string, whose hash is computed only once. */
export function submitterOf({ submitter: [role, id] }: Pick<JobRecord, 'submitter'>): string {
  if (lastSubmitter?.id !== id || lastSubmitter.role !== role) lastSubmitter = { role, id, name: `${role}:${id}` };
  return lastSubmitter.name;
}

let lastSubmitter: { readonly role: string; readonly id: string; readonly name: string } | undefined;

/** The same form as {@link submitterOf}. */
export function nameOf({ role, id }: PeerIdentity): string {
  return `${role}:${id}`;
}
