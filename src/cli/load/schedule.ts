/** A period of constant load. */
export interface LoadPhase {
  /** Open loop: calls that start per second, whether or not earlier ones have ended. `undefined` selects the closed loop. */
  readonly ratePerSecond: number | undefined;
  /** May be infinite if `calls` is set. */
  readonly durationMs: number;
  /** The last phase may end early, when this many calls have ended. */
  readonly calls?: number | undefined;
}

/** A period of an open loop. */
export interface Phase extends LoadPhase {
  readonly ratePerSecond: number;
}

/** When the calls of a phase are due: at regular intervals in an open loop, and whenever a slot is free in a closed one. */
export class Schedule {
  readonly endMs: number;
  /** The number of calls that {@link take} has returned. */
  taken = 0;
  /** When the latest call was taken, or else the phase began. */
  lastTakenMs: number;
  private readonly startMs: number;
  private readonly intervalMs: number | undefined;
  private readonly calls: number;
  private readonly count: number;

  constructor(startMs: number, { ratePerSecond, durationMs, calls = Number.POSITIVE_INFINITY }: LoadPhase) {
    this.startMs = startMs;
    this.lastTakenMs = startMs;
    this.endMs = startMs + durationMs;
    this.intervalMs = ratePerSecond === undefined ? undefined : 1_000 / ratePerSecond;
    this.calls = calls;
    // Without the rounding, 0.57 calls per second for 100 s would be 56 calls.
    const fitting = this.intervalMs === undefined ? calls : Number((durationMs / this.intervalMs).toPrecision(15));
    this.count = Math.min(calls, Math.max(1, Math.floor(fitting)));
  }

  get isOpenLoop(): boolean {
    return this.intervalMs !== undefined;
  }

  /** Whether the phase has a fixed number of calls, and all have been taken. */
  get isComplete(): boolean {
    return this.taken === this.calls;
  }

  /** When the next call of an open loop is due, or else the phase ends. */
  get nextEventMs(): number {
    const { intervalMs, taken } = this;
    return intervalMs === undefined || taken === this.count ? this.endMs : this.startMs + taken * intervalMs;
  }

  /** The due time of the next call, which the caller must then start; `undefined` when none is due by `nowMs`. */
  take(nowMs: number): number | undefined {
    const dueMs = this.isOpenLoop ? this.nextEventMs : nowMs;
    if (this.taken === this.count || dueMs > nowMs || dueMs >= this.endMs) return undefined;
    this.taken += 1;
    this.lastTakenMs = nowMs;
    return dueMs;
  }

  /** The number of calls of an open loop that are due by `nowMs` and have not been taken. */
  countOverdue(nowMs: number): number {
    if (this.intervalMs === undefined) return 0;
    const due = Math.floor((nowMs - this.startMs) / this.intervalMs) + 1;
    return Math.max(0, Math.min(due, this.count) - this.taken);
  }
}
