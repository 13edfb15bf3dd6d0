import { LIMITS } from '../../base/index.js';
import type { KvMachine } from '../machine/kv-machine.js';
import type { KvCommand, RangeOp } from '../protocol/command.js';
import { isSingleKey, type KeyRange, singleKey } from '../protocol/key-value.js';

/** What the reply to a command will cost, by what the keys have now. */
export interface ReplySize {
  /**
   * Bytes of what the command reads. Each item counts for {@link ITEM_BYTES} more, because many short ones take as long as a few
   * long ones.
   */
  readonly read: number;
  /** Bytes of previous values of what it writes and deletes, for which a transaction has no limit. */
  readonly previous: number;
}

/**
 * Estimates the cost of a reply. That takes less time than to make it: at most 1,000 items are looked at for a range.
 *
 * @param readsRanges false if that would take long. Only single keys are looked at then, and ranges count as full
 */
export function replySizeOf(command: KvCommand, machine: Pick<KvMachine, 'range'>, readsRanges: boolean): ReplySize {
  let [read, previous] = [0, 0];
  for (const op of readsIn(command)) {
    if (!readsRanges && op.type === 'range') read = READ_COST_MAX;
    else if (!readsRanges && !isSingleKey(op.range)) previous += LIMITS.kvReplyBytesMax;
    else if (op.type === 'previous') previous += costOf({ range: op.range, ...READ_ALL }, machine, 0);
    else if (read < READ_COST_MAX) read += costOf(op, machine, ITEM_BYTES);
  }
  return { read: Math.min(read, READ_COST_MAX), previous };
}

/** What a command returns of the store's keys. */
function readsIn(command: KvCommand): readonly (RangeOp | { readonly type: 'previous'; readonly range: KeyRange })[] {
  switch (command.type) {
    case 'txn':
      return [...command.thenOps, ...command.elseOps].flatMap(readsIn);
    case 'range':
      return command.countOnly ? NOTHING : [command];
    case 'put':
      // A value that is kept is copied, like one that is returned.
      return command.returnPrevious || command.keepsValue === true
        ? [{ type: 'previous', range: singleKey(command.key) }]
        : NOTHING;
    case 'delete':
      return command.returnPrevious ? [{ type: 'previous', range: command.range }] : NOTHING;
    default:
      return NOTHING;
  }
}

function costOf(op: RangeOp, machine: Pick<KvMachine, 'range'>, itemBytes: number): number {
  const limit = op.limit === 0 ? ITEMS_MAX : Math.min(op.limit, ITEMS_MAX);
  try {
    const { items, more } = machine.range(Object.assign({}, op, { limit, countsAll: false }));
    if (more && items.length === ITEMS_MAX) return itemBytes === 0 ? LIMITS.kvReplyBytesMax : READ_COST_MAX;
    return items.reduce((sum, { key, value }) => sum + key.length + value.length + itemBytes, 0);
  } catch {
    // The state machine refuses the command, or does not get to this part of it.
    return 0;
  }
}

const NOTHING: readonly never[] = [];
const READ_ALL = { type: 'range', limit: 0, revision: 0, keysOnly: false, countOnly: false } as const;
const ITEMS_MAX = 1_000;
const ITEM_BYTES = 512;
/** A reply full of short items takes some 20 ms, and one with two long values a fraction of a millisecond. */
const READ_COST_MAX = 4 * LIMITS.kvReplyBytesMax;
