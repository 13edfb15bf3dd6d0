import { type Clock, FixedQueue, RpcError } from '../../../base/index.js';
import { LoadShedder, QueueDiscipline, shedError, type TimedCall } from '../../../rpc/index.js';
import { type Admission, InFlightLimit } from './in-flight-limit.js';

export interface QueuedWrite extends TimedCall {
  /** The write has stopped waiting. */
  readonly ended: boolean;
  /** Approximate size in the log. */
  readonly sizeBytes: number;
  /** The write may be sent. It must pass `admission` to {@link WriteQueue.leave} when it ends. */
  admitted(admission: Admission): void;
  /** The write will not be sent. */
  rejected(error: RpcError): void;
}

export type WriteOutcome = 'replied' | 'timedOut' | 'failed';

/**
 * The writes of one priority that a client has not sent yet, in order. A write cannot be withdrawn from a send buffer or the Raft
 * log, and delays all writes after it. So in an overload the backlog is kept here, where it can be shed.
 * A write that is exempt from shedding waits only for a slot of its session.
 */
export class WriteQueue {
  private readonly clock: Clock;
  private readonly hasSlot: () => boolean;
  private readonly waiting = new FixedQueue<QueuedWrite>();
  private readonly shedder = new LoadShedder();
  private readonly limit = new InFlightLimit();
  private discipline: QueueDiscipline | undefined;
  private inFlightBytes = 0;
  private isAdvancing = false;
  private isPaused = false;
  private owedPauseMs = 0;
  private queuedAtMs = Number.NEGATIVE_INFINITY;
  /** The shedder's latest overload began with a stall, so it may be none. */
  private beganWithStall = false;
  /** A write has timed out in a stall, and no reply has arrived since. */
  private isStalled = false;
  /** The latency of a write that was sent before this time says nothing about the store's capacity. */
  private stallEndMs = Number.NEGATIVE_INFINITY;
  /** Why the store has not accepted writes since its last reply. */
  private outageError: RpcError | undefined;

  /** @param hasSlot whether the session accepts another write. Call {@link advance} when it does again. */
  constructor(clock: Clock, hasSlot: () => boolean = () => true) {
    this.clock = clock;
    this.hasSlot = hasSlot;
  }

  get isEmpty(): boolean {
    return this.waiting.length === 0;
  }

  /** Admits a write as soon as possible, perhaps synchronously. */
  enter(write: QueuedWrite, nowMs: number): void {
    if (this.isEmpty && this.hasSlot() && this.startsImmediately(write, nowMs)) {
      if (this.beganWithStall || nowMs - this.queuedAtMs > CALM_MS) this.shedder.onSpareCapacity(nowMs);
      this.start(write, nowMs);
      return;
    }
    this.queuedAtMs = nowMs;
    this.waiting.push(write);
    this.advance();
  }

  /** Ends an admitted write. Call {@link advance} afterwards. */
  leave(write: QueuedWrite, admission: Admission, outcome: WriteOutcome): void {
    const nowMs = this.clock.nowMs();
    this.inFlightBytes -= write.sizeBytes;
    if (outcome === 'failed') return;
    if (outcome === 'replied') this.onReply(write, admission, nowMs);
    else this.onTimeout(write, admission, nowMs);
  }

  /** Records why an admitted write must be retried, which is also what the waiting ones wait for. */
  onRetry(error: RpcError): void {
    if (!error.maybeExecuted) this.outageError = error;
  }

  /** Rejects a write whose deadline has passed while it was waiting. */
  expire(write: QueuedWrite): void {
    if (this.isStoreReplying(write)) this.shedder.onMiss(write, this.clock.nowMs());
    this.reject(write);
  }

  /** Sheds and admits as many waiting writes as possible. */
  advance(): void {
    // A write that ends during the loop calls this method again.
    if (this.isAdvancing || this.isEmpty) return;
    this.isAdvancing = true;
    this.discipline ??= new QueueDiscipline(this.shedder);
    const { waiting, discipline } = this;
    const nowMs = this.clock.nowMs();
    for (let write = waiting.peek(); write !== undefined; write = waiting.peek()) {
      const mayStart = !this.isPaused && this.hasSlot() && (write.isExempt || this.inFlightBytes < this.limit.bytes);
      if (write.ended) waiting.shift();
      else if (nowMs >= write.deadlineMs) this.expire(write);
      else if (this.isStoreReplying(write) && discipline.sheds(write, waiting.length, nowMs)) this.reject(write);
      else if (mayStart && this.isTooLate(write, nowMs)) this.reject(write);
      else if (mayStart) {
        waiting.shift();
        discipline.onStart();
        this.start(write, nowMs);
        this.pace(write, nowMs);
      } else break;
    }
    if (this.isEmpty) this.discipline = undefined;
    this.isAdvancing = false;
  }

