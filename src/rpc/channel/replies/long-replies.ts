import { LIMITS } from '../../../base/index.js';
import { ReplyFetches } from './reply-fetches.js';

/**
 * Remembers the methods whose last reply was too long for a lane. Their next calls are expected to be transfers as well, and use
 * the bulk connection, so that the replies to small calls do not wait behind theirs. Other long replies are fetched over that connection, which
 * takes a round trip more.
 */
export class LongReplies {
  readonly fetches: ReplyFetches;
  private readonly methods = new Set<string>();

  constructor(bulkConnection: ConstructorParameters<typeof ReplyFetches>[0]) {
    this.fetches = new ReplyFetches(bulkConnection);
  }

  /** A call of the method was answered with `bytes`. */
  onReply(method: string, bytes: number): void {
    if (bytes > LIMITS.laneFrameBytesMax) this.methods.add(method);
    else if (this.methods.size > 0) this.methods.delete(method);
  }

  areLikely(method: string): boolean {
    return this.methods.size > 0 && this.methods.has(method);
  }
}
