import { createHmac, randomFillSync } from 'node:crypto';
import { hostname } from 'node:os';
import { type Clock, formatAddress, type SocketAddress, TokenBucket } from '../../../base/index.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import { CONNECTION_ID_BYTES } from './connection-id.js';
import type { DatagramSocket } from './datagram-socket.js';

/**
 * Notifies clients that this process does not know their connection, like a TCP RST (stateless reset, RFC 9000, section
 * 10.3). This happens after a restart, which clients would otherwise detect only after seconds without a response.
 *
 * A reset is authenticated by a token that the client received in the handshake. The token is derived from the
 * connection id and a key that survives restarts. A reset looks like any other packet, and is smaller than the packets
 * that trigger it, so that two nodes cannot reset each other in a loop.
 */
export class StatelessResets {
  private readonly key: Buffer;
  private readonly counters: EndpointCounters;
  private readonly clock: Clock;
  /** A rate limit, so that garbage cannot take much of the event loop. Clients retransmit unanswered packets. */
  private readonly rate = new TokenBucket(PER_S, BURST);

  /** @param privateKey as PEM. Processes that share it still have distinct tokens, because their addresses differ. */
  constructor(privateKey: string, address: SocketAddress, counters: EndpointCounters, clock: Clock) {
    const location = `${hostname()} ${formatAddress(address)}`;
    this.key = createHmac('sha256', privateKey).update(`flotilla stateless reset ${location}`).digest();
    this.counters = counters;
    this.clock = clock;
  }

  /**
   * The token for the connection with this id. Connections that used a Retry cannot have one: quiche allows 128 bytes
   * of transport parameters, and theirs take 22 more.
   */
  token(connectionId: Uint8Array): Buffer {
    return createHmac('sha256', this.key).update(connectionId).digest().subarray(0, TOKEN_BYTES);
  }

  /**
   * Handles a short-header datagram for an unknown connection. It may be a reset for one of `connections`. Otherwise it
   * is answered with a reset, if this node is a server and therefore passes the receiving `socket`.
   */
  receive(
    datagram: Buffer,
    host: string,
    port: number,
    connections: Iterable<Resettable>,
    socket?: DatagramSocket,
  ): void {
    const isLarger = datagram.length > RESET_BYTES;
    if (datagram.length < RESET_BYTES || (isLarger && socket === undefined)) return;
    if (!this.rate.take(this.clock.nowMs())) return;
    if (isLarger && socket !== undefined) this.answer(datagram, host, port, socket);
    else for (const each of connections) if (each.receiveReset(datagram, host, port)) this.counters.resetsReceived += 1;
  }

  private answer(datagram: Buffer, host: string, port: number, socket: DatagramSocket): void {
    const reset = randomPacket(RESET_BYTES);
    this.token(datagram.subarray(1, 1 + CONNECTION_ID_BYTES)).copy(reset, RESET_BYTES - TOKEN_BYTES);
    socket.sendBytes(reset, host, port, () => undefined);
    this.counters.resetsSent += 1;
  }
}

/** Sends a small packet with a random connection id, which a running server answers with a reset. */
export function elicitReset(socket: DatagramSocket, { host, port }: SocketAddress): void {
  socket.sendBytes(randomPacket(PROBE_BYTES), host, port, () => undefined);
}

/** Whether a datagram may come from {@link elicitReset}. */
export function isProbeSized(datagram: Buffer): boolean {
  return datagram.length === PROBE_BYTES;
}

/** Random bytes in the form of a short-header packet. */
function randomPacket(bytes: number): Buffer {
  const packet = randomFillSync(Buffer.allocUnsafe(bytes));
  packet[0] = 0x40 | ((packet[0] as number) & 0x3f);
  return packet;
}

/** A connection that a stateless reset may close. */
interface Resettable {
  /** Returns whether the datagram closed the connection. */
  receiveReset(datagram: Buffer, host: string, port: number): boolean;
}

const TOKEN_BYTES = 16;
/** One byte less than the smallest packet that quiche sends to a 20-byte connection id. */
const RESET_BYTES = 41;
const PROBE_BYTES = RESET_BYTES + 1;
const PER_S = 100;
const BURST = 5;
