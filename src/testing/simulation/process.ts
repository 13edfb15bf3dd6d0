import { assert, type Clock, type Timer } from '../../base/index.js';
import type { SimulatedClock } from './clock.js';

export interface SimulatedProcessOptions {
  readonly clock: SimulatedClock;
  /** How fast the clock of this machine runs: 1.01 gains ten milliseconds in a second. Default 1. */
  readonly clockRate?: number;
}

/**
 * A process of a simulation: the clock of its machine, and the time at which its code runs. It can be paused, starved of
 * processor time, and killed. Give it to the parts of one node as their clock, and to its endpoint and disk, so that
 * everything that happens to the node waits for the process to run.
 *
 * After a pause the timers that are due run before the packets that have arrived, as in the event loop of Node.js. Code
 * that gives somebody up because of a late timer, although news of him waits in the socket, fails in such a simulation.
 */
export class SimulatedProcess implements Clock {
  private readonly clock: SimulatedClock;
  private clockRate: number;
  private clockAheadMs = 0;
  private wallAheadMs = 0;
  /** Increased when the process is killed. What was planned before belongs to a dead process and never runs. */
  private life = 0;
  private paused = false;
  private readonly dueTimers: Run[] = [];
  private readonly arrived: Run[] = [];
  /** What is behind after a pause, in the order in which it runs. */
  private readonly backlog: Run[] = [];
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
    const run: Run = { fire, life: this.life, isSet: true };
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

  /** Calls `fire` in the next turn of this process. */
  defer(fire: () => void): void {
    this.clock.defer(() => this.enqueue(this.dueTimers, { fire, life: this.life }));
  }

  /** Calls `fire` as soon as the process reads from its sockets and files: at once, unless it stands still. */
  receive(fire: () => void): void {
    this.enqueue(this.arrived, { fire, life: this.life });
  }

  /** The clock of the machine runs faster or slower from now on. */
  setClockRate(rate: number): void {
    this.clockAheadMs += this.clock.nowMs() * (this.clockRate - rate);
    this.clockRate = rate;
  }

  /** The time of day jumps. The monotonic clock does not. */
  jumpWallClock(ms: number): void {
    this.wallAheadMs += ms;
  }

  get isPaused(): boolean {
    return this.paused;
  }

  /** The process stands still, as after SIGSTOP or while its virtual machine moves. */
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
   * Gives the process only a part of the processor: `share` of each `periodMs`, as the limits of containers do. With 1 it
   * gets all of it again.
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

  /** The process ends as by SIGKILL. Another one may use this object afterwards. */
  kill(): void {
    this.life += 1;
    this.timers = 0;
    this.dueTimers.length = 0;
    this.arrived.length = 0;
    this.backlog.length = 0;
    this.share?.cancel();
    this.share = undefined;
    this.paused = false;
  }

  private endTimer(run: Run): void {
    if (run.isSet !== true || run.life !== this.life) return;
    run.isSet = false;
    this.timers -= 1;
  }

  private enqueue(queue: Run[], run: Run): void {
    if (run.life !== this.life) return;
    if (this.paused) queue.push(run);
    else if (this.backlog.length > 0) this.backlog.push(run);
    else run.fire?.();
  }

  /** Runs the backlog, each part in a turn of its own, so that promises settle in between. */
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

interface Run {
  /** `undefined` when the timer was cancelled. */
  fire: (() => void) | undefined;
  readonly life: number;
  /** Whether it is a timer that is not due yet. */
  isSet?: boolean;
}

const MARGIN_MS = 1e-6;
