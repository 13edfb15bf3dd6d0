/** The messages of durable jobs. Inputs and results are encoded messages, which directors do not interpret. */
import { type NodeId, type PeerIdentity, RpcError } from '../../base/index.js';
import {
  DIALECT,
  decodeMessage,
  defineService,
  encodeMessage,
  type Headers,
  joinedMessage,
  type MethodDefinition,
  unary,
} from '../../rpc/index.js';
import type { JobAttempt, JobError, JobPriority, JobQueueStatus, JobSettings, JobState, JobStatus } from './status.js';

/** Every director serves it, and forwards to the leader. Each call may be retried. */
export const JobService = defineService('flotilla.jobs', {
  /** Returns the session that the client's writes have to name. */
  session: ofUsers<Sending, string>(),
  /** The headers of this call become those of the jobs. */
  submit: ofUsers<SubmitRequest | StagedSubmit, SubmitReply>({ requestId: 'given' }),
  /** Sends some jobs of a later submit. It stores nothing. */
  stage: ofUsers<StageRequest, object>({ requestId: 'generated' }),
  /** Replies when one of the jobs has ended or has other progress than `seen`, or after {@link HOLD_MS}. */
  wait: ofUsers<WaitRequest, readonly JobUpdate[]>({ isLongPoll: true }),
  get: ofUsers<GetRequest, JobUpdate>(),
  list: ofUsers<ListRequest, readonly JobStatus[]>(),
  children: ofUsers<ChildrenRequest, readonly JobStatus[]>(),
  change: ofUsers<ChangeRequest, JobUpdate>({ requestId: 'generated' }),
  configure: ofUsers<ConfigureRequest, JobSettings>({ requestId: 'generated' }),
  queues: ofUsers<object, readonly JobQueueStatus[]>(),
  take: ofWorkers<TakeRequest, TakeReply>({ isLongPoll: true }),
  report: ofWorkers<ReportRequest, ReportReply>(),
  /** Directors use these, so that the requests of clients cannot take the slots of those of workers. */
  forward: ofUsers<JobRequest, unknown>(),
  forwardWork: unary<JobRequest, unknown>(),
});

/** The leader calls it on workers for which it has jobs. */
export const JobWorkerService = defineService('flotilla.jobWorker', {
  /** The worker then calls `take` until it is told to sleep. */
  wake: unary<object, object>({ idempotent: true }),
  /** Whether the method's schema accepts an input that another worker has rejected. */
  accepts: unary<{ readonly method: string; readonly input: Uint8Array }, boolean>({ idempotent: true }),
});

type Policy = Pick<MethodDefinition<'unary'>, 'isLongPoll' | 'requestId'>;

function ofWorkers<In, Out>(policy?: Policy): MethodDefinition<'unary', In, Out> {
  return { kind: 'unary', isServedByDirectors: true, ...policy };
}

function ofUsers<In, Out>(policy?: Policy): MethodDefinition<'unary', In, Out> {
  return { ...ofWorkers<In, Out>(policy), forUsers: true };
}

export type JobOperation = Exclude<keyof typeof JobService.methods, 'forward' | 'forwardWork'>;

/** A call of {@link JobService} with its caller. */
export interface JobRequest {
  readonly operation: JobOperation;
  readonly input: unknown;
  readonly peer: PeerIdentity;
  readonly headers: Headers;
}

export interface JobRef {
  readonly method: string;
  readonly id: string;
}

export interface StampedRef extends JobRef {
  /** Limits the request to one submission with this id. Only the reply to a submit has it. */
  readonly stamp?: string | undefined;
  /** The headers of the request. The jobs of one `wait` have their own, because they may come from different handlers. */
  readonly askedWith?: Headers | undefined;
}

export interface RequestCopy {
  /** A random number that all copies share. It also keeps a repeated submit from being reported as its own duplicate. */
  readonly requestId?: number | undefined;
  /** Distinguishes the copies. The leader takes a request without it for the only copy. */
  readonly sending?: Sending | undefined;
}

