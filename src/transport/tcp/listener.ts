import http2, { type IncomingHttpHeaders, type ServerHttp2Stream } from 'node:http2';
import type { AddressInfo, Server, Socket } from 'node:net';
import type { TLSSocket } from 'node:tls';
import {
  CLOSE_CODES,
  FlotillaError,
  formatAddress,
  type PeerIdentity,
  processHealth,
  type SocketAddress,
} from '../../base/index.js';
import { certificateRejected, closedLocally } from '../close-reasons.js';
import { handshakeQueue } from '../handshake-queue.js';
import type { TcpContext } from './context.js';
import { ignoreError, TcpLink } from './link.js';
import { whyUnauthorized } from './tls-context.js';
import { ALPN, GREETING_PATH, type Greeting, readGreeting, sessionOptions } from './wire.js';

/**
 * Takes accepted sockets through the TLS handshake, client verification and the greeting. At most `halfOpenMax` sockets
 * are in that phase, and each may take `handshakeTimeoutMs` until its certificate is verified, and again after that.
 */
export class TcpListener {
  private readonly context: TcpContext;
  private readonly host: ListenerHost;
  /** Keyed by {@link keyOf}, oldest first. */
  private readonly halfOpen = new Map<string, HalfOpen>();

  constructor(context: TcpContext, host: ListenerHost, port: Server) {
    this.context = context;
    this.host = host;
    port
      .on('connection', (socket) => this.onSocket(socket))
      .on('error', ({ message }) => context.logger.warn({ error: message }, 'TCP socket error'));
    context.tls.server
      .on('secureConnection', (socket) => this.onSecure(socket))
      .on('tlsClientError', (_error, socket) => socket.destroy());
  }

  get hasHandshakes(): boolean {
    return this.halfOpen.size > 0;
  }

  /** Aborts the handshakes that started at or before `startedMs`. Returns how many remain. */
  endHandshakes(startedMs: number): number {
    for (const [key, entry] of this.halfOpen) if (entry.startedMs <= startedMs) this.drop(key, entry);
    return this.halfOpen.size;
  }

  private onSocket(socket: Socket): void {
    const { counters, clock, options } = this.context;
    const { remoteAddress: host } = socket;
    if (host === undefined || !this.ensureSlot(host)) {
      counters.connectionsRefused += 1;
      if (host !== undefined) counters.droppedOverLimit += 1;
      socket.destroy();
      return;
    }
    const key = keyOf(socket);
    const entry: HalfOpen = {
      socket,
      host,
      startedMs: clock.nowMs(),
      ownChain: this.context.tls.chain,
      isProbe: false,
      start: () => this.start(key, entry),
    };
    this.halfOpen.set(key, entry);
    socket.on('error', ignoreError).once('close', () => this.drop(key, entry));
    // Node.js would otherwise answer the FIN of a probe before its turn.
    socket.allowHalfOpen = true;
    socket.once('readable', () => {
      entry.isProbe = socket.readableLength === 0;
      handshakeQueue(clock).add(entry.start, options.handshakeTimeoutMs);
    });
    this.host.onHandshake();
  }

  /** A client that has sent only FIN is a probe: the fallback's, or a health check. It needs no TLS. */
  private start(key: string, entry: HalfOpen): void {
    const { socket } = entry;
    if (socket.destroyed) return;
    if (entry.isProbe) this.answerProbe(key, entry);
    else if (this.host.isServing) {
      socket.allowHalfOpen = false;
      this.context.tls.server.emit('connection', socket);
    } else {
      this.context.counters.connectionsRefused += 1;
      this.halfOpen.delete(key);
      socket.destroy();
    }
  }

  /**
   * Whether a probe that has waited too long is answered nevertheless. A node that stays behind although it gets CPU time
   * may be flooded with datagrams, and TCP is then the better choice.
   */
  private get mayBeFlooded(): boolean {
    return this.host.isServing && !processHealth(this.context.clock).isStarved;
  }

  /** The answer means that a QUIC handshake would have been answered too, so it waits while this node starts or is behind. */
  private answerProbe(key: string, entry: HalfOpen): void {
    const { clock, options } = this.context;
    const isReady = this.host.isServing && !handshakeQueue(clock).wasBehind(CAUGHT_UP_MS);
    const isOverdue = clock.nowMs() - entry.startedMs >= 2 * options.handshakeTimeoutMs;
    if (!isReady && !(isOverdue && this.mayBeFlooded)) {
      clock.setTimer(PROBE_CHECK_MS, entry.start, { unref: true });
      return;
    }
    this.halfOpen.delete(key);
    entry.socket.destroy();
  }

  private drop(key: string, entry: HalfOpen): void {
    if (this.halfOpen.get(key) !== entry) return;
    this.halfOpen.delete(key);
    handshakeQueue(this.context.clock).delete(entry.start);
    this.context.counters.handshakesFailed += 1;
    // To a probe, FIN would be an answer.
    if (entry.isProbe && !this.mayBeFlooded && !entry.socket.destroyed) entry.socket.resetAndDestroy();
    else entry.socket.destroy();
  }

