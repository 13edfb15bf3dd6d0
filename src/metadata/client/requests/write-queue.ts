import { type Clock, DeadlineHeap, RpcError } from '../../../base/index.js';
import { shedError } from '../../../rpc/index.js';
import type { LeaderView } from '../../backend.js';
import { type Admission, InFlightLimit, type SizedWrite } from './in-flight-limit.js';

export interface QueuedWrite extends SizedWrite {
  /** The write with the lowest rank is sent first. It is read when the write enters or returns to the queue. */
  readonly rank: number;
  readonly ended: boolean;
  readonly startedAtMs: number;
  readonly deadlineMs: number;
  /** An exempt write is never shed, and ignores the in-flight limit. */
  readonly isExempt: boolean;
  /** False while the write waits for a slot of its session, or backs off. Call {@link WriteQueue.advance} afterwards. */
  readonly isReady: boolean;
  readonly hasSteppedAside: boolean;
  /** Returns true if the write must wait for an earlier one to its keys. It then leaves the queue, until it calls {@link WriteQueue.resume}. */
  stepAside(): boolean;
  /** The write may make one attempt. It must pass `admission` to {@link WriteQueue.leave} when that ends. */
  admitted(admission: Admission): void;
  /** The write will not be sent, and must end. */
  rejected(error: RpcError): void;
}

export type WriteOutcome = 'replied' | 'timedOut' | 'failed';

/**
 * The writes of one priority that wait in a client. A write cannot be withdrawn from a send buffer or the Raft log, and delays
 * all writes after it. So in an overload the backlog is kept here, where it can be shed.
 */
export class WriteQueue {
  private readonly clock: Clock;
  private readonly backend: LeaderView;
  private readonly waiting = new DeadlineHeap<QueuedWrite>();
  private readonly limit = new InFlightLimit();
  private inFlightBytes = 0;
  private isAdvancing = false;
  /** When a write was last held back by its keys or the in-flight limit, or that was too high for a congested store. */
  private limitedAtMs = Number.NEGATIVE_INFINITY;
  /** The longest timeout that a write has missed in this overload. While it is 0, the backlog may be a burst. */
  private missedTimeoutMs = 0;
  /** Why the store has not accepted writes since its last reply. */
  private outageError: RpcError | undefined;

  constructor(clock: Clock, backend: LeaderView) {
    this.clock = clock;
    this.backend = backend;
  }

  get isEmpty(): boolean {
    return this.first() === undefined;
  }

  /** Admits a write as soon as possible, perhaps synchronously. */
  enter(write: QueuedWrite, nowMs: number): void {
    if (this.inFlightBytes === 0) this.endOverloadIfCalm(nowMs);
    this.waiting.add(write.rank, write);
    this.advance(nowMs);
  }

  /** Ends an attempt. Call {@link advance} afterwards. */
  leave(write: QueuedWrite, admission: Admission, outcome: WriteOutcome): void {
    this.inFlightBytes -= write.sizeBytes;
    if (outcome === 'replied') this.onReply(write, admission);
    else if (outcome === 'timedOut') this.onTimeout(write, admission);
  }

  /** Returns a write that has left to the queue. The cause is also what the later writes wait for. */
  retry(write: QueuedWrite, cause: RpcError | undefined): void {
    if (cause?.maybeExecuted === false) this.outageError = cause;
    // A leader change explains the silence before it.
    const hasLostLeader = cause?.reason === 'PROPOSAL_UNKNOWN' || cause?.reason === 'NO_LEADER';
    if (hasLostLeader && !this.limit.isCongested) this.endOverload();
    this.waiting.add(write.rank, write);
  }

  /** Returns a write that has stepped aside, or has lost its session, to the queue. */
  resume(write: QueuedWrite): void {
    this.waiting.add(write.rank, write);
    this.advance();
  }

  /** Rejects a write whose deadline has passed while it was waiting. */
  expire(write: QueuedWrite): void {
    this.onMiss(write);
    this.reject(write);
  }

  /** Admits or sheds as many waiting writes as possible. */
  advance(knownNowMs?: number): void {
    // A write that ends during the loop calls this method again.
    if (this.isAdvancing || this.isEmpty) return;
    this.isAdvancing = true;
    const nowMs = knownNowMs ?? this.clock.nowMs();
    for (let write = this.first(); write?.isReady; write = this.first()) {
      if (!write.isExempt && this.inFlightBytes >= this.limit.bytes) {
        this.limitedAtMs = nowMs;
        break;
      }
      if (nowMs >= write.deadlineMs) this.expire(write);
      else if (write.deadlineMs - nowMs < this.neededMs(write, nowMs)) this.reject(write);
      else this.start(write, nowMs);
    }
    this.isAdvancing = false;
  }

