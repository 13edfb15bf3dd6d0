/**
 * Serves a service over HTTP, from a cluster within this process, until Ctrl-C.
 *
 * Usage: `node dist/examples/http/server.js [PORT]`
 */
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { setTimeout as wait } from 'node:timers/promises';
import { Cluster, implement } from 'flotilla-rpc';
import { createGateway, SERVER_OPTIONS, toNodeListener, userOf } from 'flotilla-rpc/http';
import { Clock } from './service.js';

const port = Number(process.argv[2] ?? 8080);
const usersByToken = new Map([['Bearer example-token', 'guest']]);

const clock = implement(Clock, {
  now: (_input, context) => ({ user: userOf(context), time: new Date() }),
  async *ticks({ count }, { signal }) {
    for (let tick = 0; tick < count; tick++) yield await wait(100, new Date(), { signal });
  },
});
const cluster = await Cluster.local({ workers: 2, services: [clock] });
const client = await cluster.client();

// ANCHOR: gateway
const gateway = createGateway(client, {
  services: [Clock],
  authenticate: (request) => usersByToken.get(request.headers.get('authorization') ?? ''),
});
const server = createServer(SERVER_OPTIONS, toNodeListener(gateway)).listen(port, '127.0.0.1');
// ANCHOR_END: gateway

await once(server, 'listening');
const url = `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
console.log(`curl ${url}/clock/now -H 'authorization: Bearer example-token' --json '{}'`);
console.log(`node dist/examples/http/client.js ${url}`);
