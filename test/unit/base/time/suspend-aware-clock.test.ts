import { expect } from 'chai';
import { SuspendAwareClock } from '../../../../src/base/time/suspend-aware-clock.js';
import { SimulatedClock, SimulatedProcess } from '../../../../src/testing/index.js';

describe('SuspendAwareClock', () => {
  /** To a process, a suspend is a jump of its wall clock. */
  function start() {
    const world = new SimulatedClock({ startMs: 0 });
    const process = new SimulatedProcess({ clock: world });
    return { world, process, clock: new SuspendAwareClock(process) };
  }

  for (const [name, jumpsMs, readingsMs] of [
    ['adds up suspends', [5_000, 100], [5_000, 5_100]],
    ['ignores the jitter of the wall clock', [1, -1, 1], [0, 0, 0]],
    ['does not go back with the wall clock', [5_000, -60_000], [5_000, 5_000]],
    ['counts a suspend after the wall clock was set back', [-60_000, 5_000], [0, 5_000]],
  ] as const) {
    it(name, () => {
      const { process, clock } = start();
      const readAfter = (jumpMs: number): number => {
        process.jumpWallClock(jumpMs);
        return clock.nowMs();
      };
      expect(jumpsMs.map(readAfter)).to.deep.equal(readingsMs);
    });
  }

  it('does not take a stall between its two readings for a suspend', () => {
    let [atMs, stallMs] = [0, 0];
    const nowMs = (): number => {
      atMs += stallMs;
      stallMs = 0;
      return atMs;
    };
    const clock = new SuspendAwareClock({ nowMs, wallMs: () => atMs, setTimer: () => ({ cancel() {} }) });
    [atMs, stallMs] = [1, 300];
    expect([clock.suspendedMs(), clock.suspendedMs()]).to.deep.equal([0, 0]);
  });

  it('fires timers that were due in a suspend at its next check, and brings the others forward', async () => {
    const { world, process, clock } = start();
    const fired: number[][] = [];
    for (const dueMs of [100, 10_000, 70_000]) clock.setTimerAt(dueMs, () => fired.push([dueMs, world.nowMs()]));
    clock.setTimerAt(20_000, () => fired.push([])).cancel();
    await world.advance(1_200);
    process.jumpWallClock(60_000);
    await world.advance(100_000);
    expect(fired).to.deep.equal([
      [100, 100],
      [10_000, 1_500],
      [70_000, 10_000],
    ]);
    expect(process.timersPending).to.equal(0);
  });
});
