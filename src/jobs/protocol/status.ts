import {
  type ErrorOrigin,
  isPublicReason,
  type LoggedFailure,
  type RpcCode,
  type RpcReason,
} from '../../base/index.js';
import type { JobBacklog, JobWaitReason } from './wait-reason.js';

/** The states of a job. The last four are outcomes. The order is part of the stored format. */
export const JOB_STATES = ['waiting', 'delayed', 'running', 'succeeded', 'failed', 'interrupted', 'cancelled'] as const;
export type JobState = (typeof JOB_STATES)[number];

/** The order is part of the stored format. */
export const JOB_PRIORITIES = ['high', 'normal', 'low'] as const;
export type JobPriority = (typeof JOB_PRIORITIES)[number];

export function hasEnded(state: JobState): boolean {
  return state !== 'waiting' && state !== 'delayed' && state !== 'running';
}

/** Whether a job has an outcome after which it can be retried. */
export function isUnsuccessful(state: JobState): boolean {
  return hasEnded(state) && state !== 'succeeded';
}

/** The order is part of the stored format. */
export const ATTEMPT_OUTCOMES = ['succeeded', 'failed', 'rejected', 'aborted', 'lost', 'cancelled'] as const;

/** Times are milliseconds since the Unix epoch, by the clock of the leading director. */
export interface JobStatus {
  /** `service.method`. */
  readonly method: string;
  readonly id: string;
  /** Increases with each job of the method. Pass it as `after` to continue a list. */
  readonly sequence: number;
  readonly state: JobState;
  readonly fairnessKey?: string | undefined;
  readonly priority: JobPriority;
  /** Selects its workers. Only the submitter and administrators receive it. */
  readonly filter?: string | undefined;
  /** The identity that submitted it, as `ROLE:ID`. */
  readonly submitter: string;
  /** The gateway's user for whom it was submitted. */
  readonly user?: string | undefined;
  readonly submittedAtMs: number;
  /** When it is due, when its current attempt started, or when it ended, depending on `state`. */
  readonly atMs: number;
  /** Why it does not start, while it is waiting or delayed. */
  readonly waitReason?: JobWaitReason | undefined;
  /** The attempts that have ended with an error. */
  readonly failedAttempts: number;
  /** The worker of the current attempt. */
  readonly worker?: string | undefined;
  /** Why the job or its last attempt did not succeed. */
  readonly error?: JobError | undefined;
  /** The job that has submitted it with the option `parent`. */
  readonly parent?: { readonly method: string; readonly id: string } | undefined;
}

/** An attempt of a job that has ended. */
export interface JobAttempt {
  readonly startedAtMs: number;
  readonly endedAtMs: number;
  readonly worker: string;
  /**
   * `rejected`: the worker did not accept the input. `aborted`: the worker shut down, or could not reach the leader.
   * `lost`: the worker or the job's actor disappeared.
   */
  readonly outcome: (typeof ATTEMPT_OUTCOMES)[number];
  readonly error?: JobAttemptError | undefined;
}

export interface JobAttemptError extends Pick<JobError, 'code' | 'reason' | 'message' | 'cause' | 'failureId'> {
  /** Where the handler threw. Only administrators receive it. Omitted if a later attempt has the same stack. */
  readonly stack?: string | undefined;
}

export interface JobError extends LoggedFailure {
  readonly code: RpcCode;
  readonly reason: RpcReason;
  readonly message: string;
  readonly maybeExecuted: boolean;
  readonly details?: unknown;
  /** The message of an exception or an internal error that has failed the handler. Only administrators receive it. */
  readonly cause?: string | undefined;
  /** Set if the reason is `APPLICATION` or `INPUT_INVALID`, but the message and details are not meant for users. */
  readonly isInternal?: boolean | undefined;
  /** The child whose error the job's handler has thrown. */
  readonly child?: { readonly method: string; readonly id: string } | undefined;
}

/** The origin of an error that the leader has reported. */
export function originOfStored(error: JobError): ErrorOrigin | undefined {
  return error.isInternal === true || !isPublicReason(error.reason) ? 'cluster' : undefined;
}

export const REJECTED_INPUT_MESSAGE =
  'an input was rejected; the reason is omitted here, because it may quote the input';

/** Schemas quote the values that they reject. This returns the error as it may appear in logs and lists. */
export function withoutInput(error: JobError): JobError {
  return error.reason === 'INPUT_INVALID' ? { ...error, message: REJECTED_INPUT_MESSAGE, details: undefined } : error;
}

/** The settings of all jobs of one method. */
export interface JobSettings {
  /** Whether no job starts. Default false. */
  readonly paused: boolean;
  /** Maximum number of attempts that start per second in the cluster, evenly spaced; 0 (the default) for no limit. */
  readonly ratePerSecond: number;
  /** How long a job is kept after it has ended; at least 30 s. Default 7 days. */
  readonly keepMs: number;
  /** How many succeeded jobs are kept beyond 30 s, and how many with another outcome. Default 100,000. */
  readonly keepCount: number;
}

/** The jobs of one method. */
export interface JobQueueStatus extends JobSettings {
  readonly method: string;
  readonly counts: Readonly<Record<JobState, number>>;
  /** Why the waiting and delayed jobs do not start, the most frequent reason first. Missing if the leader is too old to say. */
  readonly backlog?: readonly JobBacklog[] | undefined;
  /** What they use of the quota. */
  readonly bytes: number;
  /** The last 5 jobs that have failed or were interrupted, newest first. */
  readonly failures: readonly JobStatus[];
}
