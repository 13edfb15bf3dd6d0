/** Handlers that run in a pool while a worker drains. */
import { clientStream, defineService, implement } from '../../../src/index.js';

export const Store = defineService('store', { digest: clientStream<Uint8Array, string>() });
export const Pooled = defineService('pooled', { forward: clientStream<Uint8Array, string>() });

export const pooled = implement(Pooled, {
  forward: (chunks, { client }) => client.service(Store).digest(chunks),
});
