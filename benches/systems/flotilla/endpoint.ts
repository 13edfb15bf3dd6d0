import { nodeId, silentLogger } from '../../../src/base/index.js';
import { bufferBytesMax, endpointSettings, parseOptions, schedulerSettings } from '../../../src/config/index.js';
import { ClassScheduler, createQuicEndpoint } from '../../../src/node/index.js';
import { systemClock, systemMemoryBytes, systemRandom } from '../../../src/system/index.js';
import type { SessionStore, StreamEndpoint } from '../../../src/transport/index.js';
import { BufferBudget, type QuicEndpoint } from '../../../src/transport/quic/index.js';
import { startThreadEndpoint } from '../../../src/transport/thread/index.js';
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
    transport: endpointSettings(parseOptions({ transport: benchTransport() }))[socket],
    scheduler: () => new ClassScheduler(),
  });
}

/** Creates the endpoint for bulk traffic, as directors and workers do with this `network.isolation`. */
export async function benchBulkEndpoint(tls: TlsMaterial, isolation: Isolation): Promise<StreamEndpoint | undefined> {
  if (isolation === 'streams') return undefined;
  if (isolation === 'sockets') return await benchEndpoint(tls, undefined, 'bulk');
  const settings = parseOptions({ transport: benchTransport() });
  const bytesMax = bufferBytesMax(settings, systemMemoryBytes()) / 2;
  return await startThreadEndpoint({
    ...PARTS,
    listen: { host: '127.0.0.1', port: 0 },
    tls,
    transport: endpointSettings(settings).bulk,
    scheduling: schedulerSettings(settings),
    bufferBytesMax: bytesMax,
    buffers: new BufferBudget(bytesMax),
  });
}

/** The values of `network.isolation`. */
export type Isolation = 'streams' | 'sockets' | 'threads';
