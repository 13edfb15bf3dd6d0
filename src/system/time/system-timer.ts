import { LIVENESS_TIMER, STALL_MS, type Timer } from '../../base/index.js';
import { hasFakeTimers, setFakeTimer } from './fake-timers.js';
import { HOLD_MS, MonotonicTime } from './readings.js';
import { clearTimeout, queueMicrotask, setImmediate, setTimeout } from './real-timers.js';

/** A real timer. Under a test's fake timers it has a fake one too, and fires with the first of the two. */
export class SystemTimer {
  private readonly onDue: () => void;
  private readonly unref: boolean;
  private readonly checksLiveness: boolean;
  readonly dueMs: number;
  private real: NodeJS.Timeout | undefined;
  private fake: Timer | undefined;
  private isAwaitingInput = false;
  /** The index in `pending`; -1 once the timer has ended. */
  private index: number;

  constructor(delayMs: number, onDue: () => void, options?: { readonly unref?: boolean }) {
    this.onDue = onDue;
    this.unref = options?.unref === true;
    this.checksLiveness = options === LIVENESS_TIMER;
    this.dueMs = monotonicTime.nowMs() + delayMs;
    this.index = pending.push(this) - 1;
    this.setReal(delayMs);
    if (!hasFakeTimers()) return;
    // No packet arrives during a synchronous advance. If background timers repeated in it, each node would take its peers for
    // dead. So they wait for its end, and it looks like a pause of the process. A test that leaves `setImmediate` real
    // may rely on every repetition.
    if (isInFakeTimer && this.unref && globalThis.setImmediate !== setImmediate) queueMicrotask(() => this.resume());
    else this.setFake(delayMs);
  }

  cancel(): void {
    if (this.index < 0) return;
    const last = pending.pop() as SystemTimer;
    if (last !== this) {
      pending[this.index] = last;
      last.index = this.index;
    }
    this.index = -1;
    clearTimeout(this.real);
    this.fake?.cancel();
  }

  /** Accounts for the time that a test has skipped. */
  catchUp(): void {
    if (this.index < 0 || this.isAwaitingInput) return;
    const { leftMs } = this;
    // The fake timer gets the first chance, but the test may have cleared it.
    const graceMs = this.fake === undefined ? 0 : HOLD_MS;
    if (leftMs + graceMs <= 0) {
      this.fireAfterSkip();
      return;
    }
    clearTimeout(this.real);
    this.setReal(Math.max(leftMs, graceMs));
  }

  private get leftMs(): number {
    return Math.ceil(this.dueMs - monotonicTime.nowMs());
  }

  private setReal(delayMs: number): void {
    // Node.js fires a timer immediately if its delay exceeds the maximum, so such a delay is split.
    if (delayMs > DELAY_MS_MAX) this.real = setTimeout(() => this.setReal(delayMs - DELAY_MS_MAX), DELAY_MS_MAX);
    // Node.js prints a warning for a negative delay.
    else this.real = setTimeout(() => this.onRealTimer(), Math.max(0, delayMs));
    if (this.unref) this.real.unref();
  }

  private onRealTimer(): void {
    if (!monotonicTime.isFake || this.isAwaitingInput) this.fire();
    else if (this.leftMs > 0) this.setReal(this.leftMs);
    else this.fireAfterSkip();
  }

  private resume(): void {
    if (this.index < 0) return;
    const { leftMs } = this;
    if (leftMs < 0) this.fireAfterSkip();
    else if (hasFakeTimers()) this.setFake(leftMs);
  }

  private setFake(delayMs: number): void {
    const restMs = delayMs - DELAY_MS_MAX;
    this.fake = setFakeTimer(Math.min(delayMs, DELAY_MS_MAX), () => this.onFakeTimer(restMs));
  }

  private onFakeTimer(restMs: number): void {
    if (this.index < 0) return;
    this.fake = undefined;
    isInFakeTimer = true;
    try {
      if (restMs > 0) this.setFake(restMs);
      else if (this.checksLiveness) queueMicrotask(() => this.fireAfterSkip());
      else this.fire();
    } finally {
      isInFakeTimer = false;
    }
  }

  /** Suppose that a test skips a minute during a handshake. The peer has had no real time to answer, so it gets some. */
  private fireAfterSkip(): void {
    if (this.index < 0) return;
    if (!this.checksLiveness || Math.abs(this.leftMs) <= STALL_MS) {
      this.fire();
      return;
    }
    this.isAwaitingInput = true;
    clearTimeout(this.real);
    this.setReal(INPUT_WAIT_MS);
  }

  private fire(): void {
    this.cancel();
    this.onDue();
  }
}

export const monotonicTime = new MonotonicTime(catchUpSoon);

const pending: SystemTimer[] = [];
let isInFakeTimer = false;
let isCatchingUp = false;

function catchUpSoon(): void {
  if (isCatchingUp) return;
  isCatchingUp = true;
  setTimeout(() => {
    isCatchingUp = false;
    for (const timer of pending.toSorted((a, b) => a.dueMs - b.dueMs)) timer.catchUp();
  }, 1).unref();
}

const INPUT_WAIT_MS = 500;
/** The longest delay of a timer in Node.js, which is 24.8 days. */
export const DELAY_MS_MAX = 0x7fff_ffff;
