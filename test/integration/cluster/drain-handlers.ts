/** Handlers that run in a pool while a worker drains. */
import { defineActor } from '../../../src/actors/index.js';
import { clientStream, defineService, implement, unary } from '../../../src/index.js';

export const Store = defineService('store', { digest: clientStream<Uint8Array, string>() });
export const Album = defineActor('album', { add: unary<void, number>() });
export const Gate = defineService('gate', { pass: unary<void, void>() });
export const Pooled = defineService('pooled', {
  forward: clientStream<Uint8Array, string>(),
  /** Passes the gate, and then makes a nested call of each kind. */
  publish: unary<string, [count: number, digest: string, leaf: string]>(),
  leaf: unary<void, string>(),
});

export const pooled = implement(Pooled, {
  forward: (chunks, { client }) => client.service(Store).digest(chunks),
  async publish(key, { client }) {
    await client.service(Gate).pass();
    const count = await Album.at(client, key).add();
    return [count, await client.service(Store).digest([Uint8Array.of(1)]), await client.service(Pooled).leaf()];
  },
  leaf: () => 'leaf',
});
