import { bidiStream, clientStream, defineService, serverStream, unary } from '../../../src/index.js';

/** One method of each kind. The header `plan` has the call's `CallPlan` as JSON, so messages contain only payload. */
export const Transfers = defineService('transfers', {
  unary: unary<Uint8Array, Uint8Array>(),
  serverStream: serverStream<Uint8Array, Uint8Array>(),
  clientStream: clientStream<Uint8Array, Uint8Array>(),
  bidiStream: bidiStream<Uint8Array, Uint8Array>(),
});

/** The same methods with one slot each. */
export const LimitedTransfers = defineService('limitedTransfers', {
  unary: unary<Uint8Array, Uint8Array>({ concurrency: 1 }),
  serverStream: serverStream<Uint8Array, Uint8Array>({ concurrency: 1 }),
  clientStream: clientStream<Uint8Array, Uint8Array>({ concurrency: 1 }),
  bidiStream: bidiStream<Uint8Array, Uint8Array>({ concurrency: 1 }),
});

/** `callerExpiry` returns the Unix time at which the certificate of the caller's connection expires. */
export const Identity = defineService('identity', { callerExpiry: unary<void, number>() });
