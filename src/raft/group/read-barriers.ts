import { RpcError, type Settle } from '../../base/index.js';
import type { ReadState } from '../core/effects.js';
import type { ReadId, ReadMode } from '../core/message.js';
import type { LogIndex } from '../log-entry.js';
import type { Consistency } from '../replicated-group.js';
import type { GroupHost } from './parts.js';

/**
 * Holds reads back until this member's state machine is recent enough for them. The leader confirms up to which index
 * the state machine must have applied the log. Reads that wait at the same time share a confirmation; those that arrive
 * while it is in progress share the next one (see {@link ReadOptions}). Because messages may be lost and leaders
 * change, a confirmation that was rejected or not answered is requested again until the reads time out. A late
 * answer still counts, because a slow leader would answer every request late.
 */
export class ReadBarriers {
  private readonly host: GroupHost;
  private readonly appliedIndex: () => LogIndex;
  private readonly queues: readonly ModeQueue[] = [new ModeQueue('linearizable'), new ModeQueue('lease')];
  /** Confirmations that the leader has not answered yet. */
  private readonly unanswered = new Map<ReadId, Confirmation>();
  /** Confirmations that were requested again. Their reads also wait elsewhere, and end with the first answer. */
  private readonly overdue = new Map<ReadId, Confirmation>();
  /** Reads that wait until the state machine has applied the confirmed index. */
  private confirmed: { readonly index: LogIndex; readonly waiters: readonly PendingRead[] }[] = [];
  /** The earliest deadline of a read. */
  private deadlineMs = Number.POSITIVE_INFINITY;
  /** The time at which an unanswered confirmation is requested again. */
  private answerDueMs = Number.POSITIVE_INFINITY;
  /** No confirmation is requested before this time, because the last one was rejected. */
  private retryMs = 0;
  /** The number of reads that wait. */
  private waiting = 0;

  constructor(host: GroupHost, appliedIndex: () => LogIndex) {
    this.host = host;
    this.appliedIndex = appliedIndex;
  }

  get count(): number {
    return this.waiting;
  }

  /** The time at which `sweep` or `ask` has something to do. */
  get dueMs(): number {
    let due = Math.min(this.deadlineMs, this.answerDueMs);
    for (const { gathering, sinceMs, inProgress } of this.queues) {
      if (gathering.length === 0) continue;
      const askMs = inProgress === 0 ? sinceMs : sinceMs + this.host.options.read.timeThresholdMs;
      due = Math.min(due, Math.max(this.retryMs, askMs));
    }
    return due;
  }

  add(mode: Exclude<Consistency, 'eventual'>, timeoutMs: number | undefined, settle: ReadSettle, nowMs: number): void {
    const { options, counters } = this.host;
    if (this.waiting >= options.readsMax) {
      settle.reject(RpcError.of('OVERLOADED', `${this.waiting} reads are already waiting`));
      return;
    }
    counters.reads += 1;
    this.waiting += 1;
    const deadlineMs = nowMs + (timeoutMs ?? options.proposeTimeoutMs);
    if (deadlineMs < this.deadlineMs) this.deadlineMs = deadlineMs;
    const queue = this.queueOf(mode);
    if (queue.gathering.length === 0) queue.sinceMs = nowMs;
    queue.gathering.push({ deadlineMs, settle, isSettled: false });
    this.host.wake();
  }

  /** Requests the confirmations that are due. */
  ask(nowMs: number): void {
    if (nowMs < this.retryMs) return;
    const { options, counters } = this.host;
    const { sizeThreshold, timeThresholdMs } = options.read;
    for (const queue of this.queues) {
      const size = queue.gathering.length;
      if (size === 0) continue;
      if (queue.inProgress === 0) counters.readBatchesAtOnce += 1;
      else if (size >= sizeThreshold) counters.readBatchesFull += 1;
      else if (nowMs >= queue.sinceMs + timeThresholdMs) counters.readBatchesLate += 1;
      else continue;
      this.askFor(queue, nowMs);
    }
  }

