import { createHmac, timingSafeEqual } from 'node:crypto';
import { CLOSE_CODES, type Clock, LIMITS, type Random, type SocketAddress, TokenBucket } from '../../../base/index.js';
import { type CloseReason, closedLocally } from '../../close-reasons.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import { handshakeQueue } from '../../handshake-queue.js';
import type { Engine } from '../native.js';
import type { TransportOptions } from '../options.js';
import type { DatagramSocket } from './datagram-socket.js';
import { type LongHeader, QUIC_VERSION_1 } from './long-header.js';

/** The decision to accept a new connection. Both ids are set only if the client has answered a Retry. */
export interface AcceptDecision {
  /** The connection id in the client's first packet. */
  readonly originalId?: Buffer;
  /** The connection id that the Retry assigned. */
  readonly assignedId?: Buffer;
}

/** A datagram's source, and the socket that received it and sends the response. */
export interface DatagramSource extends SocketAddress {
  readonly socket: DatagramSocket;
}

/** What the acceptor needs from its endpoint. */
interface AcceptorContext {
  readonly engine: Engine;
  readonly options: TransportOptions;
  readonly counters: EndpointCounters;
  readonly random: Random;
  readonly clock: Clock;
}

/** An accepted connection during its handshake. */
interface HalfOpenConnection {
  readonly remote: SocketAddress;
  /** Whether the client has sent nothing since its first flight. */
  readonly isSilent: boolean;
  /** Whether it is open already, because its 0-RTT data was accepted. */
  readonly isListed: boolean;
  closeWith(reason: CloseReason): void;
}

/**
 * Handles long-header datagrams that belong to no connection. Each one starts a new connection, gets a Retry for
 * address validation, gets a Version Negotiation packet, or is dropped.
 *
 * Unauthenticated peers can use this neither to exhaust memory nor for amplification: it keeps no state for them beyond
 * the bounded set of half-open connections, and no response is larger than the datagram that caused it.
 */
export class Acceptor {
  private readonly context: AcceptorContext;
  private readonly newId: (host: string) => Buffer;
  private readonly tokens: RetryTokens;
  private readonly halfOpen: HalfOpenConnections;
  private readonly budget = new SourceBudget();

  /** @param newId creates the id for a connection with a host */
  constructor(context: AcceptorContext, newId: (host: string) => Buffer) {
    this.newId = newId;
    this.context = context;
    this.tokens = new RetryTokens(context.random.bytes(32));
    this.halfOpen = new HalfOpenConnections(context.options.halfOpenMax);
  }

  /** Returns how to accept the connection, or `undefined` if the datagram does not start one. */
  admit(datagram: Buffer, header: LongHeader, from: DatagramSource): AcceptDecision | undefined {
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
    const proof =
      header.token.length === 0 ? undefined : this.tokens.open(header.token, host, port, header.dcid, clock.wallMs());
    if (proof !== undefined) {
      this.budget.refund(host);
      const graceMs = handshakeQueue(clock).graceMs(options.handshakeTimeoutMs);
      if (!this.halfOpen.ensureSlot(host, nowMs - graceMs)) return this.refuse();
      return { originalId: Buffer.from(proof), assignedId: Buffer.from(header.dcid) };
    }
    const { retryAboveHalfOpen } = options;
    const isAboveRetryThreshold = retryAboveHalfOpen === 0 || this.halfOpen.size > retryAboveHalfOpen;
    if (isAboveRetryThreshold || this.budget.requiresRetry(host)) this.retry(header, from);
    else return this.halfOpen.hasFreeSlot ? {} : this.refuse();
    return undefined;
  }

  onAccepted(connection: HalfOpenConnection, { originalId }: AcceptDecision): void {
    this.halfOpen.add(connection, originalId !== undefined);
  }

  /** From now on, the handshake waits for its client instead of this node, and so may be evicted. */
  onHandshakeStart(connection: HalfOpenConnection): void {
    this.halfOpen.start(connection, this.context.clock.nowMs());
  }

  /** The handshake is complete, or the connection has ended. May be called more than once. */
  onHandshakeEnd(connection: HalfOpenConnection): void {
    this.halfOpen.delete(connection);
  }

