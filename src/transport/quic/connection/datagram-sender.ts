import { type Clock, LIMITS, type LoopBudget } from '../../../base/index.js';
import type { ConnectionState } from '../../connection.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import { longPathsOf } from '../long-paths.js';
import type { NativeConnection } from '../native.js';
import { supportsFragments } from '../socket/connection-id.js';
import { TransferSlice } from '../socket/datagram-socket.js';
import { FRAGMENT_BYTES_MAX, Fragmenter, HEADER_BYTES } from '../socket/fragments.js';
import { LONG_HEADER } from '../socket/long-header.js';
import { LongPackets } from './long-packets.js';
import type { QuicPath } from './path.js';
import { PathSize } from './path-size.js';
import type { PathValidation } from './path-validation.js';

/** `more`: the connection needs another poll. `blocked`: the socket's send buffer is full. */
export type SendOutcome = 'done' | 'more' | 'blocked';

/**
 * Sends stream data from the scheduler through quiche to the socket. Besides quiche's windows, three limits apply:
 *
 * - A peer whose address is not validated is sent at most 3 times the bytes received from it.
 * - At most one burst is sent per event-loop iteration, so that the receiver's socket buffer does not overflow.
 * - The socket's send buffer may be full.
 */
export class DatagramSender {
  private readonly source: PacketSource;
  private readonly context: SenderContext;
  /** Bytes that may still be sent before the peer's address is validated (RFC 9000, section 8.1). */
  private unvalidatedBytesLeft = Number.POSITIVE_INFINITY;
  /** Whether quiche has bytes queued because of the burst limit. */
  private hasBacklog = false;
  sentBytes = 0;
  /** The approximate space that this poll's datagrams take in the receiver's socket buffer. */
  private burst = 0;
  private readonly slice: TransferSlice;
  /** Packets sent since the clock was read for the slice. */
  private packetsSinceClockRead = 0;
  /** The size of datagrams to the peer. Once the handshake is complete, it is known and datagrams are batched. */
  size: PathSize | undefined;
  /** The IP address to which `size` applies. */
  private sizeHost = '';
  /** Whether the last handshake packets have been sent. They must arrive although the path MTU is still unknown. */
  private isHandshakeSent = false;
  /** The maximum size of a datagram, if quiche is configured for larger packets. */
  private pathBytes = Number.POSITIVE_INFINITY;
  /** Present if both sides requested long packets. */
  private long: { readonly packets: LongPackets; fragmenter: Fragmenter } | undefined;
  /** Datagrams sent since the connection was closed. */
  private closeDatagrams = 0;

  constructor(source: PacketSource, context: SenderContext) {
    this.source = source;
    this.context = context;
    this.slice = new TransferSlice(context.budget);
  }

  /** The peer's address is not validated, so nothing may be sent before something is received. */
  limitToReceived(): void {
    this.unvalidatedBytesLeft = 0;
  }

  /** `bytes` have arrived from the address, so 3 times as many may be sent to it. */
  onReceived(bytes: number): void {
    this.unvalidatedBytesLeft += LIMITS.amplificationFactor * bytes;
  }

  /** The peer's address is validated. */
  unlimit(): void {
    this.unvalidatedBytesLeft = Number.POSITIVE_INFINITY;
  }

  /** quiche may produce packets larger than a datagram of `bytes`. They are fragmented, if the peer supports that. */
  limitDatagrams(bytes: number): void {
    this.pathBytes = bytes;
  }

  /**
   * The receiver has had time for the last burst, or a close must be sent. Immediate flushes count towards the burst of
   * their event-loop iteration.
   */
  allowBurst(): void {
    this.burst = 0;
  }

  /** Whether so much of the burst is used that the next event-loop iteration needs a new one. */
  get needsPoll(): boolean {
    return this.burst > this.context.burstBytes * CARRY_OVER_SHARE;
  }

  /** Whether both sides requested long packets, even if losses have paused them. */
  get hasLongPackets(): boolean {
    return this.long !== undefined;
  }

  /** A quiche timer has fired. */
  onTimeout(): void {
    this.long?.packets.onTimeout();
    this.size?.onTimeout(this.context.clock.nowMs());
  }

  /** Sends what the limits allow now. */
  send(native: NativeConnection): SendOutcome {
    const outcome = this.sendBurst(native);
    return this.source.path.via.batch.flush() ? outcome : 'blocked';
  }

