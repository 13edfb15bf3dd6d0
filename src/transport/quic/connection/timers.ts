import type { Clock, Timer } from '../../../base/index.js';
import type { EndpointCounters } from '../../endpoint-counters.js';
import { IdleExpiry } from '../../idle-expiry.js';
import type { NativeConnection } from '../native.js';
import type { TransportOptions } from '../options.js';

/**
 * The timer of a connection. Its deadline changes with almost every datagram, usually to a later time. The running
 * timer is then left alone, and re-armed when it fires too early. Only an earlier deadline replaces it.
 *
 * There are two timers, one for near deadlines (a probe timeout) and one for far ones (the idle timeout). With a single
 * timer, each message would replace the far deadline with a near one. On a mostly idle connection the near timer is
 * cancelled when the deadline becomes a far one: the acknowledgement has arrived, and the timer would only wake the
 * process.
 */
export class ConnectionTimer {
  private readonly near: LazyTimer;
  private readonly far: LazyTimer;

  constructor(clock: Clock, onDue: () => void) {
    this.near = new LazyTimer(clock, onDue);
    this.far = new LazyTimer(clock, onDue);
  }

  /** Sets the deadline, or removes it with `undefined`. */
  set(delayMs: number | undefined): void {
    if (delayMs === undefined) {
      this.near.clear();
      this.far.clear();
    } else if (delayMs < FAR_MS) {
      this.far.clear();
      this.near.set(delayMs);
    } else {
      this.near.clearUnlessBusy();
      this.far.set(delayMs);
    }
  }

  cancel(): void {
    this.near.cancel();
    this.far.cancel();
  }
}

/** A deadline, and a timer that fires at the deadline or earlier. */
class LazyTimer {
  private readonly clock: Clock;
  private readonly onDue: () => void;
  private timer: Timer | undefined;
  private dueMs = Number.POSITIVE_INFINITY;
  private armedForMs = 0;
  private armedMs = Number.NEGATIVE_INFINITY;
  /** Whether the timer was set twice within `BUSY_MS`. */
  private isBusy = false;

  constructor(clock: Clock, onDue: () => void) {
    this.clock = clock;
    this.onDue = onDue;
  }

  set(delayMs: number): void {
    const nowMs = this.clock.nowMs();
    this.dueMs = nowMs + delayMs;
    if (this.timer !== undefined) {
      if (this.dueMs >= this.armedForMs - SLACK_MS) return;
      this.timer.cancel();
    }
    this.arm(nowMs, delayMs);
  }

  /** Removes the deadline. The timer may keep running, and is then ignored when it fires. */
  clear(): void {
    this.dueMs = Number.POSITIVE_INFINITY;
  }

  /** Removes the deadline, and cancels the timer unless it is re-armed frequently. */
  clearUnlessBusy(): void {
    if (this.timer === undefined) return;
    if (this.isBusy) this.clear();
    else this.cancel();
  }

  cancel(): void {
    this.clear();
    this.timer?.cancel();
    this.timer = undefined;
  }

  private arm(nowMs: number, delayMs: number): void {
    this.isBusy = nowMs - this.armedMs < BUSY_MS;
    this.armedMs = nowMs;
    this.armedForMs = nowMs + delayMs;
    this.timer = this.clock.setTimer(delayMs, this.fired, { unref: true });
  }

  private readonly fired = (): void => {
    this.timer = undefined;
    if (this.dueMs === Number.POSITIVE_INFINITY) return;
    const nowMs = this.clock.nowMs();
    const leftMs = this.dueMs - nowMs;
    if (leftMs > SLACK_MS) this.arm(nowMs, leftMs);
    else this.onDue();
  };
}

/** The periodic work of a connection: keep-alives, timeouts, loss counters, and the scan for stopped streams. */
export class ConnectionMaintenance {
  readonly startedMs: number;
  private firstReceivedMs: number | undefined;
  lastReceivedMs: number;
  /** When the connection's housekeeping last ran. */
  lastHousekeepingMs: number;
  /** The idle timeout is suspended until this time. */
  keptOpenUntilMs = 0;
  readonly expiry: IdleExpiry;
  private received = 0;
  receivedBytes = 0;
  /** The fraction of {@link packetsPerKeyMax} that the busier direction has used. May lag by a few seconds. */
  keyUse = 0;
  private lastKeepAliveMs = 0;
  private stopScanMs = 0;
  /** The value of `received` at the last scan for stopped streams. */
  private stopScanReceived = 0;
  private stopScanTimer: Timer | undefined;
  private countedLost = 0;
  private countedUnreadable = 0;
  private lossesMs: number;
  private readonly options: TransportOptions;
  private readonly counters: EndpointCounters;
  private readonly clock: Clock;
  private readonly onStopScanDue: () => void;

  constructor(options: TransportOptions, counters: EndpointCounters, clock: Clock, onStopScanDue: () => void) {
    this.clock = clock;
    this.onStopScanDue = onStopScanDue;
    this.options = options;
    this.counters = counters;
    this.expiry = new IdleExpiry(clock);
    this.startedMs = clock.nowMs();
    this.lastReceivedMs = this.startedMs;
    this.lossesMs = this.startedMs;
    this.lastHousekeepingMs = this.startedMs;
  }