  /** Returns how many accepted connections are not open yet. */
  countUnopened(): number {
    return this.halfOpen.countUnopened();
  }

  /** The first datagram of a connection was not a valid client Initial. */
  onInvalidInitial(host: string): void {
    this.budget.spend(host, this.context.clock.nowMs());
  }

  private refuse(): undefined {
    this.context.counters.droppedOverLimit += 1;
    this.context.counters.connectionsRefused += 1;
    return undefined;
  }

  private negotiateVersion(header: LongHeader, from: DatagramSource): void {
    // The ids of an unknown version may have up to 255 bytes (RFC 8999). They are echoed unchanged.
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

  private retry(header: LongHeader, from: DatagramSource): void {
    const { engine, counters, clock } = this.context;
    const { host, port, socket } = from;
    const assignedId = this.newId(host);
    const token = this.tokens.mint(host, port, header.dcid, assignedId, clock.wallMs());
    const size = engine.retry(header.scid, header.dcid, assignedId, token, socket.sendBuffer);
    counters.retriesSent += 1;
    this.send(size, from);
  }

  private send(size: number, { host, port, socket }: DatagramSource): void {
    this.budget.spend(host, this.context.clock.nowMs());
    this.context.counters.datagramsSent += 1;
    this.context.counters.bytesSent += size;
    socket.send(size, host, port);
  }
}

/** A client's first connection id has at least 8 bytes (RFC 9000, section 7.2). */
const CLIENT_ID_BYTES_MIN = 8;

/**
 * The accepted connections that are still in their handshake. Their number is limited, because each costs memory for an
 * unauthenticated peer.
 *
 * An attacker can fill all slots and send nothing more. So a new client with a validated address evicts an old
 * handshake, preferably one whose client has stopped sending. One address gets at most 1/8 of the slots.
 */
class HalfOpenConnections {
  private readonly max: number;
  /** Oldest first. */
  private readonly entries = new Map<HalfOpenConnection, HalfOpenEntry>();

  constructor(max: number) {
    this.max = max;
  }

  get size(): number {
    return this.entries.size;
  }

  countUnopened(): number {
    return [...this.entries.keys()].filter(({ isListed }) => !isListed).length;
  }

  add(connection: HalfOpenConnection, isValidated: boolean): void {
    this.entries.set(connection, { host: connection.remote.host, isValidated, startedMs: Number.POSITIVE_INFINITY });
  }

  start(connection: HalfOpenConnection, nowMs: number): void {
    const entry = this.entries.get(connection);
    if (entry !== undefined) entry.startedMs = nowMs;
  }

  /** The handshake is complete, or the connection has ended. May be called more than once. */
  delete(connection: HalfOpenConnection): void {
    if (this.entries.size > 0) this.entries.delete(connection);
  }

  /** Whether there is a slot for a client whose address is not validated. */
  get hasFreeSlot(): boolean {
    return this.entries.size < this.max;
  }

  /**
   * Returns whether there is a slot for a client with a validated address. If necessary, it evicts a handshake that has
   * started by `startedByMs`.
   */
  ensureSlot(host: string, startedByMs: number): boolean {
    let ofHost = 0;
    for (const entry of this.entries.values()) if (entry.isValidated && entry.host === host) ofHost += 1;
    const isShareUsed = ofHost >= Math.max(1, Math.floor(this.max / 8));
    if (!isShareUsed && this.hasFreeSlot) return true;
    const replaced = this.oldest(isShareUsed ? host : undefined, startedByMs);
    replaced?.closeWith(
      closedLocally('local', CLOSE_CODES.EXCESSIVE_LOAD, 'the handshake was dropped to admit another', false),
    );
    return replaced !== undefined;
  }

