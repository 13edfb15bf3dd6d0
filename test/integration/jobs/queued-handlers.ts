import { once } from 'node:events';
import { defineService, implement, serverStream, unary } from '../../../src/index.js';

export const Till = defineService('till', {
  occupy: serverStream<void, string>(),
  /** Returns how often it has started in this thread. It has its own slots, so it waits in the pool. */
  charge: unary<void, number>({ concurrency: 2 }),
  hang: unary<void, void>(),
});

let charges = 0;

export const till = implement(Till, {
  async *occupy(_input, { signal }): AsyncGenerator<string> {
    const aborted = once(signal, 'abort');
    yield 'started';
    await aborted;
  },
  charge: () => ++charges,
  async hang(_input, { signal }): Promise<void> {
    await once(signal, 'abort');
  },
});
