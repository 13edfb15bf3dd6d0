import { createHmac, timingSafeEqual } from 'node:crypto';
import { CLOSE_CODES, type Clock, LIMITS, type Random, type SocketAddress } from '../../../base/index.js';
import { closedHere } from '../../close-reasons.js';
import type { CloseReason } from '../../connection.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import type { Engine } from '../native.js';
import type { TransportOptions } from '../options.js';
import type { DatagramSocket } from './datagram-socket.js';
import { type LongHeader, QUIC_VERSION_1 } from './long-header.js';

/** The decision to accept a new connection. Both ids are set only if the client has answered a Retry. */
export interface Admission {
  /** The connection id in the client's very first packet. */
  readonly originalId?: Buffer;
  /** The connection id that the Retry has assigned. */
  readonly assignedId?: Buffer;
}

/** Where a datagram came from, and the socket at which it arrived and which answers it. */
export interface Arrival extends SocketAddress {
  readonly socket: DatagramSocket;
}

/** What the acceptor uses of its endpoint. */
interface AcceptorContext {
  readonly engine: Engine;
  readonly options: TransportOptions;
  readonly counters: EndpointCounters;
  readonly random: Random;
  readonly clock: Clock;
}

/** An accepted connection during its handshake. */
interface Handshaking {
  readonly remote: SocketAddress;
  /** Whether the client has sent nothing since its first flight. */
  readonly isSilent: boolean;
  refuse(reason: CloseReason): void;
}

/**
 * Decides what happens to a datagram with a long header that belongs to no connection. It may begin a new connection,
 * get a Retry so that the client proves its address, get the supported versions, or be dropped.
 *
 * Strangers cannot use this against the node or against others: apart from the limited set of connections in their
 * handshake it keeps no memory for them, and no answer is longer than the datagram that caused it.
 */
export class Acceptor {
  private readonly context: AcceptorContext;
  private readonly newId: (host: string) => Buffer;
  private readonly tokens: RetryTokens;
  private readonly halfOpen: HalfOpenConnections;
  private readonly budget = new SourceBudget();

  /** @param newId makes the id of a connection with a host */
  constructor(context: AcceptorContext, newId: (host: string) => Buffer) {
    this.newId = newId;
    this.context = context;
    this.tokens = new RetryTokens(context.random.bytes(32));
    this.halfOpen = new HalfOpenConnections(context.options.halfOpenMax);
  }

  /** Returns how to accept the connection, or `undefined` if the datagram begins none. */
  admit(datagram: Buffer, header: LongHeader, from: Arrival, liveCount: number): Admission | undefined {
    const { host, port } = from;
    const { counters, options, clock } = this.context;
    if (datagram.length < LIMITS.initialDatagramBytesMin) {
      counters.droppedSmallInitial += 1;
      return undefined;
    }
    if (header.type === 'versionNegotiation') {
      counters.droppedMalformed += 1;
      return undefined;
    }
    const nowMs = clock.nowMs();
    if (!this.budget.admits(host, nowMs)) {
      counters.droppedOverBudget += 1;
      return undefined;
    }
    if (header.version !== QUIC_VERSION_1) {
      this.negotiateVersion(header, from);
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
      header.token.length === 0 ? undefined : this.tokens.open(header.token, host, port, header.dcid, clock.wallMs());
    if (proof !== undefined) {
      this.budget.refund(host);
      if (!this.halfOpen.makeRoom(host, nowMs)) return this.refuse();
      return { originalId: Buffer.from(proof), assignedId: Buffer.from(header.dcid) };
    }
    const { retryAboveHalfOpen } = options;
    const isCrowded = retryAboveHalfOpen === 0 || this.halfOpen.size > retryAboveHalfOpen;
    if (isCrowded || this.budget.wantsProof(host)) this.retry(header, from);
    else return this.halfOpen.hasRoom ? {} : this.refuse();
    return undefined;
  }

  onHandshakeStart(connection: Handshaking, { originalId }: Admission): void {
    this.halfOpen.add(connection, originalId !== undefined, this.context.clock.nowMs());
  }

  /** The handshake is complete, or the connection has ended. May be called more than once. */
  onHandshakeEnd(connection: Handshaking): void {
    this.halfOpen.delete(connection);
  }

  /** The first datagram of a connection was not what a client sends. */
  onGarbage(host: string): void {
    this.budget.spend(host, this.context.clock.nowMs());
  }

  private refuse(): undefined {
    this.context.counters.droppedOverLimit += 1;
    this.context.counters.connectionsRefused += 1;
    return undefined;
  }

  private negotiateVersion(header: LongHeader, from: Arrival): void {
    // The ids of an unknown version may have up to 255 bytes (RFC 8999). They are sent back unchanged.
    const answer = from.socket.sendBuffer;
    let at = answer.writeUInt8(0x80 | (this.context.random.int(128) & 0x7f), 0);
    at = answer.writeUInt32BE(0, at);
    for (const id of [header.scid, header.dcid]) {
      at = answer.writeUInt8(id.length, at);
      at += id.copy(answer, at);
    }
    at = answer.writeUInt32BE(QUIC_VERSION_1, at);
    this.context.counters.versionNegotiationsSent += 1;
    this.send(at, from);
  }

  private retry(header: LongHeader, from: Arrival): void {
    const { engine, counters, clock } = this.context;
    const { host, port, socket } = from;
    const assignedId = this.newId(host);
    const token = this.tokens.mint(host, port, header.dcid, assignedId, clock.wallMs());
    const size = engine.retry(header.scid, header.dcid, assignedId, token, socket.sendBuffer);
    counters.retriesSent += 1;
    this.send(size, from);
  }

  private send(size: number, { host, port, socket }: Arrival): void {
    this.budget.spend(host, this.context.clock.nowMs());
    this.context.counters.datagramsSent += 1;
    this.context.counters.bytesSent += size;
    socket.send(size, host, port);
  }
}

/** A client's first connection id has at least 8 bytes (RFC 9000, section 7.2). */
const CLIENT_ID_BYTES_MIN = 8;

/**
 * The accepted connections that are in their handshake. They are limited, because each costs memory for a peer that has not
 * shown a certificate.
 *
 * A stranger can fill all places and say nothing more. So a newcomer that has proved its address takes the place of an old
 * handshake, above all of one whose client has fallen silent. One address gets an eighth of the places.
 */
class HalfOpenConnections {
  private readonly max: number;
  /** In the order of their age. */
  private readonly entries = new Map<Handshaking, Entry>();

