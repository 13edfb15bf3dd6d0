import { type Clock, FixedQueue, type LoopBudget, loopBudget, RpcError } from '../../base/index.js';

/**
 * Schedules reads so that they leave time for a director's other work. Reads that wait for the same read barrier all
 * become ready together, and each may take a few milliseconds. Reads that exceed the time slice wait for later
 * event-loop iterations, in which users are served round-robin.
 */
export class ReadTurns {
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly waiting = new UserQueues();
  /** Parts of large reads. At most one runs per event-loop iteration. */
  private readonly parts = new UserQueues();
  private isScheduled = false;
  /** Time recently spent on reads. Idle time reduces it. */
  private spentMs = 0;
  private lastEndMs = 0;
  /** Time spent since the last round on reads that skipped the queue. */
  private firstMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
    this.budget = loopBudget(clock, 'data');
  }

  /**
   * Runs `read` now if the time slice allows, and otherwise later.
   *
   * @param user the user to charge
   * @param timeoutMs how long the caller waits for the result
   * @param afterMs estimates the time that the caller spends on the result right afterwards. Encoding, compressing and
   *   sending a reply takes longer than reading it. Default 0
   * @throws RpcError `DEADLINE`; any error from `read`
   */
  run<Result>(
    user: string,
    timeoutMs: number,
    read: () => Result,
    afterMs?: (result: Result) => number,
  ): Result | Promise<Result> {
    if (this.waiting.isEmpty && this.hasTime()) return this.measured(read, afterMs);
    if (this.firstMs < FIRST_MS && !this.waiting.isEmpty && !this.waiting.has(user)) return this.goFirst(read, afterMs);
    const endMs = this.clock.nowMs() + timeoutMs;
    return new Promise((resolve, reject) => {
      const run = (): void => {
        try {
          if (this.clock.nowMs() >= endMs) throw RpcError.of('DEADLINE', 'timed out waiting for other reads');
          resolve(this.measured(read, afterMs));
        } catch (error) {
          reject(error);
        }
      };
      this.waiting.push(user, run);
      this.schedule();
    });
  }

  /**
   * Runs one part of a large read in a later event-loop iteration in which no other part runs. That leaves time to
   * encode, compress and send the result, which takes longer than reading it.
   */
  runPart<Result>(user: string, read: () => Result): Promise<Result> {
    return new Promise((resolve, reject) => {
      this.parts.push(user, () => {
        try {
          resolve(read());
        } catch (error) {
          reject(error);
        }
      });
      this.schedule();
    });
  }

  /** Resolves when the user may run about `ms` of synchronous work. */
  async take(user: string, ms: number): Promise<void> {
    await this.run(
      user,
      Number.POSITIVE_INFINITY,
      () => undefined,
      () => ms,
    );
  }

  private hasTime(): boolean {
    this.spentMs = Math.max(0, this.spentMs - (this.clock.nowMs() - this.lastEndMs));
    return this.spentMs < this.budget.sliceMs('metadataReads');
  }

  /** A user with no queued reads skips ahead of heavy readers, within a small time budget. */
  private goFirst<Result>(read: () => Result, afterMs: ((result: Result) => number) | undefined): Result {
    const spentMs = this.spentMs;
    try {
      return this.measured(read, afterMs);
    } finally {
      this.firstMs += this.spentMs - spentMs;
    }
  }

  private measured<Result>(read: () => Result, afterMs?: (result: Result) => number): Result {
    const startMs = this.clock.nowMs();
    const { spentMs } = this;
    try {
      const result = read();
      if (afterMs !== undefined) this.spentMs += afterMs(result);
      return result;
    } finally {
      this.lastEndMs = this.clock.nowMs();
      this.spentMs += this.lastEndMs - startMs;
      this.budget.spend('metadataReads', this.spentMs - spentMs);
    }
  }

  private schedule(afterMs = 0): void {
    if (this.isScheduled) return;
    this.isScheduled = true;
    this.clock.setTimer(afterMs, () => this.runWaiting());
  }

  private runWaiting(): void {
    this.isScheduled = false;
    this.spentMs = 0;
    this.parts.serveNext(() => false);
    while (this.spentMs < this.budget.sliceMs('metadataReads') && !this.waiting.isEmpty) {
      // Small reads are much faster than large ones, so a user may run several per round.
      const endMs = this.spentMs + SHARE_MS;
      this.waiting.serveNext(() => this.spentMs < endMs);
    }
    this.firstMs = 0;
    if (this.waiting.isEmpty && this.parts.isEmpty) return;
    // Other calls need several event-loop iterations, and large replies in each of them would add up.
    this.schedule(this.spentMs > LONG_MS ? this.spentMs * PAUSE_SHARE : 0);
  }
}

/** One queue of reads per user, served round-robin. */
class UserQueues {
  /** The first user is next. */
  private readonly queues = new Map<string, FixedQueue<WaitingRead>>();

  get isEmpty(): boolean {
    return this.queues.size === 0;
  }

  has(user: string): boolean {
    return this.queues.has(user);
  }

  push(user: string, read: WaitingRead): void {
    let queue = this.queues.get(user);
    if (queue === undefined) {
      queue = new FixedQueue();
      this.queues.set(user, queue);
    }
    queue.push(read);
  }

  /**
   * Runs the next user's reads, at least one, while `shouldContinue` returns true. Then moves that user to the back.
   */
  serveNext(shouldContinue: () => boolean): void {
    const [next] = this.queues;
    if (next === undefined) return;
    const [user, queue] = next;
    do queue.shift()?.();
    while (queue.length > 0 && shouldContinue());
    this.queues.delete(user);
    if (queue.length > 0) this.queues.set(user, queue);
  }
}

type WaitingRead = () => void;

/** A round that takes longer than this is followed by a pause of `PAUSE_SHARE` times its duration. */
const LONG_MS = 5;
const PAUSE_SHARE = 0.25;
/** Time budget per round for reads that skip the queue. */
const FIRST_MS = 1;
/** Time slice per user. A single read may exceed it. */
const SHARE_MS = 0.5;
