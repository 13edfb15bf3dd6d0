import { type Clock, LIMITS, type Random } from '../../../base/index.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import type { QuicConnection } from '../connection/connection.js';
import type { EndpointParts } from '../endpoint-parts.js';
import type { Quiche } from '../native.js';
import type { TransportOptions } from '../options.js';
import type { DatagramSocket } from './datagram-socket.js';
import { HalfOpenConnections } from './half-open.js';
import { type LongHeader, QUIC_VERSION_1 } from './long-header.js';
import { RetryTokens } from './retry-token.js';
import { SourceBudget } from './source-budget.js';

/** The decision to accept a new connection. Both ids are set only if the client has answered a Retry. */
export interface Admission {
  /** The connection id in the client's very first packet. */
  readonly originalId?: Buffer;
  /** The connection id that the Retry has assigned. */
  readonly assignedId?: Buffer;
}

/**
 * Decides what happens to a datagram with a long header that belongs to no connection. It may begin a new connection,
 * get a Retry so that the client proves its address, get the supported versions, or be dropped.
 *
 * Strangers cannot use this against the node or against others: apart from the limited set of connections in their
 * handshake it keeps no memory for them, and no answer is longer than the datagram that caused it.
 */
export class Acceptor {
  private readonly quiche: Quiche;
  private readonly socket: DatagramSocket;
  private readonly options: TransportOptions;
  private readonly counters: EndpointCounters;
  private readonly random: Random;
  private readonly clock: Clock;
  private readonly newId: (host: string) => Buffer;
  private readonly tokens: RetryTokens;
  private readonly halfOpen: HalfOpenConnections;
  private readonly budget = new SourceBudget();

  /** @param newId makes the id of a connection with a host */
  constructor(parts: EndpointParts, counters: EndpointCounters, newId: (host: string) => Buffer) {
    const { quiche, socket, options, random, clock } = parts;
    this.newId = newId;
    this.quiche = quiche;
    this.socket = socket;
    this.options = options;
    this.counters = counters;
    this.random = random;
    this.clock = clock;
    this.tokens = new RetryTokens(random.bytes(32));
    this.halfOpen = new HalfOpenConnections(options.halfOpenMax);
  }

  /** Returns how to accept the connection, or `undefined` if the datagram begins none. */
  admit(datagram: Buffer, header: LongHeader, host: string, port: number, liveCount: number): Admission | undefined {
    const { counters, options } = this;
    if (datagram.length < LIMITS.initialDatagramBytesMin) {
      counters.droppedSmallInitial += 1;
      return undefined;
    }
    if (header.type === 'versionNegotiation') {
      counters.droppedMalformed += 1;
      return undefined;
    }
    const nowMs = this.clock.nowMs();
    if (!this.budget.admits(host, nowMs)) {
      counters.droppedOverBudget += 1;
      return undefined;
    }
    if (header.version !== QUIC_VERSION_1) {
      this.negotiateVersion(header, host, port);
      return undefined;
    }
    if (header.type !== 'initial') {
      counters.droppedUnknownConnection += 1;
      return undefined;
    }
    if (header.dcid.length < CLIENT_ID_BYTES_MIN) {
      counters.droppedMalformed += 1;
      return undefined;
    }
    if (liveCount >= options.connectionsMax) return this.refuse();
    const proof =
      header.token.length === 0
        ? undefined
        : this.tokens.open(header.token, host, port, header.dcid, this.clock.wallMs());
    if (proof !== undefined) {
      this.budget.refund(host);
      if (!this.halfOpen.makeRoom(host, nowMs)) return this.refuse();
      return { originalId: Buffer.from(proof), assignedId: Buffer.from(header.dcid) };
    }
    const { retryAboveHalfOpen } = options;
    const isCrowded = retryAboveHalfOpen === 0 || this.halfOpen.size > retryAboveHalfOpen;
    if (isCrowded || this.budget.wantsProof(host)) this.retry(header, host, port);
    else return this.halfOpen.hasRoom ? {} : this.refuse();
    return undefined;
  }

  onHandshakeStart(connection: QuicConnection, { originalId }: Admission): void {
    this.halfOpen.add(connection, originalId !== undefined, this.clock.nowMs());
  }

  /** The handshake is complete, or the connection has ended. May be called more than once. */
  onHandshakeEnd(connection: QuicConnection): void {
    this.halfOpen.delete(connection);
  }

  /** The first datagram of a connection was not what a client sends. */
  onGarbage(host: string): void {
    this.budget.spend(host, this.clock.nowMs());
  }

  private refuse(): undefined {
    this.counters.droppedOverLimit += 1;
    this.counters.connectionsRefused += 1;
    return undefined;
  }

  private negotiateVersion(header: LongHeader, host: string, port: number): void {
    // The ids of an unknown version may have up to 255 bytes (RFC 8999). They are sent back unchanged.
    const answer = this.socket.sendBuffer;
    let at = answer.writeUInt8(0x80 | (this.random.int(128) & 0x7f), 0);
    at = answer.writeUInt32BE(0, at);
    for (const id of [header.scid, header.dcid]) {
      at = answer.writeUInt8(id.length, at);
      at += id.copy(answer, at);
    }
    at = answer.writeUInt32BE(QUIC_VERSION_1, at);
    this.counters.versionNegotiationsSent += 1;
    this.budget.spend(host, this.clock.nowMs());
    this.send(at, host, port);
  }

  private retry(header: LongHeader, host: string, port: number): void {
    const assignedId = this.newId(host);
    const token = this.tokens.mint(host, port, header.dcid, assignedId, this.clock.wallMs());
    const size = this.quiche.retry(header.scid, header.dcid, assignedId, token, header.version, this.socket.sendBuffer);
    this.counters.retriesSent += 1;
    this.budget.spend(host, this.clock.nowMs());
    this.send(size, host, port);
  }

  private send(size: number, host: string, port: number): void {
    this.counters.datagramsSent += 1;
    this.counters.bytesSent += size;
    this.socket.send(size, host, port);
  }
}

/** A client's first connection id has at least 8 bytes (RFC 9000, section 7.2). */
const CLIENT_ID_BYTES_MIN = 8;
