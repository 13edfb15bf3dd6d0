import { once } from 'node:events';
import {
  batched,
  bidiStream,
  clientStream,
  defineService,
  implement,
  serverStream,
  unary,
} from '../../../src/rpc/index.js';

/** With their own slots, the calls wait in the pool instead of the client. */
const OWN_SLOTS = { concurrency: 4 };

export const Press = defineService('press', {
  occupy: serverStream<void, null>(),
  one: unary<void, number>(OWN_SLOTS),
  pair: batched<void, number>({ sizeMax: 2, waitMs: 60_000, ...OWN_SLOTS }),
  download: serverStream<void, number>(OWN_SLOTS),
  upload: clientStream<null, number>(OWN_SLOTS),
  chat: bidiStream<null, number>(OWN_SLOTS),
});

let starts = 0;

export const press = implement(Press, {
  async *occupy(_input, { signal }) {
    yield null;
    if (!signal.aborted) await once(signal, 'abort');
  },
  one: () => ++starts,
  pair: (inputs) => inputs.map(() => ++starts),
  download: () => [++starts],
  upload: () => ++starts,
  async *chat() {
    yield ++starts;
  },
});
