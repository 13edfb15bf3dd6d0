/** The page's calls. `index.html` displays their results. */
import { createClient, GatewayError } from 'flotilla-rpc/browser';
import { type Message, Room } from './room.js';

export { ROOMS } from './room.js';

export function join(key: string, name: string) {
  const room = Room.at(createClient({ url: '/rpc', headers: { 'x-name': name } }), key);
  let previous: Promise<unknown> = Promise.resolve();
  return {
    /** Resolves when the message is stored. Messages are sent one after the other, so that retries keep their order. */
    send(text: string): Promise<number> {
      const post = { id: crypto.randomUUID(), text };
      const sent = previous.then(() => retrying(() => room.post(post)));
      previous = sent.catch(() => undefined);
      return sent;
    },
    /** Shows each message once and in order. When the room moves to another worker, it continues after the last one. */
    async follow(show: (message: Message) => void): Promise<void> {
      for await (const message of room.follow(0)) show(message);
    },
  };
}

async function retrying<T>(call: () => Promise<T>): Promise<T> {
  for (;;) {
    try {
      return await call();
    } catch (error) {
      if (!(error instanceof GatewayError && (error.retryable || error.reason === 'DEADLINE'))) throw error;
      await new Promise((resolve) => setTimeout(resolve, 250));
    }
  }
}
