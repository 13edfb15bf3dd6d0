import { Quota } from '../../base/index.js';
import { isSingleKey, type KeyRange } from '../../metadata/index.js';

/** Shares the watches of a director among users. Calls that wait for a lock, a leader or a key watch too. */
export class WatchSlots {
  private readonly keys = new Quota(KEYS_MAX);
  private readonly ranges = new Quota(RANGES_MAX);

  /** Returns false if the user has its share already. */
  take(user: string, range: KeyRange): boolean {
    return this.quotaOf(range).take(user, slotsOf(range));
  }

  give(user: string, range: KeyRange): void {
    this.quotaOf(range).give(user, slotsOf(range));
  }

  private quotaOf(range: KeyRange): Quota {
    return isSingleKey(range) ? this.keys : this.ranges;
  }
}

/** Watches keep their range, so one with long keys takes several slots. */
function slotsOf({ from, to = '' }: KeyRange): number {
  return 1 + Math.floor((from.length + to.length) / SLOT_BYTES);
}

const SLOT_BYTES = 256;
/** Maximum number of single-key watches per director. They are indexed by key. */
const KEYS_MAX = 200_000;
/** Maximum number of range watches. Each change has to be compared with all of them. */
const RANGES_MAX = 20_000;
