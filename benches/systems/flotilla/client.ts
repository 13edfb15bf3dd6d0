import { RpcChannel } from '../../../src/node/index.js';
import { serviceClient } from '../../../src/rpc/index.js';
import type { Hosts, MessageStream, TlsMaterial, TransferClient } from '../types.js';
import { Echo } from './echo-service.js';
import { benchBulkEndpoint, benchEndpoint, CLIENT_IDENTITY, type Isolation, PARTS } from './endpoint.js';

/**
 * Connects with one `RpcChannel` and default options. Calls are made with the typed client that users have.
 *
 * @param isolation what separates transfers from small calls
 */
export async function connect(
  port: number,
  tls: TlsMaterial,
  hosts: Hosts = {},
  isolation: Isolation = 'sockets',
): Promise<TransferClient> {
  return transferClient(await echoClient(port, tls, isolation, hosts));
}

export function transferClient(client: Awaited<ReturnType<typeof echoClient>>): TransferClient {
  return {
    echo: (payload, urgent) => (urgent === true ? client.echo(payload, { priority: 'control' }) : client.echo(payload)),
    openStream: (messageBytes, onMessage) =>
      listen(client.stream({ messageBytes }, { timeoutMs: STREAM_MS }), onMessage),
    upload: (messageBytes, onMessage) => {
      const message = Buffer.alloc(messageBytes, 0x61);
      let stopped = false;
      const messages = function* () {
        for (; !stopped; onMessage(message)) yield message;
      };
      const ended = client.sink(messages(), { timeoutMs: STREAM_MS }).then(() => undefined);
      return {
        ended,
        stop: () => {
          stopped = true;
        },
      };
    },
  };
}

/** The typed client of a channel that is connected. */
export async function echoClient(port: number, tls: TlsMaterial, isolation: Isolation, hosts: Hosts = {}) {
  const { host = '127.0.0.1', clientHost } = hosts;
  const channel = new RpcChannel({
    ...PARTS,
    endpoint: await benchEndpoint(tls, undefined, 'main', clientHost),
    bulkEndpoint: await benchBulkEndpoint(tls, isolation, clientHost),
    identity: CLIENT_IDENTITY,
    target: { address: { host, port }, role: 'worker' },
  });
  await channel.ready(10_000);
  return serviceClient(Echo, channel);
}

function listen(messages: AsyncIterable<Uint8Array>, onMessage: (message: Uint8Array) => void): MessageStream {
  let stopped = false;
  const consume = async () => {
    for await (const message of messages) {
      onMessage(message);
      if (stopped) break;
    }
  };
  return {
    ended: consume(),
    stop: () => {
      stopped = true;
    },
  };
}

/** Timeout of the stream, longer than any measurement. */
const STREAM_MS = 3_600_000;
