import { Denque, RpcError } from '../../../base/index.js';
import type { ProposalRejection } from '../../core/proposal.js';
import type { LogEntry, LogIndex } from '../../log-entry.js';
import { SPACE_LEVEL } from '../../log-store.js';
import type { CommandSettle, ProposeOptions } from '../../replicated-group.js';
import type { RetryFilter, StateMachine } from '../../state-machine.js';
import type { BatchOptions } from '../options.js';
import type { GroupHost } from '../parts.js';
import { BatchesAhead } from './batches-ahead.js';
import { CommandQueue, costOf } from './command-queue.js';
import type { PendingBatch, Replies } from './pending-batch.js';

/**
 * Proposes commands, many in one log entry, and answers each command when this member has applied its entry.
 *
 * When no entry is in flight, all waiting commands are proposed immediately. Otherwise they wait until a threshold of
 * {@link BatchOptions} is reached. So entries become larger under load, and a single writer never waits.
 *
 * The outcome of a command is known when this member applies an entry with its index. If that entry has the same term,
 * it contains the command. If it has another term, the command is lost. After this member has stepped down, it waits
 * for the outcome until the commands time out.
 */
export class BatchProposer {
  private readonly host: GroupHost;
  private readonly machine: StateMachine;
  private retries: RetryFilter | undefined;
  /** The entry that is being applied, or was applied last. */
  private applyingIndex = 0;
  private readonly queue = new CommandQueue();
  private readonly low = new LowPriorityCommands();
  private readonly ahead: BatchesAhead;
  /** The next batch, which the core has rejected because too many bytes are uncommitted. */
  private held: PendingBatch | undefined;
  /** Batches that this member has proposed in the current term, by ascending index. */
  private readonly inFlight = new Denque<PendingBatch>();
  /** Batches that it has proposed in earlier terms. */
  private orphans: PendingBatch[] = [];
  /** The number of commands in `inFlight` and `orphans`. */
  private pending = 0;
  /** The earliest deadline of a command. */
  private deadlineMs = Number.POSITIVE_INFINITY;

  constructor(host: GroupHost, machine: StateMachine) {
    this.host = host;
    this.machine = machine;
    this.ahead = new BatchesAhead(host);
    this.retries = machine.retryFilter?.();
  }

  get queuedCount(): number {
    return this.queue.length + this.low.queue.length + this.ahead.count + (this.held?.size ?? 0);
  }

  /** The number of proposed commands whose outcome is not known yet. */
  get pendingCount(): number {
    return this.pending;
  }

  /** The time at which `sweep` or `fill` has something to do. */
  get dueMs(): number {
    if (this.held !== undefined || this.awaitsEarlierTerms) return this.deadlineMs;
    return Math.min(this.deadlineMs, this.queue.dueMs(this.waitMs), this.low.dueMs);
  }

  /** The retry filter knows the commands of earlier terms only from the state machine. */
  private get awaitsEarlierTerms(): boolean {
    return this.retries !== undefined && !this.host.isLeading;
  }

  /**
   * The batching delay while an entry is in flight. Each entry takes time from the node's other groups, so busy groups
   * share the time threshold: together they start about one such entry per threshold.
   */
  private get waitMs(): number {
    return this.host.options.batch.timeThresholdMs * this.host.busyGroups;
  }

  /** Adds a command, or a list of `listed` commands, to the queue, or rejects it immediately. */
  submit(
    bytes: Uint8Array,
    listed: number | undefined,
    options: ProposeOptions | undefined,
    settle: CommandSettle,
    nowMs: number,
  ): void {
    const queue = options?.priority === 'low' ? this.low.queue : this.queue;
    const rejection = this.rejectionOf(bytes, listed, queue);
    if (rejection !== undefined) {
      this.host.counters.refused += listed ?? 1;
      settle.reject(rejection);
      return;
    }
    const deadlineMs = nowMs + (options?.timeoutMs ?? this.host.options.proposeTimeoutMs);
    if (deadlineMs < this.deadlineMs) this.deadlineMs = deadlineMs;
    queue.add({ bytes, listed, deadlineMs, sinceMs: nowMs, settle }, options?.priority);
    if (queue === this.queue) this.low.othersMs = nowMs;
    this.host.wake();
  }

