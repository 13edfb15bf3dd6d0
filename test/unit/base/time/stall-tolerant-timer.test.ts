import { expect } from 'chai';
import { stallTolerantTimer } from '../../../../src/base/index.js';
import { SimulatedClock, SimulatedProcess } from '../../../../src/testing/index.js';

describe('stallTolerantTimer', () => {
  it('gives up on timeout', async () => {
    const clock = new SimulatedClock();
    const gaveUpAtMs: number[] = [];
    stallTolerantTimer(clock, 1_000, () => gaveUpAtMs.push(clock.nowMs()));
    stallTolerantTimer(clock, 500, () => gaveUpAtMs.push(clock.nowMs())).cancel();
    await clock.advance(5_000);
    expect(gaveUpAtMs).to.deep.equal([1_000]);
  });

  it('does not give up before a process that was paused has read its pending input', async () => {
    const clock = new SimulatedClock();
    const process = new SimulatedProcess({ clock });
    let hasGivenUp = false;
    const timer = stallTolerantTimer(process, 1_000, () => {
      hasGivenUp = true;
    });
    process.pause();
    await clock.advance(500);
    process.receive(() => timer.cancel());
    await clock.advance(5_000);
    process.resume();
    await clock.advance(5_000);
    expect(hasGivenUp).to.equal(false);
  });
});
