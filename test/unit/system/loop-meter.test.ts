import { expect } from 'chai';
import { TimerLoopMeter } from '../../../src/system/loop-meter.js';

/** An event loop in virtual time whose only timer is the meter's. */
class Loop {
  wakeUps = 0;
  private timeMs = 0;
  private busyMs = 0;
  private cpuMs = 0;
  private timer = { dueMs: 0, fire: (): void => undefined };
  private readonly meter = new TimerLoopMeter(
    this,
    () => this.busyMs,
    () => this.cpuMs,
  );

  constructor() {
    this.delay();
  }

  nowMs(): number {
    return this.timeMs;
  }

  setTimer(delayMs: number, fire: () => void) {
    this.timer = { dueMs: this.timeMs + delayMs, fire };
    return { cancel: () => undefined };
  }

  delay() {
    return this.meter.delayMs(this.timeMs);
  }

  block(ms: number, cpuMs = ms): void {
    this.cpuMs += cpuMs;
    this.timeMs += ms;
    this.busyMs += ms;
  }

  idle(ms: number): void {
    const endMs = this.timeMs + ms;
    while (this.timer.dueMs <= endMs) {
      this.timeMs = Math.max(this.timeMs, this.timer.dueMs);
      this.wakeUps += 1;
      this.timer.fire();
    }
    this.timeMs = endMs;
  }
}

describe('TimerLoopMeter', () => {
  it('wakes an idle process 4 times a second, also after a stall', () => {
    const loop = new Loop();
    loop.block(500);
    loop.idle(3_000);
    loop.wakeUps = 0;
    loop.idle(10_000);
    expect(loop.wakeUps).to.equal(40);
  });

  it('reports the whole of a long stall of an idle loop, as the maximum but not as the 99th percentile', () => {
    for (let offsetMs = 0; offsetMs < 250; offsetMs += 50) {
      const loop = new Loop();
      loop.idle(5_000 + offsetMs);
      loop.block(400);
      loop.idle(1);
      expect(loop.delay()?.maxMs).to.be.within(380, 405);
      expect(loop.delay()?.p99Ms).to.be.below(1);
    }
  });

  it('reports repeated short stalls that fall between the samples of an idle loop', () => {
    const loop = new Loop();
    loop.idle(1_050);
    for (let i = 0; i < 8; i += 1) {
      loop.block(100);
      loop.idle(900);
    }
    expect(loop.delay()?.p99Ms).to.be.within(80, 101);
  });

  it('forgets a stall with its window, and has a result for the next reader', () => {
    const loop = new Loop();
    loop.block(400);
    loop.idle(10_000);
    expect(loop.delay()?.maxMs).to.be.above(300);
    expect(loop.delay()?.maxMs).to.be.below(1);
  });

  it('reports the delays of a process that waits for a core, without waking it more often', () => {
    const loop = new Loop();
    for (let period = 0; period < 90; period += 1) {
      loop.block(99, 2);
      loop.idle(1);
    }
    expect(loop.wakeUps).to.be.at.most(36);
    expect(loop.delay()?.p50Ms).to.be.within(40, 100);
  });
});
