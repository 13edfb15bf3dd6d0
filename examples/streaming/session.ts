// ANCHOR: session
import { bidiStream, defineService, implement, untilDraining } from 'flotilla-rpc';

export const Dictation = defineService('dictation', {
  session: bidiStream<string, { text: string } | { continueFrom: number }>(),
});

export const dictation = implement(Dictation, {
  async *session(phrases, context) {
    let handled = 0;
    for await (const phrase of untilDraining(phrases, context)) {
      yield { text: phrase.toUpperCase() };
      handled += 1;
    }
    if (context.drainSignal?.aborted) yield { continueFrom: handled };
  },
});
// ANCHOR_END: session
