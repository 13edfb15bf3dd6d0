import { CLOSE_CODES, type PeerIdentity, type Reason, type SocketAddress, type Timer } from '../../base/index.js';
import { queueMicrotask } from '../../system/index.js';
import { APPLICATION_REASONS, type CloseReason } from '../close-reasons.js';
import type {
  Connection,
  ConnectionHandler,
  ConnectionState,
  Stream,
  StreamHandler,
  TrafficClass,
} from '../connection.js';
import type { EndpointCounters } from '../endpoint-counters.js';
import { type Frame, sizeOf, streamIdOf } from './frame.js';
import type { MemoryPath } from './path.js';
import type { ProtocolStack } from './stack.js';
import { type MemoryStreamCarrier, type MemoryStreamContext, MemoryStreamSet } from './stream-set.js';

/** One side of the handshake of a connection; see `handshake.ts`. */
export interface MemoryHandshake {
  /** The certificate on which the handshake relies before the connection is open. @internal */
  readonly peer?: PeerIdentity | undefined;
  /** See `Connection.earlyData`. */
  readonly earlyData: boolean;
  /** Returns true if the packet arrived before the handshake completed. The handshake then delivers it later. */
  defers(frames: readonly Frame[]): boolean;
  onFrame(frame: Frame): void;
  cancel(): void;
}

/**
 * One side of a connection. Its endpoint creates it, a {@link MemoryHandshake} opens it, and the peer sends it frames.
 */
export class MemoryConnection implements Connection, MemoryStreamCarrier {
  readonly initiator: boolean;
  /** @internal */
  readonly protocol?: 'quic' | 'tcp';
  readonly endpoint: MemoryConnectionHost;
  readonly remote: SocketAddress;
  private readonly streams: MemoryStreamSet;
  state: ConnectionState = 'connecting';
  resumed = false;
  peer: PeerIdentity | undefined;
  handler: ConnectionHandler;
  handshake: MemoryHandshake = NO_HANDSHAKE;
  heardMs: number;
  /** @internal */
  mayHaveExpired = false;
  /** @internal */
  isAnswered = false;
  /** @internal */
  readonly startedMs: number;
  /** 0-RTT data that has arrived at a paused server. */
  private readonly unread: (readonly Frame[])[] = [];
  /** The other side, set once the server has received the client's hello. */
  other: MemoryConnection | undefined;
  private wasOpen = false;
  /** The path of outgoing packets. */
  readonly path: MemoryPath;
  /** The idle timer. It runs while nothing can arrive from the peer. */
  private idleTimer: Timer | undefined;
  private keptOpenUntilMs = Number.NEGATIVE_INFINITY;
  /** The timer that retransmits an unanswered packet. */
  private retransmitTimer: Timer | undefined;
  private readonly unreachableCauses = new Set<UnreachableCause>();
  /** Whether the connection was closed during a partition. Its packets held by the partition are then dropped. */
  private isLost = false;

  constructor(endpoint: MemoryConnectionHost, remote: SocketAddress, initiator: boolean, handler: ConnectionHandler) {
    this.endpoint = endpoint;
    this.remote = remote;
    this.initiator = initiator;
    if (endpoint.stack.protocol !== undefined) this.protocol = endpoint.stack.protocol;
    this.startedMs = endpoint.clock.nowMs();
    this.heardMs = this.startedMs;
    this.handler = handler;
    this.streams = new MemoryStreamSet(this, endpoint);
    this.path = endpoint.network.openPath(endpoint.address, remote);
  }

  get local(): SocketAddress {
    return this.endpoint.address;
  }

  get earlyData(): boolean {
    return this.handshake.earlyData;
  }

  /** Whether streams may be opened and written. */
  get usable(): boolean {
    return this.state === 'open' || this.state === 'early';
  }

  /** @internal */
  get streamWindowBytes(): number {
    return this.streams.context.options.streamWindowBytes;
  }

  get unsentBytes(): number {
    return this.streams.unsentBytes;
  }

  rttMs(): number {
    return this.wasOpen ? 2 * this.endpoint.options.latencyMs : 0;
  }

  openStream(
    trafficClass: TrafficClass,
    handler: StreamHandler,
    options?: { readonly unidirectional?: boolean },
  ): Stream | undefined {
    const kind = options?.unidirectional === true ? 'unidirectional' : 'bidirectional';
    if (!this.usable) return undefined;
    this.endpoint.stack.onStreamOpened(this, trafficClass);
    return this.streams.open(kind, trafficClass, handler);
  }