  /** Proposes the batches that are due. */
  fill(nowMs: number): void {
    if (this.awaitsEarlierTerms) return;
    while (this.held === undefined || this.propose(this.held, nowMs)) {
      const arrived = this.ahead.shiftArrived();
      if (arrived !== undefined && arrived.unanswered() === undefined) {
        this.low.abandon(arrived);
        continue;
      }
      const next = arrived ?? this.nextBatch(nowMs);
      if (next === undefined) return;
      if (next !== arrived && this.mayGoAhead(next) && this.ahead.send(next)) continue;
      if (!this.propose(next, nowMs)) return;
    }
  }

  private mayGoAhead({ payload, onlyCommand }: PendingBatch): boolean {
    if (payload.length < AHEAD_BYTES_MIN || onlyCommand === undefined) return false;
    const isRetry = () => (this.retries?.shorten(payload, this.applyingIndex) ?? payload) !== payload;
    return this.machine.mayBeOvertaken?.(onlyCommand) === true && !isRetry();
  }

  private nextBatch(nowMs: number): PendingBatch | undefined {
    const { counters, options } = this.host;
    const { batch } = options;
    if (this.queue.length > 0) {
      const reason = this.inFlight.length === 0 ? 'idle' : this.queue.reason(batch, this.waitMs, nowMs);
      if (reason !== undefined) {
        counters[REASON_COUNTERS[reason]] += 1;
        return this.queue.nextBatch(batch);
      }
    }
    const low = this.low.nextBatch(batch, nowMs);
    if (low !== undefined) counters.batchesLow += 1;
    return low;
  }

  /**
   * Call before an entry is applied. Returns the batch that the entry contains, if this member has proposed it. Rejects
   * batches that the entry has replaced.
   */
  shiftBatch({ index, term }: LogEntry): PendingBatch | undefined {
    this.applyingIndex = index;
    let found: PendingBatch | undefined;
    for (let next = this.shiftUpTo(index); next !== undefined; next = this.shiftUpTo(index)) {
      found = this.settleAt(next, index, term) ?? found;
    }
    this.proposeAfter(index);
    if (this.orphans.length === 0) return found;
    // Terms never decrease along a log, so no batch of an earlier term can follow this entry.
    const isDue = (batch: PendingBatch): boolean => batch.index <= index || batch.term < term;
    const due = this.orphans.filter(isDue);
    this.orphans = this.orphans.filter((batch) => !isDue(batch));
    for (const batch of due) found = this.settleAt(batch, index, term) ?? found;
    return found;
  }

  /** Removes the oldest batch in flight, unless its entry comes after `index`. */
  private shiftUpTo(index: LogIndex): PendingBatch | undefined {
    const next = this.inFlight.peekFront();
    return next !== undefined && next.index <= index ? this.inFlight.shift() : undefined;
  }

  /** Entries up to `index` have been applied. Releases the commands that waited for this. */
  private proposeAfter(index: LogIndex): void {
    this.low.applied(index, this.host.nowMs());
    const isWaiting = this.inFlight.length === 0 ? this.queuedCount > 0 : this.low.queue.length > 0;
    if (isWaiting && !this.low.isInFlight) this.host.wake();
  }

  /** Answers the commands of a batch that has been applied. */
  resolve(batch: PendingBatch, replies: Replies): void {
    this.pending -= batch.size;
    this.host.durations.proposal.record(this.host.nowMs() - batch.sinceMs);
    batch.resolve(replies);
  }

  /** Rejects a batch during which the state machine threw. */
  rejectUnknown(batch: PendingBatch): void {
    this.reject(batch, RpcError.of('PROPOSAL_UNKNOWN', 'this director stopped while executing the command'));
  }

  /**
   * A snapshot has replaced the entries up to `index`. This member cannot tell whether its commands were among them.
   */
  replacedBySnapshot(index: LogIndex): void {
    const error = RpcError.of(
      'PROPOSAL_UNKNOWN',
      'a snapshot has replaced the log entry before this director applied it',
    );
    for (let next = this.shiftUpTo(index); next !== undefined; next = this.shiftUpTo(index)) {
      this.reject(next, error);
    }
    for (const batch of this.orphans) if (batch.index <= index) this.reject(batch, error);
    this.orphans = this.orphans.filter((batch) => batch.index > index);
    this.proposeAfter(index);
  }

  /**
   * This member has stepped down. Rejects commands that it has not proposed, so that they can be sent to the next
   * leader.
   */
  steppedDown(): void {
    for (let next = this.inFlight.shift(); next !== undefined; next = this.inFlight.shift()) this.orphans.push(next);
    this.retries = this.machine.retryFilter?.();
    this.low.forget();
    this.rejectQueued(RpcError.of('NOT_LEADER', 'this director is no longer the leader of the group'));
  }

