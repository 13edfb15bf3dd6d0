import { LIMITS } from '../../../base/index.js';
import type { DatagramSize } from '../../connection.js';

/**
 * Path MTU discovery in the manner of RFC 8899. quiche 0.18 can neither pad a probe nor report which packets were
 * acknowledged, so data packets serve as probes, and its count of lost bytes is the result.
 *
 * A connection starts at its maximum size, so an ordinary path has no overhead. After a timeout, the first packets have
 * the 1,200 bytes that every path carries; their acknowledgement reveals what was lost. If that is nearly all larger
 * packets, several times in a row, the path is a black hole for them, and the size drops to 1,200 bytes. A search
 * follows: 3 probes of each common size, from the maximum down, until some arrive. It is rerun at intervals that grow
 * to 10 minutes.
 *
 * The discovery of quiche 0.30 is not used: it neither detects a black hole nor searches again.
 */
export class PathSize implements DatagramSize {
  readonly bytesMax: number;
  bytes: number;
  private readonly feedback: PathFeedback;
  /**
   * The current observation: the losses before it, its start time, and the bytes sent in packets above the base size.
   */
  private before: Losses = { lost: 0, lostBytes: 0 };
  private sinceMs = Number.NEGATIVE_INFINITY;
  private largeBytes = 0;
  /** Evidence of a black hole from consecutive observations. */
  private blackHoleCount = 0;
  private checkedMs = Number.NEGATIVE_INFINITY;
  private hasSentSinceCheck = false;
  /** When a timer fired whose outcome has not been checked yet. */
  private timeoutMs = NEVER;
  private basePacketsLeft = 0;
  private sizeProbe: SizeProbe | undefined;
  /** The next search step runs when a packet from the peer arrives after this time. */
  private stepMs = NEVER;
  private isSearching = false;
  private pauseMs = PAUSE_MS_MIN;

  constructor(bytesMax: number, feedback: PathFeedback) {
    this.bytesMax = bytesMax;
    this.bytes = bytesMax;
    this.feedback = feedback;
  }

  get isSettled(): boolean {
    return !this.isSearching;
  }

  /** The maximum size of the next packet. It is above `bytes` for a probe. */
  get nextBytes(): number {
    if (this.basePacketsLeft > 0) return BASE_BYTES;
    return this.isProbeDue ? (this.sizeProbe as SizeProbe).bytes : this.bytes;
  }

  /** Whether a search waits for packets in single datagrams: any that must have the base size, and then its probes. */
  get isProbeDue(): boolean {
    return this.sizeProbe !== undefined && this.sizeProbe.sizes.length < PROBES;
  }

  /** A packet was sent in one datagram. */
  onPacket(size: number, nowMs: number): void {
    if (this.basePacketsLeft > 0) this.basePacketsLeft -= 1;
    const { sizeProbe } = this;
    if (sizeProbe === undefined || size <= this.bytes) {
      this.onFragments(size);
      return;
    }
    sizeProbe.before ??= this.feedback.losses();
    if (sizeProbe.sizes.push(size) === PROBES) this.stepMs = nowMs + this.lossDetectionMs();
  }

  /** A packet was sent in datagrams of at most `bytes`. */
  onFragments(size: number): void {
    if (size <= BASE_BYTES || this.bytes === BASE_BYTES) return;
    this.largeBytes += size;
    this.hasSentSinceCheck = true;
  }

  /** A quiche timer has fired. The next packets may be loss probes, which must get through. */
  onTimeout(nowMs: number): void {
    if (this.largeBytes === 0 && this.sizeProbe === undefined) return;
    this.useBaseSize(TIMEOUT_PACKETS);
    this.timeoutMs = Math.min(this.timeoutMs, nowMs);
  }

  /** The next packets must get through, so they have the size that every path carries. */
  useBaseSize(packets: number): void {
    this.basePacketsLeft = Math.max(this.basePacketsLeft, packets);
  }

  /** The path is unknown, so only the base size is safe until a search has found a larger one. */
  restart(nowMs: number): void {
    if (this.bytesMax === BASE_BYTES) return;
    this.bytes = BASE_BYTES;
    this.sizeProbe = undefined;
    this.blackHoleCount = 0;
    this.largeBytes = 0;
    this.isSearching = true;
    // Packets that are still in flight must not count as lost probes.
    this.stepMs = nowMs + this.lossDetectionMs();
  }

