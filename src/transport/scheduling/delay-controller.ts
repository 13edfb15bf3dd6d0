import { Jitter, READ_MS } from './jitter.js';
import { PacingRate } from './pacing-rate.js';
import { RecurringStall } from './recurring-stall.js';

/**
 * Sizes the send window of a connection's transfers so that they fill the path but not its queue, in the manner of
 * LEDBAT++ (RFC 6817 and draft-irtf-iccrg-ledbat-plus-plus). Its input is the one-way delay of probes that travel
 * behind the data:
 *
 * ```
 *   one-way delay = base (distance and clock offset) + jitter + foreign queue + own queue
 * ```
 *
 * A lost packet or a busy event loop can only add to a sample. So one low sample proves that the queue is short and
 * grows the window, while shrinking it takes a round trip of high ones. Loss is left to the transport's congestion
 * control, which still applies.
 *
 * Only a *pause* in sending shows which part of the delay is not ours. Pauses begin at multiples of the wall clock, so
 * that all transfers on a path pause together and none mistakes another's queue for a foreign one.
 */
export class DelayController {
  /** How many bytes may be in flight. */
  windowBytes = WINDOW_BYTES_INITIAL;
  /** How late the timers of this process fire. */
  readonly stall = new RecurringStall();
  private readonly pacing = new PacingRate();
  private readonly jitter = new Jitter();
  private rttMsMin = Number.POSITIVE_INFINITY;
  private baseMs = Number.POSITIVE_INFINITY;
  /** The queueing delay that remains while this side pauses. */
  private foreignMs = 0;
  /** How many more pauses in a row must find the base unchanged before it counts as distance. */
  private baseChecksLeft = 0;
  /** The lowest round trip as of the last pause, or else of the first round trip. */
  private checkedRttMs = 0;
  private firstAnswerMs: number | undefined;
  /** The window at the last decrease. Far above it, the path has changed and slow start resumes. */
  private congestedBytes = 0;
  /** When that was. Earlier probes say nothing about the present window. */
  private decreasedMs = Number.NEGATIVE_INFINITY;
  private excess: Excess | undefined;
  /** Decreases since the last sample within the target. */
  private decreases = 0;
  /** Whether the delay has limited the window since the last pause. */
  private isDelayLimited = false;
  private pause: Pause | undefined;
  /** The queueing delays of the last pauses, newest first. */
  private pausedQueuesMs: readonly number[] = [];
  private queueMs = 0;
  private lastWallMs = 0;

  /** Whether transfers must wait, and only probes are sent. */
  get isPaused(): boolean {
    return this.pause !== undefined;
  }

  /** Whether transfers may exceed the target, because of a foreign queue. */
  get isCompeting(): boolean {
    return this.foreignMs > 0 || this.isBaseSuspect;
  }

  get bytesPerMs(): number {
    return this.pacing.bytesPerMs(this.windowBytes);
  }

  /** The part of the window that fills the path, as opposed to a queue or the stalls of a process. */
  get pathBytes(): number {
    return Math.min(this.windowBytes, this.rttMsMin * this.bytesPerMs);
  }

  /** Begins a pause if one is due. Call it every few milliseconds. Only data that `isWaiting` has a reason to pause. */
  onTick(nowMs: number, wallMs: number, isWaiting: boolean): void {
    const { lastWallMs } = this;
    this.lastWallMs = wallMs;
    if (!isWaiting || this.pause !== undefined || !(this.isDelayLimited || this.foreignMs > 0)) return;
    const periodMs = this.pausePeriodMs();
    if (Math.floor(wallMs / periodMs) === Math.floor(lastWallMs / periodMs)) return;
    const drainedMs = nowMs + Math.min(this.queueMs, this.allowedMs) + TARGET_MS;
    this.pause = { startMs: nowMs, drainedMs, queueMs: Number.POSITIVE_INFINITY, lastArrival: undefined };
    this.excess = undefined;
  }

