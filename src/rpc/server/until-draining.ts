import { offAbort, onAbort } from '../../base/index.js';
import { MessageSource } from '../messages/source.js';
import type { CallContext } from '../service.js';

/**
 * Yields `messages` until they end or `context.drainSignal` is aborted, even if the next one never arrives. It then closes
 * them and discards those that are unread, as `break` does. The handler can still send replies.
 */
export async function* untilDraining<Message>(
  messages: AsyncIterable<Message>,
  { drainSignal }: Pick<CallContext, 'drainSignal'>,
): AsyncGenerator<Message, void, undefined> {
  const source = new MessageSource(messages);
  let endRead: ((result: IteratorResult<unknown>) => void) | undefined;
  const interrupt = (): void => endRead?.({ done: true, value: undefined });
  onAbort(drainSignal, interrupt);
  try {
    while (drainSignal?.aborted !== true) {
      // `Promise.race` with one promise for the signal would keep every message until the drain.
      const { done, value } = await new Promise<IteratorResult<unknown>>((resolve, reject) => {
        endRead = resolve;
        source.next().then(resolve, reject);
      });
      if (done === true) return;
      yield value as Message;
    }
  } finally {
    offAbort(drainSignal, interrupt);
    const closed = source.return();
    // An interrupted generator closes only after its pending read.
    if (drainSignal?.aborted !== true) await closed;
  }
}
