/** What keeps jobs from starting or from being submitted. Each list has at most 100 entries, the worst first. */
export interface JobObstacles {
  readonly unserved: readonly UnservedJobs[];
  readonly fullShares: readonly FullShare[];
}

/** Due jobs that no active worker could run. Those of a paused method do not count. */
export interface UnservedJobs {
  readonly method: string;
  /** Empty for jobs without a filter. */
  readonly filter: string;
  readonly waiting: number;
  /** What no worker has: any method of the service, this method, or the tags for the filter. */
  readonly missing: 'service' | 'method' | 'tags';
  /** How long the current leader has seen such jobs without a worker. */
  readonly unservedMs: number;
}

/** A submitter whose submits fail with `JOBS_FULL`, or are about to. */
export interface FullShare {
  /** `ROLE:ID`. */
  readonly submitter: string;
  readonly bytes: number;
  /** Its share of what the other submitters leave. */
  readonly shareBytes: number;
}
