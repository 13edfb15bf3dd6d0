import type { TimedCall } from '../../../rpc/index.js';

/**
 * Estimates how many bytes of writes keep the store busy without a long queue. If a write took 400 ms with 1 MB in flight,
 * then 0.5 MB will take 200 ms (Little's law).
 */
export class InFlightLimit {
  /** Another write may be sent while fewer bytes are in flight. Always positive. */
  bytes = BURST_BYTES;
  /** The expected latency of the next write. */
  latencyMs = 0;
  repliedAtMs = Number.NEGATIVE_INFINITY;
  /** The latency that does not depend on this client's load, such as round trips and fsync. */
  private baseMs = Number.POSITIVE_INFINITY;
  /** The latency of the last reply. */
  private lastReplyMs = Number.POSITIVE_INFINITY;
  private slowSinceMs: number | undefined;
  /** The bytes that were answered in about the last {@link RECENT_MS}, as of `repliedAtMs`. */
  private recentBytes = 0;
  private burstStartMs = 0;

  /**
   * Whether a write may be sent while nothing indicates an overload. This is more generous than {@link bytes}, so that neither a
   * burst nor a sudden rise in latency costs a write an extra round trip.
   */
  allowsBurst({ startedAtMs, deadlineMs }: TimedCall, inFlightBytes: number, nowMs: number): boolean {
    if (inFlightBytes < Math.max(this.bytes, SMALL_BYTES)) {
      this.burstStartMs = nowMs;
      return true;
    }
    // At the recent rate, this much is answered before the write's deadline.
    const horizonMs = Math.min(RECENT_MS, HORIZON_SHARE * (deadlineMs - startedAtMs));
    if (inFlightBytes < (this.recentBytes * horizonMs) / RECENT_MS) return true;
    return inFlightBytes < BURST_BYTES && nowMs - this.burstStartMs < this.baseMs + BURST_MS;
  }

  /** Whether the replies have stopped abruptly, as in an outage. In an overload, they become slow first. */
  isStalled({ startedAtMs, deadlineMs }: TimedCall, nowMs: number): boolean {
    const halfMs = (deadlineMs - startedAtMs) / 2;
    return this.lastReplyMs < halfMs && nowMs - this.repliedAtMs > halfMs;
  }

  /** Undoes the effect of the timeouts in a stall, after which the store is probably as fast as before. */
  onStallEnd(nowMs: number): void {
    this.bytes = Math.max(this.bytes, this.recentBytes);
    this.latencyMs = this.baseMs;
    this.repliedAtMs = nowMs;
  }

  onReply(
    write: TimedCall & { readonly sizeBytes: number },
    { atMs, inFlightBytes }: Admission,
    nowMs: number,
    isOverloaded: boolean,
  ): void {
    this.recentBytes = this.recentBytes * Math.exp((this.repliedAtMs - nowMs) / RECENT_MS) + write.sizeBytes;
    this.repliedAtMs = nowMs;
    const latencyMs = nowMs - atMs;
    this.latencyMs = latencyMs;
    this.lastReplyMs = latencyMs;
    const wasAlone = inFlightBytes === write.sizeBytes;
    if (latencyMs < this.baseMs || (wasAlone && !isOverloaded)) this.baseMs = latencyMs;
    const spareMs = Math.max(0, write.deadlineMs - write.startedAtMs - this.baseMs);
    // A write may have to wait for the previous fsync, however little is in flight.
    const fsyncMs = isOverloaded ? Math.min(this.baseMs, spareMs / 3) : this.baseMs;
    const queueMs = Math.max(Math.min(QUEUE_MS_MAX, QUEUE_SHARE * spareMs), fsyncMs);
    const targetMs = this.baseMs + queueMs;
    const isSlow = latencyMs > targetMs;
    // One reply can be deceptively fast, because the writes before it were nearly done.
    const bytesMax = Math.max(this.bytes, (isOverloaded ? 2 : 4) * inFlightBytes);
    const bytes = Math.min(bytesMax, (inFlightBytes * targetMs) / Math.max(1, latencyMs));
    // A reduction must end below the target, although the last write may exceed the limit.
    this.bytes = Math.max(1, isSlow && isOverloaded ? REDUCTION * bytes - write.sizeBytes : bytes);
    this.slowSinceMs = isSlow ? (this.slowSinceMs ?? nowMs) : undefined;
    // Sending less has not helped, so the store itself has become slower.
    if (nowMs - (this.slowSinceMs ?? nowMs) > RECENT_MS + latencyMs) this.baseMs = latencyMs;
  }

  /** The time for which a write should delay the next one, so that those in flight are spread over a round trip. */
  paceMs(sizeBytes: number): number {
    return Number.isFinite(this.baseMs) ? this.baseMs * Math.min(1, sizeBytes / this.bytes) : 0;
  }

  onTimeout({ atMs, inFlightBytes }: Admission, nowMs: number): void {
    const inFlightMs = nowMs - atMs;
    // A write that was sent too late says nothing about the store.
    if (inFlightMs < this.latencyMs / 4) return;
    this.latencyMs = Math.max(this.latencyMs, 2 * inFlightMs);
    this.bytes = Math.min(this.bytes, inFlightBytes / 4);
  }
}

/** The state in which a write was sent. */
export interface Admission {
  readonly atMs: number;
  /** Includes the write itself. */
  readonly inFlightBytes: number;
}

/** By default, a director proposes no more than this for one user anyway. */
const BURST_BYTES = 8 * 1024 * 1024;
/** Writes that keep exceeding the limit for this long after a reply was due are not a burst. */
const BURST_MS = 25;
const SMALL_BYTES = 16 * 1024;
const REDUCTION = 0.8;
const RECENT_MS = 1_000;
const HORIZON_SHARE = 0.8;
/** A write should spend this share of its spare time behind other in-flight writes. */
const QUEUE_SHARE = 0.15;
/** Other clients and lease renewals wait in the same log. */
const QUEUE_MS_MAX = 250;
