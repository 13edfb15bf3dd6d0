import { checkLinearizable, type Operation, type SequentialModel } from '../../../src/testing/index.js';
import { type Tail, tailOf } from './journal.js';

/** The input is the id that is appended, or 0 for a read. */
export type JournalOperation = Operation<number, Tail>;

/**
 * Checks the calls to one key against its final ids. These show whether and where the appends with an unknown outcome
 * took effect, which keeps the search short.
 */
export function checkHistory(key: string, operations: readonly JournalOperation[], final: readonly number[]): void {
  const endMs = Math.max(0, ...operations.map(({ returnedAt }) => returnedAt)) + 1;
  const known = operations.flatMap((operation) => {
    if (operation.output !== undefined) return operation;
    const index = final.indexOf(operation.input);
    return index < 0 ? [] : { ...operation, output: tailOf(final.slice(0, index)), returnedAt: endMs };
  });
  const last = { client: 'end', input: 0, output: tailOf(final), invokedAt: endMs + 1, returnedAt: endMs + 2 };
  const result = checkLinearizable([...known, last], MODEL);
  if (result.verdict === 'linearizable') return;
  if (result.verdict !== 'violated') throw new Error(`the history of ${key} is too hard to check`);
  throw new Error(`the history of ${key} is not linearizable: ${JSON.stringify(result.stuck.slice(0, 3))}`);
}

const MODEL: SequentialModel<Tail, number, Tail> = {
  initial: tailOf([]),
  step(state, id, output) {
    if (output?.length !== state.length || output.last !== state.last) return undefined;
    return { state: id === 0 ? state : { length: state.length + 1, last: id } };
  },
  keyOf: ({ length, last }) => `${length}/${last}`,
};
