import { LIMITS } from '../../../base/index.js';
import type { DatagramSize } from '../../connection.js';

/**
 * Finds the size of the datagrams that a path carries, in the manner of RFC 8899. quiche 0.18 can neither pad a probe nor tell which
 * packets were acknowledged, so packets with real data are the probes, and its count of lost bytes is the result.
 *
 * A connection starts at its maximum size, so an ordinary path pays nothing. After a timeout the first packets have the 1,200 bytes
 * that every path carries; their acknowledgement shows what was lost. If that is nearly all larger packets, several times in a row, the path
 * is a black hole for them, and the size falls to 1,200 bytes. A search follows: three probes of each common size, from the maximum
 * down, until some arrive. It is repeated after pauses that grow to ten minutes.
 *
 * An engine with path MTU discovery goes first. It starts at 1,200 bytes and sends padded probes, so a narrow path loses no data. It
 * neither detects a black hole nor searches again, so this class takes over, with the discovered size as its maximum.
 */
export class PathSize implements DatagramSize {
  readonly bytesMax: number;
  bytes: number;
  private readonly feedback: PathFeedback;
  /** The largest size that the engine sends. */
  private ceilingBytes: number;
  private isDiscovering: boolean;
  /** The losses before the current observation, when it began, and the bytes that it has sent in packets above the base size. */
  private before: Losses = { lost: 0, lostBytes: 0 };
  private sinceMs = Number.NEGATIVE_INFINITY;
  private largeBytes = 0;
  /** Evidence of a black hole from consecutive observations. */
  private strikes = 0;
  private lookedMs = Number.NEGATIVE_INFINITY;
  private hasSentSinceLook = false;
  /** When a timer fired whose outcome has not been looked at. */
  private timeoutMs = NEVER;
  private basePacketsLeft = 0;
  private trial: Trial | undefined;
  /** The next step of the search is taken when a packet of the peer arrives after this time. */
  private stepMs = NEVER;
  private isSearching = false;
  private pauseMs = PAUSE_MS_MIN;

  constructor(bytesMax: number, feedback: PathFeedback) {
    this.bytesMax = bytesMax;
    this.ceilingBytes = bytesMax;
    this.isDiscovering = feedback.discoveredBytes !== undefined;
    this.bytes = this.isDiscovering ? BASE_BYTES : bytesMax;
    this.feedback = feedback;
  }

  get isSettled(): boolean {
    return !this.isSearching && !this.isDiscovering;
  }

  /** The maximum size of the next packet. It is above `bytes` for a probe. */
  get nextBytes(): number {
    if (this.basePacketsLeft > 0) return BASE_BYTES;
    if (this.isDiscovering) return this.bytesMax;
    const { trial } = this;
    return trial !== undefined && trial.sizes.length < PROBES ? trial.bytes : this.bytes;
  }

  /** A packet has left in one datagram. */
  onPacket(size: number, nowMs: number): void {
    if (this.basePacketsLeft > 0) this.basePacketsLeft -= 1;
    const { trial } = this;
    if (trial === undefined || size <= this.bytes) {
      this.onFragments(size);
      return;
    }
    trial.before ??= this.feedback.losses();
    if (trial.sizes.push(size) === PROBES) this.stepMs = nowMs + this.verdictMs();
  }

  /** A packet has left in datagrams of at most `bytes`. */
  onFragments(size: number): void {
    if (size <= BASE_BYTES || this.bytes === BASE_BYTES) return;
    this.largeBytes += size;
    this.hasSentSinceLook = true;
  }

  /** A timer of quiche has fired. The next packets may be probes for lost ones, which have to get through. */
  onTimeout(nowMs: number): void {
    if (this.largeBytes === 0 && this.trial === undefined && !this.isDiscovering) return;
    this.basePacketsLeft = TIMEOUT_PACKETS;
    this.timeoutMs = Math.min(this.timeoutMs, nowMs);
  }

  /** Nothing is known about the path, so only the base size is safe until a search has found more. */
  restart(nowMs: number): void {
    if (this.ceilingBytes === BASE_BYTES || this.isDiscovering) return;
    this.bytes = BASE_BYTES;
    this.trial = undefined;
    this.strikes = 0;
    this.largeBytes = 0;
    this.isSearching = true;
    // Packets that are still in flight must not count as lost probes.
    this.stepMs = nowMs + this.verdictMs();
  }

  /** Call it before each burst. @param heardMs when the last datagram of the peer arrived */
  review(nowMs: number, heardMs: number): void {
    if (this.isDiscovering) this.awaitDiscovery(nowMs, heardMs);
    if (heardMs > this.stepMs) this.step(nowMs);
    const isDue = heardMs > this.timeoutMs || (this.hasSentSinceLook && heardMs > this.lookedMs + LOOK_MS);
    if (isDue) this.look(nowMs);
  }

