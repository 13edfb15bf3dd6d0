import type { RpcCode, RpcReason } from '../../base/index.js';

/** The states of a job. The last four are outcomes. The order is part of the stored format. */
export const JOB_STATES = ['waiting', 'delayed', 'running', 'succeeded', 'failed', 'interrupted', 'cancelled'] as const;
export type JobState = (typeof JOB_STATES)[number];

/** The order is part of the stored format. */
export const JOB_PRIORITIES = ['high', 'normal', 'low'] as const;
export type JobPriority = (typeof JOB_PRIORITIES)[number];

export function hasEnded(state: JobState): boolean {
  return state !== 'waiting' && state !== 'delayed' && state !== 'running';
}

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
  /** The identity that submitted it, as `ROLE:ID`. */
  readonly submitter: string;
  /** The gateway's user for whom it was submitted. */
  readonly user?: string | undefined;
  readonly submittedAtMs: number;
  /** When it is due, when its current attempt started, or when it ended, depending on `state`. */
  readonly atMs: number;
  /** The attempts that have ended with an error. */
  readonly failedAttempts: number;
  /** The worker of the current attempt. */
  readonly worker?: string | undefined;
  /** Why the job or its last attempt did not succeed. */
  readonly error?: JobError | undefined;
}

export interface JobError {
  readonly code: RpcCode;
  readonly reason: RpcReason;
  readonly message: string;
  readonly maybeExecuted: boolean;
  readonly details?: unknown;
  /** The message of an exception that is not an `RpcError`. Only administrators receive it. */
  readonly cause?: string | undefined;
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
  /** What they use of the quota. */
  readonly bytes: number;
  /** The last 5 jobs that have failed or were interrupted, newest first. */
  readonly failures: readonly JobStatus[];
}