  constructor(max: number) {
    this.max = max;
  }

  get size(): number {
    return this.entries.size;
  }

  add(connection: Handshaking, isProven: boolean, nowMs: number): void {
    this.entries.set(connection, { host: connection.remote.host, isProven, startedMs: nowMs });
  }

  /** The handshake is complete, or the connection has ended. May be called more than once. */
  delete(connection: Handshaking): void {
    if (this.entries.size > 0) this.entries.delete(connection);
  }

  /** Returns whether there is a place for a client whose address is not proved. */
  get hasRoom(): boolean {
    return this.entries.size < this.max;
  }

  /** Returns whether there is a place for a client at a proven address, and ends an old handshake for it if need be. */
  makeRoom(host: string, nowMs: number): boolean {
    let ofHost = 0;
    for (const entry of this.entries.values()) if (entry.isProven && entry.host === host) ofHost += 1;
    const isShareUsed = ofHost >= Math.max(1, Math.floor(this.max / 8));
    if (!isShareUsed && this.hasRoom) return true;
    const replaced = this.oldest(isShareUsed ? host : undefined, nowMs);
    replaced?.refuse(
      closedHere('local', CLOSE_CODES.EXCESSIVE_LOAD, 'the handshake was dropped to admit another', false),
    );
    return replaced !== undefined;
  }

  /** The oldest handshake, of one host if it is given. A silent client goes before one that has answered. */
  private oldest(host: string | undefined, nowMs: number): Handshaking | undefined {
    let oldest: Handshaking | undefined;
    for (const [connection, entry] of this.entries) {
      if (nowMs - entry.startedMs < LIMITS.handshakeGraceMs) break;
      if (host !== undefined && (entry.host !== host || !entry.isProven)) continue;
      if (connection.isSilent) return connection;
      oldest ??= connection;
    }
    return oldest;
  }
}

interface Entry {
  readonly host: string;
  readonly isProven: boolean;
  readonly startedMs: number;
}

/**
 * Makes and checks the tokens of Retry packets, with which clients prove their address (RFC 9000, section 8.1.2). A key
 * of this process authenticates them with HMAC-SHA256:
 *
 * ```
 *   expiry (8, ms since the epoch) | original connection id (1 length + 0..20) | mac (32)
 * ```
 *
 * The MAC also covers the client's address and port and the connection id that the Retry has assigned. So a token is
 * not valid from another address, for another connection, or after `RETRY_TOKEN_LIFE_MS`.
 */
export class RetryTokens {
  private readonly key: Uint8Array;

  /** @param key 32 random bytes */
  constructor(key: Uint8Array) {
    this.key = key;
  }

