import { TRANSPORTS } from '../flotilla/transport.js';
import type { TlsMaterial, TransferClient } from '../types.js';

/** A system of the isolation suite: small calls and a transfer between the same two processes. */
export interface IsolationSystem {
  /** The system in `../registry.ts` whose server it uses. */
  readonly server: string;
  connect(port: number, tls: TlsMaterial): Promise<MixedClients>;
}

export interface MixedClients {
  readonly small: TransferClient;
  readonly transfer: TransferClient;
  /** Whether calls can be urgent. */
  readonly hasPriority: boolean;
}

export const ISOLATION_SYSTEMS: Readonly<Record<string, IsolationSystem>> = {
  /** Flotilla with the default isolation, in which transfers have their own connection and socket, on each transport. */
  ...Object.fromEntries(
    ['flotilla', ...Object.keys(TRANSPORTS)].map((server) => [server, { server, connect: connectFlotilla }]),
  ),
  /** `network.isolation: 'streams'`: one connection with a stream for each transfer. */
  streams: {
    server: 'flotilla',
    connect: async (port, tls) =>
      same(await (await import('../flotilla/client.js')).connect(port, tls, {}, 'streams'), true),
  },
  /** Small calls and the transfer on one QUIC stream, on which each message waits for those before it. */
  'single-stream': {
    server: 'flotilla',
    connect: async (port, tls) => same(await (await import('./single-stream.js')).connect(port, tls), false),
  },
  /** node:http2 with a dedicated connection for transfers. */
  http2: {
    server: 'http2',
    connect: async (port, tls) => {
      const { connect } = await import('../http2/client.js');
      return { small: await connect(port, tls), transfer: await connect(port, tls), hasPriority: false };
    },
  },
  /** Everything over one TLS connection, with node:http2. */
  'single-tcp': {
    server: 'http2',
    connect: async (port, tls) => same(await (await import('../http2/client.js')).connect(port, tls), false),
  },
  'grpc-js': {
    server: 'grpc-js',
    connect: async (port, tls) => same(await (await import('../grpc-js/client.js')).connect(port, tls), false),
  },
};

async function connectFlotilla(port: number, tls: TlsMaterial): Promise<MixedClients> {
  return same(await (await import('../flotilla/client.js')).connect(port, tls), true);
}

function same(client: TransferClient, hasPriority: boolean): MixedClients {
  return { small: client, transfer: client, hasPriority };
}
