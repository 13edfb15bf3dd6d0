import { type Clock, offAbort, onAbort, type ProcessHealth, pause, processHealth } from '../base/index.js';

/**
 * Spaces the starts of `open` by the time for which one blocks the event loop, so that leases are renewed between them.
 *
 * Starting one per iteration would not be enough: opens that await a read and then compute cost nothing when they start, and
 * would all compute in the iteration in which their reads complete. A limit on concurrency would queue those that only wait.
 */
export class OpenPacer {
  private readonly health: ProcessHealth;
  private readonly waiting = new Set<() => void>();
  private running = 0;
  /** It rises to each delay of the event loop, and halves with each open that ends, but not below the pauses during that one. */
  private spacingMs = 0;
  private isPacing = false;

  constructor(clock: Clock) {
    this.health = processHealth(clock);
  }

  /** Calls `open` when it is due. Resolves to `undefined` if `signal` is aborted first. */
  async run<Result>(signal: AbortSignal, open: () => Promise<Result>): Promise<Result | undefined> {
    if (signal.aborted) return undefined;
    const { promise: due, resolve: start } = Promise.withResolvers<void>();
    this.waiting.add(start);
    onAbort(signal, start);
    if (!this.isPacing) void this.pace();
    await due;
    offAbort(signal, start);
    this.waiting.delete(start);
    if (signal.aborted) return undefined;
    const startMs = this.health.nowMs();
    this.running += 1;
    return await open().finally(() => {
      this.running -= 1;
      this.spacingMs /= 2;
      const pausedMs = this.health.pausedSince(startMs);
      this.raiseSpacing(pausedMs);
      // With one start per iteration, thousands of cheap opens would each cause a write and a new plan.
      if (pausedMs === 0) this.startNext();
    });
  }

  private async pace(): Promise<void> {
    const { health, waiting } = this;
    this.isPacing = true;
    // Earlier opens may have been cheap only because their partitions were empty.
    this.raiseSpacing(FIRST_SPACING_MS);
    let startedMs = 0;
    while (waiting.size + this.running > 0) {
      const nowMs = health.nowMs();
      if (this.running === 0 || nowMs >= startedMs + this.spacingMs) {
        startedMs = nowMs;
        this.startNext();
      }
      await pause(health, 1);
      this.raiseSpacing(health.nowMs() - nowMs);
    }
    this.isPacing = false;
  }

  private startNext(): void {
    const [start] = this.waiting;
    if (start === undefined) return;
    this.waiting.delete(start);
    start();
  }

  private raiseSpacing(ms: number): void {
    this.spacingMs = Math.max(this.spacingMs, Math.min(ms, SPACING_MS_MAX));
  }
}

/** How long an open is assumed to compute until some have ended. */
const FIRST_SPACING_MS = 250;
/** A longer delay may be a pause of the process, such as a breakpoint. */
const SPACING_MS_MAX = 1_000;
