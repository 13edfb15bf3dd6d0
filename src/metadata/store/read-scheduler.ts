import { type Clock, FairQueue, type LoopBudget, loopBudget, RpcError } from '../../base/index.js';

/**
 * Schedules reads so that they leave time for a director's other work. Reads that wait for the same read barrier all
 * become ready together, and each may take a few milliseconds. Reads that exceed the time slice wait for later
 * event-loop iterations, in which users are served round-robin.
 */
export class ReadScheduler {
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly waiting = new FairQueue<() => void>();
  /** Parts of large reads. At most one runs per event-loop iteration. */
  private readonly parts = new FairQueue<() => void>();
  private isScheduled = false;
  /** Time recently spent on reads. Idle time reduces it. */
  private spentMs = 0;
  private lastEndMs = 0;
  /** Time spent since the last round on reads that skipped the queue. */
  private bypassMs = 0;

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
    if (this.bypassMs < BYPASS_MS && !this.waiting.isEmpty && !this.waiting.has(user))
      return this.bypassQueue(read, afterMs);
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
  private bypassQueue<Result>(read: () => Result, afterMs: ((result: Result) => number) | undefined): Result {
    const spentMs = this.spentMs;
    try {
      return this.measured(read, afterMs);
    } finally {
      this.bypassMs += this.spentMs - spentMs;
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
    runNextUser(this.parts, () => false);
    while (this.spentMs < this.budget.sliceMs('metadataReads') && !this.waiting.isEmpty) {
      // Small reads are much faster than large ones, so a user may run several per round.
      const endMs = this.spentMs + SHARE_MS;
      runNextUser(this.waiting, () => this.spentMs < endMs);
    }
    this.bypassMs = 0;
    if (this.waiting.isEmpty && this.parts.isEmpty) return;
    // Other calls need several event-loop iterations, and large replies in each of them would add up.
    this.schedule(this.spentMs > SLOW_ROUND_MS ? this.spentMs * PAUSE_SHARE : 0);
  }
}

/** Runs the next user's reads, at least one, while `shouldContinue` returns true. */
function runNextUser(reads: FairQueue<() => void>, shouldContinue: () => boolean): void {
  const [user] = reads.keys();
  if (user === undefined) return;
  let isFirst = true;
  reads.serve(user, (read) => {
    if (!isFirst && !shouldContinue()) return false;
    isFirst = false;
    read();
    return true;
  });
}

/** A round that takes longer than this is followed by a pause of `PAUSE_SHARE` times its duration. */
const SLOW_ROUND_MS = 5;
const PAUSE_SHARE = 0.25;
/** Time budget per round for reads that skip the queue. */
const BYPASS_MS = 1;
/** Time slice per user. A single read may exceed it. */
const SHARE_MS = 0.5;
