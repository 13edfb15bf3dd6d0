import { benchTransport } from '../flotilla/transport.js';
import { handleOrder, type Order } from './order.js';
import { HOST, type Stack } from './stack.js';

/** Flotilla from its package, with default options except for the transport. */
export const stack: Stack = {
  async startHub({ id, tls, entry }) {
    const { Director } = await load(entry);
    const director = await Director.start({ id, listen: `${HOST}:0`, tls, transport: benchTransport() });
    return { port: director.address.port, pid: process.pid };
  },

  async startWorker({ id, tls, entry, hubPort }) {
    const { Worker, implement, Orders } = await load(entry);
    const services = [implement(Orders, { echo: handleOrder })];
    await Worker.start({
      id,
      listen: `${HOST}:0`,
      join: [`${HOST}:${hubPort}`],
      tls,
      transport: benchTransport(),
      services,
    });
    return undefined;
  },

  async startClient({ tls, entry, hubPort }) {
    const { ClusterClient, Orders } = await load(entry);
    const client = await ClusterClient.connect({ directors: [`${HOST}:${hubPort}`], tls, transport: benchTransport() });
    const orders = client.service(Orders);
    return (order) => orders.echo(order);
  },
};

async function load(entry: string) {
  const flotilla: typeof import('../../../src/index.js') = await import(entry);
  // The one-call process calls this method too.
  const Orders = flotilla.defineService('bench', { echo: flotilla.unary<Order, Order>({ idempotent: true }) });
  return { Orders, ...flotilla };
}