  private sendBurst(native: NativeConnection): SendOutcome {
    const { source } = this;
    const startMs = this.context.clock.nowMs();
    if (source.confirmed) this.updatePathSize(native, startMs);
    const isLong = this.long?.packets.areAllowed(startMs, source.heardMs) === true;
    this.slice.begin(startMs, isLong);
    let outcome: SendOutcome = source.fill(native, this.hasBacklog);
    this.packetsSinceClockRead = 0;
    for (;;) {
      // quiche 0.18 itself exceeds the anti-amplification limit. To stay below it, nothing is sent unless a whole
      // datagram is allowed.
      if (this.unvalidatedBytesLeft < LIMITS.initialDatagramBytesMin) return 'done';
      if (this.isBurstOver(isLong)) {
        this.hasBacklog = true;
        return 'more';
      }
      const sent = isLong && this.size?.isProbeDue !== true ? this.sendLong(native) : this.sendShort(native, startMs);
      if (sent === 'more') {
        if (source.state === 'closed' && this.isCloseStuck(native)) return 'done';
        continue;
      }
      if (sent !== 'done') return sent;
      if (!this.hasBacklog || !source.usable) return outcome;
      this.hasBacklog = false;
      outcome = source.fill(native, this.hasBacklog);
    }
  }

  private isBurstOver(isLong: boolean): boolean {
    const { burstBytes, clock } = this.context;
    if (this.burst >= burstBytes) return true;
    if (this.packetsSinceClockRead < (isLong ? CLOCK_PACKETS.long : CLOCK_PACKETS.short)) return false;
    this.packetsSinceClockRead = 0;
    return this.slice.isOver(clock.nowMs());
  }

  private sendChallenge(native: NativeConnection, newAddress: PathValidation, nowMs: number): void {
    const { source } = this;
    newAddress.sendChallenge(
      native,
      nowMs,
      (buffer) => source.writePacket(native, buffer),
      (packet, hasChallenge) => {
        const { host, port } = hasChallenge ? newAddress.address : source.path.remote;
        source.path.via.socket.sendBytes(packet, host, port, () => undefined);
        this.count(packet.length, 1);
      },
    );
  }

  private updatePathSize(native: NativeConnection, nowMs: number): void {
    const { path, heardMs, usable } = this.source;
    const { newAddress } = path;
    if (newAddress !== undefined && usable) this.sendChallenge(native, newAddress, nowMs);
    this.size ??= this.initialPathSize(native);
    const { size, long } = this;
    if (path.remote.host !== this.sizeHost) size.restart(nowMs);
    this.sizeHost = path.remote.host;
    size.update(nowMs, heardMs);
    if (long !== undefined && long.fragmenter.datagramBytes !== size.bytes) {
      long.fragmenter = new Fragmenter(native.destinationId(), size.bytes);
    }
  }

  private initialPathSize(native: NativeConnection): PathSize {
    let bytesMax = Math.min(native.maxSendUdpPayloadSize(), this.pathBytes);
    if (this.pathBytes !== Number.POSITIVE_INFINITY && supportsFragments(native.destinationId())) {
      bytesMax = Math.min(bytesMax, FRAGMENT_BYTES_MAX);
      const packets = new LongPackets(() => native.stats().lost, this.context.clock.nowMs());
      this.long = { packets, fragmenter: new Fragmenter(native.destinationId(), bytesMax) };
    }
    this.sizeHost = this.source.path.remote.host;
    return new PathSize(bytesMax, {
      losses: () => native.stats(),
      rttMs: () => native.pathStats()?.rtt ?? 0,
    });
  }

  /** Sends a packet in one datagram. Returns `done` if there was none. */
  private sendShort(native: NativeConnection, nowMs: number): SendOutcome {
    const { size: pathSize } = this;
    const { remote, via } = this.source.path;
    const wanted = pathSize !== undefined && this.isHandshakeSent ? pathSize.nextBytes : LIMITS.initialDatagramBytesMin;
    // A probe is sent alone, because the kernel rejects a whole batch whose datagrams exceed the interface MTU.
    const segmentBytes = pathSize === undefined || wanted > pathSize.bytes ? 0 : pathSize.bytes;
    const slot = via.batch.next(remote.host, remote.port, segmentBytes);
    const bytesMax = Math.min(this.unvalidatedBytesLeft, wanted);
    // quiche enforces the maximum itself, unless it is configured for long packets.
    const fits =
      bytesMax >= slot.length || (bytesMax === pathSize?.bytesMax && this.pathBytes === Number.POSITIVE_INFINITY);
    const run = bytesMax === segmentBytes ? this.runBuffer(native, segmentBytes) : undefined;
    if (run !== undefined) return this.sendRun(native, run, segmentBytes, nowMs);
    const size = this.source.writePacket(native, fits ? slot : slot.subarray(0, bytesMax));
    if (size === 0) return 'done';
    this.isHandshakeSent ||= pathSize !== undefined && ((slot[0] as number) & LONG_HEADER) === 0;
    pathSize?.onPacket(size, nowMs);
    this.count(size, 1);
    return via.batch.add(size) ? 'more' : 'blocked';
  }

