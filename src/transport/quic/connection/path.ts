import {
  type Clock,
  formatAddress,
  LIMITS,
  type Random,
  type SocketAddress,
  unmappedAddress,
} from '../../../base/index.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import type { NativeConnection } from '../native.js';
import type { BatchedSocket } from '../socket/datagram-socket.js';
import { elicitReset } from '../socket/stateless-resets.js';
import { supportsNotices } from '../streams/notices.js';
import { PathValidation } from './path-validation.js';

/**
 * The addresses of a connection: where its datagrams go, from which socket, and from where it accepts them.
 *
 * - *A client may migrate*, usually because of a NAT rebinding. The server accepts authenticated packets from anywhere,
 *   and sends to their source once that has answered a challenge ({@link PathValidation}).
 * - *A server may respond from a different IP address* than the one dialled, because it listens on a wildcard address
 *   and its kernel chooses the source. The client accepts the address that responds to its handshake, and keeps sending
 *   to the dialled one.
 */
export class QuicPath {
  remote: SocketAddress;
  /** The socket that sends. A server uses the one on which its client's datagrams arrive. */
  via: BatchedSocket;
  private readonly context: PathContext;
  private readonly isClient: boolean;
  /** The other IP address from which the server responds. */
  private alias: string | undefined;
  private validation: PathValidation | undefined;
  private triedMs = Number.NEGATIVE_INFINITY;
  /** What a client has observed of the server, to diagnose a failed handshake. */
  private isAnswered = false;
  private readonly probes = new SmallProbes();
  private unexpectedSource: SocketAddress | undefined;
  private readonly startedMs: number;

  constructor(context: PathContext, remote: SocketAddress, isClient: boolean) {
    this.context = context;
    this.remote = remote;
    this.isClient = isClient;
    this.via = context;
    this.startedMs = context.clock.nowMs();
  }

  /** Sets the IP address of the peer, before the first packet. */
  start(remote: SocketAddress): void {
    this.remote = remote;
  }

  /** The address to which the client appears to have migrated, while it is being validated. */
  get newAddress(): PathValidation | undefined {
    if (this.validation !== undefined && this.context.clock.nowMs() > this.validation.expiresMs)
      this.validation = undefined;
    return this.validation;
  }

  /** Returns whether a datagram of this connection, received at `via`, comes from a known address of the peer. */
  accepts(bytes: number, host: string, port: number, via: BatchedSocket, isConfirmed: boolean): boolean {
    if (this.isClient && !isConfirmed) this.onHandshakeAnswer(host, port);
    if (!this.isPeer(host, port)) {
      const { newAddress } = this;
      if (newAddress?.address.host !== host || newAddress.address.port !== port) return false;
      newAddress.onReceived(bytes);
    }
    if (!this.isClient) this.via = via;
    return true;
  }

  /** Returns whether a possible stateless reset comes from this connection's server. */
  acceptsReset(host: string, port: number): boolean {
    if (!this.isClient || !this.isPeer(host, port)) return false;
    this.probes.onAnswer();
    return true;
  }

  /** Rate-limits {@link receiveFrom}: anyone who has seen the connection id can send datagrams from another address. */
  mayMigrate(native: NativeConnection): boolean {
    const nowMs = this.context.clock.nowMs();
    if (this.isClient || nowMs - this.triedMs < MIGRATION_INTERVAL_MS) return false;
    this.triedMs = nowMs;
    return supportsNotices(native);
  }

  /**
   * Passes a datagram from another address to quiche. Returns whether it had a new, authenticated packet.
   *
   * @throws as `recv` does
   */
  receiveFrom(native: NativeConnection, datagram: Buffer, from: SocketAddress): boolean {
    const { counters, random, clock } = this.context;
    const before = native.stats().recv;
    native.recv(datagram);
    if (native.stats().recv === before) {
      counters.droppedAddressMismatch += 1;
      return false;
    }
    this.validation = new PathValidation(from, random, clock.nowMs());
    this.validation.onReceived(datagram.length);
    return true;
  }

