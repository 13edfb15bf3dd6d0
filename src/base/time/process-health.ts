import { type Clock, LIVENESS_TIMER, type Timer } from './clock.js';
import { DeadlineHeap } from './deadline-heap.js';
import { StarvationMeter } from './starvation.js';
import { SuspendAwareClock } from './suspend-aware-clock.js';

/** Returns the health of the process that runs on `clock`. Everything that uses the same clock shares one event loop. */
export function processHealth(clock: ProcessClock): ProcessHealth {
  let health = healths.get(clock);
  if (health === undefined) {
    health = new ProcessHealth(clock);
    healths.set(clock, health);
  }
  return health;
}

/** Call when a simulated process is killed. Its timers never fire, which its successor would take for pauses. */
export function forgetProcessHealth(clock: ProcessClock): void {
  healths.delete(clock);
}

export type ProcessClock = Pick<Clock, 'nowMs' | 'wallMs' | 'setTimer' | 'schedulerTimes' | 'forSuspends'>;

/**
 * Measures whether this process is slow itself, so that it does not blame its peers. It is slow in two ways:
 *
 * - It is *starved* while it mostly waits for a core. It then stretches its retries and its waits with {@link scale}.
 * - It is *paused* while a timer is more than {@link STALL_MS} overdue, because of SIGSTOP, a CPU quota or a long callback.
 *   It reads no input in that time.
 *
 * It sets no timer of its own, so an idle process stays idle. Pauses are detected by the timers that others set through it.
 */
export class ProcessHealth {
  /** Neither starvation nor a pause stops the process's clock, but a suspend of the machine does. This one continues. */
  readonly leaseClock: SuspendAwareClock;
  private readonly clock: ProcessClock;
  private readonly meter = new StarvationMeter();
  /** When the pending timers are due. */
  private readonly timers = new DeadlineHeap<undefined>();
  /** The latest pauses, oldest first. They do not overlap. */
  private readonly pauses: Pause[] = [];

  constructor(clock: ProcessClock) {
    this.clock = clock;
    this.leaseClock = new SuspendAwareClock(clock);
  }

  /** From 1 to 8; see {@link StarvationMeter}. */
  get starvationFactor(): number {
    return this.meter.read(this.clock);
  }

  /** Whether the process is so starved that it avoids handshakes, even if recovering from a failure then takes longer. */
  get isStarved(): boolean {
    return this.starvationFactor >= 2;
  }

  /** How long to wait for something that takes `ms` in a process that is not starved. */
  scale(ms: number): number {
    return ms * this.starvationFactor;
  }

  /** The latest pause. One that no timer has fired after yet ends now. */
  get lastPause(): Pause | undefined {
    this.notePendingTimers(this.nowMs());
    return this.pauses.at(-1);
  }

  /** The longest time since `sinceMs` for which the process was paused without interruption; 0 if it was not paused. */
  pausedSince(sinceMs: number): number {
    this.notePendingTimers(this.nowMs());
    return Math.max(0, ...this.pauses.map(({ startMs, endMs }) => endMs - Math.max(startMs, sinceMs)));
  }

  nowMs(): number {
    return this.clock.nowMs();
  }

  /** Like `Clock.setTimer`, but a delay of the timer counts as a pause. */
  setTimer(delayMs: number, fire: () => void, options: { readonly unref?: boolean } = LIVENESS_TIMER): Timer {
    const pending = this.timers.add(this.nowMs() + Math.max(0, delayMs), undefined);
    const onDue = (): void => {
      this.timers.remove(pending);
      this.noteDelay(pending.deadlineMs, this.nowMs());
      fire();
    };
    const timer = this.clock.setTimer(delayMs, onDue, options);
    return {
      cancel: () => {
        this.timers.remove(pending);
        timer.cancel();
      },
    };
  }

  /** After a pause, input or another timer may be handled before the timer that would reveal it. */
  private notePendingTimers(nowMs: number): void {
    this.noteDelay(this.timers.nextMs(), nowMs);
  }

  private noteDelay(dueMs: number, nowMs: number): void {
    if (nowMs - dueMs <= STALL_MS) return;
    const overlapping = this.pauses.splice(this.pauses.findLastIndex(({ endMs }) => endMs < dueMs) + 1);
    this.pauses.push({ startMs: Math.min(dueMs, overlapping[0]?.startMs ?? dueMs), endMs: nowMs });
    if (this.pauses.length > PAUSES_MAX) this.pauses.shift();
  }
}

/** It starts when the first late timer was due, so the process may have stopped earlier. */
export interface Pause {
  readonly startMs: number;
  readonly endMs: number;
}

/** A timer that is later than this shows that the process was paused. */
export const STALL_MS = 100;
const PAUSES_MAX = 32;

const healths = new WeakMap<ProcessClock, ProcessHealth>();