  /**
   * Rejects the commands that have timed out. It looks at all of them, so it only runs when the earliest deadline has
   * passed.
   */
  sweep(nowMs: number): void {
    if (nowMs < this.deadlineMs) return;
    const unknown = RpcError.of('PROPOSAL_UNKNOWN', 'the command was not committed in time, and may still be executed');
    const batches = this.batchesInFlight();
    for (const batch of batches) this.host.counters.unknown += batch.rejectDue(nowMs, unknown);
    const full = RpcError.of('PROPOSALS_FULL', 'the command timed out behind earlier commands; it was not proposed');
    this.host.counters.refused +=
      this.queue.rejectDue(nowMs, full) +
      this.low.queue.rejectDue(nowMs, full) +
      (this.held?.rejectDue(nowMs, full) ?? 0);
    this.held = this.held?.unanswered();
    const ahead = this.ahead.batches;
    const slow = RpcError.of(
      'PROPOSALS_FULL',
      'the command timed out on its way to the other directors; it was not proposed',
    );
    for (const batch of ahead) this.host.counters.refused += batch.rejectDue(nowMs, slow);
    this.orphans = this.orphans.filter((batch) => this.isAwaited(batch));
    const queued = Math.min(this.queue.nextDeadlineMs(), this.low.queue.nextDeadlineMs());
    let next = Math.min(queued, this.held?.nextDeadlineMs() ?? Number.POSITIVE_INFINITY);
    for (const batch of [...batches, ...ahead]) next = Math.min(next, batch.nextDeadlineMs());
    this.deadlineMs = next;
  }

  /**
   * Rejects all commands, because the group is stopping. Those that it has not proposed can be sent to the next leader.
   */
  stop(): void {
    const unknown = RpcError.of('PROPOSAL_UNKNOWN', 'the director stopped before the command was committed');
    this.rejectQueued(RpcError.of('NOT_LEADER', 'this director stopped before the command was proposed'));
    for (const batch of this.batchesInFlight()) this.reject(batch, unknown);
    this.inFlight.clear();
    this.orphans = [];
  }

  private rejectionOf(bytes: Uint8Array, listed: number | undefined, queue: CommandQueue): RpcError | undefined {
    const { commandBytesMax, queueBytesMax } = this.host.options;
    if (bytes.length > commandBytesMax) {
      return RpcError.of(
        'KV_TOO_LARGE',
        `the command has ${bytes.length} bytes; at most ${commandBytesMax} are allowed`,
      );
    }
    const spaceLevel = this.host.core.spaceLevel();
    const full = this.machine.whyFull?.();
    if (spaceLevel < SPACE_LEVEL.ENOUGH || full !== undefined) {
      const mayUseReserve = listed === undefined && this.machine.mayUseReserve?.(bytes) === true;
      if (spaceLevel === SPACE_LEVEL.NONE || (spaceLevel === SPACE_LEVEL.RESERVE && !mayUseReserve))
        return this.host.diskFull();
      if (!mayUseReserve) return full;
    }
    const queued = queue.bytes + (this.held?.payload.length ?? 0);
    if (queued + costOf({ bytes }) > queueBytesMax) {
      return RpcError.of('PROPOSALS_FULL', `${queued} bytes of commands are already waiting`);
    }
    return undefined;
  }

  /** Returns false when the core accepts no further batch at present. */
  private propose(batch: PendingBatch, nowMs: number): boolean {
    const { core, counters } = this.host;
    this.held = undefined;
    batch.shortened ??= this.retries?.shorten(batch.payload, this.applyingIndex) ?? batch.payload;
    const result = core.propose([batch.shortened], nowMs);
    if (!result.isAccepted) {
      if (result.reason === 'PROPOSAL_TAIL_FULL') this.held = batch;
      else this.rejectBatch(batch, rejectionError(result.reason));
      return false;
    }
    this.retries?.appended(result.index);
    batch.index = result.index;
    batch.term = result.term;
    this.inFlight.push(batch);
    this.pending += batch.size;
    this.host.durations.queue.record(nowMs - batch.sinceMs);
    this.host.durations.batchCommands.record(batch.size / 1_000);
    counters.batches += 1;
    counters.commands += batch.size;
    counters.bytes += batch.shortened.length;
    return true;
  }

  private rejectBatch(batch: PendingBatch, error: RpcError): void {
    this.host.counters.refused += batch.reject(error);
    this.rejectQueued(error);
  }

