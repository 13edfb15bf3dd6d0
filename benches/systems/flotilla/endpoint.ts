import { nodeId, silentLogger } from '../../../src/base/index.js';
import { endpointSettings, parseOptions } from '../../../src/config/index.js';
import { ClassScheduler, createQuicEndpoint } from '../../../src/node/index.js';
import { systemClock, systemRandom } from '../../../src/system/index.js';
import type { SessionStore, StreamEndpoint } from '../../../src/transport/index.js';
import type { QuicEndpoint } from '../../../src/transport/quic/index.js';
import type { TlsMaterial } from '../types.js';
import { benchTransport } from './transport.js';

/** The dependencies that every part of Flotilla needs. */
export const PARTS = { clock: systemClock, random: systemRandom, logger: silentLogger };

export const SERVER_IDENTITY = { id: nodeId('bench-server'), role: 'worker' } as const;
export const CLIENT_IDENTITY = { id: nodeId('bench-client'), role: 'client' } as const;

/** Creates a QUIC endpoint on a free port of loopback, with the default options that directors and workers use. */
export function benchEndpoint(
  tls: TlsMaterial,
  sessions?: SessionStore,
  socket: 'main' | 'bulk' = 'main',
): Promise<QuicEndpoint> {
  return createQuicEndpoint({
    ...PARTS,
    listen: { host: '127.0.0.1', port: 0 },
    tls,
    sessions,
    trafficClass: socket === 'bulk' ? 'bulk' : 'data',
    transport: endpointSettings(parseOptions({ transport: benchTransport() }))[socket],
    scheduler: () => new ClassScheduler(),
  });
}

/** Creates the endpoint for bulk traffic, as directors and workers do with this `network.isolation`. */
export async function benchBulkEndpoint(tls: TlsMaterial, isolation: Isolation): Promise<StreamEndpoint | undefined> {
  return isolation === 'streams' ? undefined : await benchEndpoint(tls, undefined, 'bulk');
}

/** The values of `network.isolation`. */
export type Isolation = 'streams' | 'sockets';
