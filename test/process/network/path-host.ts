/** The process of one host in `paths.full.ts`. Each message names one of `commands` and its arguments, and gets `{ value }` or `{ error }`. */
import { execSync } from 'node:child_process';
import { messageOf, type SocketAddress } from '../../../src/base/index.js';
import type { TlsPem } from '../../../src/transport/index.js';
import type { QuicEndpoint } from '../../../src/transport/quic/index.js';
import { connect, echo, endpoint, listenEcho, until } from '../../integration/transport/quic/support.js';

const transport = { datagramBytesMax: 1_350, handshakeTimeoutMs: 60_000 };
let client: QuicEndpoint;

const commands = {
  shell: (line: string): string => execSync(line, { encoding: 'utf8' }),

  /** Echoes streams, and datagrams of another protocol. */
  async serve(listen: SocketAddress, tls: TlsPem): Promise<void> {
    const server = await endpoint('worker', 'w1', { listen, tls, transport });
    listenEcho(server);
    const channel = server.datagrams((bytes, from) => channel.send(bytes, from), { bytesMax: 9_000 });
  },

  async startClient(tls: TlsPem): Promise<void> {
    client = await endpoint('client', 'c1', { listen: { host: '::', port: 0 }, tls, transport });
  },

  /** Echoes messages until the connection has the datagram size `bytes`. Returns how many datagrams of one more message used GSO. */
  async transfer(address: SocketAddress, bytes: number): Promise<number> {
    const connection = await connect(client, client, { address, role: 'worker' }).open();
    const text = 'x'.repeat(100_000);
    do await echo(connection, text);
    while (connection.datagramSize?.bytes !== bytes);
    const before = client.counters.datagramsCut;
    if ((await echo(connection, text)) !== text) throw new Error('the echo differs');
    connection.close(0, 'done');
    return client.counters.datagramsCut - before;
  },

  /** Returns the address that answers a datagram of another protocol. */
  async ping(address: SocketAddress, bytes: number): Promise<SocketAddress | undefined> {
    let source: SocketAddress | undefined;
    const receive = (_bytes: Uint8Array, from: SocketAddress): void => {
      source = from;
    };
    client.datagrams(receive, { bytesMax: 9_000 }).send(Buffer.alloc(bytes), address);
    await until('the answer', () => source !== undefined);
    return source;
  },
};

export type Commands = typeof commands;

process.on('message', async ([name, ...given]: [keyof Commands, ...unknown[]]) => {
  try {
    process.send?.({ value: await (commands[name] as (...given: unknown[]) => unknown)(...given) });
  } catch (error) {
    process.send?.({ error: messageOf(error) });
  }
});
process.send?.({});
