import { RpcServer } from '../../../src/node/index.js';
import { implement } from '../../../src/rpc/index.js';
import type { BenchServer, Site, TlsMaterial } from '../types.js';
import { Echo, echoHandlers } from './echo-service.js';
import { benchBulkEndpoint, benchEndpoint, PARTS, SERVER_IDENTITY } from './endpoint.js';

/** Starts an `RpcServer` with default options, as a worker does. */
export async function start(tls: TlsMaterial, site?: Site): Promise<BenchServer> {
  const services = [implement(Echo, echoHandlers)];
  const endpoint = await benchEndpoint(tls, undefined, 'main', site?.host);
  const bulk = await benchBulkEndpoint(tls, 'sockets', site?.host);
  const ports = { port: endpoint.address.port, bulkPort: bulk?.address.port };
  const bulkPort = () => ports.bulkPort;
  const server = new RpcServer({ ...PARTS, identity: SERVER_IDENTITY, services, bulkPort });
  for (const socket of [endpoint, bulk]) socket?.listen((connection) => server.accept(connection));
  return ports;
}
