import { expect } from 'chai';
import { type Clock, IdleTimer, type Timer } from '../../../../src/base/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

/** A clock whose timers can fire late, like those of a paused process. */
class StallingClock implements Clock {
  now = 0;
  private readonly timers = new Set<{ readonly dueMs: number; readonly fire: () => void }>();

  nowMs(): number {
    return this.now;
  }

  wallMs(): number {
    return this.now;
  }

  setTimer(delayMs: number, fire: () => void): Timer {
    const timer = { dueMs: this.now + delayMs, fire };
    this.timers.add(timer);
    return { cancel: () => void this.timers.delete(timer) };
  }

  /** Time jumps; what became due fires only now. */
  stall(ms: number): void {
    this.now += ms;
    for (const timer of [...this.timers]) {
      if (timer.dueMs <= this.now && this.timers.delete(timer)) timer.fire();
    }
  }
}

describe('IdleTimer', () => {
  let clock: SimulatedClock;
  let timer: IdleTimer;
  let firedAt: number[];

  beforeEach(() => {
    clock = new SimulatedClock();
    firedAt = [];
    timer = new IdleTimer(clock, 1_000, () => firedAt.push(clock.nowMs()));
  });

  it('calls back once, when it is not restarted for the whole timeout', async () => {
    await clock.advance(900);
    timer.restart();
    await clock.advance(900);
    timer.restart();
    await clock.advance(5_000);
    expect(firedAt).to.deep.equal([2_800]);
  });

  it('fires at fractional milliseconds, and reports when the idle period began', async () => {
    for (let index = 1; index <= 2_000; index += 1) {
      const startMs = index * 1_000.37;
      const own = new SimulatedClock({ startMs });
      let since = 0;
      const endMs = 333.3 + index / 7;
      const idle = new IdleTimer(own, endMs, (sinceMs) => {
        since = sinceMs;
      });
      let steps = 0;
      while (since === 0 && steps < 10 && own.step()) steps += 1;
      expect(since).to.equal(startMs);
      idle.stop();
    }
  });

  it('fires after a near-zero timeout', async () => {
    const own = new SimulatedClock({ startMs: 5_000.1 });
    let fired = 0;
    for (const timeoutMs of [0, 1e-12, 1e-9, 0.1]) new IdleTimer(own, timeoutMs, () => (fired += 1));
    await own.advance(10);
    expect(fired).to.equal(4);
  });

  it('counts a new timeout from the last restart', async () => {
    await clock.advance(500);
    timer.restart();
    await clock.advance(100);
    timer.setTimeoutMs(300);
    await clock.advance(5_000);
    expect(firedAt).to.deep.equal([800]);
  });

  it('counts from other activity too', async () => {
    let heardMs = 0;
    const fired: number[] = [];
    new IdleTimer(
      clock,
      1_000,
      () => fired.push(clock.nowMs()),
      () => heardMs,
    );
    for (; heardMs < 5_000; heardMs = clock.nowMs()) await clock.advance(700);
    await clock.advance(5_000);
    expect(fired).to.deep.equal([heardMs + 1_000]);
  });

  it('does not call back after it was stopped', async () => {
    timer.stop();
    await clock.advance(5_000);
    expect(firedAt).to.deep.equal([]);
    expect(clock.timersPending).to.equal(0);
  });

  it('gives a process that was paused time to read pending input', () => {
    for (const lastLookMs of [0, 750]) {
      const stalling = new StallingClock();
      const fired: number[] = [];
      new IdleTimer(stalling, 1_000, () => fired.push(stalling.nowMs()));
      for (let at = 0; at < lastLookMs; at += 250) stalling.stall(250);
      stalling.stall(10_000);
      stalling.stall(250);
      expect(fired).to.deep.equal([]);
      stalling.stall(250);
      expect(fired, 'half of the timeout later').to.deep.equal([lastLookMs + 10_500]);
    }
  });
});
