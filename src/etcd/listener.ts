import { createServer, type Server, type Socket } from 'node:net';
import { FairTable, formatAddress, isLoopback, parseAddress, type SocketAddress } from '../base/index.js';
import { listenOn, loadWithRealTimers } from '../system/index.js';
import { type RejectionLog, remoteOf } from './rejections.js';

const { METHODS } = loadWithRealTimers<typeof import('node:http')>('node:http');

/** The protocol of a connection, detected from its first bytes. */
export type Protocol = 'tls' | 'http2' | 'http1';

/** Receives an unread socket with its protocol, and calls `onKnown` once it has identified the client. */
export type OnConnection = (socket: Socket, protocol: Protocol, onKnown: () => void) => void;

/**
 * Listens on one port for all protocols of etcd clients, and closes connections that use another.
 *
 * Anyone can open connections and send nothing. When too many are unidentified, the address with the most loses its oldest.
 *
 * @throws FlotillaError `ADDRESS_IN_USE`, `ADDRESS_UNREACHABLE`
 */
export async function listenForEtcd(
  address: SocketAddress,
  rejections: Pick<RejectionLog, 'add'>,
  onConnection: OnConnection,
  unknownMax = UNKNOWN_MAX,
): Promise<{ readonly server: Server; readonly address: SocketAddress }> {
  const unknown = new FairTable<Socket, true>(unknownMax);
  const reject = (socket: Socket, cause: string): void => {
    rejections.add(remoteOf(socket), cause);
    socket.destroy();
  };
  const server = createServer({ pauseOnConnect: false }, (socket) => {
    const onKnown = (): void => unknown.delete(socket);
    socket.once('close', onKnown);
    const evicted = unknown.set(remoteOf(socket).host, socket, true);
    if (evicted !== undefined) reject(evicted, 'too many connections have not finished their handshake');
    socket.on('error', () => socket.destroy());
    socket.setTimeout(FIRST_BYTES_MS, () => reject(socket, 'it has sent nothing'));
    socket.once('data', (chunk: Buffer) => {
      socket.setTimeout(0);
      socket.removeAllListeners('timeout');
      socket.pause();
      socket.unshift(chunk);
      const protocol = protocolOf(chunk);
      if (protocol === undefined) {
        reject(socket, 'it uses neither TLS nor HTTP');
        return;
      }
      onConnection(socket, protocol, onKnown);
      // TLS takes over the socket below the stream, with what is in its buffer.
      if (protocol !== 'tls') socket.resume();
    });
  });
  return { server, address: await listenOn(server, address, `--etcd ${formatAddress(address)}`) };
}

function protocolOf(chunk: Buffer): Protocol | undefined {
  if (chunk[0] === TLS_HANDSHAKE) return 'tls';
  const [word = ''] = chunk.subarray(0, WORD_BYTES).toString('latin1').split(' ', 1);
  if (word.startsWith('PRI')) return 'http2';
  return METHODS.some((method) => method.startsWith(word)) ? 'http1' : undefined;
}

/** Where etcd clients are served, and whether plaintext is allowed. */
export interface EtcdAddress extends SocketAddress {
  readonly allowsPlaintext: boolean;
}

/**
 * Reads `HOST:PORT`, `http://HOST:PORT` or `https://HOST:PORT`. Without a scheme, plaintext is allowed on loopback only. TLS is
 * always possible.
 *
 * @throws FlotillaError `ADDRESS_INVALID`
 */
export function parseEtcdAddress(text: string): EtcdAddress {
  const [, scheme, address = ''] = /^(?:(https?):\/\/)?(.*)$/s.exec(text) ?? [];
  const { host, port } = parseAddress(address);
  return { host, port, allowsPlaintext: scheme === 'http' || (scheme === undefined && isLoopback(host)) };
}

/** The first byte of a TLS record with a handshake message. */
const TLS_HANDSHAKE = 22;
/** Longer than each method of HTTP/1.1. */
const WORD_BYTES = 16;
const FIRST_BYTES_MS = 10_000;
/** Connections that have not shown their protocol yet. Anyone can open them, and each takes a file descriptor. */
const UNKNOWN_MAX = 1_000;
