import type { RpcError, Tally } from '../../../base/index.js';
import type { CallGroup } from '../../overload/call-groups.js';
import { shedError } from '../../overload/errors.js';
import type { Congestion } from './congestion.js';
import type { UploadOutcome, UploadTicket } from './ticket.js';

/**
 * The queued calls of one method and fairness key. They are shed for their own missed deadlines and durations. They always start
 * in order, because a channel does not know whether they run one at a time, as those of an actor do.
 */
export class UploadFlow {
  readonly congestion: Congestion;
  /** The oldest first. */
  readonly waiting: UploadTicket[] = [];
  private readonly calls = new Map<UploadTicket, QueuedCall>();
  private readonly group: CallGroup;
  /** Shared by all flows of the queue. */
  private readonly waitingByMethod: Tally;

  constructor(congestion: Congestion, group: CallGroup, waitingByMethod: Tally) {
    this.group = group;
    this.congestion = congestion;
    this.waitingByMethod = waitingByMethod;
  }

  /** Whether all its calls have ended. */
  get isEmpty(): boolean {
    return this.calls.size === 0;
  }

  add(upload: UploadTicket, waiter: UploadWaiter): void {
    this.group.enter(upload);
    this.waiting.push(upload);
    this.waitingByMethod.add(upload.method, 1);
    this.calls.set(upload, { waiter });
  }

  /** Rejects the calls that cannot meet their deadline, and returns the last of them. */
  shed(nowMs: number): UploadTicket | undefined {
    let shed: UploadTicket | undefined;
    while (this.waiting[0] !== undefined && this.group.sheds(this.waiting[0], nowMs)) {
      shed = this.waiting[0];
      this.dequeue(shed);
      this.calls.get(shed)?.waiter.reject(shedError('the connection is', shed.method));
    }
    return shed;
  }

  /** Whether the newest call could reach the worker within its `queueTimeoutMs`. */
  canUseTurn(nowMs: number): boolean {
    const newest = this.waiting.at(-1);
    return newest !== undefined && newest.queueBudget?.isNearlySpent(nowMs) !== true;
  }

  /** Rejects the calls that would reach their `queueTimeoutMs` on the way to the worker. */
  passOverNearlySpent(nowMs: number): void {
    for (let [oldest] = this.waiting; oldest?.queueBudget?.isNearlySpent(nowMs); [oldest] = this.waiting) {
      this.dequeue(oldest);
      this.calls.get(oldest)?.waiter.reject(oldest.queueBudget.error('it was waiting behind other large requests'));
    }
  }

  start(upload: UploadTicket, nowMs: number): void {
    const call = this.calls.get(upload) as QueuedCall;
    this.group.onStart(upload, nowMs);
    this.dequeue(upload);
    call.dequeuedMs = nowMs;
    call.waiter.start();
  }

  /** Returns false if the call has bypassed the queue. */
  onEnd(upload: UploadTicket, outcome: UploadOutcome, nowMs: number): boolean {
    const dequeuedMs = this.calls.get(upload)?.dequeuedMs;
    if (!this.calls.delete(upload)) return false;
    if (dequeuedMs === undefined) {
      this.dequeue(upload);
      if (nowMs >= upload.deadlineMs) this.group.onMiss(upload, nowMs);
    } else if (upload.transfer !== undefined) {
      this.group.onEnd(upload, dequeuedMs, nowMs);
      if (outcome === 'succeeded') this.congestion.onSucceeded(upload.transfer);
    }
    return true;
  }

  private dequeue(upload: UploadTicket): void {
    const index = this.waiting.indexOf(upload);
    if (index < 0) return;
    this.waiting.splice(index, 1);
    this.waitingByMethod.add(upload.method, -1);
    this.group.leave(upload);
  }
}

export interface UploadWaiter {
  start(): void;
  reject(error: RpcError): void;
}

interface QueuedCall {
  readonly waiter: UploadWaiter;
  dequeuedMs?: number;
}
