import type { Clock } from '../../base/index.js';
import type { JobRef, SubmitRequest } from '../protocol/messages.js';
import { recordKey } from './record.js';
import { KEEP_MS_MIN } from './retention.js';

/**
 * Recognises the copies of a submit where no job's record can. Suppose that a paused follower holds a submit, and the client sends
 * it again elsewhere. When the follower resumes, its copy must neither revive a job that has been removed since, nor succeed
 * after the client has got an error.
 */
export class SubmitCopies {
  /** The number of the latest copy of each submit that was sent again. */
  private readonly resent: RecentNumbers;
  /** The removed jobs, each with the request that has stored it. */
  private readonly removed: RecentNumbers;

  constructor(clock: Clock) {
    this.resent = new RecentNumbers(clock);
    this.removed = new RecentNumbers(clock);
  }

  /** Notes the arrival of a copy. Returns false if a later one has arrived. */
  admit({ method, jobs: [first], requestId, copy = 0 }: SubmitRequest): boolean {
    if (first === undefined) return true;
    const key = keyOf({ method, id: first.id }, requestId);
    if (copy < (this.resent.get(key) ?? 0)) return false;
    if (copy > 0) this.resent.set(key, copy);
    return true;
  }

  onRemoved(job: JobRef, requestId: number | undefined): void {
    this.removed.set(keyOf(job, requestId), 1);
  }

  /** Whether an earlier copy of this request has stored the job, which has been removed since. */
  wasRemoved(job: JobRef, requestId: number | undefined): boolean {
    return this.removed.get(keyOf(job, requestId)) !== undefined;
  }
}

function keyOf(job: JobRef, requestId: number | undefined): string {
  return `${requestId} ${recordKey(job)}`;
}

/** Has two generations, so that each entry is kept for at least as long as a job, unless there are too many. */
class RecentNumbers {
  private readonly clock: Clock;
  private newer = new Map<string, number>();
  private older = new Map<string, number>();
  private rotationMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  get(key: string): number | undefined {
    return this.newer.get(key) ?? this.older.get(key);
  }

  set(key: string, value: number): void {
    if (this.clock.nowMs() >= this.rotationMs || this.newer.size >= GENERATION_SIZE_MAX) {
      this.older = this.newer;
      this.newer = new Map();
      this.rotationMs = this.clock.nowMs() + KEEP_MS_MIN;
    }
    this.newer.set(key, value);
  }
}

const GENERATION_SIZE_MAX = 25_000;
