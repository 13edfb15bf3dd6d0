import { type Clock, type Logger, RpcError, type Timer } from '../base/index.js';

export interface RecurringTaskOptions {
  /** Whether the task applies to this director. Most tasks run only on the leader. */
  readonly shouldRun: () => boolean;
  /**
   * Does the work that is due. Returns the delay until the next run in milliseconds, or `undefined` to wait for the
   * next call of `trigger`.
   */
  readonly work: () => Promise<number | undefined>;
  /** The log message for a failed run, which is retried after a second. */
  readonly whenFailed: string;
  /** Subscribes `trigger` to the changes that can create work. Returns the functions that unsubscribe it. */
  readonly triggers?: (trigger: () => void) => readonly (() => void)[];
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * A background task of a director. It runs when something changes, periodically, and after a failure, but never
 * concurrently with itself.
 */
export class RecurringTask {
  private readonly options: RecurringTaskOptions;
  private readonly stops: readonly (() => void)[];
  private timer: Timer | undefined;
  private isWorking = false;
  /** `trigger` was called during a run, which may have missed the change. */
  private hasChanged = false;
  private isClosed = false;

  constructor(options: RecurringTaskOptions) {
    this.options = options;
    this.stops = options.triggers?.(() => this.trigger()) ?? [];
  }

  /**
   * Schedules a run after `delayMs`. It is never synchronous, because listeners are called while an entry is being
   * applied.
   */
  trigger(delayMs = 0): void {
    const { clock, shouldRun } = this.options;
    if (this.isWorking) {
      this.hasChanged = true;
      return;
    }
    this.timer?.cancel();
    this.timer = undefined;
    if (this.isClosed || !shouldRun()) return;
    this.timer = clock.setTimer(delayMs, () => void this.run(), { unref: true });
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    for (const stop of this.stops) stop();
  }

  private async run(): Promise<void> {
    const { shouldRun, work, whenFailed, logger } = this.options;
    if (!shouldRun()) return;
    this.isWorking = true;
    this.hasChanged = false;
    let nextMs: number | undefined;
    try {
      nextMs = await work();
    } catch (thrown) {
      logger.debug({ error: RpcError.from(thrown).message }, whenFailed);
      nextMs = RETRY_MS;
    } finally {
      this.isWorking = false;
    }
    if (this.hasChanged) nextMs = Math.min(nextMs ?? 0, RETRY_MS);
    if (nextMs !== undefined) this.trigger(nextMs);
  }
}

const RETRY_MS = 1_000;
