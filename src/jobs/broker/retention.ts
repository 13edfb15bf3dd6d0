import { type Deadline, DeadlineHeap } from '../../base/index.js';
import type { JobSettings } from '../protocol/status.js';

export type RetentionLimits = Pick<JobSettings, 'keepMs' | 'keepCount'>;

export interface EndedJob<Job> {
  readonly state: string;
  time: Deadline<Job> | undefined;
}

/** Orders the ended jobs of a method for deletion. Successes are kept apart, so that they do not displace the failures. */
export class Retention<Job extends EndedJob<Job>> {
  private readonly succeeded = new DeadlineHeap<Job>();
  private readonly unsuccessful = new DeadlineHeap<Job>();

  /** The wall-clock time at which {@link expired} next returns a job. */
  nextMs(limits: RetentionLimits): number {
    return Math.min(expiryMs(this.succeeded, limits), expiryMs(this.unsuccessful, limits));
  }

  add(job: Job, endedAtMs: number): void {
    job.time = this.heapOf(job).add(endedAtMs, job);
  }

  remove(job: Job): void {
    this.heapOf(job).remove(job.time as Deadline<Job>);
  }

  /** Lets the limits of a job, also of one that was removed, count from `sinceMs`. */
  move(job: Job, sinceMs = (job.time as Deadline<Job>).deadlineMs): void {
    this.remove(job);
    this.add(job, sinceMs);
  }

  /** A job that exceeds the limits. */
  expired(wallMs: number, limits: RetentionLimits): Job | undefined {
    return [this.succeeded, this.unsuccessful].find((heap) => expiryMs(heap, limits) <= wallMs)?.peek()?.value;
  }

  private heapOf({ state }: Job): DeadlineHeap<Job> {
    return state === 'succeeded' ? this.succeeded : this.unsuccessful;
  }
}

function expiryMs<Job>(heap: DeadlineHeap<Job>, { keepMs, keepCount }: RetentionLimits): number {
  return heap.nextMs() + (heap.size > keepCount ? KEEP_MS_MIN : keepMs);
}

/** Longer than a client retries a submit, which would otherwise run the job again. */
export const KEEP_MS_MIN = 30_000;
