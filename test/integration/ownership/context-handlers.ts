import { AsyncLocalStorage } from 'node:async_hooks';
import {
  batched,
  bidiStream,
  clientStream,
  defineService,
  implement,
  serverStream,
  unary,
} from '../../../src/index.js';

export const user = new AsyncLocalStorage<string>();

/** Returns the user that the handler finds, and leaves another one behind. */
export function seen(): string {
  const found = user.getStore() ?? 'nobody';
  user.enterWith('an earlier handler');
  return found;
}

export async function* seenInStream() {
  yield seen();
}

export const Account = defineService('account', {
  unary: unary<unknown, string>(),
  limited: unary<unknown, string>({ concurrency: 1 }),
  batch: batched<unknown, string>({ sizeMax: 1 }),
  serverStream: serverStream<unknown, string>(),
  clientStream: clientStream<unknown, string>(),
  bidiStream: bidiStream<unknown, string>(),
});

export const account = implement(Account, {
  unary: seen,
  limited: seen,
  batch: () => [seen()],
  serverStream: seenInStream,
  clientStream: async () => seen(),
  bidiStream: seenInStream,
});
