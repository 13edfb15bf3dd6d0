import { type Clock, LIMITS, type Logger } from '../../base/index.js';
import type { ServedMethod } from './method-table.js';

/** Gives up on the handlers of streams that do not end after their calls have, and names them in the log. */
export class AbandonedHandlers {
  private readonly clock: Clock;
  private readonly logger: Logger;
  private readonly byMethod = new Map<ServedMethod, { running: number; warnedMs: number }>();

  constructor(clock: Clock, logger: Logger) {
    this.clock = clock;
    this.logger = logger;
  }

  /** Calls `abandon` unless `ended` resolves within the grace period. */
  async watch(served: ServedMethod, ended: Promise<unknown>, abandon: () => void): Promise<void> {
    let isAbandoned = false;
    const giveUp = (): void => {
      isAbandoned = true;
      this.count(1, served);
      abandon();
    };
    const timer = this.clock.setTimer(LIMITS.streamHandlerGraceMs, giveUp, { unref: true });
    await ended;
    timer.cancel();
    if (isAbandoned) this.count(-1, served);
  }

  private count(by: 1 | -1, served: ServedMethod): void {
    const state = this.byMethod.get(served) ?? { running: 0, warnedMs: Number.NEGATIVE_INFINITY };
    this.byMethod.set(served, state);
    state.running += by;
    const nowMs = this.clock.nowMs();
    if (by === -1 || nowMs < state.warnedMs + WARNING_INTERVAL_MS) return;
    state.warnedMs = nowMs;
    const keeps = served.capacity === undefined ? 'its memory' : "its memory and its slot of the method's concurrency";
    this.logger.warn(
      { method: served.name, abandoned: state.running },
      `abandoning the handler of a stream that has ended; it keeps ${keeps}: pass context.signal to what it waits for`,
    );
  }
}

const WARNING_INTERVAL_MS = 60_000;
