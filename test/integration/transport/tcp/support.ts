import { once } from 'node:events';
import net from 'node:net';
import { type Clock, type NodeRole, type SocketAddress, silentLogger } from '../../../../src/base/index.js';
import { parseTransportOptions } from '../../../../src/config/index.js';
import type { QuicEndpointOptions } from '../../../../src/node/index.js';
import { systemClock, systemRandom } from '../../../../src/system/index.js';
import { BufferBudget } from '../../../../src/transport/index.js';
import type { QuicEndpoint } from '../../../../src/transport/quic/index.js';
import { createTcpEndpoint } from '../../../../src/transport/tcp/index.js';
import { endpoint, pemFor } from '../quic/support.js';

const opened: { close(): unknown }[] = [];

/**
 * An endpoint on loopback that `closeTcpEndpoints` closes. It is typed as a QUIC endpoint, so that the QUIC helpers and
 * tests accept it. They may use only the members that both have.
 */
export async function tcpEndpoint(
  role: NodeRole,
  id: string,
  options: Partial<QuicEndpointOptions> & { readonly accepts?: boolean; readonly openFilesMax?: number } = {},
): Promise<QuicEndpoint> {
  const made = await createTcpEndpoint({
    listen: { host: '127.0.0.1', port: 0 },
    tls: options.tls ?? (await pemFor(role, id)),
    clock: systemClock,
    random: systemRandom,
    logger: silentLogger,
    ...options,
    buffers: options.buffers ?? new BufferBudget(2 ** 30),
    transport: parseTransportOptions({ handshakeTimeoutMs: 60_000, ...options.transport }),
  });
  opened.push(made);
  return made as unknown as QuicEndpoint;
}

/** A clock that a test can advance, so that timeouts need no waiting and never expire in real time. */
export function skippingClock(): Clock & { skippedMs: number } {
  const clock = {
    ...systemClock,
    skippedMs: 0,
    nowMs: () => systemClock.nowMs() + clock.skippedMs,
  };
  return clock;
}

export async function closeTcpEndpoints(): Promise<void> {
  await Promise.all(opened.splice(0).map((made) => made.close()));
}

/** Declares the same tests for QUIC and for TCP. */
export function describeTransports(title: string, tests: (open: typeof endpoint, isTcp: boolean) => void): void {
  describe(title, () => tests(endpoint, false));
  describe(`over TCP, ${title}`, () => {
    afterEach(closeTcpEndpoints);
    tests(tcpEndpoint, true);
  });
}

/** A TCP server on loopback that `closeTcpEndpoints` closes, with its sockets. */
export async function tcpServer(onSocket: (socket: net.Socket, index: number) => void): Promise<SocketAddress> {
  let count = 0;
  const server = net.createServer((socket) => onSocket(closedLater(socket), count++));
  opened.push(server);
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return { host: '127.0.0.1', port: (server.address() as net.AddressInfo).port };
}

/** Forwards a socket to an address. Returns the other socket. */
export function forward(near: net.Socket, to: SocketAddress): net.Socket {
  const far = closedLater(net.connect(to));
  near.pipe(far).pipe(near);
  return far;
}

export function closedLater<S extends net.Socket>(socket: S): S {
  opened.push({ close: () => socket.destroy() });
  return socket.on('error', () => {});
}
