/** A running timer. `cancel()` may be called repeatedly, and after the timer has fired. */
export interface Timer {
  cancel(): void;
}

/**
 * The time and the timers of the system, or simulated ones. Protocol cores get `nowMs` as an argument instead.
 */
export interface Clock {
  /** Monotonic milliseconds with fractions, from an arbitrary origin: for deadlines and latencies. */
  nowMs(): number;
  /**
   * Milliseconds since the Unix epoch, for times that other processes or later runs compare. They may jump, so never use
   * them for deadlines.
   */
  wallMs(): number;
  /**
   * Calls `fire` once after at least `delayMs`, which may be of any length. With `unref` the timer does not keep the process
   * alive.
   */
  setTimer(delayMs: number, fire: () => void, options?: { readonly unref?: boolean }): Timer;
  /** Calls `run` when the event loop has handled its pending events, like `setImmediate`. */
  defer?(run: () => void): void;
}

/** How late the timers of this process fire. A busy event loop delays calls as much. */
export interface LoopDelay {
  readonly p50Ms: number;
  readonly p99Ms: number;
  readonly maxMs: number;
}

/** Measures the event loop of this process. */
export interface LoopMeter {
  /**
   * Returns the delays since the measurement began. It begins with the first call, which returns `undefined`, and again with
   * the first call after ten seconds.
   */
  delayMs(nowMs: number): LoopDelay | undefined;
}
