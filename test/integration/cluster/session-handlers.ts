/** Handlers that end at the drain signal, in the main thread or in a pool. */
import { once } from 'node:events';
import { batched, bidiStream, defineService, implement, serverStream, untilDraining } from '../../../src/index.js';

export const Live = defineService('live', {
  session: bidiStream<string, string>(),
  compute: serverStream<void, string>(),
  batch: batched<void, boolean>({ sizeMax: 2 }),
});

export const live = implement(Live, {
  async *session(messages, context) {
    yield* untilDraining(messages, context);
    yield context.drainSignal!.reason.reason;
  },
  *compute(_, { drainSignal }) {
    yield 'started';
    while (!drainSignal!.aborted);
    yield 'stopped';
  },
  async batch(_, { drainSignal, calls }) {
    if (!drainSignal!.aborted) await once(drainSignal!, 'abort');
    return calls.map((call) => call.drainSignal!.aborted);
  },
});
