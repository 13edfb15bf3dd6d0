/** What keeps jobs from starting or from being submitted. Each list has at most 100 entries, the worst first. */
export interface JobObstacles {
  readonly unserved: readonly UnservedJobs[];
  readonly fullShares: readonly FullShare[];
  /** Shares that are mostly used, but not full. */
  readonly fillingShares: readonly FullShare[];
}

/** Due jobs that no active worker could run. Those of a paused method do not count. */
export interface UnservedJobs {
  readonly method: string;
  /** Empty for jobs without a filter, and for a caller that is neither an administrator nor one of their submitters. */
  readonly filter: string;
  readonly waiting: number;
  /** What no worker has: any method of the service, this method, or the tags for the filter. */
  readonly missing: 'service' | 'method' | 'tags';
  /** How long such jobs have been without a worker. */
  readonly unservedMs: number;
}

/** A submitter whose submits fail with `JOBS_FULL`, or are about to. */
export interface FullShare {
  /** `ROLE:ID`. */
  readonly submitter: string;
  readonly bytes: number;
  /** Its share of what the other submitters leave. */
  readonly shareBytes: number;
  /** The method for which it uses the most space. Missing if it has no jobs. */
  readonly largest?: MethodJobs | undefined;
}

/** The numbers of a method's stored jobs, from all submitters. */
export interface MethodJobs {
  readonly method: string;
  readonly unfinished: number;
  readonly succeeded: number;
  readonly unsuccessful: number;
}

/** What an operator can do to make space in a share. */
export function quotaAdvice({ largest }: FullShare): string {
  const raise = 'raise `metadata.jobBytesMax`';
  if (largest === undefined) {
    return `see \`flotilla jobs list\`, then add workers or cancel jobs, keep fewer ended jobs (\`flotilla jobs configure METHOD --keep 1h\`), or ${raise}`;
  }
  const { method, unfinished, succeeded, unsuccessful } = largest;
  // Unlike a duration, a count frees space however fast the jobs have arrived. It applies to each kind of outcome.
  const keepCount = Math.floor(Math.max(succeeded, unsuccessful) / 2);
  const command = `flotilla jobs configure ${method} --keep-count ${keepCount}`;
  const retention = keepCount > 0 ? [`keep half as many ended jobs (\`${command}\`)`] : [];
  const backlog =
    unfinished > 0
      ? [`add workers for \`${method}\`, resume it if it is paused, or remove its unfinished jobs (${unfinished})`]
      : [];
  const remedies = unfinished > keepCount ? [...backlog, ...retention] : [...retention, ...backlog];
  return [...remedies, raise].join(', or ');
}
