import { type Clock, type Logger, RpcError, type Timer } from '../base/index.js';

export interface RecurringTaskOptions {
  /** Whether this director has to look at all. Most tasks are for the leader. */
  readonly isMine: () => boolean;
  /**
   * Does what is due. It returns the time until the next look, in milliseconds, or `undefined` when only a call of `look`
   * can bring new work.
   */
  readonly work: () => Promise<number | undefined>;
  /** What the log says when the work has failed. It is repeated after a second. */
  readonly whenFailed: string;
  /** Subscribes `look` to the changes that can bring work. Returns the functions that end the subscriptions. */
  readonly triggers?: (look: () => void) => readonly (() => void)[];
  readonly clock: Clock;
  readonly logger: Logger;
}

/**
 * Work that a director does by itself whenever it is due: when something changes, after a while, and again after a failure. It
 * never runs twice at the same time.
 */
export class RecurringTask {
  private readonly options: RecurringTaskOptions;
  private readonly stops: readonly (() => void)[];
  private timer: Timer | undefined;
  private isWorking = false;
  /** `look` was called while the work was in progress, which may not have seen the change. */
  private hasChanged = false;
  private isClosed = false;

  constructor(options: RecurringTaskOptions) {
    this.options = options;
    this.stops = options.triggers?.(() => this.look()) ?? [];
  }

  /** Looks for work after `delayMs`, and not in this turn, because listeners are called while an entry is being applied. */
  look(delayMs = 0): void {
    const { clock, isMine } = this.options;
    if (this.isWorking) {
      this.hasChanged = true;
      return;
    }
    this.timer?.cancel();
    this.timer = undefined;
    if (this.isClosed || !isMine()) return;
    this.timer = clock.setTimer(delayMs, () => void this.run(), { unref: true });
  }

  close(): void {
    this.isClosed = true;
    this.timer?.cancel();
    for (const stop of this.stops) stop();
  }

  private async run(): Promise<void> {
    const { isMine, work, whenFailed, logger } = this.options;
    if (!isMine()) return;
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
    if (nextMs !== undefined) this.look(nextMs);
  }
}

const RETRY_MS = 1_000;
