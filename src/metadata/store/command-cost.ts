import { LIMITS, RpcError } from '../../base/index.js';
import type { KvMachine } from '../machine/kv-machine.js';
import { BUDGET_LEVEL } from '../machine/versions/visit-budget.js';
import { type KvCommand, type RangeOp, rangeOp } from '../protocol/command.js';
import { isSingleKey, type KeyRange, singleKey } from '../protocol/key-value.js';

/**
 * Estimates how many keys a command scans in addition to those in its reply, including deleted ones. The command blocks
 * every director while it executes, so only a few expensive ones may share a log entry.
 *
 * The keys may change before the command is executed, so every range has a minimum cost here. The hard limit is the
 * state machine's `VisitBudget`. Until all directors support that, this estimate serves as the limit.
 *
 * @param mayReadMany whether the command may read or count more than `kvCountedKeysMax` keys
 * @throws RpcError `KV_TOO_LARGE`
 */
export function lookedUpKeys(
  command: KvCommand,
  machine: Pick<KvMachine, 'countKeys' | 'leaseKeyCount' | 'level'>,
  mayReadMany = false,
): number {
  if (command.type === 'revokeLease') return machine.leaseKeyCount(command.lease);
  if (command.type === 'timeToLive') return command.withKeys ? machine.leaseKeyCount(command.lease) : 0;
  let [visited, least] = [0, 0];
  const skippedMax = machine.level >= BUDGET_LEVEL ? MANY_KEYS : undefined;
  const count = (range: KeyRange, max: number, revision = 0): number => {
    if (visited >= MANY_KEYS && machine.level >= BUDGET_LEVEL) return 0;
    if (visited > LIMITS.kvVisitedKeysMax) throw tooLarge(`visits more than ${LIMITS.kvVisitedKeysMax}`);
    const { found, skipped } = machine.countKeys(range, max, revision, skippedMax);
    visited += found + skipped;
    if (!isSingleKey(range) || revision !== 0) least += RANGE_KEYS_MIN;
    return found;
  };
  const reads = readsIn(command);
  let left: number = LIMITS.kvCountedKeysMax;
  for (const { range, limit, revision, countOnly, countsAll } of reads) {
    const isCount = countOnly || countsAll === true;
    const wanted = isCount || limit === 0 ? Number.POSITIVE_INFINITY : limit;
    const found = count(range, Math.min(wanted, left), revision);
    // A single read ends when the reply is full.
    if (isCount || reads.length > 1) left -= Math.min(found, wanted);
    if (left < 0) return costOfMany(mayReadMany);
  }
  for (const range of rangesIn(command)) if (!isSingleKey(range)) count(range, LIMITS.kvDeletedKeysMax);
  return Math.max(visited, Math.min(least, LIMITS.kvCountedKeysMax));
}

/** @throws RpcError `KV_TOO_LARGE` unless the command may read more than `kvCountedKeysMax` keys */
function costOfMany(mayReadMany: boolean): number {
  if (mayReadMany) return MANY_KEYS;
  throw tooLarge(`reads or counts more than ${LIMITS.kvCountedKeysMax}`);
}

function tooLarge(what: string): RpcError {
  return RpcError.of('KV_TOO_LARGE', `a transaction that ${what} keys; do that outside a transaction`);
}

/** The reads of a command, including those in nested transactions. */
function readsIn(command: KvCommand): readonly RangeOp[] {
  if (command.type === 'txn') return [...command.thenOps, ...command.elseOps].flatMap(readsIn);
  return command.type === 'range' ? [command] : [];
}

/** The ranges that a command compares or deletes. All their keys are looked up, even if it is then rejected. */
function rangesIn(command: KvCommand): readonly KeyRange[] {
  if (command.type === 'delete') return [command.range];
  if (command.type !== 'txn') return [];
  const compared = command.compare.flatMap(({ range }) => range ?? []);
  return [...compared, ...[...command.thenOps, ...command.elseOps].flatMap(rangesIn)];
}

/** The estimated cost of a command's reply, based on the current values. */
export interface ReplySize {
  /**
   * Bytes that the command reads. Each item adds {@link ITEM_BYTES}, because many small items take as long as a few
   * large ones.
   */
  readonly read: number;
  /** Bytes of the previous values of written and deleted keys, for which a transaction has no limit. */
  readonly previous: number;
}

/**
 * Estimates the cost of a reply. This is cheaper than building it: at most 1,000 items are read per range.
 *
 * @param readsRanges false if that would be slow. Only single keys are then read, and ranges count as full replies
 */
export function replySizeOf(command: KvCommand, machine: Pick<KvMachine, 'range'>, readsRanges: boolean): ReplySize {
  let [read, previous] = [0, 0];
  for (const op of returnedBy(command)) {
    if (!readsRanges && op.type === 'range') read = READ_COST_MAX;
    else if (!readsRanges && !isSingleKey(op.range)) previous += LIMITS.kvReplyBytesMax;
    else if (op.type === 'previous') previous += costOf(rangeOp(op.range), machine, 0);
    else if (read < READ_COST_MAX) read += costOf(op, machine, ITEM_BYTES);
  }
  return { read: Math.min(read, READ_COST_MAX), previous };
}

/** The ranges whose values a command returns. */
function returnedBy(
  command: KvCommand,
): readonly (RangeOp | { readonly type: 'previous'; readonly range: KeyRange })[] {
  switch (command.type) {
    case 'txn':
      return [...command.thenOps, ...command.elseOps].flatMap(returnedBy);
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
    const { items, more } = machine.range({ ...op, limit, countsAll: false });
    if (more && items.length === ITEMS_MAX) return itemBytes === 0 ? LIMITS.kvReplyBytesMax : READ_COST_MAX;
    return items.reduce((sum, { key, value }) => sum + key.length + value.length + itemBytes, 0);
  } catch {
    // The state machine will reject the command, or not reach this part of it.
    return 0;
  }
}

/** A command with this many keys uses a user's whole reply budget, so there is no point in counting further. */
export const MANY_KEYS = 35_000;
const RANGE_KEYS_MIN = 1_000;

const NOTHING: readonly never[] = [];
const ITEMS_MAX = 1_000;
const ITEM_BYTES = 512;
/** A reply full of small items takes about 20 ms; one with two large values takes a fraction of a millisecond. */
const READ_COST_MAX = 4 * LIMITS.kvReplyBytesMax;
