import { CLOSE_CODES, type Clock, LIMITS, type Timer } from '../../../base/index.js';
import type { CloseReason } from '../../connection.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import type { NativeConnection } from '../native.js';
import type { TransportOptions } from '../options.js';
import { StoppedStreams } from '../streams/stopped-streams.js';
import { closedHere } from './close-reason.js';
import type { QuicConnection } from './connection.js';

/** What a connection needs about once a second: keep-alive, timeouts, and the release of stopped streams. */
export class ConnectionUpkeep {
  readonly stopped = new StoppedStreams();
  readonly startedMs: number;
  lastReceivedMs: number;
  private received = 0;
  receivedBytes = 0;
  private lastKeepAliveMs = 0;
  private stopScanMs = 0;
  /** The value of `received` at the last look for stopped streams. */
  private stopScanReceived = 0;
  private stopScanTimer: Timer | undefined;
  private countedLost = 0;
  private countedUnreadable = 0;
  private lossesMs: number;
  private readonly options: TransportOptions;
  private readonly counters: EndpointCounters;

  constructor(options: TransportOptions, counters: EndpointCounters, clock: Clock) {
    this.options = options;
    this.counters = counters;
    this.startedMs = clock.nowMs();
    this.lastReceivedMs = this.startedMs;
    this.lossesMs = this.startedMs;
  }

  /** Whether the peer has sent nothing since the first flight of a client, which has one or two datagrams. */
  get isSilent(): boolean {
    return this.received <= 2;
  }

  onReceived(nowMs: number, bytes: number): void {
    this.receivedBytes += bytes;
    this.lastReceivedMs = nowMs;
    this.received += 1;
  }

  /**
   * Returns why the connection has to end, if it has to: the handshake takes too long, or an accepted connection has
   * become too old or has carried too many streams.
   */
  reasonToEnd(connection: QuicConnection, nowMs: number): CloseReason | undefined {
    const { handshakeTimeoutMs } = this.options;
    const { confirmed, initiator, usable, wasOpen, reader } = connection;
    // `wasOpen` would be wrong here: 0-RTT data opens a server's side before the client has proved that it exists.
    if (!confirmed && nowMs - this.startedMs > handshakeTimeoutMs) {
      return closedHere('timeout', 0, `no connection within ${handshakeTimeoutMs} ms`, false);
    }
    if (initiator || !usable || !this.isWornOut(nowMs, reader.peerStreamsSeen)) return undefined;
    const message = 'the connection has reached its maximum age or number of streams';
    return closedHere('local', CLOSE_CODES.GOING_AWAY, message, wasOpen);
  }

  /**
   * Whether it is time to look for streams that the peer has stopped. quiche certainly still knows the code of a
   * STOP_SENDING in the turn in which it arrived; later it may have forgotten the stream. A look costs 0.2 us per
   * stream, so a connection with many streams does it only every 10 ms. If no further packet brings a turn by then, a timer does.
   */
  isStopScanDue(connection: QuicConnection): boolean {
    if (connection.streams.size > STOP_SCAN_STREAMS && this.lastReceivedMs - this.stopScanMs < STOP_SCAN_MS) {
      if (this.stopScanTimer === undefined && this.received !== this.stopScanReceived) this.scanLater(connection);
      return false;
    }
    this.stopScanMs = this.lastReceivedMs;
    this.stopScanReceived = this.received;
    this.stopScanTimer?.cancel();
    this.stopScanTimer = undefined;
    return true;
  }

  private scanLater(connection: QuicConnection): void {
    const { endpoint } = connection;
    const scan = (): void => {
      this.stopScanMs = Number.NEGATIVE_INFINITY;
      if (connection.usable) endpoint.schedule(connection);
    };
    this.stopScanTimer = endpoint.clock.setTimer(STOP_SCAN_MS, scan, { unref: true });
  }

  /**
   * Releases stopped streams, and after a silence makes quiche send a packet that the peer must answer. Returns whether
   * quiche has something to send.
   */
  wantsToSend(native: NativeConnection, nowMs: number, { initiator, streams }: QuicConnection): boolean {
    this.countLosses(native, nowMs);
    const isSwept = this.stopped.size > 0 && this.stopped.sweep(native, streams);
    return (initiator && this.keepAlive(native, nowMs)) || isSwept;
  }

  /** quiche makes an object with all its statistics, so this asks rarely. */
  private countLosses(native: NativeConnection, nowMs: number): void {
    if (nowMs - this.lossesMs < LOSSES_MS) return;
    this.lossesMs = nowMs;
    const { lost, recv } = native.stats();
    this.counters.packetsLost += lost - this.countedLost;
    this.countedLost = lost;
    // `recv` counts the packets that quiche could use. A datagram of the handshake has several.
    const unreadable = this.received - recv;
    this.counters.droppedUnreadable += Math.max(0, unreadable - this.countedUnreadable);
    this.countedUnreadable = unreadable;
  }

  private keepAlive(native: NativeConnection, nowMs: number): boolean {
    const { keepAliveMs } = this.options;
    if (keepAliveMs === 0 || nowMs - Math.max(this.lastReceivedMs, this.lastKeepAliveMs) < keepAliveMs) return false;
    this.lastKeepAliveMs = nowMs;
    native.sendAckEliciting();
    return true;
  }

  /**
   * Whether the connection is too old or keeps too much memory. quiche 0.18 remembers the id of every stream for as
   * long as the connection exists, and it does not release some streams at all.
   */
  private isWornOut(nowMs: number, peerStreamsSeen: number): boolean {
    const { connectionAgeMsMax, streamsMax } = this.options;
    if (connectionAgeMsMax > 0 && nowMs - this.startedMs > connectionAgeMsMax * AGE_GRACE) return true;
    return this.stopped.stuck > streamsMax / 2 || peerStreamsSeen > LIMITS.connectionStreamsMax;
  }
}

const AGE_GRACE = 1.1;
const LOSSES_MS = 5_000;
const STOP_SCAN_STREAMS = 32;
const STOP_SCAN_MS = 10;
