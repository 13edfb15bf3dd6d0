import { type Clock, LIMITS, type LoopBudget, type SocketAddress } from '../../../base/index.js';
import type { ConnectionState } from '../../connection.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import type { NativeConnection } from '../native.js';
import { takesFragments } from '../socket/connection-id.js';
import { type DatagramBatch, TransferSlice } from '../socket/datagram-socket.js';
import { FRAGMENT_BYTES_MAX, Fragmenter, HEADER_BYTES } from '../socket/fragments.js';
import { LongPackets } from './long-packets.js';

/** With `more` the connection needs another turn. With `blocked` the kernel's buffer is full. */
export type SendOutcome = 'done' | 'more' | 'blocked';

/**
 * Sends the bytes of the streams: from the scheduler through quiche to the socket. Three limits apply. A peer whose
 * address is not validated gets at most three times as many bytes as it has sent. In each turn at most one burst
 * leaves, so that the socket buffer of the receiver does not overflow. And the kernel's buffer may be full.
 */
export class DatagramSender {
  private readonly source: PacketSource;
  private readonly context: SenderContext;
  /** Bytes that may still be sent before the peer's address is validated (RFC 9000, section 8.1). */
  private allowance = Number.POSITIVE_INFINITY;
  /** Whether quiche holds bytes that the burst limit has held back. */
  private hasBacklog = false;
  sentBytes = 0;
  /** About what the datagrams of this turn occupy in the socket buffer of the receiver. */
  private burst = 0;
  private readonly slice: TransferSlice;
  /** The longest datagram to the peer. It is known, and datagrams leave in batches, when the handshake is complete. */
  private datagramBytes = 0;
  /** The longest datagram that the path carries, if quiche is configured for longer packets. */
  private pathBytes = Number.POSITIVE_INFINITY;
  /** Exists if both sides want long packets. */
  private long: { readonly packets: LongPackets; readonly fragmenter: Fragmenter } | undefined;
  /** Datagrams sent since the connection was closed. */
  private closeDatagrams = 0;

  constructor(source: PacketSource, context: SenderContext) {
    this.source = source;
    this.context = context;
    this.slice = new TransferSlice(context.budget);
  }

  /** The peer's address is not validated, so the peer gets nothing before it has sent something. */
  limitToReceived(): void {
    this.allowance = 0;
  }

  /** `bytes` have arrived from the address, so three times as many may be sent to it. */
  onReceived(bytes: number): void {
    this.allowance += LIMITS.amplificationFactor * bytes;
  }

  /** The peer's address is validated. */
  unlimit(): void {
    this.allowance = Number.POSITIVE_INFINITY;
  }

  /** quiche may make packets that are longer than the `bytes` of a datagram. They leave in fragments, if the peer takes them. */
  limitDatagrams(bytes: number): void {
    this.pathBytes = bytes;
  }

  /** The receiver has had time for the last burst, or a close has to leave. Messages that leave at once belong to the burst of their turn. */
  allowBurst(): void {
    this.burst = 0;
  }

  /** A timer of quiche has fired. */
  onTimeout(): void {
    this.allowBurst();
    this.long?.packets.onTimeout();
  }

  /** Sends what may leave now. */
  send(native: NativeConnection): SendOutcome {
    const outcome = this.sendBurst(native);
    return this.context.batch.flush() ? outcome : 'blocked';
  }

  private sendBurst(native: NativeConnection): SendOutcome {
    const { source } = this;
    if (this.datagramBytes === 0 && source.confirmed) this.chooseSizes(native);
    const startMs = this.context.clock.nowMs();
    const isLong = this.long?.packets.areAllowed(startMs, source.heardMs) === true;
    this.slice.begin(startMs, isLong);
    let outcome: SendOutcome = source.fill(native, this.hasBacklog);
    for (let packets = 0; ; packets += 1) {
      // quiche 0.18 itself sends more than three times what it has received. To stay below the limit, nothing is sent
      // unless a whole datagram is allowed.
      if (this.allowance < LIMITS.initialDatagramBytesMin) return 'done';
      if (this.isBurstOver(packets, isLong)) {
        this.hasBacklog = true;
        return 'more';
      }
      const sent = isLong ? this.sendLong(native) : this.sendShort(native);
      if (sent === 'blocked') return 'blocked';
      if (sent === 'done') {
        if (!this.hasBacklog || !source.usable) return outcome;
        this.hasBacklog = false;
        outcome = source.fill(native, this.hasBacklog);
      } else if (source.state === 'closed' && this.isCloseStuck(native)) return 'done';
    }
  }

