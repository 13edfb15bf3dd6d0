import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { fastifyHttpProxy } from '@fastify/http-proxy';
import { fastify } from 'fastify';
import { siblingEntry } from '../flotilla/entries.js';
import { connect, load } from './flotilla.js';
import { AUTHORIZATION } from './front-client.js';
import type { Order } from './order.js';
import { HOST, KEEP_ALIVE_MS, type Member } from './stack.js';

/** Starts the server that takes plain HTTP and calls the workers. Resolves to its port. */
export async function startFront(member: Member): Promise<number> {
  const server = await { gateway, route, proxy }[member.front ?? 'gateway'](member);
  server.keepAliveTimeout = KEEP_ALIVE_MS;
  await once(server.listen(0, HOST), 'listening');
  return (server.address() as AddressInfo).port;
}

async function gateway(member: Member): Promise<Server> {
  const http: typeof import('../../../src/http/index.js') = await import(siblingEntry(member.entry, 'http'));
  const handler = http.createGateway(await connect(member), {
    services: ['bench.echo', 'files.upload', 'media.tokens'],
    authenticate: (request) => userOf(request.headers.get('authorization')),
  });
  return createServer(http.SERVER_OPTIONS, http.toNodeListener(handler));
}

/** What a user would write instead of the gateway: a Fastify route that calls through a `ClusterClient`. */
async function route(member: Member): Promise<Server> {
  const orders = (await connect(member)).service((await load(member.entry)).Orders);
  const app = fastify().post<{ Body: Order }>('/bench/echo', ({ body, headers }) => {
    const user = userOf(headers.authorization);
    return orders.echo(body, { headers: { user }, fairnessKey: user });
  });
  await app.ready();
  return app.server;
}

/** Passes requests on to a worker of the system `https`. It neither authenticates nor reads them. */
async function proxy({ tls, workerPorts }: Member): Promise<Server> {
  const undici = { connections: null, connect: tls };
  const app = fastify().register(fastifyHttpProxy, { upstream: `https://${HOST}:${workerPorts[0]}`, undici });
  await app.ready();
  return app.server;
}

function userOf(authorization: string | null | undefined): string {
  if (authorization !== AUTHORIZATION) throw new Error('the request has no valid token');
  return 'ada';
}