  /** The oldest handshake, of `host` if given. Clients that have stopped sending are preferred. */
  private oldest(host: string | undefined, startedByMs: number): HalfOpenConnection | undefined {
    let oldest: HalfOpenConnection | undefined;
    for (const [connection, entry] of this.entries) {
      if (entry.startedMs > startedByMs) continue;
      if (host !== undefined && (entry.host !== host || !entry.isValidated)) continue;
      if (connection.isSilent) return connection;
      oldest ??= connection;
    }
    return oldest;
  }
}

interface HalfOpenEntry {
  readonly host: string;
  readonly isValidated: boolean;
  /** `Infinity` while the handshake is queued. */
  startedMs: number;
}

/**
 * Creates and verifies the Retry tokens that validate a client's address (RFC 9000, section 8.1.2). They are
 * authenticated with HMAC-SHA256 under a per-process key:
 *
 * ```
 * expiry (8, ms since the epoch) | original connection id (1 length + 0..20) | mac (32)
 * ```
 *
 * The MAC also covers the client's address and port and the connection id that the Retry assigned. So a token is
 * invalid from another address, for another connection, or after `RETRY_TOKEN_LIFE_MS`.
 */
export class RetryTokens {
  private readonly key: Uint8Array;

  /** @param key 32 random bytes */
  constructor(key: Uint8Array) {
    this.key = key;
  }

  /** Creates the token for a client at `host` and `port`. */
  mint(host: string, port: number, originalId: Uint8Array, assignedId: Uint8Array, nowMs: number): Buffer {
    const head = Buffer.allocUnsafe(9 + originalId.length);
    head.writeBigUInt64BE(BigInt(Math.floor(nowMs + RETRY_TOKEN_LIFE_MS)), 0);
    head[8] = originalId.length;
    head.set(originalId, 9);
    return Buffer.concat([head, this.mac(head, host, port, assignedId)]);
  }

  /** Returns the client's original connection id, or `undefined` if the token is invalid. */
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

/** A client answers a Retry within a round trip. The rest is a margin for slow paths. */
export const RETRY_TOKEN_LIFE_MS = 10_000;
const MAC_BYTES = 32;

/**
 * Limits the CPU time spent on datagrams that open no connection. One that looks like a client's first packet costs up
 * to 0.4 ms before it turns out to be garbage, and a Retry or Version Negotiation 0.04 ms. So each address may send
 * {@link SOURCE_PER_S} of them per second, and all addresses together {@link ALL_PER_S}. The excess is dropped
 * immediately. Attempts that lead to a connection are not charged.
 *
 * A flood uses up a second's budget within milliseconds, so only the first few are decrypted and the rest get a Retry.
 */
export class SourceBudget {
  private readonly all = new TokenBucket(ALL_PER_S);
  private readonly bySource = new Map<string, TokenBucket>();

  /** Whether there is budget left for a datagram from this address. */
  admits(host: string, nowMs: number): boolean {
    return this.all.refill(nowMs) && (this.bySource.get(host)?.refill(nowMs) ?? true);
  }

  /** Whether so much budget was wasted recently that this address must answer a Retry first. Call it after `admits`. */
  requiresRetry(host: string): boolean {
    const left = this.bySource.get(host)?.tokens ?? SOURCE_PER_S;
    return left < SOURCE_PER_S - SOURCE_INVALID_BURST || this.all.tokens < ALL_PER_S - ALL_INVALID_BURST;
  }

  /** Charges for a datagram from this address that has not led to a connection yet. */
  spend(host: string, nowMs: number): void {
    let source = this.bySource.get(host);
    if (source === undefined) {
      // Spoofed addresses can fill the table. The global budget then limits them.
      if (this.bySource.size >= SOURCES_MAX) this.bySource.clear();
      source = new TokenBucket(SOURCE_PER_S);
      source.refill(nowMs);
      this.bySource.set(host, source);
    }
    source.tokens -= 1;
    this.all.tokens -= 1;
  }

  /** The client at this address has answered its Retry. */
  refund(host: string): void {
    const source = this.bySource.get(host);
    if (source !== undefined) source.tokens += 1;
    this.all.tokens += 1;
  }
}

export const SOURCE_PER_S = 100;
export const ALL_PER_S = 500;
/** The burst of garbage datagrams that is tolerated before a Retry is required. */
const SOURCE_INVALID_BURST = 8;
/** A single address must not cost all other clients a round trip. */
const ALL_INVALID_BURST = SOURCE_PER_S + SOURCE_INVALID_BURST;
const SOURCES_MAX = 4_096;