  private isBurstOver(packets: number, isLong: boolean): boolean {
    const { burstBytes, clock } = this.context;
    const isTime = packets > 0 && packets % (isLong ? CLOCK_PACKETS.long : CLOCK_PACKETS.short) === 0;
    return this.burst >= burstBytes || (isTime && this.slice.isOver(clock.nowMs()));
  }

  private chooseSizes(native: NativeConnection): void {
    this.datagramBytes = Math.min(native.maxSendUdpPayloadSize(), this.pathBytes);
    if (this.pathBytes === Number.POSITIVE_INFINITY) return;
    const peerId = native.destinationId();
    if (!takesFragments(peerId)) return;
    this.pathBytes = Math.min(this.datagramBytes, FRAGMENT_BYTES_MAX);
    this.datagramBytes = this.pathBytes;
    const packets = new LongPackets(() => native.stats().lost, this.context.clock.nowMs());
    this.long = { packets, fragmenter: new Fragmenter(peerId, this.datagramBytes) };
  }

  /** Sends a packet in one datagram. Returns `done` if there was none. */
  private sendShort(native: NativeConnection): SendOutcome {
    const { batch } = this.context;
    const { remote } = this.source;
    const place = batch.next(remote.host, remote.port, this.datagramBytes);
    const bytesMax = Math.min(this.allowance, this.pathBytes);
    const size = this.source.writePacket(native, bytesMax < place.length ? place.subarray(0, bytesMax) : place);
    if (size === 0) return 'done';
    this.count(size, 1);
    return batch.add(size) ? 'more' : 'blocked';
  }

  /** Sends a packet in as many datagrams as it needs. Returns `done` if there was none. */
  private sendLong(native: NativeConnection): SendOutcome {
    const { batch } = this.context;
    const { remote } = this.source;
    const { packets, fragmenter } = this.long as NonNullable<DatagramSender['long']>;
    const size = this.source.writePacket(native, fragmenter.packet);
    if (size === 0) return 'done';
    const datagrams = fragmenter.datagramsOf(size);
    if (datagrams > 1) {
      packets.onSent();
      this.context.counters.fragmentsSent += datagrams;
      this.context.counters.bytesSent += datagrams * HEADER_BYTES;
    }
    this.count(size, datagrams);
    return fragmenter.send(size, batch, remote.host, remote.port) ? 'more' : 'blocked';
  }

  private count(size: number, datagrams: number): void {
    const { counters } = this.context;
    this.allowance -= size;
    this.sentBytes += size;
    this.burst += size + datagrams * DATAGRAM_OVERHEAD_BYTES;
    counters.datagramsSent += datagrams;
    counters.bytesSent += size;
  }

  /**
   * If a connection is closed while handshake packets have to be probed, quiche 0.18 makes handshake probes without end
   * and never sends CONNECTION_CLOSE. The peer then finds out by its timeout.
   */
  private isCloseStuck(native: NativeConnection): boolean {
    this.closeDatagrams += 1;
    return this.closeDatagrams >= CLOSE_DATAGRAMS_MAX && !native.isDraining();
  }
}

/** What the sender needs of its connection. */
export interface PacketSource {
  readonly remote: SocketAddress;
  readonly state: ConnectionState;
  readonly usable: boolean;
  readonly confirmed: boolean;
  readonly heardMs: number;
  /** Passes the unsent bytes of the streams to quiche; see `StreamWriter.fill`. */
  fill(native: NativeConnection, hasBacklog: boolean): 'done' | 'more';
  /** Writes one packet into `buffer` and returns its size, or 0 if there is nothing to send. */
  writePacket(native: NativeConnection, buffer: Buffer): number;
}

/** What the senders of an endpoint share. */
export interface SenderContext {
  readonly clock: Clock;
  readonly budget: LoopBudget;
  readonly counters: EndpointCounters;
  readonly batch: DatagramBatch;
  /** How many bytes a connection may send before the receivers get a turn. */
  readonly burstBytes: number;
}

/** About what a datagram occupies in the receiver's socket buffer beyond its payload. */
const DATAGRAM_OVERHEAD_BYTES = 1_024;
const CLOSE_DATAGRAMS_MAX = 4;
/** The clock is read after so many packets. Four long ones fill a batch. */
const CLOCK_PACKETS = { short: 8, long: 4 };
