import { isClaimedOrderValid, seenValues } from './claimed-order.js';
import { KV_MODEL, type KvInput, type KvOperation, type KvOutput } from './kv-model.js';
import { checkLinearizable, type LinearizabilityOptions, type LinearizabilityResult } from './linearizability.js';

export interface KvHistoryResult {
  /** `undecided` means that no violation was found, but that the search for some keys exceeded its limit. */
  readonly verdict: 'linearizable' | 'violated' | 'undecided';
  /** The key with the violation, or the keys that are undecided. */
  readonly keys: readonly string[];
  /** The operations around the violation as readable text; empty when there is none. */
  readonly explanation: string;
}

/**
 * Checks whether the history of a key-value store is linearizable, separately for each key. Write a different value
 * each time, because equal values can hide violations. The limit `stepsMax` applies to each key.
 */
export function checkKvHistory(history: readonly KvOperation[], options: LinearizabilityOptions = {}): KvHistoryResult {
  const byKey = new Map<string, KvOperation[]>();
  for (const operation of history) {
    // A read without a response has no effect and no result to check.
    if (operation.input.type === 'get' && operation.output === undefined) continue;
    byKey.getOrInsert(operation.key, []).push(operation);
  }
  const undecided: string[] = [];
  for (const [key, operations] of byKey) {
    if (isClaimedOrderValid(operations)) continue;
    // An operation that may never have happened need not be in the order. So if the much faster search without the
    // unobserved writes succeeds, the whole history is linearizable.
    const seen = withoutUnseenWrites(operations);
    if (seen.length < operations.length) {
      if (checkLinearizable(seen, KV_MODEL, options).verdict === 'linearizable') continue;
    }
    const result = checkLinearizable(operations, KV_MODEL, options);
    if (result.verdict === 'violated') {
      return { verdict: 'violated', keys: [key], explanation: explain(key, operations, result) };
    }
    if (result.verdict === 'undecided') undecided.push(key);
  }
  return { verdict: undecided.length > 0 ? 'undecided' : 'linearizable', keys: undecided, explanation: '' };
}

/**
 * Omits deletes with an unknown outcome, and writes with an unknown outcome whose value no other operation observed or
 * expected.
 */
function withoutUnseenWrites(operations: readonly KvOperation[]): KvOperation[] {
  const found = seenValues(operations);
  return operations.filter(({ input, output }) => output !== undefined || ('value' in input && found.has(input.value)));
}

type Violation = Extract<LinearizabilityResult<KvInput, KvOutput>, { verdict: 'violated' }>;

/** Describes the operations around the point that no valid order gets past. */
function explain(key: string, operations: readonly KvOperation[], { linearized, stuck }: Violation): string {
  const positions = new Map(linearized.map((operation, index) => [operation, index + 1]));
  const stuckSince = Math.min(...stuck.map((operation) => operation.invokedAt));
  const isNear = (one: KvOperation) => one.output === undefined || one.returnedAt >= stuckSince;
  const isRecent = (one: KvOperation) => (positions.get(one) ?? 0) > positions.size - POSITIONS_SHOWN;
  const lines = operations
    .filter((one) => isNear(one) || isRecent(one))
    .sort((a, b) => a.invokedAt - b.invokedAt)
    .slice(0, LINES_MAX)
    .map((one) => {
      const position = stuck.includes(one) ? 'stuck' : `${positions.has(one) ? '#' : ''}${positions.get(one) ?? ''}`;
      const call = `client ${one.client} ${timesOf(one)} ${describeInput(one.input)} -> ${describeOutput(one.output)}`;
      return `  ${position.padEnd(6)} ${call}`;
    });
  const head = `key ${JSON.stringify(key)} is not linearizable (#: position in the longest valid order)`;
  return [head, ...lines].join('\n');
}

function timesOf({ invokedAt, returnedAt, output }: KvOperation): string {
  return `${invokedAt.toFixed(1)}..${output === undefined ? '?' : returnedAt.toFixed(1)}`;
}

function describeInput(input: KvInput): string {
  switch (input.type) {
    case 'put':
      return `put ${input.value}`;
    case 'cas':
      return `cas ${input.expected ?? 'absent'} to ${input.value}`;
    default:
      return input.type;
  }
}

function describeOutput(output: KvOutput | undefined): string {
  if (output === undefined) return 'unknown';
  switch (output.type) {
    case 'got':
      return output.value ?? 'absent';
    case 'written':
      return output.before === undefined ? 'ok' : `ok, was ${output.before.value ?? 'absent'}`;
    case 'deleted':
      return output.existed ? 'deleted' : 'nothing to delete';
    case 'notSwapped':
      return `not swapped, is ${output.value ?? 'absent'}`;
    default:
      return output.type;
  }
}

const LINES_MAX = 40;
const POSITIONS_SHOWN = 8;
