import { LIMITS } from '../../../base/index.js';
import { ReplyFetches } from './reply-fetches.js';

/**
 * Remembers the methods whose last two replies were too long for a lane. Their next calls are expected to be transfers as well, and use
 * the bulk connection, so that the replies to small calls do not wait behind theirs. Other long replies are fetched over that connection, which
 * takes a round trip more. One long reply is not enough, because short calls of the same method would then wait behind transfers.
 */
export class LongReplies {
  readonly fetches: ReplyFetches;
  /** The methods whose last reply was long, and whether the one before was, too. */
  private readonly methods = new Map<string, boolean>();

  constructor(bulkConnection: ConstructorParameters<typeof ReplyFetches>[0]) {
    this.fetches = new ReplyFetches(bulkConnection);
  }

  /** A call of the method was answered with `bytes`. */
  onReply(method: string, bytes: number): void {
    if (bytes > LIMITS.laneFrameBytesMax) this.methods.set(method, this.methods.has(method));
    else if (this.methods.size > 0) this.methods.delete(method);
  }

  areLikely(method: string): boolean {
    return this.methods.size > 0 && this.methods.get(method) === true;
  }
}
