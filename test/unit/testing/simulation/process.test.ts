import { expect } from 'chai';
import { SimulatedClock, SimulatedProcess } from '../../../../src/testing/index.js';

describe('SimulatedProcess', () => {
  let clock: SimulatedClock;
  let process: SimulatedProcess;
  let log: string[];
  const note = (what: string) => () => void log.push(`${what} at ${Math.round(process.nowMs())}`);

  beforeEach(() => {
    clock = new SimulatedClock();
    process = new SimulatedProcess({ clock });
    log = [];
  });

  it('runs timers and what arrives on time', async () => {
    process.setTimer(10, note('timer'));
    clock.setTimer(5, () => process.receive(note('packet')));
    process.defer(note('next turn'));
    await clock.advance(20);
    expect(log).to.deep.equal(['next turn at 0', 'packet at 5', 'timer at 10']);
  });

  it('runs late timers first after a pause, then what has arrived, then what is new', async () => {
    process.setTimer(20, () => {
      log.push('late timer');
      process.defer(note('its next turn'));
    });
    clock.setTimer(10, () => process.receive(note('packet')));
    const cancelled = process.setTimer(15, note('cancelled'));
    process.pause();
    await clock.advance(100);
    expect(log).to.deep.equal([]);
    cancelled.cancel();
    process.resume();
    process.receive(note('later packet'));
    await clock.advance(0);
    expect(log).to.deep.equal(['late timer', 'packet at 100', 'later packet at 100', 'its next turn at 100']);
  });

  it('counts the timers that are not due yet', async () => {
    process.setTimer(20, note('timer')).cancel();
    const fired = process.setTimer(10, note('timer'));
    process.setTimer(30, note('timer'));
    expect(process.timersPending).to.equal(2);
    await clock.advance(15);
    fired.cancel();
    expect(process.timersPending).to.equal(1);
    process.kill();
    process.setTimer(100, note('timer of the next process'));
    await clock.advance(50);
    expect(process.timersPending).to.equal(1);
  });

  it('runs nothing of a process that was killed', async () => {
    process.setTimer(20, note('timer'));
    process.pause();
    process.receive(note('packet'));
    process.kill();
    process.setTimer(30, note('timer of the next process'));
    await clock.advance(100);
    expect(log).to.deep.equal(['timer of the next process at 30']);
  });

  it('runs only in its share of the time while it is starved', async () => {
    process.starve(0.05);
    for (let atMs = 10; atMs <= 400; atMs += 10) clock.setTimer(atMs, () => process.receive(note('packet')));
    await clock.advance(300);
    expect(new Set(log)).to.deep.equal(
      new Set(['packet at 95', 'packet at 100', 'packet at 195', 'packet at 200', 'packet at 295', 'packet at 300']),
    );
    process.starve(1);
    await clock.advance(10);
    expect(log.at(-1)).to.equal('packet at 310');
  });

  it('has a clock that may run fast or slow, and timers that never fire early by it', async () => {
    await clock.advance(1_000);
    process.setClockRate(1.1);
    expect(process.nowMs()).to.be.closeTo(1_000, 1e-6);
    const dueMs = process.nowMs() + 110;
    process.setTimer(110, () => {
      expect(process.nowMs()).to.be.at.least(dueMs);
      log.push(`simulated ${Math.round(clock.nowMs())}`);
    });
    process.jumpWallClock(3_600_000);
    expect(process.wallMs() - clock.wallMs()).to.equal(3_600_000);
    await clock.advance(200);
    expect(log).to.deep.equal(['simulated 1100']);
  });
});
