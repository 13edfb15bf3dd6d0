/** A job's place in its families. `ChildIndex` maintains it. */
import { LIMITS } from '../../base/index.js';
import type { JobState } from '../protocol/status.js';
import type { Submission } from './record.js';

export interface Relative<Job extends Relative<Job>> {
  readonly state: JobState;
  readonly asChild: ChildLinks<Job> | undefined;
}

/** One submission of a job that has children. It outlives its job, and a later job with the same id gets another. */
export class ParentLinks<Job extends Relative<Job>> {
  readonly submission: Submission;
  /** `undefined` after the job was deleted. */
  job: Job | undefined;
  /** Includes the jobs that it shares with other parents. */
  readonly children = new Set<Job>();
  /** The children that have not ended, or have such descendants. */
  readonly unfinished = new Set<Job>();
  /** Whether the job can still run or be retried, so that it needs its children. */
  isOpen: boolean;
  /** Whether the job was deleted on a client's request, and has not just expired. */
  wasRemoved = false;
  /** When the job was deleted while it or an ancestor had not succeeded, or when such an ancestor was. */
  abandonedAtMs: number | undefined;

  constructor({ method, id, sequence, submittedAtMs }: Submission, job?: Job) {
    this.submission = { method, id, sequence, submittedAtMs };
    this.job = job;
    this.isOpen = job !== undefined && job.state !== 'succeeded';
  }

  get root(): ParentLinks<Job> {
    let root: ParentLinks<Job> = this;
    for (let left = LIMITS.jobDepthMax; left > 0 && root.job?.asChild?.origin !== undefined; left -= 1) {
      root = root.job.asChild.origin;
    }
    return root;
  }
}

/** A job that has parents. */
export class ChildLinks<Job extends Relative<Job>> {
  /** The one that its record names. */
  parent: ParentLinks<Job> | undefined = undefined;
  /** Includes those that share the job. */
  readonly parents = new Set<ParentLinks<Job>>();
  /** The job is kept while this is above 0. */
  openParents = 0;
  /** Whether its parents count it as unfinished. */
  isUnfinished = false;
  /** Whether it was submitted without a parent. */
  isAdopted = false;
  /** Whether a parent has received its result from this leader, since the last submit of its id. */
  isResultRead = false;

  /** The parent that has submitted it. An adopted job remains the root of its own family. */
  get origin(): ParentLinks<Job> | undefined {
    return this.isAdopted ? undefined : this.parent;
  }
}
