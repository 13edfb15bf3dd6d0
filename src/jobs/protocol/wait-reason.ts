/** Why a waiting or delayed job does not start. Of several reasons, it is the one that tends to last longest. */
export interface JobWaitReason {
  /** A later release may add kinds. */
  readonly kind: JobWaitKind;
  /** When the job became due or was delayed. With `noWorker` and `noMatch`, not before the last suitable worker left. */
  readonly sinceMs: number;
  /** When a `delay` or `backoff` ends. */
  readonly untilMs?: number | undefined;
  /** The concurrent jobs of a `keyLimit`, or the starts per second of a `rateLimit`. */
  readonly limit?: number | undefined;
  /** The job's filter, if the reason concerns its workers. Only the submitter and administrators receive it. */
  readonly filter?: string | undefined;
}

/** The jobs of a method that wait for the same reason. The times are the earliest among them. */
export interface JobBacklog extends JobWaitReason {
  readonly jobs: number;
}

export type JobWaitKind =
  | 'delay'
  | 'backoff'
  | 'declined'
  | 'stopping'
  | 'paused'
  | 'noWorker'
  | 'noMatch'
  | 'storeFull'
  | 'quota'
  | 'unready'
  | 'unresponsive'
  | 'keyLimit'
  | 'slots'
  | 'isolation'
  | 'otherWorker'
  | 'rateLimit'
  | 'starting';
