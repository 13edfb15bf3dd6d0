import type { AddressInfo } from 'node:net';
import { fastify } from 'fastify';
import { Pool } from 'undici';
import { handleOrder, type Message, type Order } from './order.js';
import { type Echo, HOST, KEEP_ALIVE_MS, RUNNERS, roundRobin, SLOTS, type Stack } from './stack.js';

/** JSON over HTTP/1.1 with keep-alive, without logging or validation. The client uses `request`, not the slower `fetch`. */
export const stack: Stack = {
  async startWorker({ tls, pools }) {
    const app = fastify({ https: { requestCert: true, ...tls }, keepAliveTimeout: KEEP_ALIVE_MS });
    app.post<{ Body: Order }>('/orders', { schema: { response: { 200: ORDER_SCHEMA } } }, ({ body }) =>
      handleOrder(body),
    );
    const withSlot = semaphore(SLOTS);
    app.post<{ Body: Message }>('/limited', ({ body }) => withSlot(() => handleOrder(body)));
    if (pools) {
      const { Piscina } = await import('piscina');
      const filename = import.meta.resolve('./order.js');
      const pool = new Piscina({ filename, name: 'handleOrder', minThreads: RUNNERS, maxThreads: RUNNERS });
      app.post('/pooled', ({ body }) => pool.run(body));
    }
    await app.listen({ host: HOST, port: 0 });
    return (app.server.address() as AddressInfo).port;
  },

  async startClient({ tls, workerPorts }) {
    // Enough connections for 64 callers. Without a limit, a backlog would start a TLS handshake for each call.
    const pools = workerPorts.map((port) => new Pool(`https://${HOST}:${port}`, { connections: 32, connect: tls }));
    const echoAt = <T>(path: string) => roundRobin(pools.map((pool) => echoThrough<T>(pool, path)));
    // piscina has no pool of processes.
    const echoes = { limited: echoAt<Message>('/limited'), threads: echoAt<Message>('/pooled') };
    return { echo: echoAt('/orders'), echoes: { ...echoes, processes: echoes.threads } };
  },
};

export function echoThrough<T>(pool: Pool, path: string, otherHeaders: object = {}): Echo<T> {
  const headers = { 'content-type': 'application/json', ...otherHeaders };
  return async (message) => {
    const { body } = await pool.request({ path, method: 'POST', headers, body: JSON.stringify(message) });
    return (await body.json()) as T;
  };
}

/** Returns a function that runs its work when one of the slots is free, in FIFO order. */
function semaphore(slots: number): <T>(work: () => Promise<T>) => Promise<T> {
  const waiting: (() => void)[] = [];
  let freeSlots = slots;
  return async (work) => {
    if (freeSlots > 0) freeSlots--;
    else await new Promise<void>((resolve) => waiting.push(resolve));
    try {
      return await work();
    } finally {
      const next = waiting.shift();
      if (next === undefined) freeSlots++;
      else next();
    }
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