  /** Handles the answer of the core to a confirmation. */
  answered(state: ReadState, nowMs: number): void {
    const confirmation = this.unanswered.get(state.id);
    if (confirmation === undefined) {
      this.answeredLate(state);
      return;
    }
    const { queue, waiters } = confirmation;
    this.unanswered.delete(state.id);
    queue.inProgress -= 1;
    if (state.index !== undefined) this.confirm(state.index, waiters);
    else if (state.rejection === 'READ_QUEUE_FULL') {
      this.reject(waiters, RpcError.of('OVERLOADED', 'too many reads are waiting for the leader'));
    } else {
      // Without a leader there is nobody to ask, and `leaderChanged` ends the pause.
      const { electionTimeoutMs, heartbeatIntervalMs } = this.host.options.raft;
      this.retryMs = nowMs + (state.rejection === 'READ_NO_LEADER' ? electionTimeoutMs : heartbeatIntervalMs);
      this.requeue(confirmation, nowMs);
      return;
    }
    // The reads that arrived during this confirmation need an engine run, in which `ask` requests the next one.
    if (queue.inProgress === 0 && queue.gathering.length > 0) this.host.wake();
  }

  /** Releases the reads that wait for `index` or an earlier one, which the state machine has applied. */
  applied(index: LogIndex): void {
    if (this.confirmed.length === 0) return;
    const ready = this.confirmed.filter((read) => read.index <= index);
    if (ready.length === 0) return;
    this.confirmed = this.confirmed.filter((read) => read.index > index);
    for (const { waiters } of ready) this.resolve(waiters);
  }

  /** There is another leader, which can be asked immediately. The former one may never answer what it was asked. */
  leaderChanged(nowMs: number): void {
    this.retryMs = 0;
    if (this.unanswered.size > 0) this.requeueUnanswered(nowMs, 0);
  }

  /** Rejects reads that have timed out, and puts reads whose confirmation was not answered back into the queue, for `ask`. */
  sweep(nowMs: number): void {
    if (nowMs >= this.answerDueMs) this.requeueUnanswered(nowMs, this.host.options.raft.electionTimeoutMs);
    if (nowMs >= this.deadlineMs) this.expire(nowMs);
  }

  /** Rejects all reads, because the group is stopping. */
  stop(error: RpcError): void {
    const waiterLists = [
      ...this.queues.map((queue) => queue.gathering),
      ...[...this.unanswered.values()].map(waitersOf),
      ...this.confirmed.map(waitersOf),
    ];
    for (const queue of this.queues) {
      queue.gathering = [];
      queue.inProgress = 0;
    }
    this.unanswered.clear();
    this.overdue.clear();
    this.confirmed = [];
    for (const waiters of waiterLists) this.reject(waiters, error);
  }

  private askFor(queue: ModeQueue, nowMs: number): void {
    const waiters = queue.gathering;
    queue.gathering = [];
    queue.inProgress += 1;
    this.host.counters.readBatches += 1;
    const id = this.host.core.readIndex(this.host.safeReadMode(queue.mode), nowMs);
    this.unanswered.set(id, { queue, waiters, askedMs: nowMs });
    const dueMs = nowMs + this.host.options.raft.electionTimeoutMs;
    if (dueMs < this.answerDueMs) this.answerDueMs = dueMs;
  }

  private answeredLate({ id, index }: ReadState): void {
    const confirmation = this.overdue.get(id);
    this.overdue.delete(id);
    if (confirmation !== undefined && index !== undefined) this.confirm(index, confirmation.waiters);
  }

  private confirm(index: LogIndex, waiters: readonly PendingRead[]): void {
    if (index <= this.appliedIndex()) this.resolve(waiters);
    else {
      this.confirmed.push({ index, waiters });
      for (const { settle } of waiters) settle.awaitsIndex?.(index);
    }
  }

  private requeue({ queue, waiters }: Confirmation, nowMs: number): void {
    if (queue.gathering.length === 0) queue.sinceMs = nowMs;
    for (const waiter of waiters) if (!waiter.isSettled) queue.gathering.push(waiter);
  }