  rejectAll(error: RpcError): void {
    for (let write = this.waiting.shift(); write !== undefined; write = this.waiting.shift()) {
      if (!write.ended) write.rejected(error);
    }
    this.discipline = undefined;
  }

  /** Sends the waiting writes that have a slot and are not threatened by an overload, and rejects the others. */
  close(): void {
    const nowMs = this.clock.nowMs();
    const error = RpcError.of('CLOSED', 'the metadata client was closed');
    for (let write = this.waiting.shift(); write !== undefined; write = this.waiting.shift()) {
      if (write.ended) continue;
      if (this.hasSlot() && !this.shedder.affects(write, nowMs)) this.start(write, nowMs);
      else write.rejected(error);
    }
  }

  private onReply(write: QueuedWrite, admission: Admission, nowMs: number): void {
    this.outageError = undefined;
    if (this.isStalled) this.stallEndMs = nowMs;
    this.isStalled = false;
    if (admission.atMs < this.stallEndMs) {
      this.limit.onStallEnd(nowMs);
      return;
    }
    this.shedder.onEnd(write, admission.atMs, nowMs);
    this.limit.onReply(write, admission, nowMs, this.shedder.isOverloaded(nowMs));
  }

  private onTimeout(write: QueuedWrite, admission: Admission, nowMs: number): void {
    const wasClientPaused = nowMs - write.deadlineMs > (write.deadlineMs - write.startedAtMs) / 2;
    if (wasClientPaused || admission.atMs < this.stallEndMs) return;
    if (!this.shedder.isOverloaded(nowMs)) {
      this.isStalled = this.limit.isStalled(write, nowMs);
      this.beganWithStall = this.isStalled;
    }
    this.shedder.onMiss(write, nowMs);
    this.limit.onTimeout(admission, nowMs);
  }

  /**
   * After a timeout, the next write must have more time than that one had. Otherwise each write would be sent just before its
   * deadline, and no reply would ever correct the estimates.
   */
  private isTooLate(write: QueuedWrite, nowMs: number): boolean {
    const leftMs = write.deadlineMs - nowMs;
    const timeoutMs = write.deadlineMs - write.startedAtMs;
    const isShortStall = this.isStalled && nowMs - this.limit.repliedAtMs < STALL_TIMEOUTS_MAX * timeoutMs;
    const hasWaited = leftMs < (isShortStall ? STALLED_SHARE : FRESH_SHARE) * timeoutMs;
    return hasWaited && leftMs < this.limit.latencyMs && this.shedder.affects(write, nowMs);
  }

  /** Writes that are sent together are answered together, and the store would then idle for a round trip. */
  private pace(write: QueuedWrite, nowMs: number): void {
    if (!this.shedder.affects(write, nowMs)) return;
    this.owedPauseMs += this.limit.paceMs(write.sizeBytes);
    if (this.owedPauseMs < PAUSE_MS_MIN) return;
    this.isPaused = true;
    const resume = (): void => {
      this.isPaused = false;
      this.owedPauseMs = 0;
      this.advance();
    };
    this.clock.setTimer(Math.min(this.owedPauseMs, PAUSE_MS_MAX), resume, { unref: true });
  }

  private reject(write: QueuedWrite): void {
    const silentMs = write.startedAtMs - this.limit.repliedAtMs;
    const isOutage =
      silentMs >= write.deadlineMs - write.startedAtMs || this.limit.isStalled(write, this.clock.nowMs());
    // An exempt write has waited only for its session.
    write.rejected(
      isOutage || write.isExempt
        ? (this.outageError ?? RpcError.of('NO_LEADER', 'the write was not sent, because no leader answered in time'))
        : shedError('the key-value store is', 'flotilla.metadata.execute'),
    );
  }

  /** Distinguishes an overload from an outage. */
  private isStoreReplying(write: QueuedWrite): boolean {
    return this.limit.repliedAtMs > write.startedAtMs;
  }

  private startsImmediately(write: QueuedWrite, nowMs: number): boolean {
    if (write.isExempt) return true;
    if (this.shedder.affects(write, nowMs)) return this.inFlightBytes < this.limit.bytes;
    return this.limit.allowsBurst(write, this.inFlightBytes, nowMs);
  }

  private start(write: QueuedWrite, nowMs: number): void {
    this.inFlightBytes += write.sizeBytes;
    write.admitted({ atMs: nowMs, inFlightBytes: this.inFlightBytes });
  }
}

/** A write that has this share of its timeout left is always worth sending. */
const FRESH_SHARE = 0.9;
/** The same in a stall, where older writes succeed too as soon as it ends. */
const STALLED_SHARE = 0.25;
/** After this many timeouts, the store may be back but too slow for those older writes. */
const STALL_TIMEOUTS_MAX = 3;
/** One of many clients often finds its queue empty during an overload, but not for this long. */
const CALM_MS = 1_000;
const PAUSE_MS_MIN = 5;
/** The round trip that a pause is derived from may have included an outage. */
const PAUSE_MS_MAX = 100;
