import { LIMITS, RpcError } from '../../base/index.js';
import type { KvMachine } from '../machine/kv-machine.js';
import { BUDGET_LEVEL } from '../machine/versions/visit-budget.js';
import type { KvCommand, RangeOp } from '../protocol/command.js';
import { isSingleKey, type KeyRange } from '../protocol/key-value.js';

/**
 * Estimates how many keys a command looks up beside those that its reply has, deleted ones included. Every director executes the
 * command, and cannot do anything else meanwhile, so only a few costly ones may share a log entry.
 *
 * The keys may change before the command is executed. Therefore no range is free here, and the limit that holds in any case is
 * the `VisitBudget` of the state machine. Until all directors have that, the estimate has to serve as the limit.
 *
 * @throws RpcError `KV_TOO_LARGE`
 */
export function lookedUpKeys(
  command: KvCommand,
  machine: Pick<KvMachine, 'countKeys' | 'leaseKeyCount' | 'level'>,
): number {
  if (command.type === 'revokeLease') return machine.leaseKeyCount(command.lease);
  if (command.type === 'timeToLive') return command.withKeys ? machine.leaseKeyCount(command.lease) : 0;
  let [visited, least] = [0, 0];
  const count = (range: KeyRange, max: number, revision = 0): number => {
    if (visited >= MANY_KEYS && machine.level >= BUDGET_LEVEL) return 0;
    if (visited > LIMITS.kvVisitedKeysMax) throw tooLarge(`visits more than ${LIMITS.kvVisitedKeysMax}`);
    const { found, skipped } = machine.countKeys(range, max, revision);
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
    if (left < 0) throw tooLarge(`reads or counts more than ${LIMITS.kvCountedKeysMax}`);
  }
  for (const range of rangesIn(command)) if (!isSingleKey(range)) count(range, LIMITS.kvDeletedKeysMax);
  return Math.max(visited, Math.min(least, LIMITS.kvCountedKeysMax));
}

function tooLarge(what: string): RpcError {
  return RpcError.of('KV_TOO_LARGE', `a transaction that ${what} keys; do that outside of it`);
}

/** The reads of a command, also in transactions within transactions. */
function readsIn(command: KvCommand): readonly RangeOp[] {
  if (command.type === 'txn') return [...command.thenOps, ...command.elseOps].flatMap(readsIn);
  return command.type === 'range' ? [command] : [];
}

/** The ranges that a command compares or deletes. All their keys are looked up, even if it is refused then. */
function rangesIn(command: KvCommand): readonly KeyRange[] {
  if (command.type === 'delete') return [command.range];
  if (command.type !== 'txn') return [];
  const compared = command.compare.flatMap(({ range }) => range ?? []);
  return [...compared, ...[...command.thenOps, ...command.elseOps].flatMap(rangesIn)];
}

/** A command with so many keys takes all the room that one user gets, so it is no use to count on. */
export const MANY_KEYS = 35_000;
const RANGE_KEYS_MIN = 1_000;