export interface Sending {
  readonly session: string;
  /** Grows with each copy of any request of the client. */
  readonly number: number;
  /** If set, the client has given up all sendings with lower numbers, except these. */
  readonly awaited?: readonly number[] | undefined;
}

export interface SubmitRequest extends RequestCopy {
  readonly method: string;
  readonly jobs: readonly JobSubmission[];
  /** An encoded request with a transaction of the key-value store. */
  readonly transaction?: Uint8Array | undefined;
  readonly parent?: ParentRef | undefined;
  /** See `SubmitOptions`. */
  readonly matchBy?: 'input' | 'id' | undefined;
  /** The option `shared` in the submitter's definition of the method. It applies while no worker serves the method. */
  readonly isShared?: boolean | undefined;
}

/** A submit whose jobs have been staged. */
export type StagedSubmit = Omit<SubmitRequest, 'jobs'> & { readonly jobs: StagedRef };

export interface StagedRef {
  readonly upload: string;
  readonly parts: number;
}

export interface StageRequest extends RequestCopy {
  readonly method: string;
  /** A random id that the parts of one submit share. */
  readonly upload: string;
  /** Counts from 0. */
  readonly part: number;
  readonly jobs: readonly JobSubmission[];
}

/** For each job of the request. */
export interface SubmitReply {
  readonly areNew: readonly boolean[];
  readonly stamps: readonly string[];
}

/** The attempt that submits children. */
export interface ParentRef extends JobRef {
  readonly token: string;
}

export interface WaitRequest {
  readonly jobs: readonly (StampedRef & { readonly seen?: string | undefined })[];
  /** Asks for results without their status, which is usually much larger. */
  readonly isBrief?: boolean | undefined;
}

export interface GetRequest extends StampedRef {
  /** Also asks for the input. */
  readonly withInput?: boolean | undefined;
}

export interface ChangeRequest extends StampedRef, RequestCopy {
  readonly action: 'cancel' | 'retry' | 'remove';
  /** That of the status on which the caller has decided to retry. */
  readonly atMs?: number | undefined;
}

export interface ConfigureRequest extends RequestCopy {
  readonly method: string;
  readonly settings: Partial<JobSettings>;
}

/** How a job runs; see `JobOptions`. */
export interface JobPolicy {
  readonly fairnessKey?: string | undefined;
  /** Set for an actor's job: those with the same key run one at a time. */
  readonly isSerial?: boolean | undefined;
  readonly filter?: string | undefined;
  readonly priority?: JobPriority | undefined;
  readonly attempts?: number | undefined;
  readonly backoffMs?: number | undefined;
  readonly timeoutMs?: number | undefined;
  readonly leaseMs?: number | undefined;
}

export interface JobSubmission extends JobPolicy {
  readonly id: string;
  readonly input: Uint8Array;
  readonly delayMs?: number | undefined;
  readonly startAtMs?: number | undefined;
  /** From a client that knows only the method's name: the key that orders the job if the method is an actor's. */
  readonly actorKey?: string | undefined;
}

export interface ListRequest {
  readonly method: string;
  readonly state?: JobState | undefined;
  readonly fairnessKey?: string | undefined;
  readonly after?: number | undefined;
  readonly limit?: number | undefined;
}

export interface ChildrenRequest extends StampedRef {
  readonly state?: JobState | undefined;
  readonly after?: JobPosition | undefined;
  readonly limit?: number | undefined;
}

export type JobPosition = Pick<JobStatus, 'method' | 'sequence'>;

export interface JobUpdate {
  /** The position of the job in the request. */
  readonly at: number;
  /** Missing if there is no such job, and with a result for a request with `isBrief`. */
  readonly status?: JobStatus | undefined;
  /** The result, or else the latest message of a running stream, which `seen` identifies. */
  readonly output?: Uint8Array | undefined;
  readonly seen?: string | undefined;
  /** The permission that the caller of `wait` lacks for this job. */
  readonly lacks?: string | undefined;
  /** Only `get` returns these, to the submitter and to administrators. */
  readonly attempts?: readonly JobAttempt[] | undefined;
  readonly input?: Uint8Array | undefined;
}

