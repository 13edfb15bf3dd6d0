import { LIMITS } from '../../../base/index.js';
import type { NativeConnection } from '../native.js';
import { takesFragments } from '../socket/connection-id.js';
import { FRAGMENT_BYTES_MAX, Fragmenter, HEADER_BYTES } from '../socket/fragments.js';
import { TransferSlice } from '../transfer-slice.js';
import type { QuicConnection } from './connection.js';
import { LongPackets } from './long-packets.js';

/** With `more` the connection needs another turn. With `blocked` the kernel's buffer is full. */
export type SendOutcome = 'done' | 'more' | 'blocked';

/**
 * Sends the bytes of the streams: from the scheduler through quiche to the socket. Three limits apply. A peer whose
 * address is not validated gets at most three times as many bytes as it has sent. In each turn at most one burst
 * leaves, so that the socket buffer of the receiver does not overflow. And the kernel's buffer may be full.
 */
export class DatagramSender {
  private readonly connection: QuicConnection;
  /** Bytes that may still be sent before the peer's address is validated (RFC 9000, section 8.1). */
  private allowance = Number.POSITIVE_INFINITY;
  /** Whether quiche holds bytes that the burst limit has held back. */
  private hasBacklog = false;
  sentBytes = 0;
  /** About what the datagrams of this turn occupy in the socket buffer of the receiver. */
  private burst = 0;
  private readonly slice = new TransferSlice();
  /** The longest datagram to the peer. It is known, and datagrams leave in batches, when the handshake is complete. */
  private datagramBytes = 0;
  /** The longest datagram that the path carries, if quiche is configured for longer packets. */
  private pathBytes = Number.POSITIVE_INFINITY;
  /** Exists if both sides want long packets. */
  private long: { readonly packets: LongPackets; readonly fragmenter: Fragmenter } | undefined;
  /** Datagrams sent since the connection was closed. */
  private closeDatagrams = 0;

  constructor(connection: QuicConnection) {
    this.connection = connection;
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
    return this.connection.endpoint.batch.flush() ? outcome : 'blocked';
  }

  private sendBurst(native: NativeConnection): SendOutcome {
    const { connection } = this;
    if (this.datagramBytes === 0 && connection.confirmed) this.chooseSizes(native);
    const startMs = connection.endpoint.clock.nowMs();
    const isLong = this.long?.packets.areAllowed(startMs, connection.heardMs) === true;
    this.slice.begin(startMs, isLong);
    let outcome = this.fill(native);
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
        if (!this.hasBacklog || !connection.usable) return outcome;
        this.hasBacklog = false;
        outcome = this.fill(native);
      } else if (connection.state === 'closed' && this.isCloseStuck(native)) return 'done';
    }
  }

  private isBurstOver(packets: number, isLong: boolean): boolean {
    const { burstBytes, clock } = this.connection.endpoint;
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
    const packets = new LongPackets(() => native.stats().lost, this.connection.endpoint.clock.nowMs());
    this.long = { packets, fragmenter: new Fragmenter(peerId, this.datagramBytes) };
  }

  /** Sends a packet in one datagram. Returns `done` if there was none. */
  private sendShort(native: NativeConnection): SendOutcome {
    const { endpoint, remote } = this.connection;
    const place = endpoint.batch.next(remote.host, remote.port, this.datagramBytes);
    const bytesMax = Math.min(this.allowance, this.pathBytes);
    const size = this.write(native, bytesMax < place.length ? place.subarray(0, bytesMax) : place);
    if (size === 0) return 'done';
    this.count(size, 1);
    return endpoint.batch.add(size) ? 'more' : 'blocked';
  }

  /** Sends a packet in as many datagrams as it needs. Returns `done` if there was none. */
  private sendLong(native: NativeConnection): SendOutcome {
    const { endpoint, remote } = this.connection;
    const { packets, fragmenter } = this.long as NonNullable<DatagramSender['long']>;
    const size = this.write(native, fragmenter.packet);
    if (size === 0) return 'done';
    const datagrams = fragmenter.datagramsOf(size);
    if (datagrams > 1) {
      packets.onSent();
      endpoint.counters.fragmentsSent += datagrams;
      endpoint.counters.bytesSent += datagrams * HEADER_BYTES;
    }
    this.count(size, datagrams);
    return fragmenter.send(size, endpoint.batch, remote.host, remote.port) ? 'more' : 'blocked';
  }

  private count(size: number, datagrams: number): void {
    const { counters } = this.connection.endpoint;
    this.allowance -= size;
    this.sentBytes += size;
    this.burst += size + datagrams * DATAGRAM_OVERHEAD_BYTES;
    counters.datagramsSent += datagrams;
    counters.bytesSent += size;
  }

  private fill(native: NativeConnection): SendOutcome {
    const { connection } = this;
    return connection.usable && connection.writer.fill(native, this.hasBacklog) ? 'more' : 'done';
  }

  /** Writes one packet into `buffer` and returns its size, or 0 if there is nothing to send. */
  private write(native: NativeConnection, buffer: Buffer): number {
    const { costs } = this.connection;
    const startMs = costs?.begin() ?? 0;
    try {
      const written = native.send(buffer);
      if (costs?.end(startMs, written?.[0] ?? 0) === true) this.connection.endpoint.refusePeer(this.connection);
      return written === null ? 0 : written[0];
    } catch (error) {
      this.connection.sendFailed(native, error);
      return 0;
    }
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

/** About what a datagram occupies in the receiver's socket buffer beyond its payload. */
const DATAGRAM_OVERHEAD_BYTES = 1_024;
const CLOSE_DATAGRAMS_MAX = 4;
/** The clock is read after so many packets. Four long ones fill a batch. */
const CLOCK_PACKETS = { short: 8, long: 4 };
