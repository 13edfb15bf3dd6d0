import type { NodeRole } from '../../../../src/base/index.js';
import { silentLogger } from '../../../../src/base/index.js';
import { endpointSettings, parseOptions, schedulerSettings } from '../../../../src/config/index.js';
import { systemClock } from '../../../../src/system/index.js';
import type { TransportPair } from '../../../../src/testing/contract/harness.js';
import { BufferBudget } from '../../../../src/transport/quic/index.js';
import { startThreadEndpoint, type ThreadEndpoint } from '../../../../src/transport/thread/index.js';
import { pemFor, unusedAddress } from '../quic/support.js';

const STREAMS_MAX = 20;
const STREAM_WINDOW_BYTES = 256 * 1024;
const BUFFER_BYTES = 256 * 2 ** 20;

/** Begins an endpoint in the thread for endpoints. */
export async function threadEndpoint(role: NodeRole, id: string): Promise<ThreadEndpoint> {
  const settings = parseOptions({
    transport: { handshakeTimeoutMs: 2_000, streamsMax: STREAMS_MAX, streamWindowBytes: STREAM_WINDOW_BYTES },
  });
  return await startThreadEndpoint({
    listen: { host: '127.0.0.1', port: 0 },
    tls: await pemFor(role, id),
    transport: { ...endpointSettings(settings).main, earlyData: false },
    scheduling: schedulerSettings(settings),
    bufferBytesMax: BUFFER_BYTES,
    buffers: new BufferBudget(BUFFER_BYTES),
    clock: systemClock,
    logger: silentLogger,
  });
}

/** Begins a server and a client in the thread. */
export async function threadPair(): Promise<TransportPair> {
  const [server, client] = await Promise.all([threadEndpoint('worker', 'w1'), threadEndpoint('client', 'c1')]);
  const closedAddress = await unusedAddress();
  return {
    server,
    client,
    serverIdentity: server.identity,
    clientIdentity: client.identity,
    streamsMax: STREAMS_MAX,
    streamWindowBytes: STREAM_WINDOW_BYTES,
    aheadBytesMax: 1024 * 1024,
    closedAddress,
    close: async () => {
      await Promise.all([server.close(), client.close()]);
    },
  };
}
