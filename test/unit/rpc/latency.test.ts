import { expect } from 'chai';
import { HandlerTimer } from '../../../src/rpc/latency.js';

/** Runs handlers of the given durations one after the other. */
function timed(durationsMs: readonly number[]) {
  const timer = new HandlerTimer();
  let nowMs = 0;
  let readings = 0;
  const clock = {
    nowMs: () => {
      readings += 1;
      return nowMs;
    },
  };
  const toldMs = durationsMs.map((ms) => {
    nowMs += ms;
    return timer.durationMs(nowMs - ms, clock);
  });
  return { toldMs, readings };
}

const sum = (values: readonly number[]) => values.reduce((a, b) => a + b, 0);

describe('the timer of a method’s handlers', () => {
  it('measures each call up to a thousand per second', () => {
    const durationsMs = Array.from({ length: 5_000 }, (_, call) => 1 + (call % 7));
    expect(timed(durationsMs).toldMs).to.deep.equal(durationsMs);
  });

  it('reads the clock for few calls of a busy method, and still sees both of two kinds that alternate', () => {
    const durationsMs = Array.from({ length: 200_000 }, (_, call) => (call % 2 === 0 ? 1 : 7) / 1_024);
    const { toldMs, readings } = timed(durationsMs);
    expect(readings).to.be.below(durationsMs.length / 15);
    expect(sum(toldMs)).to.be.closeTo(sum(durationsMs), 1);
  });
});
