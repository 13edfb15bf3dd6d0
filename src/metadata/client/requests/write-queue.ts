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
      this.start(write, nowMs);
      return;
    }
    this.waiting.push(write);
    this.advance();
  }

  /** Ends an admitted write. Call {@link advance} afterwards. */
  leave(write: QueuedWrite, admission: Admission, outcome: WriteOutcome): void {
    const nowMs = this.clock.nowMs();
    this.inFlightBytes -= write.sizeBytes;
    if (outcome === 'failed') return;
    if (outcome === 'replied') {
      this.shedder.onEnd(write, admission.atMs, nowMs);
      this.limit.onReply(write, admission, nowMs, this.shedder.isOverloaded(nowMs));
    } else {
      this.shedder.onMiss(write, nowMs);
      this.limit.onTimeout(admission, nowMs);
    }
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
      const mayStart = !this.isPaused && this.hasSlot() && this.inFlightBytes < this.limit.bytes;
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

  /**
   * After a timeout, the next write must have more time than that one had. Otherwise each write would be sent just before its
   * deadline, and no reply would ever correct the estimates.
   */
  private isTooLate(write: QueuedWrite, nowMs: number): boolean {
    const leftMs = write.deadlineMs - nowMs;
    const hasWaited = leftMs < FRESH_SHARE * (write.deadlineMs - write.startedAtMs);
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
    this.clock.setTimer(this.owedPauseMs, resume, { unref: true });
  }

  private reject(write: QueuedWrite): void {
    const silentMs = write.startedAtMs - this.limit.repliedAtMs;
    if (silentMs < write.deadlineMs - write.startedAtMs)
      write.rejected(shedError('the key-value store is', 'flotilla.metadata.execute'));
    else write.rejected(RpcError.of('NO_LEADER', 'the write was not sent, because no leader answered in time'));
  }

  /** Distinguishes an overload from an outage. */
  private isStoreReplying(write: QueuedWrite): boolean {
    return this.limit.repliedAtMs > write.startedAtMs;
  }

  private startsImmediately(write: QueuedWrite, nowMs: number): boolean {
    if (this.shedder.affects(write, nowMs)) return this.inFlightBytes < this.limit.bytes;
    return this.limit.allowsBurst(this.inFlightBytes, nowMs);
  }

  private start(write: QueuedWrite, nowMs: number): void {
    this.inFlightBytes += write.sizeBytes;
    write.admitted({ atMs: nowMs, inFlightBytes: this.inFlightBytes });
  }
}

/** A write that has this share of its timeout left is always worth sending. */
const FRESH_SHARE = 0.9;
const PAUSE_MS_MIN = 5;