  /** Call it before each burst. @param lastReceivedMs when the last datagram from the peer arrived */
  update(nowMs: number, lastReceivedMs: number): void {
    if (lastReceivedMs > this.stepMs) this.step(nowMs);
    const isDue =
      lastReceivedMs > this.timeoutMs || (this.hasSentSinceCheck && lastReceivedMs > this.checkedMs + CHECK_MS);
    if (isDue) this.checkForBlackHole(nowMs);
  }

  private checkForBlackHole(nowMs: number): void {
    this.checkedMs = nowMs;
    this.timeoutMs = NEVER;
    this.hasSentSinceCheck = false;
    const losses = this.feedback.losses();
    const lost = losses.lost - this.before.lost;
    // A shorter observation might see the losses of one queue overflow, and hardly any packet sent after them.
    if (lost === 0 || nowMs - this.sinceMs < OBSERVATION_MS_MIN + 2 * this.feedback.rttMs()) return;
    const isBlackHole = losses.lostBytes - this.before.lostBytes >= BLACK_HOLE_SHARE * this.largeBytes;
    if (this.largeBytes > 0)
      this.blackHoleCount = isBlackHole ? this.blackHoleCount + Math.min(lost, BLACK_HOLE_COUNT_MAX / 2) : 0;
    this.observe(losses, nowMs);
    if (this.blackHoleCount >= BLACK_HOLE_COUNT_MAX) this.restart(nowMs);
  }

  private observe(losses: Losses, nowMs: number): void {
    this.before = losses;
    this.sinceMs = nowMs;
    this.largeBytes = 0;
  }

  /** Ends the current trial, and starts the next one or a pause. */
  private step(nowMs: number): void {
    const { sizeProbe } = this;
    let next = this.bytesMax;
    if (sizeProbe?.before !== undefined) {
      const losses = this.feedback.losses();
      const size = Math.min(...sizeProbe.sizes);
      const hasArrived = losses.lostBytes - sizeProbe.before.lostBytes < (PROBES / 2) * size;
      if (hasArrived) this.bytes = size;
      // Probes are only as large as the pending data. If they were below the trial's size, that is still unconfirmed.
      next = hasArrived ? sizeProbe.bytes : (COMMON_BYTES.find((bytes) => bytes < sizeProbe.bytes) ?? BASE_BYTES);
      this.observe(losses, nowMs);
    }
    this.isSearching = next > this.bytes;
    this.sizeProbe = this.isSearching ? { bytes: next, sizes: [] } : undefined;
    this.stepMs = NEVER;
    if (this.bytes === this.bytesMax) this.pauseMs = PAUSE_MS_MIN;
    else if (!this.isSearching) {
      this.stepMs = nowMs + this.pauseMs;
      this.pauseMs = Math.min(4 * this.pauseMs, PAUSE_MS_MAX);
    }
  }

  /** How long quiche takes to learn whether a packet was lost: a probe timeout plus a round trip. */
  private lossDetectionMs(): number {
    return LOSS_DETECTION_MS_MIN + 4 * this.feedback.rttMs();
  }
}

/** What quiche knows about a path. Each call takes about 10 us. */
export interface PathFeedback {
  losses(): Losses;
  rttMs(): number;
}

/** The packets that a connection has lost so far, and their bytes. */
interface Losses {
  readonly lost: number;
  readonly lostBytes: number;
}

/** The probes for one size. */
interface SizeProbe {
  readonly bytes: number;
  /** The sizes of the probes sent so far. */
  readonly sizes: number[];
  /** The losses before the first probe. */
  before?: Losses;
}

const BASE_BYTES = LIMITS.initialDatagramBytesMin;
/** The payloads that fit an MTU of 9,000 or 1,500 with IPv6, most tunnels, and an MTU of 1,280 with IPv4 and IPv6. */
const COMMON_BYTES = [8_952, 1_452, LIMITS.datagramBytesWan, 1_252, 1_232];
const NEVER = Number.POSITIVE_INFINITY;
/** MAX_PROBES of RFC 8899. */
const PROBES = 3;
/** quiche sends at most this many packets for a probe timeout. */
const TIMEOUT_PACKETS = 2;
const BLACK_HOLE_SHARE = 0.75;
/** Each lost packet is a strike, but one observation adds at most half of this number. */
const BLACK_HOLE_COUNT_MAX = 4;
const CHECK_MS = 100;
/** Less than the shortest probe timeout, which is the peer's `max_ack_delay` of 25 ms. */
const OBSERVATION_MS_MIN = 20;
const LOSS_DETECTION_MS_MIN = 30;
const PAUSE_MS_MIN = 1_000;
/** PMTU_RAISE_TIMER of RFC 8899. */
const PAUSE_MS_MAX = 600_000;
