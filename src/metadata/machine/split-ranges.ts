/**
 * Keeps users' ranges away from Flotilla's own keys. The state machine executes ranges as they are, so that all
 * directors and every replay of a log agree. A director therefore splits a command's ranges before it proposes the
 * command, and joins the parts of the answer.
 */
import { LIMITS, OWN_PREFIX, RpcError, reachedParts, skipsOwnKeys } from '../../base/index.js';
import type { Comparison, KvCommand, RangeOp, TxnCommand, TxnStep } from '../protocol/command.js';
import type { KeyValue } from '../protocol/key-value.js';
import type { DeleteReply, KvAnswer, RangeReply, TxnReply } from '../protocol/reply.js';
import { holds } from './execute.js';
import { ITEM_BYTES } from './versions/version-store.js';

/** The command without the own keys that it does not name; `undefined` if it has none. @throws RpcError `FORBIDDEN` */
export function splitRanges(command: KvCommand): TxnStep | undefined {
  if (command.type !== 'txn' && command.type !== 'range' && command.type !== 'delete') return undefined;
  return needsSplit(command) ? splitStep(command) : undefined;
}

/** Turns the answer to the result of {@link splitRanges} into the answer to `command`. */
export function joinAnswer(command: KvCommand, answer: KvAnswer): KvAnswer {
  if (answer.type !== 'txn') return answer;
  const [first, second] = answer.replies;
  if (command.type === 'range') return joinRanges(command, first as RangeReply, () => second as RangeReply);
  if (command.type === 'delete') return joinDeletes(first as DeleteReply, second as DeleteReply);
  const { thenOps, elseOps } = command as TxnCommand;
  const steps = answer.succeeded ? thenOps : elseOps;
  const replies = answer.replies.map((reply, at) => joinAnswer(steps[at] as TxnStep, reply));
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

function splitStep(step: TxnStep): TxnStep {
  if (step.type === 'put') return step;
  if (step.type === 'txn') {
    const compare = step.compare.flatMap(splitComparison);
    return { type: 'txn', compare, thenOps: step.thenOps.map(splitStep), elseOps: step.elseOps.map(splitStep) };
  }
  const parts = reachedParts(step.range);
  if (parts.length === 1) return { ...step, range: parts[0] };
  return { type: 'txn', compare: [], thenOps: parts.map((range) => ({ ...step, range })), elseOps: [] };
}

function splitComparison(comparison: Comparison): readonly Comparison[] {
  if (comparison.range === undefined) return [comparison];
  const parts = reachedParts(comparison.range);
  // A range without keys is compared like a missing key. If that fails, one empty part would fail the whole range.
  if (parts.length > 1 && !holds(undefined, comparison)) {
    const message = `this comparison cannot skip the keys under ${OWN_PREFIX}; compare the ranges before and after them`;
    throw RpcError.of('FORBIDDEN', message);
  }
  return parts.map((range) => ({ ...comparison, key: range.from, range }));
}
