import type { Operation, SequentialModel } from './linearizability.js';

/** The sequential behaviour of one key of a key-value store. */
export const KV_MODEL: SequentialModel<string | undefined, KvInput, KvOutput> = {
  initial: undefined,
  step(state, input, output) {
    switch (input.type) {
      case 'get':
        return output === undefined || (output.type === 'got' && output.value === state) ? { state } : undefined;
      case 'put':
        return output === undefined || isWritten(output, state) ? { state: input.value } : undefined;
      case 'delete':
        return output === undefined || (output.type === 'deleted' && output.existed === (state !== undefined))
          ? { state: undefined }
          : undefined;
      default:
        return swap(state, input, output);
    }
  },
  keyOf: (state) => (state === undefined ? '' : `=${state}`),
};

/** A request to one key of a key-value store. The value `undefined` means that the key does not exist. */
export type KvInput =
  | { readonly type: 'get' }
  | { readonly type: 'put'; readonly value: string }
  | { readonly type: 'delete' }
  /** Compare-and-swap: sets the key to `value` if its value is `expected`. */
  | { readonly type: 'cas'; readonly expected: string | undefined; readonly value: string };

/** The response to a request. `before` is the key's previous value, if the response contains it. */
export type KvOutput =
  | { readonly type: 'got'; readonly value: string | undefined }
  | { readonly type: 'written'; readonly before?: { readonly value: string | undefined } }
  | { readonly type: 'deleted'; readonly existed: boolean }
  | { readonly type: 'swapped' }
  | { readonly type: 'notSwapped'; readonly value: string | undefined };

export interface KvOperation extends Operation<KvInput, KvOutput> {
  readonly key: string;
  /**
   * The store revision in the response: the one that a write created, or the one that a read observed. The check never
   * trusts it, but is much faster if it is correct.
   */
  readonly revision?: number | undefined;
}

function isWritten(output: KvOutput, state: string | undefined): boolean {
  return output.type === 'written' && (output.before === undefined || output.before.value === state);
}

function swap(
  state: string | undefined,
  { expected, value }: Extract<KvInput, { type: 'cas' }>,
  output: KvOutput | undefined,
): { readonly state: string | undefined } | undefined {
  if (state === expected) return output === undefined || output.type === 'swapped' ? { state: value } : undefined;
  if (output === undefined) return { state };
  return output.type === 'notSwapped' && output.value === state ? { state } : undefined;
}