  /** Whether the peer has sent nothing beyond a client's first flight, which is one or two datagrams. */
  get isSilent(): boolean {
    return this.received <= 2;
  }

  onReceived(nowMs: number, bytes: number): void {
    this.receivedBytes += bytes;
    this.firstReceivedMs ??= nowMs;
    this.lastReceivedMs = nowMs;
    this.received += 1;
  }

  /**
   * Whether to postpone quiche's timeouts, which include the idle timeout: the peer is known to be busy, or this
   * process was itself blocked and has not read the peer's packets yet.
   */
  postponesTimeouts(nowMs: number): boolean {
    if (nowMs - this.lastHousekeepingMs > BLOCKED_MS) {
      this.keptOpenUntilMs = Math.max(this.keptOpenUntilMs, nowMs + POSTPONE_AFTER_MS);
    }
    return nowMs < this.keptOpenUntilMs && nowMs - this.lastReceivedMs > POSTPONE_AFTER_MS;
  }

  renewExpiry(): void {
    this.expiry.renew(this.lastReceivedMs, this.options.idleTimeoutMs, this.keptOpenUntilMs);
  }

  /** The peer's first flight restarts the handshake timeout. If later packets did, a peer could hold a slot forever. */
  get handshakeStepMs(): number {
    return this.firstReceivedMs ?? this.startedMs;
  }

  /**
   * Whether it is time to scan for streams that the peer has stopped. quiche is only certain to have the code of a
   * STOP_SENDING in the event-loop iteration in which it arrived; later it may have released the stream. A scan costs
   * 0.2 us per stream, so a connection with many streams scans only every 10 ms, or less often in proportion to
   * their number. If no further packet triggers the scan by then, a timer does.
   */
  isStopScanDue(streamCount: number): boolean {
    const intervalMs = Math.max(STOP_SCAN_MS, streamCount * STOP_SCAN_MS_PER_STREAM);
    if (streamCount > STOP_SCAN_STREAMS && this.lastReceivedMs - this.stopScanMs < intervalMs) {
      if (this.stopScanTimer === undefined && this.received !== this.stopScanReceived) this.scanLater(intervalMs);
      return false;
    }
    this.stopScanMs = this.lastReceivedMs;
    this.stopScanReceived = this.received;
    this.stopScanTimer?.cancel();
    this.stopScanTimer = undefined;
    return true;
  }

  private scanLater(delayMs: number): void {
    const scan = (): void => {
      this.stopScanMs = Number.NEGATIVE_INFINITY;
      this.onStopScanDue();
    };
    this.stopScanTimer = this.clock.setTimer(delayMs, scan, { unref: true });
  }

  /** Rate-limited, because quiche allocates an object with all its statistics. */
  countLosses(native: NativeConnection, nowMs: number): void {
    if (nowMs - this.lossesMs < LOSSES_MS) return;
    this.lossesMs = nowMs;
    const { lost, recv, sent } = native.stats();
    this.keyUse = Math.max(sent, recv) / packetsPerKeyMax(native.maxSendUdpPayloadSize());
    this.counters.packetsLost += lost - this.countedLost;
    this.countedLost = lost;
    // `recv` counts the packets that quiche could process. A handshake datagram contains several.
    const unreadable = this.received - recv;
    this.counters.droppedUnreadable += Math.max(0, unreadable - this.countedUnreadable);
    this.countedUnreadable = unreadable;
  }

  /** Sends an ack-eliciting packet if the connection has been idle. Returns whether it did. */
  keepAlive(native: NativeConnection, nowMs: number): boolean {
    const { keepAliveMs } = this.options;
    if (keepAliveMs === 0 || nowMs - Math.max(this.lastReceivedMs, this.lastKeepAliveMs) < keepAliveMs) return false;
    this.lastKeepAliveMs = nowMs;
    native.sendAckEliciting();
    return true;
  }
}

/**
 * How many packets of up to `packetBytes` one AES-GCM key may protect (RFC 9001, section 6.6 and appendix B.1.1): 2^23
 * of 64 KiB, and 2^28 of 2 KiB. The bound depends on the product of both numbers.
 */
export function packetsPerKeyMax(packetBytes: number): number {
  return 2 ** 39 / Math.max(2 ** 11, 2 ** Math.ceil(Math.log2(packetBytes)));
}

const SLACK_MS = 0.5;
/** The threshold for far deadlines. It exceeds any probe timeout on a low-latency path. */
const FAR_MS = 1_000;
/** Messages at longer intervals are rare enough for a timer each. */
const BUSY_MS = 5;

/** Housekeeping runs every second, so a longer gap means that the event loop was blocked. */
const BLOCKED_MS = 2_000;
/** A shorter gap may be packet loss, whose recovery must not be delayed. */
const POSTPONE_AFTER_MS = 1_000;
const LOSSES_MS = 5_000;
const STOP_SCAN_STREAMS = 32;
const STOP_SCAN_MS = 10;
const STOP_SCAN_MS_PER_STREAM = 0.1;
