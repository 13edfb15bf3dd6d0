import { createHmac, randomFillSync } from 'node:crypto';
import { hostname } from 'node:os';
import { type Clock, formatAddress, type SocketAddress } from '../../../base/index.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import { CONNECTION_ID_BYTES } from './connection-id.js';
import type { DatagramSocket } from './datagram-socket.js';

/**
 * Tells clients that this process does not know their connection, as the kernel does for TCP (stateless reset, RFC 9000, section
 * 10.3). That is so when the node was restarted: without a reset its clients notice it only after seconds of silence.
 *
 * The proof that a reset comes from the node is a token, which the client got in the handshake. It depends on the connection id and a
 * key that survives the restart. A reset looks like any other packet, and is shorter than those that it answers, so that two nodes
 * never answer each other's resets.
 */
export class StatelessResets {
  private readonly key: Buffer;
  private readonly counters: EndpointCounters;
  private readonly clock: Clock;
  private left = AT_ONCE;
  private lookedMs = 0;

  /** @param privateKey as PEM. Processes that share it have resets of their own, because their addresses differ. */
  constructor(privateKey: string, address: SocketAddress, counters: EndpointCounters, clock: Clock) {
    const place = `${hostname()} ${formatAddress(address)}`;
    this.key = createHmac('sha256', privateKey).update(`flotilla stateless reset ${place}`).digest();
    this.counters = counters;
    this.clock = clock;
  }

  /**
   * The token for the connection with this id. Connections after a Retry cannot have one: quiche has room for
   * 128 bytes of transport parameters, and those have 22 more.
   */
  token(connectionId: Uint8Array): Buffer {
    return createHmac('sha256', this.key).update(connectionId).digest().subarray(0, TOKEN_BYTES);
  }

  /**
   * Handles a datagram with a short header whose connection is not known: it may be a reset for one of `connections`, and is answered
   * with one otherwise, if this node is a server and so passes the `socket` of its arrival.
   */
  receive(
    datagram: Buffer,
    host: string,
    port: number,
    connections: Iterable<Resettable>,
    socket?: DatagramSocket,
  ): void {
    const isLarger = datagram.length > RESET_BYTES;
    if (datagram.length < RESET_BYTES || (isLarger && socket === undefined) || !this.hasTime()) return;
    if (isLarger && socket !== undefined) this.answer(datagram, host, port, socket);
    else for (const each of connections) if (each.receiveReset(datagram, host, port)) this.counters.resetsReceived += 1;
  }

  private answer(datagram: Buffer, host: string, port: number, socket: DatagramSocket): void {
    const reset = randomPacket(RESET_BYTES);
    this.token(datagram.subarray(1, 1 + CONNECTION_ID_BYTES)).copy(reset, RESET_BYTES - TOKEN_BYTES);
    socket.sendBytes(reset, host, port, () => undefined);
    this.counters.resetsSent += 1;
  }

  /** Garbage of strangers must not take more than a moment of each turn. A client sends again what had no answer. */
  private hasTime(): boolean {
    const nowMs = this.clock.nowMs();
    this.left = Math.min(AT_ONCE, this.left + ((nowMs - this.lookedMs) * PER_S) / 1_000);
    this.lookedMs = nowMs;
    if (this.left < 1) return false;
    this.left -= 1;
    return true;
  }
}

/** Sends a small packet of no connection, which a running server answers with a reset. */
export function askForReset(socket: DatagramSocket, { host, port }: SocketAddress): void {
  socket.sendBytes(randomPacket(RESET_BYTES + 1), host, port, () => undefined);
}

/** Random bytes with the form of a packet with a short header. */
function randomPacket(bytes: number): Buffer {
  const packet = randomFillSync(Buffer.allocUnsafe(bytes));
  packet[0] = 0x40 | ((packet[0] as number) & 0x3f);
  return packet;
}

/** A connection that a stateless reset may end. */
interface Resettable {
  /** Returns whether the datagram has ended the connection. */
  receiveReset(datagram: Buffer, host: string, port: number): boolean;
}

const TOKEN_BYTES = 16;
/** One less than the shortest packet that quiche sends to a connection id of 20 bytes. */
const RESET_BYTES = 41;
const PER_S = 100;
const AT_ONCE = 5;