/**
 * A worker's long poll for attempts, which also renews its claims. It has one in flight at a time, so an attempt that an
 * earlier reply contained and this request does not name has never arrived.
 */
export interface TakeRequest {
  readonly instance: string;
  /** From the last reply. The leader answers any other with only the right one. */
  readonly session: string;
  /** Increases with each request, so that the leader can ignore one that arrives late. */
  readonly sequence: number;
  /** The tokens of the running attempts, and of those that are stopping or whose report is not acknowledged. */
  readonly running: readonly string[];
  readonly ending: readonly string[];
  /** Whether the worker takes no new attempts, because it drains or is not ready. A later request may reverse it. */
  readonly isDraining: boolean;
  /** The message of the error, if the previous reply exceeded `rpc.messageBytesMax`. */
  readonly tooLarge?: string | undefined;
  /** Sent until a request of the session has been answered. */
  readonly offers?: readonly MethodOffer[] | undefined;
}

/** What a worker's definition of a method says about its jobs. */
export interface MethodOffer {
  readonly method: string;
  readonly slots: number;
  /** How many of the slots one batch has. */
  readonly batchSize?: number | undefined;
  readonly perKey?: number | undefined;
  readonly idempotent: boolean;
}

export interface TakeReply {
  readonly session: string;
  readonly start: readonly AttemptOrder[];
  /** Attempts that were cancelled or have lost their claim. */
  readonly stop: readonly string[];
  /** Those of `stop` that have lost their claim. */
  readonly lost?: readonly string[];
  /** The attempts whose job has children that have not ended. */
  readonly parents?: readonly string[];
  readonly sleep?: boolean;
}

export interface AttemptOrder extends JobRef {
  /** A worker of 0.8.0 derives the ids of unnamed children from it. Without it, a retried parent would run them twice. */
  readonly stamp: string;
  /** Identifies the claim. */
  readonly token: string;
  readonly attempt: number;
  readonly input: Uint8Array;
  readonly submitter: Submitter;
  readonly headers: Headers | undefined;
  readonly policy: JobPolicy;
  /** The latest stored message of an earlier attempt. */
  readonly progress?: Uint8Array;
  /** Another client that has restarted the job. The handler gets only the permissions that both have. */
  readonly restartedBy?: Submitter;
  /** Whether it may use the slot of a parent. */
  readonly isChild?: true;
  /** Whether it must not share a batch. */
  readonly isUnbatched?: true;
  /** Otherwise, the largest batch that it may share. */
  readonly batchSizeMax?: number;
}

/** The certificate that submitted a job, in its stored form. */
export type Submitter = readonly [
  role: PeerIdentity['role'],
  id: string,
  fingerprint: Uint8Array,
  notAfterMs: number,
  ...organizations: string[],
];

export function toSubmitter({ role, id, fingerprint, notAfterMs, organizations = [] }: PeerIdentity): Submitter {
  return [role, id, Buffer.from(fingerprint, 'hex'), notAfterMs, ...organizations];
}

export function identityOf([role, id, fingerprint, notAfterMs, ...organizations]: Submitter): PeerIdentity {
  return { role, id: id as NodeId, fingerprint: Buffer.from(fingerprint).toString('hex'), notAfterMs, organizations };
}

export interface ReportRequest {
  readonly instance: string;
  /** Grows with each request, so that the leader can ignore the progress in a late copy. */
  readonly sequence: number;
  readonly reports: readonly AttemptReport[];
  /** Methods that were `busy` and have a slot again. */
  readonly ready: readonly string[];
}

export interface ReportReply {
  /** The tokens of the reports for which there is no space yet. */
  readonly postponed: readonly string[];
}