  /** The client has answered a challenge. */
  onResponse(native: NativeConnection, first: number, second: number): void {
    if (this.validation?.isAnswer(first, second) !== true) return;
    this.remote = this.validation.address;
    this.validation = undefined;
    // The acknowledgement of this packet lets quiche detect what was lost at the old address.
    native.sendAckEliciting();
  }

  /**
   * Call it periodically during a client's handshake. If the server does not respond, probes it with small datagrams.
   *
   * @param sentBytes what the connection has sent so far, which is only full-size datagrams until the server responds
   */
  probeIfUnresponsive(nowMs: number, sentBytes: number): void {
    if (this.isAnswered || nowMs - this.startedMs < SILENCE_MS) return;
    this.probes.onSent(sentBytes);
    elicitReset(this.via.socket, this.remote);
  }

  /** Describes why the handshake has not completed after `timeoutMs`. */
  whyNoHandshake(timeoutMs: number): string {
    const late = `no connection within ${timeoutMs} ms`;
    if (!this.isClient) return late;
    const slow = `${late}: the peer answers, but the handshake loses packets or the peer is overloaded`;
    if (this.isAnswered) return slow;
    if (this.unexpectedSource !== undefined) {
      const unexpectedSource = formatAddress(unmappedAddress(this.unexpectedSource));
      return `answers from another address: ${late}, because the answers come from ${unexpectedSource}; a NAT or load balancer has to translate both directions`;
    }
    if (!this.probes.isAnswered) {
      return `no answer: ${late}; check the address, that the node is running and not overloaded, and that UDP is not blocked`;
    }
    if (!this.probes.showsLossOfFullSize) return slow;
    const needed = LIMITS.initialDatagramBytesMin;
    return `packets too large: ${late}, but the peer answers small datagrams; the path has to carry ${needed} bytes of UDP payload (or the peer is at transport.halfOpenMax)`;
  }

  private isPeer(host: string, port: number): boolean {
    return port === this.remote.port && (host === this.remote.host || host === this.alias);
  }

  /** Only a host that has seen the client's first packet knows the connection id, and TLS authenticates it. */
  private onHandshakeAnswer(host: string, port: number): void {
    if (port !== this.remote.port) {
      this.unexpectedSource = { host, port };
      return;
    }
    this.isAnswered = true;
    if (host !== this.remote.host) this.alias = host;
  }
}

/**
 * The small datagrams that tell a path that drops full-size datagrams from a slow server.
 *
 * One answer does not tell them apart. A server that was paused answers the probes of earlier handshakes before it
 * reads this one, and may be paused again before it responds to it. So the server has to answer a second probe, sent
 * after the first answer: its event loop has then run twice since the full-size datagram was sent.
 */
class SmallProbes {
  isAnswered = false;
  private isWaiting = false;
  private sentBytes = 0;
  /** Whether a full-size datagram was sent since the last unanswered probe, when the server may not have been running. */
  private hasSentFullSize = false;
  private answersSinceFullSize = 0;

  get showsLossOfFullSize(): boolean {
    return this.answersSinceFullSize >= ANSWERS_MIN;
  }

  onSent(sentBytes: number): void {
    if (this.showsLossOfFullSize) return;
    if (this.isWaiting) {
      this.hasSentFullSize = false;
      this.answersSinceFullSize = 0;
    } else if (sentBytes > this.sentBytes) this.hasSentFullSize = true;
    this.sentBytes = sentBytes;
    this.isWaiting = true;
  }

  /** An answer does not name its probe, so only the first one after each probe counts. */
  onAnswer(): void {
    this.isAnswered = true;
    if (this.isWaiting && this.hasSentFullSize) this.answersSinceFullSize += 1;
    this.isWaiting = false;
  }
}

/** What a path needs from its endpoint, whose main socket is the {@link BatchedSocket}. */
export interface PathContext extends BatchedSocket {
  readonly clock: Clock;
  readonly random: Random;
  readonly counters: EndpointCounters;
}

const MIGRATION_INTERVAL_MS = 5;
/** A server that has not responded after this time is probed with small datagrams. */
const SILENCE_MS = 500;
const ANSWERS_MIN = 2;
