import { nodeId, silentLogger } from '../../../src/base/index.js';
import { bufferBytesMax, endpointSettings, parseOptions } from '../../../src/config/index.js';
import { ClassScheduler, createQuicEndpoint } from '../../../src/node/index.js';
import { systemClock, systemMemoryBytes, systemRandom } from '../../../src/system/index.js';
import {
  BufferBudget,
  type NodeEndpoint,
  type SessionStore,
  type StreamEndpoint,
} from '../../../src/transport/index.js';
import type { TlsMaterial } from '../types.js';
import { benchTransport } from './transport.js';

/** The dependencies that every part of Flotilla needs. */
export const PARTS = { clock: systemClock, random: systemRandom, logger: silentLogger };

export const SERVER_IDENTITY = { id: nodeId('bench-server'), role: 'worker' } as const;
export const CLIENT_IDENTITY = { id: nodeId('bench-client'), role: 'client' } as const;

/** Creates an endpoint on a free port, with the transport of the run and the default options of directors and workers. */
export async function benchEndpoint(
  tls: TlsMaterial,
  sessions?: SessionStore,
  socket: 'main' | 'bulk' = 'main',
  host = '127.0.0.1',
): Promise<NodeEndpoint> {
  const settings = parseOptions({ transport: benchTransport() });
  const options = {
    ...PARTS,
    listen: { host, port: 0 },
    tls,
    sessions,
    trafficClass: socket === 'bulk' ? 'bulk' : 'data',
    transport: endpointSettings(settings)[socket],
  } as const;
  if (settings.transport.protocol !== 'tcp') {
    return await createQuicEndpoint({ ...options, scheduler: () => new ClassScheduler() });
  }
  const { createTcpEndpoint } = await import('../../../src/transport/tcp/index.js');
  return await createTcpEndpoint({
    ...options,
    buffers: new BufferBudget(bufferBytesMax(settings, systemMemoryBytes())),
  });
}

/** Creates the endpoint for bulk traffic, as directors and workers do with this `network.isolation`. TCP needs none. */
export async function benchBulkEndpoint(
  tls: TlsMaterial,
  isolation: Isolation,
  host?: string,
): Promise<StreamEndpoint | undefined> {
  if (isolation === 'streams' || benchTransport().protocol === 'tcp') return undefined;
  return await benchEndpoint(tls, undefined, 'bulk', host);
}

/** The values of `network.isolation`. */
export type Isolation = 'streams' | 'sockets';
