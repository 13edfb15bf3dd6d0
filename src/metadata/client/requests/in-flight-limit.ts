/**
 * Estimates how many bytes of writes keep the store busy without a long queue. If a write took 400 ms with 1 MB in flight,
 * then 0.5 MB will take 200 ms (Little's law).
 *
 * Slow replies and timeouts alone are no reason to send less, because one slow fsync commits any number of writes. So until the
 * store is congested, the limit is all that it can answer within a timeout.
 */
export class InFlightLimit {
  /** Another write may be sent while fewer bytes are in flight. Always positive. */
  bytes = BYTES_MAX;
  /** The expected latency of the next write. */
  latencyMs = 0;
  repliedAtMs = Number.NEGATIVE_INFINITY;
  /** A write has waited behind several commits, or the replies have become slow and then stopped. */
  isCongested = false;
  /** The latency without a queue. It rises to the longest wait for any reply, and falls to the lowest latency since then. */
  private commitMs = 0;
  private wasReplySlow = false;

  onReply({ sizeBytes, timeoutMs }: SizedWrite, { atMs, inFlightBytes }: Admission, nowMs: number): void {
    const latencyMs = nowMs - atMs;
    const silentMs = Math.min(latencyMs, nowMs - this.repliedAtMs);
    this.repliedAtMs = nowMs;
    this.latencyMs = latencyMs;
    this.wasReplySlow = latencyMs > timeoutMs / 2;
    // In a congestion, a silence may be caused by large commits or by the writes of other clients.
    if (!this.isCongested) this.commitMs = Math.max(this.commitMs, silentMs);
    this.commitMs = Math.min(this.commitMs, latencyMs);

    const { commitMs } = this;
    const queueMs = Math.min(QUEUE_MS_MAX, QUEUE_SHARE * timeoutMs);
    // However little is in flight, a write may have to wait for the commit before its own.
    this.isCongested ||= latencyMs > 2 * commitMs + queueMs;
    if (!this.isCongested) {
      // A write that has waited behind no other says nothing about the capacity.
      this.setBytes(silentMs === latencyMs ? BYTES_MAX : (inFlightBytes * timeoutMs) / latencyMs);
      return;
    }

    const targetMs = commitMs + Math.min(Math.max(commitMs, queueMs), (timeoutMs - commitMs) / 3);
    // One reply can be deceptively fast, because the writes before it were nearly done.
    const bytes = inFlightBytes * Math.min(2, targetMs / latencyMs);
    // A reduction must end below the target, although the last write may exceed the limit.
    this.setBytes(latencyMs > targetMs ? bytes - sizeBytes : bytes);
    // The client cannot send less than one write, so the store itself has become slower.
    if (latencyMs > targetMs && inFlightBytes === sizeBytes) this.commitMs = latencyMs;
  }

  onTimeout({ timeoutMs }: SizedWrite, { atMs, inFlightBytes }: Admission, nowMs: number): void {
    // A few small writes form a backlog only together with those of many other clients, and then the silence lasts.
    const mayBeBacklog = this.repliedAtMs < (inFlightBytes > SMALL_BYTES ? atMs : atMs - timeoutMs);
    if (!this.isCongested && !mayBeBacklog) return;
    // Replies that stop abruptly indicate a stall, after which the store is as fast as before.
    this.isCongested ||= this.wasReplySlow;
    if (this.isCongested) this.latencyMs = Math.max(this.latencyMs, nowMs - atMs);
    this.bytes = Math.min(this.bytes, inFlightBytes / 4);
  }

  /** Forgets an overload that has ended. */
  lift(): void {
    this.isCongested = false;
    this.bytes = BYTES_MAX;
  }

  private setBytes(bytes: number): void {
    this.bytes = Math.min(BYTES_MAX, Math.max(bytes, this.isCongested ? 1 : SMALL_BYTES));
  }
}

export interface SizedWrite {
  /** Approximate size in the log. */
  readonly sizeBytes: number;
  readonly timeoutMs: number;
}

/** The state in which a write was sent. */
export interface Admission {
  readonly atMs: number;
  /** Includes the write itself. */
  readonly inFlightBytes: number;
}

/** By default, a director proposes no more than this for one user anyway. */
const BYTES_MAX = 8 * 1024 * 1024;
/** A disk commits this much as quickly as a single write. */
const SMALL_BYTES = 16 * 1024;
/** A write should spend this share of its timeout behind other in-flight writes. */
const QUEUE_SHARE = 0.15;
/** Other clients and lease renewals wait in the same log. */
const QUEUE_MS_MAX = 250;