  /** Makes the token for a client at `host` and `port`. */
  mint(host: string, port: number, originalId: Uint8Array, assignedId: Uint8Array, nowMs: number): Buffer {
    const head = Buffer.allocUnsafe(9 + originalId.length);
    head.writeBigUInt64BE(BigInt(Math.floor(nowMs + RETRY_TOKEN_LIFE_MS)), 0);
    head[8] = originalId.length;
    head.set(originalId, 9);
    return Buffer.concat([head, this.mac(head, host, port, assignedId)]);
  }

  /** Returns the connection id that the client had chosen first, or `undefined` if the token is not valid. */
  open(token: Buffer, host: string, port: number, assignedId: Uint8Array, nowMs: number): Buffer | undefined {
    if (token.length < 9 + MAC_BYTES || token.length > 9 + 20 + MAC_BYTES) return undefined;
    const head = token.subarray(0, token.length - MAC_BYTES);
    const mac = token.subarray(token.length - MAC_BYTES);
    if (!timingSafeEqual(mac, this.mac(head, host, port, assignedId))) return undefined;
    if (Number(head.readBigUInt64BE(0)) < nowMs) return undefined;
    if (head[8] !== head.length - 9) return undefined;
    return head.subarray(9);
  }

  private mac(head: Buffer, host: string, port: number, assignedId: Uint8Array): Buffer {
    return createHmac('sha256', this.key).update(head).update(assignedId).update(`|${host}|${port}`).digest();
  }
}

/** A client answers a Retry within a round trip. The rest of the time is a reserve for slow paths. */
export const RETRY_TOKEN_LIFE_MS = 10_000;
const MAC_BYTES = 32;

/**
 * Limits the processor time for datagrams that open no connection. One that looks like the first packet of a client costs
 * up to 0.4 ms before it turns out to be garbage, and an answer with a Retry or with the supported versions 0.04 ms. So
 * each address may send {@link SOURCE_PER_S} of them a second, and all addresses together {@link ALL_PER_S}. What comes
 * beyond that is dropped at once. Attempts that lead to a connection cost nothing, however many there are.
 *
 * A flood uses up the budget of a second within milliseconds. So only the first few are decrypted, and the others get a Retry.
 */
export class SourceBudget {
  private readonly all: Bucket = { left: ALL_PER_S, atMs: 0 };
  private readonly bySource = new Map<string, Bucket>();

  /** Whether a datagram from this address may cost something. */
  admits(host: string, nowMs: number): boolean {
    if (refill(this.all, ALL_PER_S, nowMs) < 1) return false;
    const source = this.bySource.get(host);
    return source === undefined || refill(source, SOURCE_PER_S, nowMs) >= 1;
  }

  /** Whether so much has been wasted lately that this address has to answer a Retry first. Call it after `admits`. */
  wantsProof(host: string): boolean {
    const left = this.bySource.get(host)?.left ?? SOURCE_PER_S;
    return left < SOURCE_PER_S - SOURCE_UNPROVEN || this.all.left < ALL_PER_S - ALL_UNPROVEN;
  }

  /** A datagram from this address has cost something, and has not led to a connection yet. */
  spend(host: string, nowMs: number): void {
    let source = this.bySource.get(host);
    if (source === undefined) {
      // Forged addresses can fill the table. The budget of all addresses limits them then.
      if (this.bySource.size >= SOURCES_MAX) this.bySource.clear();
      source = { left: SOURCE_PER_S, atMs: nowMs };
      this.bySource.set(host, source);
    }
    source.left -= 1;
    this.all.left -= 1;
  }

  /** The client at this address has answered its Retry. */
  refund(host: string): void {
    const source = this.bySource.get(host);
    if (source !== undefined) source.left += 1;
    this.all.left += 1;
  }
}

interface Bucket {
  left: number;
  atMs: number;
}

/** Adds what has become free since the last call, up to the amount of one second. */
function refill(bucket: Bucket, perS: number, nowMs: number): number {
  bucket.left = Math.min(perS, bucket.left + ((nowMs - bucket.atMs) * perS) / 1_000);
  bucket.atMs = nowMs;
  return bucket.left;
}

export const SOURCE_PER_S = 100;
export const ALL_PER_S = 500;
/** So many datagrams at once may be garbage before a Retry is wanted. */
const SOURCE_UNPROVEN = 8;
/** One address alone must not cost the clients at all others a round trip. */
const ALL_UNPROVEN = SOURCE_PER_S + SOURCE_UNPROVEN;
const SOURCES_MAX = 4_096;
