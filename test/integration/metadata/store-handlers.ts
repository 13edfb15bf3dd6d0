/** Handlers that use the store through `context.client`, in the main thread or in a pool. */
import { defineService, implement, unary } from '../../../src/index.js';
import { countRange, writeInOrder } from './store-rules.js';

export const StoreUser = defineService('storeUser', {
  writeInOrder: unary<string, string[]>(),
  countRange: unary<string, number[]>(),
});

export const storeUser = implement(StoreUser, {
  writeInOrder: (prefix, { client }) => writeInOrder(client.metadata, prefix),
  countRange: (prefix, { client }) => countRange(client.metadata, prefix),
});
