import type { AddressInfo } from 'node:net';
import { fastify } from 'fastify';
import { Pool } from 'undici';
import { handleOrder, type Order } from './order.js';
import { type Echo, HOST, KEEP_ALIVE_MS, roundRobin, type Stack } from './stack.js';

/** JSON over HTTP/1.1 with keep-alive, without logging or validation. The client uses `request`, not the slower `fetch`. */
export const stack: Stack = {
  async startWorker({ tls }) {
    const app = fastify({ https: { requestCert: true, ...tls }, keepAliveTimeout: KEEP_ALIVE_MS });
    app.post<{ Body: Order }>('/orders', { schema: { response: { 200: ORDER_SCHEMA } } }, ({ body }) =>
      handleOrder(body),
    );
    await app.listen({ host: HOST, port: 0 });
    return (app.server.address() as AddressInfo).port;
  },

  async startClient({ tls, workerPorts }) {
    // Enough connections for 64 callers. Without a limit, a backlog would start a TLS handshake for each call.
    const pools = workerPorts.map((port) => new Pool(`https://${HOST}:${port}`, { connections: 32, connect: tls }));
    return { echo: roundRobin(pools.map(echoThrough)) };
  },
};

function echoThrough(pool: Pool): Echo {
  const headers = { 'content-type': 'application/json' };
  return async (order) => {
    const { body } = await pool.request({ path: '/orders', method: 'POST', headers, body: JSON.stringify(order) });
    return (await body.json()) as Order;
  };
}

const STRING = { type: 'string' };
const INTEGER = { type: 'integer' };
const object = (properties: object) => ({ type: 'object', properties });

/** Fastify compiles a response schema into a serializer, which its documentation recommends for throughput. */
const ORDER_SCHEMA = object({
  id: STRING,
  status: STRING,
  createdAt: INTEGER,
  express: { type: 'boolean' },
  customer: object({ id: INTEGER, name: STRING, email: STRING }),
  items: { type: 'array', items: object({ sku: STRING, title: STRING, quantity: INTEGER, price: { type: 'number' } }) },
  tags: { type: 'array', items: STRING },
  note: STRING,
});