  onSample(sample: DelaySample): void {
    const oneWayMs = sample.arrivedMs - sample.sentMs;
    this.rttMsMin = Math.min(this.rttMsMin, sample.rttMs);
    this.pacing.onRtt(sample.rttMs);
    this.jitter.onArrival(sample);
    // The round trip bounds the queue, which cancels the drift between the two clocks.
    this.queueMs = Math.max(0, Math.min(oneWayMs - this.baseMs, sample.rttMs - this.rttMsMin));
    this.baseMs = oneWayMs - this.queueMs;
    this.checkBase(sample);
    if (this.isCompeting) this.pacing.forgetLink();
    else this.pacing.onDelivery(sample, !this.isPaused && this.queueMs > this.targetMs / 2);
    if (this.pause !== undefined) this.measure(this.pause, sample);
    else if (sample.sentMs < this.decreasedMs) return;
    else if (this.queueMs <= this.allowedMs) this.grow(sample);
    else this.shrink(sample);
  }

  /** Whether the base may include a foreign queue. A transfer that starts behind one cannot tell it from distance. */
  private get isBaseSuspect(): boolean {
    return this.baseChecksLeft > 0;
  }

  /**
   * A process that stalls keeps a link busy only with a queue that lasts as long, and cannot measure a shorter one.
   * The same holds for a path with jitter.
   */
  private get targetMs(): number {
    return Math.max(TARGET_MS, TARGET_RTT_SHARE * this.rttMsMin, this.stall.ms, this.jitter.ms);
  }

  /** Flows share a link as they share its queue, so matching a foreign queue claims half of the link. */
  private get allowedMs(): number {
    const { foreignMs, targetMs } = this;
    if (this.isBaseSuspect) return 2 * foreignMs + Math.max(targetMs, this.rttMsMin);
    return foreignMs === 0 ? targetMs : foreignMs + Math.max(targetMs, foreignMs + this.rttMsMin / 2);
  }

  private checkBase({ sentMs, rttMs }: DelaySample): void {
    this.firstAnswerMs ??= sentMs + rttMs;
    if (sentMs < this.firstAnswerMs) {
      // All probes of the first round trip count, so that a peer that starts slowly raises no suspicion.
      this.checkedRttMs = this.rttMsMin;
      this.baseChecksLeft = this.rttMsMin > DISTANCE_RTT_MS ? 1 : 0;
      return;
    }
    const hasFallen = this.checkedRttMs - this.rttMsMin > Math.max(TARGET_MS, this.targetMs / 2);
    if (this.rttMsMin <= LONG_RTT_MS) this.baseChecksLeft = 0;
    else if (hasFallen && (this.foreignMs > 0 || this.rttMsMin > DISTANCE_RTT_MS)) this.baseChecksLeft = BASE_CHECKS;
    // A pause has to test the suspicion once it makes a difference.
    if (this.isBaseSuspect && this.queueMs > this.targetMs) this.isDelayLimited = true;
  }

  /** The window with which the sample would have had the allowed delay. */
  private windowFor({ flightBytes, rttMs }: DelaySample): number {
    return flightBytes * Math.min(2, 1 + (this.allowedMs - this.queueMs) / Math.max(1, rttMs)) + FAIRNESS_BYTES;
  }

  private grow(sample: DelaySample): void {
    const isSlowStart = this.windowBytes > 2 * this.congestedBytes && this.queueMs - this.foreignMs < this.targetMs / 2;
    const gain = this.pacing.smoothedRttMs > LONG_RTT_MS ? SLOW_START_GAIN.long : SLOW_START_GAIN.short;
    this.windowBytes = Math.max(this.windowBytes, this.windowFor(sample), isSlowStart ? gain * sample.flightBytes : 0);
    this.excess = undefined;
    this.decreases = 0;
  }

