import { type Clock, type NodeId, type Random, type SocketAddress, TokenBucket } from '../base/index.js';
import type { DatagramChannel, Endpoint } from '../transport/index.js';
import { decodeDatagram, encodeDatagram } from './core/codec/datagram-codec.js';
import type { OutgoingDatagram } from './core/effects.js';
import type { Datagram } from './core/messages.js';
import { DatagramSealer, SEAL_PREFIX_BYTES } from './core/sealing/datagram-sealer.js';
import type { Keyring } from './core/sealing/keyring.js';

/** The part of a node's options that its datagrams need. */
interface DatagramTransportOptions {
  readonly endpoint: Pick<Endpoint, 'datagrams'>;
  readonly id: NodeId;
  readonly keyring: Keyring;
  readonly clock: Clock;
  readonly random: Random;
  readonly options: { readonly datagramBytesMax: number };
  readonly clockToleranceMs: number;
}

/** Sends and receives encrypted datagrams on the UDP port of the node. Invalid ones are dropped and counted. */
export class DatagramTransport {
  readonly counters = { sent: 0, received: 0, bytesSent: 0, bytesReceived: 0, undecodable: 0, overLimit: 0 };
  readonly sealer: DatagramSealer;
  private readonly node: DatagramTransportOptions;
  private readonly deliver: (datagram: Datagram, from: SocketAddress) => void;
  private readonly channel: DatagramChannel;
  private readonly limiter: DatagramLimiter;
  private isClosed = false;

  constructor(node: DatagramTransportOptions, deliver: DatagramTransport['deliver']) {
    this.deliver = deliver;
    this.node = node;
    this.limiter = new DatagramLimiter(node.clock, FAILURES_PER_SECOND_MAX);
    this.sealer = new DatagramSealer({
      keyring: node.keyring,
      self: node.id,
      session: node.random.bytes(SESSION_BYTES),
      toleranceMs: node.clockToleranceMs,
    });
    this.channel = node.endpoint.datagrams((bytes, from) => this.receive(bytes, from), {
      bytesMax: Math.max(node.options.datagramBytesMax, ACCEPTED_BYTES_MIN),
      prefixBytes: SEAL_PREFIX_BYTES,
    });
  }

  send({ to, receiver, messages }: OutgoingDatagram): void {
    if (this.isClosed) return;
    const { id, clock } = this.node;
    const sealed = this.sealer.seal(receiver, encodeDatagram(id, messages), clock.wallMs());
    this.counters.sent += 1;
    this.counters.bytesSent += sealed.length;
    this.channel.send(sealed, to);
  }

  close(): void {
    this.isClosed = true;
  }

  private receive(bytes: Uint8Array, from: SocketAddress): void {
    if (this.isClosed) return;
    this.counters.received += 1;
    this.counters.bytesReceived += bytes.length;
    if (!this.limiter.admits(from)) {
      this.counters.overLimit += 1;
      return;
    }
    const payload = this.sealer.open(bytes, this.node.clock.wallMs());
    if (typeof payload === 'string') {
      this.limiter.onFailed();
      return;
    }
    this.limiter.onOpened(from);
    const datagram = decodeDatagram(payload);
    if (typeof datagram === 'string') this.counters.undecodable += 1;
    else this.deliver(datagram, from);
  }
}

const SESSION_BYTES = 16;
/** Up to this size, nodes may have different values of `gossip.datagramBytesMax`. */
const ACCEPTED_BYTES_MIN = 1_350;
/** Decrypting this many datagrams of the default size takes about 2 % of a core. */
const FAILURES_PER_SECOND_MAX = 1_000;

/**
 * Limits the CPU time that a node spends on datagrams it cannot decrypt. Each attempt costs about 10 µs. Above
 * `failuresPerSecond` failed attempts, datagrams from addresses that have never sent a valid one are tried at most at
 * that rate. New members can still join, because they do so over lanes.
 */
class DatagramLimiter {
  private readonly clock: Clock;
  private readonly failures: TokenBucket;
  private readonly trusted = new Set<string>();
  private isFlooded = false;

  constructor(clock: Clock, failuresPerSecond: number) {
    this.clock = clock;
    this.failures = new TokenBucket(failuresPerSecond);
  }

  /** Whether to try to decrypt a datagram from this address. */
  admits(from: SocketAddress): boolean {
    if (!this.isFlooded || this.trusted.has(keyOf(from))) return true;
    this.isFlooded = !this.failures.take(this.clock.nowMs());
    return !this.isFlooded;
  }

  onOpened(from: SocketAddress): void {
    if (this.trusted.size >= TRUSTED_MAX) this.trusted.clear();
    this.trusted.add(keyOf(from));
  }

  onFailed(): void {
    this.isFlooded = !this.failures.take(this.clock.nowMs());
  }
}

function keyOf({ host, port }: SocketAddress): string {
  return `${host} ${port}`;
}

const TRUSTED_MAX = 65_536;