  rejectAll(error: RpcError): void {
    for (let write = this.first(); write !== undefined; write = this.first()) write.rejected(error);
  }

  /** Sends the writes that only the in-flight limit holds back, unless the store is overloaded, and rejects the others. */
  close(): void {
    for (let write = this.first(); write?.isReady; write = this.first()) {
      if (write.timeoutMs <= this.missedTimeoutMs) break;
      this.start(write, this.clock.nowMs());
    }
    this.rejectAll(RpcError.of('CLOSED', 'the metadata client was closed'));
  }

  private first(): QueuedWrite | undefined {
    while (this.waiting.peek()?.value.ended) this.waiting.pop();
    return this.waiting.peek()?.value;
  }

  private start(write: QueuedWrite, nowMs: number): void {
    this.waiting.pop();
    if (write.stepAside()) {
      this.limitedAtMs = nowMs;
      return;
    }
    this.inFlightBytes += write.sizeBytes;
    write.admitted({ atMs: nowMs, inFlightBytes: this.inFlightBytes });
  }

  private onReply(write: QueuedWrite, admission: Admission): void {
    this.outageError = undefined;
    this.endOverloadIfCalm(admission.atMs);
    this.limit.onReply(write, admission, this.clock.nowMs());
  }

  private onTimeout(write: QueuedWrite, admission: Admission): void {
    // Without a leader, the writes that time out reach no log, and so leave no backlog.
    if (this.backend.isLeaderless && !this.limit.isCongested) {
      this.endOverload();
      return;
    }
    const nowMs = this.clock.nowMs();
    this.onMiss(write);
    this.limit.onTimeout(write, admission, nowMs);
    if (this.limit.isCongested) this.limitedAtMs = nowMs;
  }

  private endOverloadIfCalm(atMs: number): void {
    if (atMs - this.limitedAtMs > CALM_MS && this.isEmpty) this.endOverload();
  }

  private endOverload(): void {
    this.missedTimeoutMs = 0;
    this.limit.lift();
  }

  private onMiss({ isExempt, timeoutMs }: QueuedWrite): void {
    if (!isExempt) this.missedTimeoutMs = Math.max(this.missedTimeoutMs, timeoutMs);
  }

  /**
   * The time that a write must have left when it is sent. Without a margin, each write of a backlog would be sent just before its
   * deadline, and then time out in the log.
   */
  private neededMs(write: QueuedWrite, nowMs: number): number {
    const { isCongested, repliedAtMs, latencyMs } = this.limit;
    const timeoutMs = Math.min(write.timeoutMs, this.missedTimeoutMs);
    const freshMs = FRESH_SHARE * timeoutMs;
    if (isCongested) return Math.min(freshMs, (timeoutMs + latencyMs) / 2);
    if (this.limitedAtMs < write.startedAtMs) return 0;
    // The backlog of one key moves a commit at a time, whatever the capacity of the store.
    const commitMs = write.hasSteppedAside ? latencyMs : 0;
    // Old writes succeed too when a stall ends. But the longer it lasts, the likelier the store is back and too slow for them.
    return Math.min(freshMs, Math.max(commitMs, (nowMs - repliedAtMs) / 5));
  }

  private reject(write: QueuedWrite): void {
    const { isCongested, repliedAtMs } = this.limit;
    // A congested store may still be committing writes that have timed out.
    const isStoreReplying = repliedAtMs > write.startedAtMs - (isCongested ? write.timeoutMs : 0);
    if (!isStoreReplying && this.backend.hasLeader !== true) {
      write.rejected(
        this.outageError ?? RpcError.of('NO_LEADER', 'the write was not sent, because no leader answered in time'),
      );
    } else if (write.isExempt)
      write.rejected(RpcError.of('DEADLINE', 'the write waited for earlier ones', { maybeExecuted: false }));
    else write.rejected(shedError('the key-value store is', 'flotilla.metadata.execute'));
  }
}

/** A write that has this share of its timeout left is always worth sending. */
const FRESH_SHARE = 0.9;
/** One of many clients often finds its queue empty during an overload, but not for this long. */
const CALM_MS = 1_000;
