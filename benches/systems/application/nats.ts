import type { Msg } from '@nats-io/transport-node';
import { natsConnection } from '../nats/client.js';
import { startBroker } from '../nats/server.js';
import { handleOrder, type Order } from './order.js';
import type { Echo, Stack } from './stack.js';

/** Request and reply with JSON and a queue group. Subscriptions use callbacks, which spares them an iterator. */
export const stack: Stack = {
  startHub: ({ files }) => startBroker(files),

  async startWorker({ tls, hubPort }) {
    const connection = await natsConnection(hubPort, tls);
    connection.subscribe('orders', { queue: 'workers', callback: (_error, message) => void answer(message) });
    // The one-call process sends bytes.
    connection.subscribe('echo', {
      queue: 'workers',
      callback: (_error, message) => void message.respond(message.data),
    });
    await connection.flush();
    return undefined;
  },

  async startClient({ tls, hubPort }) {
    const connection = await natsConnection(hubPort, tls);
    const echo: Echo = async (order) => {
      const reply = await connection.request('orders', JSON.stringify(order), { timeout: 30_000 });
      return reply.json<Order>();
    };
    return { echo };
  },
};

async function answer(message: Msg): Promise<void> {
  message.respond(JSON.stringify(await handleOrder(message.json<Order>())));
}