  /** The buffer for the rest of the batch and of the burst, if the engine may fill it with one call. */
  private runBuffer(native: NativeConnection, segmentBytes: number): Buffer | undefined {
    const { source } = this;
    if (!native.batches || !this.isHandshakeSent || this.size?.isSettled !== true || !source.usable) return undefined;
    const count = Math.ceil((this.context.burstBytes - this.burst) / (segmentBytes + DATAGRAM_OVERHEAD_BYTES));
    return source.path.via.batch.rest(count);
  }

  /** Like {@link sendShort}, for as many packets as fit in `buffer`. */
  private sendRun(native: NativeConnection, buffer: Buffer, segmentBytes: number, nowMs: number): SendOutcome {
    const bytes = this.source.writePacket(native, buffer, segmentBytes);
    if (bytes === 0) return 'done';
    for (let left = bytes; left > 0; left -= segmentBytes) this.size?.onPacket(Math.min(left, segmentBytes), nowMs);
    this.count(bytes, Math.ceil(bytes / segmentBytes));
    return this.source.path.via.batch.add(bytes) ? 'more' : 'blocked';
  }

  /** Sends a packet in as many datagrams as it needs. Returns `done` if there was none. */
  private sendLong(native: NativeConnection): SendOutcome {
    const { remote, via } = this.source.path;
    const { packets, fragmenter } = this.long as NonNullable<DatagramSender['long']>;
    const size = this.source.writePacket(native, fragmenter.packet);
    if (size === 0) return 'done';
    const datagrams = fragmenter.datagramsOf(size);
    if (datagrams > 1) {
      packets.onSent(longPathsOf(this.context.clock).has(this.source.path.remote.host));
      this.context.counters.fragmentsSent += datagrams;
      this.context.counters.bytesSent += datagrams * HEADER_BYTES;
    }
    this.size?.onFragments(size);
    this.count(size, datagrams, 1);
    return fragmenter.send(size, via.batch, remote.host, remote.port) ? 'more' : 'blocked';
  }

  private count(size: number, datagrams: number, packets: number = datagrams): void {
    const { counters } = this.context;
    this.packetsSinceClockRead += packets;
    this.unvalidatedBytesLeft -= size;
    this.sentBytes += size;
    this.burst += size + datagrams * DATAGRAM_OVERHEAD_BYTES;
    counters.datagramsSent += datagrams;
    counters.bytesSent += size;
  }

  /**
   * If a connection is closed while handshake packets need probing, quiche 0.18 sends handshake probes forever and
   * never CONNECTION_CLOSE. The peer then has to time out.
   */
  private isCloseStuck(native: NativeConnection): boolean {
    this.closeDatagrams += 1;
    return this.closeDatagrams >= CLOSE_DATAGRAMS_MAX && !native.isDraining();
  }
}

/** What the sender needs from its connection. */
export interface PacketSource {
  readonly path: QuicPath;
  readonly state: ConnectionState;
  readonly usable: boolean;
  readonly confirmed: boolean;
  readonly heardMs: number;
  /** Passes the unsent bytes of the streams to quiche; see `QuicStreamWriter.fill`. */
  fill(native: NativeConnection, hasBacklog: boolean): 'done' | 'more';
  /**
   * Writes one packet into `buffer`, or several of `segmentBytes`. Returns their size, or 0 if there is nothing to
   * send.
   */
  writePacket(native: NativeConnection, buffer: Buffer, segmentBytes?: number): number;
}

/** What the senders of an endpoint share. */
export interface SenderContext {
  readonly clock: Clock;
  readonly budget: LoopBudget;
  readonly counters: EndpointCounters;
  /** How many bytes a connection may send before yielding, so that receivers can keep up. */
  readonly burstBytes: number;
}

/** The approximate overhead of a datagram in the receiver's socket buffer. */
const DATAGRAM_OVERHEAD_BYTES = 1_024;
const CARRY_OVER_SHARE = 0.25;
const CLOSE_DATAGRAMS_MAX = 4;
/** The clock is read after this many packets. Four long packets fill a batch. */
const CLOCK_PACKETS = { short: 8, long: 4 };
