import type { Clock } from '../../base/index.js';
import type { JobRef } from '../protocol/messages.js';
import { recordKey } from './record.js';
import { KEEP_MS_MIN } from './retention.js';

/**
 * The recent submits of which no record tells: their job was removed, or was a duplicate. Suppose that a paused follower holds a
 * submit, the client repeats it elsewhere, and the job is removed. When the follower resumes, its copy must not revive the job.
 */
export class AnsweredSubmits {
  private readonly clock: Clock;
  /** Two generations, so that each entry is kept for at least as long as a job, unless there are too many. */
  private newer = new Set<string>();
  private older = new Set<string>();
  private rotationMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
  }

  add(job: JobRef, requestId: number | undefined): void {
    if (this.clock.nowMs() >= this.rotationMs || this.newer.size >= GENERATION_SIZE_MAX) {
      this.older = this.newer;
      this.newer = new Set();
      this.rotationMs = this.clock.nowMs() + KEEP_MS_MIN;
    }
    this.newer.add(`${requestId} ${recordKey(job)}`);
  }

  has(job: JobRef, requestId: number | undefined): boolean {
    const key = `${requestId} ${recordKey(job)}`;
    return this.newer.has(key) || this.older.has(key);
  }
}

const GENERATION_SIZE_MAX = 25_000;
