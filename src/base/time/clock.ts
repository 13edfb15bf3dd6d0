/** A running timer. `cancel()` may be called repeatedly, and after the timer has fired. */
export interface Timer {
  cancel(): void;
}

/**
 * System or simulated time and timers. Protocol cores get `nowMs` as an argument instead.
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
   * Calls `fire` once after at least `delayMs`, which has no upper limit. With `unref` the timer does not keep the
   * process alive.
   */
  setTimer(delayMs: number, fire: () => void, options?: { readonly unref?: boolean }): Timer;
  /** Calls `run` when the event loop has handled its pending events, like `setImmediate`. */
  defer?(run: () => void): void;
  /** The total time for which the event loop has waited for events. */
  idleMs?(): number;
  /** `undefined` if the system does not report them. @internal */
  schedulerTimes?(): SchedulerTimes | undefined;
  /**
   * The clock for timing a peer that is in the middle of connecting. QUIC retransmits in real time, so time that a test skips must
   * not count against the peer.
   *
   * @internal
   */
  forHandshakes?(): Pick<Clock, 'nowMs' | 'wallMs' | 'setTimer'>;
  /** The readings whose difference shows a suspend of the machine. A test's fake date must not look like one. @internal */
  forSuspends?(): Pick<Clock, 'nowMs' | 'wallMs'>;
}

/**
 * The options of a timer that detects an unresponsive peer or disk. When a test's fake time jumps past it, the system clock
 * first leaves real time for the response.
 */
export const LIVENESS_TIMER = { unref: true } as const;

/** How long the thread of the event loop has run so far, and how long it has waited for a core although it had work. */
export interface SchedulerTimes {
  readonly runMs: number;
  readonly waitMs: number;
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
   * Returns the delays in the current measurement window. The first call starts a window and returns `undefined`; the
   * first call after 10 s starts a new one.
   */
  delayMs(nowMs: number): LoopDelay | undefined;
}
