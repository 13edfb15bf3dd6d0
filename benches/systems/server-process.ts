/** Entry point of the server process of the suites rpc, isolation and resumption. The argument is the name of the system. */

import { ownUsage, serveRequests } from '../harness/child.js';
import { useTransportOf } from './flotilla/transport.js';
import { systemOf } from './registry.js';
import type { BenchServer, ServeArguments, TlsMaterial } from './types.js';

let server: BenchServer | undefined;

useTransportOf(process.argv[2] ?? '');

serveRequests({
  start: async (tls: TlsMaterial) => {
    server = await (await systemOf(process.argv[2] ?? '').server()).start(tls);
    return server;
  },
  nameBulkPort: (port: number) => {
    if (server !== undefined) server.bulkPort = port;
  },
  serve: async ({ tls, servers, ...site }: ServeArguments) => {
    const { start } = await systemOf(process.argv[2] ?? '').server();
    const started = await Promise.all(Array.from({ length: servers }, () => start(tls, site)));
    server = started[0];
    return started.map(({ port }) => port);
  },
  usage: async () => {
    const [own, other = { cpuUs: 0, rssBytes: 0 }] = [ownUsage(), await server?.otherUsage?.()];
    return { cpuUs: own.cpuUs + other.cpuUs, rssBytes: own.rssBytes + other.rssBytes };
  },
});
