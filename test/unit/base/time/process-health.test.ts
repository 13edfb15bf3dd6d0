import { expect } from 'chai';
import { type ProcessHealth, processHealth } from '../../../../src/base/index.js';
import { SimulatedClock, SimulatedProcess } from '../../../../src/testing/index.js';
import { reportContention } from './contention.js';

describe('the health of a process', () => {
  let clock: SimulatedClock;
  let process: SimulatedProcess;
  let health: ProcessHealth;

  beforeEach(() => {
    clock = new SimulatedClock();
    process = new SimulatedProcess({ clock });
    health = processHealth(process);
  });

  /** Pauses the process while it has timers with these delays. */
  async function pauseFor(durationMs: number, delaysMs = [0]): Promise<void> {
    for (const delayMs of delaysMs) health.setTimer(delayMs, () => undefined);
    process.pause();
    await clock.advance(durationMs);
    process.resume();
    await clock.advance(0);
  }

  it('is shared by everything on one clock, and sets no timer', () => {
    expect(processHealth(process)).to.equal(health);
    expect(processHealth(clock)).not.to.equal(health);
    expect(health.pausedSince(0)).to.equal(0);
    expect(clock.timersPending).to.equal(0);
  });

  it('stretches a wait only while the process is starved', () => {
    expect([health.scale(300), health.isStarved]).to.deep.equal([300, false]);
    reportContention(process, 6);
    expect([health.scale(300), health.isStarved]).to.deep.equal([900, true]);
  });

  it('counts a delay of more than 100 ms as a pause', async () => {
    await pauseFor(100);
    expect(health.pausedSince(0)).to.equal(0);
    await pauseFor(101);
    expect(health.pausedSince(0)).to.equal(101);
  });

  it('counts a pause once, from the earliest timer that it has delayed', async () => {
    await pauseFor(5_000, [3_000, 200, 1_000]);
    expect(health.lastPause).to.deep.equal({ startMs: 200, endMs: 5_000 });
    expect(health.pausedSince(0)).to.equal(4_800);
  });

  it('reports the longest pause, and only its part after the given time', async () => {
    await pauseFor(2_000);
    await clock.advance(1_000);
    await pauseFor(300);
    const pausedMs = [0, 1_500, 1_900, 3_250, 3_300].map((sinceMs) => health.pausedSince(sinceMs));
    expect(pausedMs).to.deep.equal([2_000, 500, 300, 50, 0]);
  });

  it('does not join pauses between which the process has run', async () => {
    for (let step = 0; step < 100; step += 1) await pauseFor(400, [1]);
    expect(health.pausedSince(0)).to.equal(399);
  });

  it('reports a pause before any late timer has fired, and its whole length afterwards', async () => {
    health.setTimer(100, () => undefined);
    process.pause();
    await clock.advance(1_000);
    expect(health.pausedSince(0)).to.equal(900);
    await clock.advance(1_000);
    expect(health.pausedSince(0)).to.equal(1_900);
    await pauseFor(1_000, []);
    expect(health.pausedSince(0)).to.equal(2_900);
  });

  it('ignores timers that were cancelled or have fired on time', async () => {
    const fired: number[] = [];
    health.setTimer(100, () => fired.push(100)).cancel();
    health.setTimer(200, () => fired.push(200));
    await clock.advance(5_000);
    expect(fired).to.deep.equal([200]);
    expect(health.lastPause).to.equal(undefined);
  });

  it('does not take the timers of a killed predecessor for a pause', async () => {
    health.setTimer(100, () => undefined);
    process.kill();
    await clock.advance(5_000);
    expect(processHealth(process).pausedSince(0)).to.equal(0);
  });
});