  onStream(stream: Stream): StreamHandler {
    return this.handler.onStream(this, stream);
  }

  close(code: number, reason: string): void {
    if (this.state === 'closed') return;
    this.streams.sendPacket();
    this.sendClose(code, reason);
    this.end('local', code, reason, 'CLOSED');
  }

  /** Closes the connection because the peer's certificate is not acceptable. */
  rejectCertificate(message: string): void {
    this.sendClose(CLOSE_CODES.UNAUTHENTICATED, message);
    this.end('local', CLOSE_CODES.UNAUTHENTICATED, message, 'UNAUTHENTICATED');
  }

  /** The handshake is complete or, on a server, far enough along to receive 0-RTT data. */
  open(peer: PeerIdentity): void {
    this.peer = peer;
    this.state = 'open';
    this.wasOpen = true;
    this.handler.onOpen(this);
  }

  /** Sends frames to the other side: as one packet or, with independent streams, as one packet each. */
  transmit(frames: readonly Frame[]): void {
    if (this.state === 'closed') return;
    if (this.endpoint.options.independentStreams !== true) this.sendPacket(frames);
    else for (const frame of frames) this.sendPacket([frame], streamIdOf(frame));
  }

  private sendPacket(frames: readonly Frame[], streamId?: number): void {
    const { counters } = this.endpoint;
    counters.datagramsSent += 1;
    const bytes = sizeOf(frames);
    counters.bytesSent += bytes;
    this.endpoint.stack.onSent();
    const deliver = (): void => {
      // A closed connection does not retransmit after a partition.
      const isLost = this.isLost || (this.state === 'closed' && this.endpoint.network.isCut(this.local, this.remote));
      if (isLost) return;
      if (this.other === undefined) this.unread.push(frames);
      else if (this.initiator && this.unreachableCauses.has('gone')) this.endpoint.network.reset(this);
      else this.other.receive(frames);
    };
    this.path.send(deliver, bytes, streamId);
  }

  /** Schedules a retransmission. Closing the connection or {@link onHelloRead} cancels it. */
  retransmitLater(pauseMs: number, send: () => void): void {
    this.retransmitTimer?.cancel();
    if (this.state !== 'closed') this.retransmitTimer = this.endpoint.clock.setTimer(pauseMs, send, { unref: true });
  }

  /** The server has read the client's hello. Delivers the 0-RTT data that followed it. */
  onHelloRead(): void {
    this.retransmitTimer?.cancel();
    for (const frames of this.unread.splice(0)) this.other?.receive(frames);
  }

  receive(frames: readonly Frame[]): void {
    if (this.state !== 'closed') this.endpoint.stack.receivePacket(this, frames, () => this.read(frames));
  }

  private read(frames: readonly Frame[]): void {
    if (this.state === 'closed') return;
    const { counters, clock } = this.endpoint;
    this.heardMs = clock.nowMs();
    this.isAnswered = true;
    counters.datagramsReceived += 1;
    counters.bytesReceived += sizeOf(frames);
    if (!this.handshake.defers(frames)) this.handle(frames);
  }

  /** Handles the frames of a packet that was read. */
  handle(frames: readonly Frame[]): void {
    let acknowledgedBytes = 0;
    for (const frame of frames) {
      this.onFrame(frame);
      if (frame.type === 'stream') acknowledgedBytes += frame.data.length;
    }
    if (acknowledgedBytes > 0 && this.usable) this.streams.credits.acknowledge(acknowledgedBytes);
  }

  /**
   * Starts the idle timeout, because nothing can arrive from the peer. {@link onPeerReachable} stops it, unless the
   * peer is gone.
   */
  onPeerUnreachable(cause: UnreachableCause): void {
    if (this.state === 'closed') return;
    this.unreachableCauses.add(cause);
    this.idleTimer ??= this.endpoint.clock.setTimer(this.endpoint.options.idleTimeoutMs, this.onIdle, { unref: true });
  }

  keepOpen(untilMs: number): void {
    this.keptOpenUntilMs = untilMs;
  }

