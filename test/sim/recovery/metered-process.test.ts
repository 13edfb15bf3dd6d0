import { expect } from 'chai';
import { SimulatedClock } from '../../../src/testing/index.js';
import { CpuQuota } from './cpu-quota.js';
import { MeteredProcess } from './metered-process.js';

function twoProcesses(cores: number) {
  const clock = new SimulatedClock();
  const quota = new CpuQuota(clock);
  quota.limit(cores);
  const events: string[] = [];
  /** The time is rounded to 10 ms, which hides the price of waking up. */
  const note = (name: string) => (): void => void events.push(`${name} at ${10 * Math.round(clock.nowMs() / 10)}`);
  return { clock, quota, events, note, a: new MeteredProcess(clock, quota), b: new MeteredProcess(clock, quota) };
}

describe('a simulated process with a CPU quota', () => {
  it('runs timers and input late while it works', async () => {
    const { clock, events, note, a } = twoProcesses(0.1);
    a.receive(note('work'), 10);
    a.setTimer(20, note('timer'));
    clock.setTimer(10, () => a.receive(note('input'), 5));
    await clock.advance(1_000);
    expect(events).to.eql(['work at 100', 'timer at 100', 'input at 150']);
  });

  it('shares the quota with the processes that have work', async () => {
    const { clock, events, note, a, b } = twoProcesses(0.5);
    a.receive(note('a'), 10);
    b.receive(note('b'), 30);
    await clock.advance(1_000);
    expect(events).to.eql(['a at 40', 'b at 80']);
  });

  it('follows a new quota immediately, but uses at most one core', async () => {
    const { clock, quota, events, note, a } = twoProcesses(0.1);
    a.receive(note('work'), 50);
    clock.setTimer(100, () => quota.limit(4));
    await clock.advance(1_000);
    expect(events).to.eql(['work at 140']);
  });

  it('pays for buffered input after a pause, and does nothing after it was killed', async () => {
    const { clock, events, note, a, b } = twoProcesses(1);
    a.pause();
    a.receive(note('a'), 10);
    b.receive(note('b'), 10);
    b.kill();
    clock.setTimer(500, () => a.resume());
    await clock.advance(1_000);
    expect(events).to.eql(['a at 510']);
  });
});
