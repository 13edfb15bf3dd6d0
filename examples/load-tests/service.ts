/** The service that the scripts of this folder test. */
import { clientStream, defineService, serverStream, unary } from 'flotilla-rpc';
import { defineActor } from 'flotilla-rpc/actors';

export const Shop = defineService('shop', {
  search: unary<string, string[]>({ idempotent: true }),
  /** Streams the answer to a question, token by token, as a language model would. */
  advise: serverStream<{ question: string }, string>({ idempotent: true }),
  /** Takes a file in chunks, and returns its size. */
  upload: clientStream<Uint8Array, number>(),
  /** Renders an invoice. It is slow, so it runs as a job. */
  invoice: unary<{ order: number }, string>({ idempotent: true, concurrency: 8 }),
});

export const Cart = defineActor('cart', { add: unary<string, number>() });