  private shrink(sample: DelaySample): void {
    const { arrivedMs } = sample;
    this.excess ??= { firstMs: arrivedMs, lastMs: arrivedMs, reads: 1, queueMs: this.queueMs, windowBytes: 0 };
    const { excess } = this;
    // A busy receiver reads many probes in one go, and only the last of them has not waited for it.
    const isNewRead = arrivedMs - excess.lastMs >= READ_MS;
    if (isNewRead && excess.reads >= EXCESS_READS && arrivedMs - excess.firstMs >= this.rttMsMin + excess.queueMs) {
      const windowBytes = Math.min(this.windowBytes, excess.windowBytes);
      this.windowBytes = Math.max(WINDOW_BYTES_MIN, this.windowBytes / 2, windowBytes);
      this.congestedBytes = this.windowBytes;
      this.decreasedMs = sample.sentMs + sample.rttMs;
      this.decreases += 1;
      this.isDelayLimited = true;
      this.excess = undefined;
      return;
    }
    if (isNewRead) {
      excess.reads += 1;
      excess.lastMs = arrivedMs;
    }
    excess.queueMs = Math.min(excess.queueMs, this.queueMs);
    excess.windowBytes = Math.max(excess.windowBytes, this.windowFor(sample));
  }

  /** A power of two, so that the pauses of transfers with different periods coincide. */
  private pausePeriodMs(): number {
    const { pausedQueuesMs, targetMs } = this;
    const isInDoubt =
      this.isBaseSuspect ||
      pausedQueuesMs.length === 0 ||
      Math.max(...pausedQueuesMs) > targetMs / 2 ||
      this.decreases >= DECREASES_IN_DOUBT;
    const roundTrips = PAUSE_PERIOD_ROUND_TRIPS * Math.max(1, this.baseChecksLeft);
    const shortMs = Math.max(PAUSE_PERIOD_MS, roundTrips * (this.rttMsMin + 2 * this.allowedMs));
    return 2 ** Math.ceil(Math.log2(shortMs)) * (isInDoubt ? 1 : SETTLED_PERIODS);
  }

  /**
   * A pause ends when the queue is gone, or when our data has stopped arriving although it is not. The second test
   * matters because a transport keeps sending from its own buffer after the pause has begun.
   */
  private measure(pause: Pause, sample: DelaySample): void {
    if (sample.sentMs < pause.startMs) return;
    pause.queueMs = Math.min(pause.queueMs, this.queueMs);
    const last = pause.lastArrival ?? sample;
    const smallBytes = Math.min(SILENCE_BYTES, sample.sentBytes - last.sentBytes);
    const hasArrived = sample.receivedBytes - last.receivedBytes > smallBytes;
    pause.lastArrival = hasArrived ? sample : last;
    if (sample.sentMs < pause.drainedMs) return;
    const isSilent =
      sample.arrivedMs - pause.lastArrival.arrivedMs >= Math.max(SILENCE_MS, this.rttMsMin + pause.queueMs);
    const isGone = !this.isBaseSuspect && pause.queueMs <= this.targetMs / 2;
    if (isGone || isSilent) this.endPause(pause.queueMs);
  }

