import { LIMITS } from '../../../base/index.js';
import type { RangeOp, TxnOp } from '../../protocol/command.js';
import { isSingleKey, type KeyRange, overlap, withoutReserved } from '../../protocol/key-value.js';
import { TooManyKeys } from '../../protocol/rejection.js';
import { REPLY_ITEMS_MAX, type VersionStore } from './version-store.js';

/**
 * Limits the time that the ranges of one user command may take, before it changes anything. A range scans past deleted
 * keys until their history is compacted, and a transaction of a few kilobytes can contain the same range a thousand
 * times.
 *
 * Skipped entries are not charged for the two ranges that skip the most, so a lock or queue still works after many of
 * its keys were deleted. All members have the same history, so they reject the same commands.
 */
export class VisitBudget {
  private readonly store: Pick<VersionStore, 'count'>;
  private readonly skippedMax: number;
  private visited = 0;
  private mostSkipped = 0;
  private secondMostSkipped = 0;

  /** @param skippedMax per-range limit above which the command is executed incrementally. Default: none */
  constructor(store: Pick<VersionStore, 'count'>, skippedMax = Number.POSITIVE_INFINITY) {
    this.store = store;
    this.skippedMax = skippedMax;
  }

  /**
   * Charges for scanning to the first `keysMax` keys of a range, and returns how many there are. @throws CommandRejection
   * `KV_TOO_LARGE`
   */
  spend(range: KeyRange, keysMax: number, revision = 0): number {
    const { found, skipped } = this.store.count(withoutReserved(range), keysMax, revision, this.skippedMax);
    if (skipped >= this.skippedMax) throw tooManyVisits();
    this.visited += found + skipped;
    this.secondMostSkipped = Math.max(this.secondMostSkipped, Math.min(this.mostSkipped, skipped));
    this.mostSkipped = Math.max(this.mostSkipped, skipped);
    if (this.visited - this.mostSkipped - this.secondMostSkipped <= LIMITS.kvVisitedKeysMax) return found;
    throw tooManyVisits();
  }

  /** Charges for operations that are executed in this order. @throws CommandRejection `KV_TOO_LARGE` */
  spendOn(ops: readonly TxnOp[]): void {
    const deletes: { readonly range: KeyRange; readonly keys: number }[] = [];
    for (const op of ops) {
      if (op.type === 'put') continue;
      const { range } = op;
      if (op.type === 'delete') deletes.push({ range, keys: this.spend(range, LIMITS.kvDeletedKeysMax + 1) });
      else if (op.revision !== 0 || !isSingleKey(range)) {
        // The read also scans past the keys that earlier operations delete.
        const gone = deletes.reduce((sum, other) => sum + (overlap(other.range, range) ? other.keys : 0), 0);
        this.spend(range, keysWanted(op) + gone + 1, op.revision);
      }
    }
  }
}

export function tooManyVisits(): TooManyKeys {
  const what = `more than ${LIMITS.kvVisitedKeysMax} keys, deleted keys and old versions`;
  return new TooManyKeys(`the ranges of the command visit ${what}; split it up, or compact the history`);
}

function keysWanted({ limit, countOnly, countsAll }: RangeOp): number {
  if (countOnly || countsAll === true) return LIMITS.kvVisitedKeysMax;
  return limit === 0 ? REPLY_ITEMS_MAX : Math.min(limit, REPLY_ITEMS_MAX);
}

/** Deleted keys and old versions that one range may skip in an event-loop iteration. */
export const SKIPPED_PER_STEP = 35_000;

/** Below this feature level, some directors would execute commands that others reject as too expensive. */
export const BUDGET_LEVEL = 4;
