import { type Clock, RpcError } from '../../base/index.js';
import type { JobRef, RequestCopy } from '../protocol/messages.js';
import { recordKey } from './record.js';
import { KEEP_MS_MIN } from './retention.js';

/**
 * Recognises the copies of a request where no job's record can. Suppose that a paused follower holds a request, and the client sends
 * it again elsewhere. When the follower resumes, its copy must not undo a later change, revive a job that has been removed since,
 * or succeed after the client has got an error.
 */
export class SubmitCopies {
  /** The number of the latest copy of each request that was sent again. */
  private readonly resent: RecentNumbers;
  /** The removed jobs, each with the request that has stored it. */
  private readonly removed: RecentNumbers;

  constructor(clock: Clock) {
    this.resent = new RecentNumbers(clock);
    this.removed = new RecentNumbers(clock);
  }

  /**
   * Notes the arrival of a copy. A request is identified by its `requestId` and the id of its first job, if it has any of them.
   *
   * @throws RpcError `PROPOSAL_UNKNOWN` if a later copy has arrived. That is transient: a client that still waits, because an
   *   interceptor has repeated the request, sends a newer copy.
   */
  admit({ method, requestId, copy = 0 }: RequestCopy & { readonly method: string }, id = ''): void {
    if (requestId === undefined && id === '') return;
    const key = keyOf({ method, id }, requestId);
    if (copy < (this.resent.get(key) ?? 0)) throw RpcError.of('PROPOSAL_UNKNOWN', 'a later copy has arrived');
    if (copy > 0) this.resent.set(key, copy);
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
