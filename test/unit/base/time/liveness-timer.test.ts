import { expect } from 'chai';
import { LivenessTimer, processHealth, setLivenessTimer } from '../../../../src/base/index.js';
import { SimulatedClock, SimulatedProcess } from '../../../../src/testing/index.js';

describe('setLivenessTimer', () => {
  it('gives up on timeout', async () => {
    const clock = new SimulatedClock();
    const gaveUpAtMs: number[] = [];
    setLivenessTimer(clock, 1_000, () => gaveUpAtMs.push(clock.nowMs()));
    setLivenessTimer(clock, 500, () => gaveUpAtMs.push(clock.nowMs())).cancel();
    await clock.advance(5_000);
    expect(gaveUpAtMs).to.deep.equal([1_000]);
  });

  it('does not give up before a process that was paused has read its pending input', async () => {
    const clock = new SimulatedClock();
    const process = new SimulatedProcess({ clock });
    let hasGivenUp = false;
    const timer = setLivenessTimer(process, 1_000, () => {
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

describe('a LivenessTimer', () => {
  let clock: SimulatedClock;
  let process: SimulatedProcess;
  let timer: LivenessTimer;
  let firedMs: number[];

  beforeEach(() => {
    clock = new SimulatedClock();
    process = new SimulatedProcess({ clock });
    firedMs = [];
    timer = new LivenessTimer(process, (nowMs) => firedMs.push(nowMs));
  });

  async function pauseFor(durationMs: number): Promise<void> {
    process.pause();
    await clock.advance(durationMs);
    process.resume();
    await clock.advance(1);
  }

  it('waits only once for each deadline, although it is late again', async () => {
    timer.fireBy(100);
    await pauseFor(1_000);
    await pauseFor(999);
    expect(firedMs).to.deep.equal([2_000]);
    timer.fireBy(2_100);
    await pauseFor(999);
    await clock.advance(100);
    expect(firedMs).to.deep.equal([2_000, 3_005]);
  });

  it('keeps its grace period when it is rearmed for the deadline that has passed', async () => {
    timer.fireBy(100);
    await pauseFor(1_000);
    timer.fireBy(100);
    await clock.advance(100);
    expect(firedMs).to.deep.equal([1_005]);
  });

  it('waits if it was due at the very end of a pause that another timer has revealed', async () => {
    processHealth(process).setTimer(100, () => undefined);
    timer.fireBy(990);
    await pauseFor(1_000);
    await clock.advance(100);
    expect(firedMs).to.deep.equal([1_005]);
  });

  it('does not wait after a delay that is no pause', async () => {
    timer.fireBy(990);
    await pauseFor(1_000);
    expect(firedMs).to.deep.equal([1_000]);
  });
});
