import { KV_MODEL, type KvOperation } from './kv-model.js';

/**
 * Returns whether the order given by the store's own revisions is valid. If so, the operations are linearizable and the
 * expensive search can be skipped. If not, they may still be linearizable.
 *
 * @param operations the operations on one key. The result is false if a response has no revision.
 */
export function isClaimedOrderValid(operations: readonly KvOperation[]): boolean {
  const answered = operations.filter(({ output }) => output !== undefined);
  if (answered.some(({ revision }) => revision === undefined)) return false;
  answered.sort(byClaim);
  // A write whose value was observed is needed at that observation, so other writes are tried first.
  const seen = seenValues(operations);
  const isSeen = ({ input }: KvOperation) => Number('value' in input && seen.has(input.value));
  const unanswered = operations
    .filter(({ output }) => output === undefined)
    .sort((a, b) => isSeen(a) - isSeen(b) || a.invokedAt - b.invokedAt);
  const order: KvOperation[] = [];
  let state: string | undefined;
  for (const operation of answered) {
    let writes: KvOperation[] | undefined;
    for (let count = 0; writes === undefined && count <= WRITES_MAX; count += 1) {
      writes = findExplainingWrites(state, operation, unanswered, count);
    }
    if (writes === undefined) return false;
    for (const write of writes) unanswered.splice(unanswered.indexOf(write), 1);
    for (const each of [...writes, operation]) {
      state = KV_MODEL.step(state, each.input, each.output)?.state;
      order.push(each);
    }
  }
  return agreesWithTimes(order);
}

/** The values that operations have observed or expected. */
export function seenValues(operations: readonly KvOperation[]): Set<string | undefined> {
  const seen = new Set<string | undefined>();
  for (const { input, output } of operations) {
    if (input.type === 'cas') seen.add(input.expected);
    if (output?.type === 'got' || output?.type === 'notSwapped') seen.add(output.value);
    if (output?.type === 'written') seen.add(output.before?.value);
  }
  return seen;
}

/** Looks for `count` writes with an unknown outcome that make the output of `operation` valid. */
function findExplainingWrites(
  state: string | undefined,
  operation: KvOperation,
  unanswered: readonly KvOperation[],
  count: number,
): KvOperation[] | undefined {
  if (count === 0) return KV_MODEL.step(state, operation.input, operation.output) === undefined ? undefined : [];
  for (const write of unanswered) {
    const between = KV_MODEL.step(state, write.input, undefined);
    if (between === undefined || between.state === state || write.invokedAt > operation.returnedAt) continue;
    const others = count === 1 ? [] : unanswered.filter((other) => other !== write);
    const later = findExplainingWrites(between.state, operation, others, count - 1);
    if (later !== undefined) return [write, ...later];
  }
  return undefined;
}

/** Checks real-time order: no operation may come after one that was invoked after it had returned. */
function agreesWithTimes(order: readonly KvOperation[]): boolean {
  let earliestReturn = Number.POSITIVE_INFINITY;
  for (const { output, invokedAt, returnedAt } of order.toReversed()) {
    if (invokedAt > earliestReturn) return false;
    if (output !== undefined) earliestReturn = Math.min(earliestReturn, returnedAt);
  }
  return true;
}

/** The write that created a revision comes before all operations that observed it. */
function byClaim(a: KvOperation, b: KvOperation): number {
  const laterMs = (a.revision ?? 0) - (b.revision ?? 0);
  return laterMs || Number(hasChanged(b)) - Number(hasChanged(a)) || a.invokedAt - b.invokedAt;
}

function hasChanged({ output }: KvOperation): boolean {
  return output?.type === 'written' || output?.type === 'swapped' || (output?.type === 'deleted' && output.existed);
}

/** Maximum number of writes with an unknown outcome that may explain one output. */
const WRITES_MAX = 3;