  private readonly onIdle = (): void => {
    const { clock, options } = this.endpoint;
    const leftMs = this.keptOpenUntilMs - clock.nowMs();
    if (leftMs > 0) this.idleTimer = clock.setTimer(Math.max(1, leftMs), this.onIdle, { unref: true });
    else this.fail('timeout', `nothing received from the peer for ${options.idleTimeoutMs} ms`);
  };

  onPeerReachable(from: Exclude<UnreachableCause, 'gone'>): void {
    this.unreachableCauses.delete(from);
    if (this.unreachableCauses.size === 0) this.cancelIdleTimer();
  }

  /** Ends the connection without notifying the peer, whose side ends at its idle timeout. */
  fail(by: 'timeout' | 'transport', message: string, reason?: Reason): void {
    this.other?.onPeerUnreachable('gone');
    this.end(by, 0, message, reason ?? (this.wasOpen ? 'CONNECTION_LOST' : 'CONNECT_FAILED'));
  }

  /** Ends the connection as a process crash would: neither the handler nor the peer is notified. */
  vanish(): void {
    this.other?.onPeerUnreachable('gone');
    this.dispose();
  }

  /** The process at the other end does not know the connection (stateless reset, RFC 9000, section 10.3). */
  receiveReset(): void {
    if (this.wasOpen)
      this.end('transport', 0, 'the peer does not know this connection: it was restarted', 'CONNECTION_LOST');
  }

  /** A close is not retransmitted (RFC 9000, section 10.2). If a partition drops it, the peer times out. */
  private sendClose(code: number, message: string): void {
    this.isLost = this.endpoint.network.isCut(this.local, this.remote);
    if (this.isLost) this.other?.onPeerUnreachable('gone');
    else this.transmit([{ type: 'close', code, message }]);
  }

  private onFrame(frame: Frame): void {
    if (this.state === 'closed') return;
    switch (frame.type) {
      case 'close':
        this.end('peer', frame.code, frame.message, this.reasonOf(frame.code));
        break;
      case 'refused':
        this.fail('transport', frame.message, frame.reason);
        break;
      case 'serverHello':
      case 'finished':
        this.handshake.onFrame(frame);
        break;
      default:
        this.streams.onFrame(frame);
    }
  }

  private reasonOf(code: number): Reason {
    return APPLICATION_REASONS[code] ?? (this.wasOpen ? 'CONNECTION_LOST' : 'CONNECT_FAILED');
  }

  /** Notifies the handler that the connection has ended. Idempotent. */
  private end(by: CloseReason['by'], code: number, message: string, reason: Reason): void {
    if (this.state === 'closed') return;
    const { wasOpen, handler } = this;
    this.dispose();
    const { counters } = this.endpoint;
    counters.connectionsClosed += 1;
    if (!wasOpen) counters.handshakesFailed += 1;
    queueMicrotask(() => handler.onClosed(this, { by, code, message, reason, wasOpen }));
  }

  private dispose(): void {
    this.state = 'closed';
    this.streams.close();
    this.handshake.cancel();
    this.retransmitTimer?.cancel();
    this.cancelIdleTimer();
    this.endpoint.ended(this);
    this.endpoint.network.closePath(this.local, this.remote, this.path);
  }

  private cancelIdleTimer(): void {
    this.idleTimer?.cancel();
    this.idleTimer = undefined;
  }
}

/** Why nothing arrives from the peer: a network partition, a paused process, or a closed connection. */
export type UnreachableCause = 'cut' | 'standstill' | 'gone';

/** What a connection needs from its endpoint. */
export interface MemoryConnectionHost extends MemoryStreamContext {
  readonly address: SocketAddress;
  readonly counters: EndpointCounters;
  readonly denied: ReadonlySet<string>;
  readonly network: PacketNetwork;
  /** @internal */
  readonly stack: ProtocolStack;
  ended(connection: MemoryConnection): void;
}

/** What a connection needs from the network. */
export interface PacketNetwork {
  isCut(from: SocketAddress, to: SocketAddress): boolean;
  openPath(from: SocketAddress, to: SocketAddress): MemoryPath;
  closePath(from: SocketAddress, to: SocketAddress, path: MemoryPath): void;
  /** A client's packet has arrived at an address where its connection is unknown. */
  reset(client: MemoryConnection): void;
}

/** A placeholder until the endpoint sets the connection's handshake. */
const NO_HANDSHAKE: MemoryHandshake = { earlyData: false, defers: () => false, onFrame() {}, cancel() {} };
