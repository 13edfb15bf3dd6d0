import { assert, type Clock, forgetProcessHealth, type Timer } from '../../base/index.js';
import type { SimulatedClock } from './clock.js';

export interface SimulatedProcessOptions {
  readonly clock: SimulatedClock;
  /** The rate of this machine's clock: 1.01 gains 10 ms per second. Default 1. */
  readonly clockRate?: number;
}

/**
 * A simulated process: its machine's clock, and the scheduling of its code. It can be paused, starved of CPU, and
 * killed. Pass it as the clock to all components of one node, and to its endpoint and disk, so that every event of the
 * node waits for the process to run.
 *
 * After a pause, due timers run before received packets are read, as in the Node.js event loop. This exposes code that
 * times a peer out on a late timer while that peer's packets are waiting in the socket.
 */
export class SimulatedProcess implements Clock {
  private readonly clock: SimulatedClock;
  private clockRate: number;
  private clockAheadMs = 0;
  private wallAheadMs = 0;
  /** Incremented when the process is killed. Callbacks scheduled earlier belong to a dead process and never run. */
  private generation = 0;
  private paused = false;
  private readonly dueTimers: PendingCallback[] = [];
  private readonly arrived: PendingCallback[] = [];
  /** The callbacks delayed by a pause, in execution order. */
  private readonly backlog: PendingCallback[] = [];
  private isCatchingUp = false;
  private share: Timer | undefined;
  private timers = 0;

  constructor({ clock, clockRate = 1 }: SimulatedProcessOptions) {
    this.clock = clock;
    this.clockRate = clockRate;
  }

  nowMs(): number {
    return this.clock.nowMs() * this.clockRate + this.clockAheadMs;
  }

  wallMs(): number {
    return this.clock.wallMs() + this.wallAheadMs;
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    const run: PendingCallback = { fire, generation: this.generation, isSet: true };
    // A timer must not fire early because of a rounding error.
    const marginMs = this.clockRate === 1 && this.clockAheadMs === 0 ? 0 : MARGIN_MS;
    const afterMs = Math.max(0, delayMs) / this.clockRate + marginMs;
    this.timers += 1;
    const timer = this.clock.setTimer(afterMs, () => {
      this.endTimer(run);
      this.enqueue(this.dueTimers, run);
    });
    return {
      cancel: () => {
        this.endTimer(run);
        run.fire = undefined;
        timer.cancel();
      },
    };
  }

  /** Number of timers that are set and not due yet. */
  get timersPending(): number {
    return this.timers;
  }

  /** Calls `fire` in this process's next event-loop iteration. */
  defer(fire: () => void): void {
    this.clock.defer(() => this.enqueue(this.dueTimers, { fire, generation: this.generation }));
  }

  /** Calls `fire` when the process next polls its sockets and files: immediately, unless it is paused. */
  receive(fire: () => void): void {
    this.enqueue(this.arrived, { fire, generation: this.generation });
  }

  /** Changes the rate of the machine's clock from now on. */
  setClockRate(rate: number): void {
    this.clockAheadMs += this.clock.nowMs() * (this.clockRate - rate);
    this.clockRate = rate;
  }

  /** Steps the wall clock. The monotonic clock is unaffected. */
  jumpWallClock(ms: number): void {
    this.wallAheadMs += ms;
  }

  get isPaused(): boolean {
    return this.paused;
  }

  /** Pauses the process, like SIGSTOP or a virtual machine migration. */
  pause(): void {
    this.paused = true;
  }

  resume(): void {
    if (!this.paused) return;
    this.paused = false;
    this.backlog.push(...this.dueTimers.splice(0), ...this.arrived.splice(0));
    this.catchUp();
  }

  /**
   * Throttles the process to `share` of each `periodMs`, like a container's CPU limit. A share of 1 removes the limit.
   */
  starve(share: number, periodMs = 100): void {
    assert(share > 0 && share <= 1, 'a CPU share above 0 and at most 1');
    this.share?.cancel();
    this.share = undefined;
    this.resume();
    if (share === 1) return;
    const rest = (): void => {
      this.pause();
      this.share = this.clock.setTimer(periodMs * (1 - share), run);
    };
    const run = (): void => {
      this.resume();
      this.share = this.clock.setTimer(periodMs * share, rest);
    };
    rest();
  }

  /** Kills the process, like SIGKILL. A new process may reuse this object. */
  kill(): void {
    this.generation += 1;
    forgetProcessHealth(this);
    this.timers = 0;
    this.dueTimers.length = 0;
    this.arrived.length = 0;
    this.backlog.length = 0;
    this.share?.cancel();
    this.share = undefined;
    this.paused = false;
  }

  private endTimer(run: PendingCallback): void {
    if (run.isSet !== true || run.generation !== this.generation) return;
    run.isSet = false;
    this.timers -= 1;
  }

  private enqueue(queue: PendingCallback[], run: PendingCallback): void {
    if (run.generation !== this.generation) return;
    if (this.paused) queue.push(run);
    else if (this.backlog.length > 0) this.backlog.push(run);
    else run.fire?.();
  }

  /** Runs the backlog, one callback per event-loop iteration, so that promises settle in between. */
  private catchUp(): void {
    if (this.isCatchingUp || this.paused || this.backlog.length === 0) return;
    this.isCatchingUp = true;
    this.clock.defer(() => {
      this.isCatchingUp = false;
      if (this.paused) return;
      this.backlog[0]?.fire?.();
      this.backlog.shift();
      this.catchUp();
    });
  }
}

interface PendingCallback {
  /** `undefined` when the timer was cancelled. */
  fire: (() => void) | undefined;
  readonly generation: number;
  /** Whether it is a timer that is not due yet. */
  isSet?: boolean;
}

const MARGIN_MS = 1e-6;