export type AttemptReport = FinalReport | (ReportBase & { readonly type: 'progress'; readonly output: Uint8Array });

export interface ReportBase {
  readonly token: string;
  /** In the final report of a stream that has not succeeded: its last message, whose own report may not have been sent. */
  readonly progress?: Uint8Array | undefined;
}

export interface FailureReport extends ReportBase {
  readonly type: 'failed';
  readonly error: JobError;
  readonly retryable: boolean;
  readonly retryAfterMs?: number | undefined;
  readonly stack?: string | undefined;
  /** Whether the worker has rejected the input, so that the handler did not run. */
  readonly isRejected: boolean;
  /** Whether it has timed out before its handler was called. */
  readonly isUnstarted?: boolean | undefined;
  /** Whether it is the failure of a whole batch. */
  readonly isShared?: boolean | undefined;
  /** The size of its batch. */
  readonly batchSize?: number | undefined;
}

export type FinalReport = ReportBase &
  (
    | { readonly type: 'succeeded'; readonly output: Uint8Array }
    | FailureReport
    /** Ended early by a drain, a stop order or the loss of the directors. */
    | { readonly type: 'aborted'; readonly why: string }
    /** Its actor was deactivated, or a child has crashed the pool's runner in which it waited. */
    | { readonly type: 'lost'; readonly why: string }
    /** Not started: other calls hold the method's slots. */
    | { readonly type: 'busy' }
    /** Not started, for another transient reason. `owner` is the worker that has the job's actor. */
    | { readonly type: 'declined'; readonly owner?: string | undefined }
  );

/** @throws RpcError `INPUT_INVALID` for a value that no message can hold */
export function toBytes(value: unknown, name: string): Uint8Array {
  return Buffer.from(joinedMessage(encodeMessage(value, name)));
}

/**
 * The encoded size of an error's details. They become part of a job's record, whose format has the dialect `TYPED_ARRAYS`.
 *
 * @throws RpcError if that dialect cannot hold them
 */
export function detailsBytes(details: unknown): number {
  return joinedMessage(encodeMessage(details, 'details', DIALECT.TYPED_ARRAYS)).length;
}

/** @throws RpcError `MESSAGE_UNDECODABLE` */
export function fromBytes(bytes: Uint8Array): unknown {
  return decodeMessage(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.length), 0, bytes.length);
}

export function unknownJob({ method, id }: JobRef): RpcError {
  return RpcError.of(
    'JOB_UNKNOWN',
    `${method} has no job ${JSON.stringify(id)}: it was never submitted, or is no longer kept`,
  );
}

/** @param difference what the caller's existing job has. It must not describe that job's input. */
export function idConflict({ method, id }: JobRef, difference: string): RpcError {
  const remedy = "use another id, remove that job, or set matchBy: 'id' if the id alone names the work";
  return RpcError.of('JOB_ID_CONFLICT', `the job ${JSON.stringify(id)} of ${method} has ${difference}: ${remedy}`, {
    details: { id },
  });
}

/** Unlike {@link idConflict}, it advises nobody to remove another's job, and confirms no guess of its input. */
export function foreignId({ method, id }: JobRef): RpcError {
  const problem = `the job ${JSON.stringify(id)} of ${method} belongs to another submitter`;
  const remedy =
    'begin the id with the tenant or user, or declare the method with shared: true if its jobs are the same for everyone';
  return RpcError.of('JOB_ID_CONFLICT', `${problem}: ${remedy}`, { details: { id } });
}

/** Truncates text, and keeps it well-formed. */
export function clip(text: string, charsMax: number): string {
  return String(text).slice(0, charsMax).toWellFormed();
}

/** How long the leader holds a long poll. */
export const HOLD_MS = 2_000;
/** Attempts, reports or results share a message up to about this size. */
export const BATCH_BYTES = 60 * 1024;
export const LEASE_MS_DEFAULT = 15_000;
export const ATTEMPTS_DEFAULT = 3;
export const LIST_LIMIT_DEFAULT = 100;
