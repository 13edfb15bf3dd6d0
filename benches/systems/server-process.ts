/** Entry point of the server process of the rpc suite. The arguments are the name of the system, and how it separates transfers. */
import { cpuUs, serveRequests } from '../harness/child.js';
import { systemOf } from './registry.js';
import type { BenchServer, TlsMaterial } from './types.js';

let server: BenchServer | undefined;

serveRequests({
  start: async (tls: TlsMaterial) => {
    server = await (await systemOf(process.argv[2] ?? '').server()).start(tls, process.argv[3]);
    return server;
  },
  nameBulkPort: (port: number) => {
    if (server !== undefined) server.bulkPort = port;
  },
  cpu: () => cpuUs(),
});
