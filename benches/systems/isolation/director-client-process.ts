/** Entry point of the client of the isolation suite's directors. It makes small calls to one of them, and transfers. */
import { performance } from 'node:perf_hooks';
import { setTimeout as sleep } from 'node:timers/promises';
import { DirectorService } from '../../../src/admin/index.js';
import { nodeId, parseAddress } from '../../../src/base/index.js';
import { parseOptions } from '../../../src/config/index.js';
import { channelOpener, openNode } from '../../../src/node/index.js';
import { type RpcChannel, serviceClient } from '../../../src/rpc/index.js';
import { serveRequests } from '../../harness/child.js';
import { PacedCalls } from '../../harness/paced-calls.js';
import type { Figure } from '../../harness/row.js';
import { transferClient } from '../flotilla/client.js';
import { Echo } from '../flotilla/echo-service.js';
import { benchTransport } from '../flotilla/transport.js';
import type { MessageStream, TlsMaterial } from '../types.js';
import { DIRECTOR_PAUSE_MS, MESSAGE_BYTES } from './sizes.js';
import { rewire, useWiring } from './wiring.js';

export interface ClientLoad {
  readonly transfer: 'upload' | 'download' | undefined;
  readonly warmupMs: number;
}

let openChannel: ReturnType<typeof channelOpener> | undefined;
let channel: RpcChannel | undefined;
let end: (() => Promise<Figure[]>) | undefined;

serveRequests({
  start: async ({ system, tls }: { readonly system: string; readonly tls: TlsMaterial }) => {
    const wiring = useWiring(system);
    const settings = parseOptions({ network: { isolation: wiring.isolation }, transport: benchTransport() });
    const runtime = await openNode({
      role: 'client',
      id: undefined,
      listen: { host: '127.0.0.1', port: 0 },
      bulkPort: 0,
      tls,
      settings,
      sessions: undefined,
      logger: undefined,
    });
    openChannel = channelOpener(await rewire(runtime, wiring, tls), settings);
  },
  connect: async (address: string) => {
    await channel?.close();
    channel = openChannel?.({ address: parseAddress(address), role: 'director', id: undefined });
    await connected().ready(CONNECT_MS);
  },
  addDirector: (id: string) =>
    serviceClient(DirectorService, connected()).changeMembers({ action: 'add', node: nodeId(id) }),
  /** Resolves after the warm-up. */
  beginCalls: async ({ transfer, warmupMs }: ClientLoad) => {
    const client = transferClient(serviceClient(Echo, connected()));
    let bytes = 0;
    const onMessage = (message: Uint8Array): void => {
      bytes += message.length;
    };
    let stream: MessageStream | undefined;
    if (transfer === 'upload') stream = client.upload(MESSAGE_BYTES, onMessage);
    if (transfer === 'download') stream = client.openStream(MESSAGE_BYTES, onMessage);
    const calls = new PacedCalls({ call: () => client.echo(PAYLOAD) }, DIRECTOR_PAUSE_MS);
    await sleep(warmupMs);
    calls.measure();
    const [startMs, startBytes] = [performance.now(), bytes];
    end = async () => {
      const value = (bytes - startBytes) / 1_000 / (performance.now() - startMs);
      stream?.stop();
      const figures = await calls.stop();
      await stream?.ended;
      return stream === undefined ? figures : [...figures, { metric: 'bulkMBs', value, unit: 'MB/s' }];
    };
  },
  endCalls: () => end?.(),
});

function connected(): RpcChannel {
  if (channel === undefined) throw new Error('call start and connect first');
  return channel;
}

const PAYLOAD = Buffer.alloc(64, 0x61);
const CONNECT_MS = 30_000;