  private endPause(queueMs: number): void {
    const previousMs = Math.max(0, ...this.pausedQueuesMs);
    const recentMs = [queueMs, ...this.pausedQueuesMs].slice(0, ROUTE_PAUSES);
    this.pausedQueuesMs = recentMs;
    this.pause = undefined;
    this.isDelayLimited = false;
    this.decreases = 0;
    // Distance stays the same, while a foreign queue grows, or shrinks to make way for ours.
    const isUnchanged = Math.max(queueMs, this.checkedRttMs - this.rttMsMin) <= TARGET_MS;
    if (this.isBaseSuspect) this.baseChecksLeft = isUnchanged ? this.baseChecksLeft - 1 : BASE_CHECKS;
    this.checkedRttMs = this.rttMsMin;
    const isConstant =
      recentMs.length === ROUTE_PAUSES && Math.max(...recentMs) - Math.min(...recentMs) <= ROUTE_SPREAD_MS;
    if (isConstant && queueMs > this.targetMs / 2) {
      // Queues vary, so a constant delay is a longer route.
      this.baseMs += queueMs;
      this.rttMsMin += queueMs;
      this.foreignMs = 0;
      this.pausedQueuesMs = [];
      return;
    }
    // A short queue may belong to transfers whose clocks differ from ours, and those would outbid each other. So it has
    // to be seen twice, and to be longer than theirs unless it starves us. Jitter lengthens theirs as it does ours.
    const confirmedMs = queueMs > FOREIGN_AT_ONCE_MS ? queueMs : Math.min(queueMs, previousMs);
    const isStarved = this.foreignMs > 0 || this.windowBytes <= WINDOW_BYTES_MIN + FAIRNESS_BYTES;
    const ignoredMs = Math.max(this.targetMs / 2, 2 * this.jitter.ms, isStarved ? TARGET_MS : FOREIGN_MS_MIN);
    this.foreignMs = confirmedMs > ignoredMs ? confirmedMs : 0;
  }
}

/** An answered probe. */
export interface DelaySample {
  /** When it was sent, on this node's clock. */
  readonly sentMs: number;
  /** When the peer read it, on the peer's clock. */
  readonly arrivedMs: number;
  readonly rttMs: number;
  /** The bytes in flight when it was sent. */
  readonly flightBytes: number;
  /** All bytes that were sent before it, and all that the peer had read when it arrived. */
  readonly sentBytes: number;
  readonly receivedBytes: number;
}

/** Consecutive samples above the allowed delay. Times are on the peer's clock. */
interface Excess {
  readonly firstMs: number;
  lastMs: number;
  reads: number;
  /** The lowest delay among them, and the largest window that one of them justifies. */
  queueMs: number;
  windowBytes: number;
}

interface Pause {
  readonly startMs: number;
  /** When the queues of all transfers that pause together should be gone. */
  readonly drainedMs: number;
  /** The lowest queueing delay so far. */
  queueMs: number;
  /** The last probe before which data from before the pause was still arriving. */
  lastArrival: DelaySample | undefined;
}

/** The queueing delay that transfers may cause. Long paths get a share of their round trip, for their jitter. */
const TARGET_MS = 5;
const TARGET_RTT_SHARE = 0.1;
/** The initial congestion window of QUIC (RFC 9002, section 7.2). */
const WINDOW_BYTES_INITIAL = 14_720;
const WINDOW_BYTES_MIN = 4 * 1024;
/** An additive increase, with which the windows of transfers on one path converge. */
const FAIRNESS_BYTES = 1_024;
/** Doubling ends with a queue of up to one round trip, so it is used only where round trips are expensive. */
const SLOW_START_GAIN = { short: 1.5, long: 2 };
const LONG_RTT_MS = 50;
/** Few routes have a longer round trip, but many full queues do. */
const DISTANCE_RTT_MS = 250;
/** A base that has changed needs more than one check, because the queue of CUBIC is constant for seconds. */
const BASE_CHECKS = 2;
const EXCESS_READS = 6;
/** When so many decreases have not shortened the queue, it is probably not ours. */
const DECREASES_IN_DOUBT = 3;
const PAUSE_PERIOD_MS = 512;
const PAUSE_PERIOD_ROUND_TRIPS = 4;
/** Pauses are this many times rarer while the queue is known to be ours. */
const SETTLED_PERIODS = 8;
/** Longer than the gap between two TLS records on a slow link. */
const SILENCE_MS = 30;
/** Small messages that are sent during a pause do not break the silence, up to this size. */
const SILENCE_BYTES = 2_048;
const FOREIGN_MS_MIN = 15;
const FOREIGN_AT_ONCE_MS = 64;
const ROUTE_PAUSES = 3;
const ROUTE_SPREAD_MS = 1;