  private awaitDiscovery(nowMs: number, heardMs: number): void {
    if (heardMs > this.timeoutMs) {
      // A quiet connection has no other packets that would use these up before the next probe.
      this.basePacketsLeft = 0;
      this.timeoutMs = NEVER;
    }
    const bytes = this.feedback.discoveredBytes?.() ?? 0;
    if (bytes === 0) return;
    this.isDiscovering = false;
    this.bytes = bytes;
    this.ceilingBytes = bytes;
    this.observe(this.feedback.losses(), nowMs);
  }

  private look(nowMs: number): void {
    this.lookedMs = nowMs;
    this.timeoutMs = NEVER;
    this.hasSentSinceLook = false;
    const losses = this.feedback.losses();
    const lost = losses.lost - this.before.lost;
    // A shorter observation may see the losses of one full queue, and hardly any packet that was sent after them.
    if (lost === 0 || nowMs - this.sinceMs < OBSERVATION_MS_MIN + 2 * this.feedback.rttMs()) return;
    const isHole = losses.lostBytes - this.before.lostBytes >= HOLE_SHARE * this.largeBytes;
    if (this.largeBytes > 0) this.strikes = isHole ? this.strikes + Math.min(lost, STRIKES_MAX / 2) : 0;
    this.observe(losses, nowMs);
    if (this.strikes >= STRIKES_MAX) this.restart(nowMs);
  }

  private observe(losses: Losses, nowMs: number): void {
    this.before = losses;
    this.sinceMs = nowMs;
    this.largeBytes = 0;
  }

  /** Ends the trial in progress, and begins the next one or a pause. */
  private step(nowMs: number): void {
    const { trial } = this;
    let next = this.ceilingBytes;
    if (trial?.before !== undefined) {
      const losses = this.feedback.losses();
      const size = Math.min(...trial.sizes);
      const hasArrived = losses.lostBytes - trial.before.lostBytes < (PROBES / 2) * size;
      if (hasArrived) this.bytes = size;
      // Probes are only as large as the data that waits. If they were smaller than the trial's size, that is still unproven.
      next = hasArrived ? trial.bytes : (COMMON_BYTES.find((bytes) => bytes < trial.bytes) ?? BASE_BYTES);
      this.observe(losses, nowMs);
    }
    this.isSearching = next > this.bytes;
    this.trial = this.isSearching ? { bytes: next, sizes: [] } : undefined;
    this.stepMs = NEVER;
    if (this.bytes === this.ceilingBytes) this.pauseMs = PAUSE_MS_MIN;
    else if (!this.isSearching) {
      this.stepMs = nowMs + this.pauseMs;
      this.pauseMs = Math.min(4 * this.pauseMs, PAUSE_MS_MAX);
    }
  }

  /** How long it takes until quiche knows the fate of a packet: a probe timeout and a round trip. */
  private verdictMs(): number {
    return VERDICT_MS_MIN + 4 * this.feedback.rttMs();
  }
}

/** What quiche knows about a path. Each call takes about 10 us. */
export interface PathFeedback {
  losses(): Losses;
  rttMs(): number;
  /** Exists if the engine probes the path. Returns the size that it has found, and 0 until then. */
  readonly discoveredBytes?: (() => number) | undefined;
}

/** The packets that a connection has lost so far, and their bytes. */
interface Losses {
  readonly lost: number;
  readonly lostBytes: number;
}

/** The probes for one size. */
interface Trial {
  readonly bytes: number;
  /** Of the probes that have left. */
  readonly sizes: number[];
  /** The losses before the first of them. */
  before?: Losses;
}

const BASE_BYTES = LIMITS.initialDatagramBytesMin;
/** What fits into an MTU of 9,000 or 1,500 with IPv6, into most tunnels, and into an MTU of 1,280 with IPv4 and with IPv6. */
const COMMON_BYTES = [8_952, 1_452, LIMITS.datagramBytesWan, 1_252, 1_232];
const NEVER = Number.POSITIVE_INFINITY;
/** MAX_PROBES of RFC 8899. */
const PROBES = 3;
/** quiche sends at most this many packets for a probe timeout. */
const TIMEOUT_PACKETS = 2;
const HOLE_SHARE = 0.75;
/** Each lost packet is a strike, but one observation gives at most half of these. */
const STRIKES_MAX = 4;
const LOOK_MS = 100;
/** Less than the shortest probe timeout, which is the peer's `max_ack_delay` of 25 ms. */
const OBSERVATION_MS_MIN = 20;
const VERDICT_MS_MIN = 30;
const PAUSE_MS_MIN = 1_000;
/** PMTU_RAISE_TIMER of RFC 8899. */
const PAUSE_MS_MAX = 600_000;
