import { type Clock, FixedQueue, type LoopBudget, loopBudget, RpcError } from '../../base/index.js';

/**
 * Lets reads take turns, so that they leave time for everything else a director does. Reads that wait for the same
 * contact with the leader all become possible at once, and each may take some milliseconds. Those for which there is no
 * time wait for the next turns of the event loop, in which the users take turns.
 */
export class ReadTurns {
  private readonly clock: Clock;
  private readonly budget: LoopBudget;
  private readonly waiting = new UserQueues();
  /** Parts of long reads. Each has a turn of the event loop of its own. */
  private readonly parts = new UserQueues();
  private isScheduled = false;
  /** The time that reads have taken lately. Time in which there was none reduces it. */
  private spentMs = 0;
  private lastEndMs = 0;
  /** The time since the last turn that went to reads which did not wait. */
  private firstMs = 0;

  constructor(clock: Clock) {
    this.clock = clock;
    this.budget = loopBudget(clock, 'data');
  }

  /**
   * Runs `read` now if there is time, and otherwise later.
   *
   * @param user whose turn it is
   * @param timeoutMs after which nobody waits for the result any more
   * @param afterMs about how long the caller will be busy with the result right afterwards. Replies take longer to encode,
   * compress and send than to read. Default: no time
   * @throws RpcError `DEADLINE`; what `read` throws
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
   * Runs a part of a long read in one of the next turns of the event loop, in which no other such part runs. So there is
   * time to encode, compress and send the result, which takes longer than to read it.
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

  /** Resolves when the user may do something that takes about `ms` right afterwards. */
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

  /** A user with nothing else to read need not wait behind those who read all the time, as long as that takes little time. */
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
      // Short reads take a fraction of the time that a long one takes, so a user may have several of them.
      const endMs = this.spentMs + SHARE_MS;
      this.waiting.serveNext(() => this.spentMs < endMs);
    }
    this.firstMs = 0;
    if (this.waiting.isEmpty && this.parts.isEmpty) return;
    // Calls of others need several turns, and long replies in each of them would add up.
    this.schedule(this.spentMs > LONG_MS ? this.spentMs * PAUSE_SHARE : 0);
  }
}

/** Queues of reads, one for each user. The users take turns. */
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

  /** Runs a read of the next user, and more of his as long as `mayGoOn` says so. Then he is behind all others. */
  serveNext(mayGoOn: () => boolean): void {
    const [next] = this.queues;
    if (next === undefined) return;
    const [user, queue] = next;
    do queue.shift()?.();
    while (queue.length > 0 && mayGoOn());
    this.queues.delete(user);
    if (queue.length > 0) this.queues.set(user, queue);
  }
}

type WaitingRead = () => void;

/** After a turn with such long reads there is a pause, which is this part of the time that they took. */
const LONG_MS = 5;
const PAUSE_SHARE = 0.25;
/** How long reads that need not wait may take beside those that do. */
const FIRST_MS = 1;
/** How long the reads of one user may take before others have their turn. One read may take longer. */
const SHARE_MS = 0.5;