  /** An attacker can fill all slots and send nothing, so evict the oldest handshake of the host that has the most. */
  private ensureSlot(newHost: string): boolean {
    const { options, clock } = this.context;
    if (this.halfOpen.size < options.halfOpenMax) return true;
    const counts = new Map<string, number>();
    for (const { host } of this.halfOpen.values()) counts.set(host, (counts.get(host) ?? 0) + 1);
    const most = [...counts.values()].reduce((a, b) => Math.max(a, b), 0);
    for (const [key, entry] of this.halfOpen) {
      if (counts.get(entry.host) !== most) continue;
      const isOld = clock.nowMs() - entry.startedMs >= handshakeQueue(clock).graceMs(options.handshakeTimeoutMs);
      if (!isOld && most <= (counts.get(newHost) ?? 0) + 1) return false;
      this.drop(key, entry);
      return true;
    }
    return false;
  }

  private onSecure(socket: TLSSocket): void {
    const key = keyOf(socket);
    const link = new TcpLink(this.context, socket, false, () => {});
    const leaf: Buffer | undefined = socket.getPeerCertificate()?.raw;
    const entry = this.halfOpen.get(key);
    if (entry === undefined || socket.alpnProtocol !== ALPN) socket.destroy();
    else if (leaf === undefined) link.close(certificateRejected('a certificate is required', false));
    else if (!socket.authorized) {
      link.close(certificateRejected(`the peer refused: ${whyUnauthorized(socket.authorizationError)}`, false));
    } else {
      entry.startedMs = this.context.clock.nowMs();
      link.ownChain = entry.ownChain;
      const session = link.start((pipe) => http2.performServerHandshake(pipe, sessionOptions(this.context.options)));
      session.on('stream', (wire, headers) => {
        wire.on('error', ignoreError);
        if (link.peer !== undefined) link.onRequest(wire, headers);
        else if (!link.isEnded && !wire.destroyed) this.onGreeting(link, leaf, wire, headers);
        if (link.peer !== undefined && this.halfOpen.size > 0) this.halfOpen.delete(key);
      });
    }
  }

  private onGreeting(link: TcpLink, leaf: Buffer, notices: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    const greeting = headers[':path'] === GREETING_PATH ? readGreeting(headers) : undefined;
    if (greeting === undefined) {
      link.closeForViolation('the first request is not a greeting');
      return;
    }
    try {
      const peer = this.context.tls.verify([leaf, ...greeting.intermediates]);
      if ('fingerprint' in peer) this.host.onGreeted(link, notices, peer, greeting);
      else link.close(peer);
    } catch (error) {
      link.close(closedLocally('transport', CLOSE_CODES.INTERNAL, `internal error: ${String(error)}`, false));
    }
  }
}

/** The endpoint. */
export interface ListenerHost {
  readonly isServing: boolean;
  /** A handshake has started, and may have to be timed out with {@link TcpListener.endHandshakes}. */
  onHandshake(): void;
  /** Opens the link or closes it. */
  onGreeted(link: TcpLink, notices: ServerHttp2Stream, peer: PeerIdentity, greeting: Greeting): void;
}

interface HalfOpen {
  readonly socket: Socket;
  readonly host: string;
  /** When the socket was accepted, or else when its certificate was verified. */
  startedMs: number;
  /** This node's certificates when the socket was accepted. They may be renewed during the handshake. */
  readonly ownChain: string;
  isProbe: boolean;
  readonly start: () => void;
}

/** Returns the bound address. @throws FlotillaError `ADDRESS_IN_USE` or `ADDRESS_UNREACHABLE` */
export function bind(server: Server, listen: SocketAddress): Promise<SocketAddress> {
  return new Promise((resolve, reject) => {
    const fail = (cause: NodeJS.ErrnoException): void => {
      const at = `TCP ${formatAddress(listen)}`;
      reject(
        cause.code === 'EADDRINUSE'
          ? new FlotillaError(
              'ADDRESS_IN_USE',
              `${at} is in use: choose another port or stop the process that uses it`,
              { cause },
            )
          : new FlotillaError('ADDRESS_UNREACHABLE', `cannot bind ${at}: ${cause.code ?? cause.message}`, { cause }),
      );
    };
    // Without `exclusive`, the workers of `node:cluster` would share the port.
    server.once('error', fail).listen({ host: listen.host, port: listen.port, exclusive: true }, () => {
      const { address, port } = server.off('error', fail).address() as AddressInfo;
      resolve({ host: address, port });
    });
  });
}

/** A TLS socket does not expose its underlying socket, but both have the same addresses. */
function keyOf({ remoteAddress, remotePort, localAddress }: Socket): string {
  return `${remoteAddress} ${remotePort} ${localAddress}`;
}

/** A starved node empties its socket now and then, without having caught up. */
const CAUGHT_UP_MS = 2_000;
const PROBE_CHECK_MS = 250;
