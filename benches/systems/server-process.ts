/** Entry point of the server process of the rpc suite. The argument is the name of the system. */

import { cpuUs, serveRequests } from '../harness/child.js';
import { useTransportOf } from './flotilla/transport.js';
import { systemOf } from './registry.js';
import type { BenchServer, TlsMaterial } from './types.js';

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
  cpu: () => cpuUs(),
});