  private rejectQueued(error: RpcError): void {
    this.host.counters.refused +=
      (this.held?.reject(error) ?? 0) +
      this.queue.rejectDue(Number.POSITIVE_INFINITY, error) +
      this.low.queue.rejectDue(Number.POSITIVE_INFINITY, error);
    this.held = undefined;
    this.low.forget();
    for (const batch of this.ahead.batches) {
      this.ahead.remove(batch);
      this.host.counters.refused += batch.reject(error);
    }
  }

  private settleAt(batch: PendingBatch, index: LogIndex, term: number): PendingBatch | undefined {
    if (batch.index === index && batch.term === term) {
      this.host.durations.commit.record(this.host.nowMs() - batch.sinceMs);
      return batch;
    }
    this.reject(
      batch,
      RpcError.of('PROPOSAL_LOST', 'the leader changed, and another log entry has replaced the command'),
    );
    return undefined;
  }

  private reject(batch: PendingBatch, error: RpcError): void {
    this.pending -= batch.size;
    const count = batch.reject(error);
    if (error.maybeExecuted) this.host.counters.unknown += count;
  }

  /** Whether a caller still waits for the batch. Otherwise it is no longer counted. */
  private isAwaited(batch: PendingBatch): boolean {
    if (batch.nextDeadlineMs() < Number.POSITIVE_INFINITY) return true;
    this.pending -= batch.size;
    return false;
  }

  private batchesInFlight(): PendingBatch[] {
    return [...this.orphans, ...this.inFlight.toArray()];
  }
}

/** Sending a command ahead costs it a round trip, so a smaller one goes directly into the log. */
const AHEAD_BYTES_MIN = 256 * 1024;

const REASON_COUNTERS = {
  idle: 'batchesAtOnce',
  full: 'batchesFull',
  urgent: 'batchesUrgent',
  late: 'batchesLate',
} as const;

function rejectionError(reason: ProposalRejection): RpcError {
  if (reason === 'PROPOSAL_TRANSFERRING') {
    return RpcError.of('NO_LEADER', 'a leadership transfer is in progress; the command was not proposed');
  }
  return RpcError.of('NOT_LEADER', 'this director does not lead the group');
}

/**
 * The commands of low priority. At most one entry of them is in flight. While commands of other priorities come too, the
 * next entry waits as long as the last one took. So an import uses at most half of the time of directors and disks, and
 * all of it when nobody else writes.
 */
class LowPriorityCommands {
  readonly queue = new CommandQueue();
  /** When the last command of another priority came. */
  othersMs = Number.NEGATIVE_INFINITY;
  private inFlight: PendingBatch | undefined;
  private proposedMs = 0;
  private pausedUntilMs = 0;

  get isInFlight(): boolean {
    return this.inFlight !== undefined;
  }

  /** When the next entry may be proposed; `Infinity` when nothing waits, or when an entry is in flight. */
  get dueMs(): number {
    return this.isInFlight || this.queue.length === 0 ? Number.POSITIVE_INFINITY : this.pausedUntilMs;
  }

  /** Removes the commands of the next entry from the queue. Returns `undefined` when they are not due. */
  nextBatch(batch: BatchOptions, nowMs: number): PendingBatch | undefined {
    if (nowMs < this.dueMs) return undefined;
    this.proposedMs = nowMs;
    this.inFlight = this.queue.nextBatch({ ...batch, bytesMax: Math.min(batch.bytesMax, ENTRY_BYTES) });
    return this.inFlight;
  }

  /** Entries up to `index` have been applied. */
  applied(index: LogIndex, nowMs: number): void {
    if (this.inFlight === undefined || this.inFlight.isAhead || this.inFlight.index > index) return;
    this.inFlight = undefined;
    if (nowMs - this.othersMs <= OTHER_WRITERS_ACTIVE_MS)
      this.pausedUntilMs = nowMs + Math.min(PAUSE_MS, nowMs - this.proposedMs);
  }

  /** The batch has timed out before it was proposed. */
  abandon(batch: PendingBatch): void {
    if (batch === this.inFlight) this.forget();
  }

  /** No entry is awaited any more. */
  forget(): void {
    this.inFlight = undefined;
  }
}

/** Bytes of an entry. Other commands may have to wait until it is written and sent. */
const ENTRY_BYTES = 64 * 1024;
/** Other writers count as active while their last command is at most this old. */
const OTHER_WRITERS_ACTIVE_MS = 1_000;
const PAUSE_MS = 100;
