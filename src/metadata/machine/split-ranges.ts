/**
 * Keeps users' ranges away from Flotilla's own keys. The state machine executes ranges as they are, so that all
 * directors and every replay of a log agree. A director therefore splits a command's ranges before it proposes the
 * command, and joins the parts of the answer.
 */
import { LIMITS, reachedParts, skipsOwnKeys } from '../../base/index.js';
import type { Comparison, KvCommand, RangeOp, TxnCommand, TxnStep } from '../protocol/command.js';
import type { KeyRange, KeyValue } from '../protocol/key-value.js';
import type { DeleteReply, KvAnswer, RangeReply, TxnReply } from '../protocol/reply.js';
import { ITEM_BYTES } from './versions/version-store.js';

/** The state from which a comparison's parts are chosen. */
interface KeyCounter {
  countKeys(range: KeyRange, max: number, revision: number): { readonly found: number };
}

/**
 * The command without the own keys that it does not name; `undefined` if it has none.
 *
 * A range without keys is compared like a missing key, so a comparison must omit a part that is empty. The result is then
 * wrapped in a transaction that checks that the same parts are still empty.
 */
export function splitRanges(command: KvCommand, state: KeyCounter): TxnStep | undefined {
  if (command.type !== 'txn' && command.type !== 'range' && command.type !== 'delete') return undefined;
  if (!needsSplit(command)) return undefined;
  const assumed: Comparison[] = [];
  const hasKeys = (range: KeyRange): boolean => {
    const isEmpty = state.countKeys(range, 0, 0).found === 0;
    assumed.push({ target: 'version', key: range.from, range, operator: isEmpty ? '=' : '>', operand: 0 });
    return !isEmpty;
  };
  const split = splitStep(command, hasKeys);
  return assumed.length === 0 ? split : { type: 'txn', compare: assumed, thenOps: [split], elseOps: [] };
}

/** Turns the answer to the result of {@link splitRanges} into the answer to `command`, or into {@link SPLIT_OUTDATED}. */
export function joinAnswer(command: KvCommand, answer: KvAnswer): KvAnswer {
  if (answer.type !== 'txn' || !comparesTwoParts(command)) return joinStep(command, answer);
  return answer.succeeded ? joinStep(command, answer.replies[0] as TxnReply) : SPLIT_OUTDATED;
}

/** The command was not executed, and has to be split again. */
export const SPLIT_OUTDATED = {
  type: 'error',
  reason: 'OVERLOADED',
  message: 'the compared keys changed while the transaction was prepared; send it again',
} as const;

function joinStep(command: KvCommand, answer: KvAnswer): KvAnswer {
  if (answer.type !== 'txn') return answer;
  const [first, second] = answer.replies;
  if (command.type === 'range') return joinRanges(command, first as RangeReply, () => second as RangeReply);
  if (command.type === 'delete') return joinDeletes(first as DeleteReply, second as DeleteReply);
  const { thenOps, elseOps } = command as TxnCommand;
  const steps = answer.succeeded ? thenOps : elseOps;
  const replies = answer.replies.map((reply, at) => joinStep(steps[at] as TxnStep, reply));
  return { ...answer, replies: replies as TxnReply['replies'] };
}

/** Joins the replies for the two parts of a range. The second is read only if the result depends on it. */
export function joinRanges(op: RangeOp, first: RangeReply, readSecond: () => RangeReply): RangeReply {
  if (first.more && op.countsAll !== true) return first;
  const second = readSecond();
  const count = first.count + second.count;
  if (op.countOnly) return { ...second, count };
  // The transaction's reply was full before the second part, so the count is not known.
  if (op.countsAll === true && second.more && second.items.length === 0) return second;
  if (first.more) return { ...first, count };
  const items = fitting([...first.items, ...second.items]).slice(0, op.limit || undefined);
  const joined = { type: 'range', items, count: op.countsAll === true ? count : items.length } as const;
  const isCut = items.length < first.items.length + second.items.length;
  return isCut ? { ...joined, more: true } : { ...second, ...joined };
}

function joinDeletes(first: DeleteReply, second: DeleteReply): DeleteReply {
  const previous = first.previous.length < first.deleted ? first.previous : [...first.previous, ...second.previous];
  return { type: 'delete', deleted: first.deleted + second.deleted, previous: fitting(previous) };
}

/** The first items, as many as fit into one reply. */
function fitting(items: readonly KeyValue[]): readonly KeyValue[] {
  let bytes = 0;
  for (const [at, { key, value }] of items.entries()) {
    bytes += ITEM_BYTES + key.length * 3 + value.length;
    if (bytes > LIMITS.kvReplyBytesMax) return items.slice(0, at);
  }
  return items;
}

function needsSplit(step: TxnStep): boolean {
  if (step.type !== 'txn') return step.type !== 'put' && skipsOwnKeys(step.range);
  const isCompared = step.compare.some(({ range }) => range !== undefined && skipsOwnKeys(range));
  return isCompared || step.thenOps.some(needsSplit) || step.elseOps.some(needsSplit);
}

function comparesTwoParts(command: KvCommand): boolean {
  if (command.type !== 'txn') return false;
  const isCompared = command.compare.some(({ range }) => range !== undefined && reachedParts(range).length > 1);
  return isCompared || command.thenOps.some(comparesTwoParts) || command.elseOps.some(comparesTwoParts);
}

function splitStep(step: TxnStep, hasKeys: (range: KeyRange) => boolean): TxnStep {
  if (step.type === 'put') return step;
  if (step.type === 'txn') {
    const compare = step.compare.flatMap((comparison) => splitComparison(comparison, hasKeys));
    const split = (steps: readonly TxnStep[]): TxnStep[] => steps.map((each) => splitStep(each, hasKeys));
    return { type: 'txn', compare, thenOps: split(step.thenOps), elseOps: split(step.elseOps) };
  }
  const parts = reachedParts(step.range);
  if (parts.length === 1) return { ...step, range: parts[0] };
  return { type: 'txn', compare: [], thenOps: parts.map((range) => ({ ...step, range })), elseOps: [] };
}

function splitComparison(comparison: Comparison, hasKeys: (range: KeyRange) => boolean): readonly Comparison[] {
  if (comparison.range === undefined) return [comparison];
  const parts = reachedParts(comparison.range);
  const filled = parts.length > 1 ? parts.filter(hasKeys) : [];
  return (filled.length > 0 ? filled : [parts[0]]).map((range) => ({ ...comparison, key: range.from, range }));
}