  private requeueUnanswered(nowMs: number, timeoutMs: number): void {
    this.answerDueMs = Number.POSITIVE_INFINITY;
    const oldestMs = nowMs - OVERDUE_ELECTIONS * this.host.options.raft.electionTimeoutMs;
    for (const [id, { askedMs }] of this.overdue) if (askedMs < oldestMs) this.overdue.delete(id);
    for (const [id, confirmation] of [...this.unanswered]) {
      const dueMs = confirmation.askedMs + timeoutMs;
      if (dueMs > nowMs) {
        this.answerDueMs = Math.min(this.answerDueMs, dueMs);
        continue;
      }
      this.unanswered.delete(id);
      this.overdue.set(id, confirmation);
      confirmation.queue.inProgress -= 1;
      this.requeue(confirmation, nowMs);
    }
  }

  private expire(nowMs: number): void {
    const error = RpcError.of('NO_LEADER', 'no leader confirmed the read in time');
    this.deadlineMs = Number.POSITIVE_INFINITY;
    for (const queue of this.queues) queue.gathering = this.stillWaiting(queue.gathering, nowMs, error);
    for (const confirmation of this.unanswered.values()) {
      confirmation.waiters = this.stillWaiting(confirmation.waiters, nowMs, error);
    }
    this.confirmed = this.confirmed.map(({ index, waiters }) => ({
      index,
      waiters: this.stillWaiting(waiters, nowMs, notApplied(index)),
    }));
  }

  private stillWaiting(waiters: readonly PendingRead[], nowMs: number, error: RpcError): PendingRead[] {
    const isLate = ({ deadlineMs }: PendingRead) => deadlineMs <= nowMs;
    const left = waiters.filter((waiter) => !isLate(waiter));
    for (const { deadlineMs } of left) this.deadlineMs = Math.min(this.deadlineMs, deadlineMs);
    if (left.length < waiters.length) this.reject(waiters.filter(isLate), error);
    return left;
  }

  private resolve(waiters: readonly PendingRead[]): void {
    for (const waiter of waiters) this.end(waiter)?.resolve();
  }

  private reject(waiters: readonly PendingRead[], error: RpcError): void {
    for (const waiter of waiters) this.end(waiter)?.reject(error);
  }

  /** Returns how to settle the read, or `undefined` if it has ended before. */
  private end(waiter: PendingRead): Settle<void> | undefined {
    if (waiter.isSettled) return undefined;
    waiter.isSettled = true;
    this.waiting -= 1;
    if (this.waiting === 0 && this.overdue.size > 0) this.overdue.clear();
    return waiter.settle;
  }

  private queueOf(mode: ReadMode): ModeQueue {
    const found = this.queues.find((queue) => queue.mode === mode);
    return found as ModeQueue;
  }
}

/** Receives the outcome of a read. */
export interface ReadSettle extends Settle<void> {
  /** The leader has confirmed the read, which now waits until the log is applied up to `index`. */
  awaitsIndex?(index: LogIndex): void;
}

interface PendingRead {
  readonly deadlineMs: number;
  readonly settle: ReadSettle;
  isSettled: boolean;
}

/** A confirmation that was requested from the leader. */
interface Confirmation {
  readonly queue: ModeQueue;
  waiters: readonly PendingRead[];
  readonly askedMs: number;
}

/** The reads of one mode. */
class ModeQueue {
  readonly mode: ReadMode;
  /** Reads for the next confirmation. */
  gathering: PendingRead[] = [];
  /** When the first of them arrived. */
  sinceMs = 0;
  /** The number of confirmations in progress. */
  inProgress = 0;

  constructor(mode: ReadMode) {
    this.mode = mode;
  }
}

function waitersOf({ waiters }: { readonly waiters: readonly PendingRead[] }): readonly PendingRead[] {
  return waiters;
}

function notApplied(index: LogIndex): RpcError {
  const message = `the leader confirmed the read, but this member did not apply the log up to entry ${index} in time`;
  return RpcError.of('NO_LEADER', message);
}

/** An answer counts for at least this many election timeouts after its request. */
const OVERDUE_ELECTIONS = 20;
