import { expect } from 'chai';
import { WatchRounds } from '../../../../src/registry/server/watch-rounds.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

function idleWatches(count: number) {
  const clock = new SimulatedClock();
  const rounds = new WatchRounds(clock);
  const wokenAtMs: number[] = [];
  const startMs = clock.nowMs();
  for (let index = 0; index < count; index += 1) {
    rounds.add(function wake() {
      wokenAtMs.push(clock.nowMs() - startMs);
      rounds.add(wake);
    });
  }
  return { clock, rounds, wokenAtMs };
}

describe('the rounds of watches', () => {
  it('send a lone change immediately, and the changes that follow it closely together', async () => {
    const { clock, rounds, wokenAtMs } = idleWatches(20);
    for (let change = 0; change < 10; change += 1) rounds.notify();
    await clock.advance(100);
    rounds.notify();
    expect(wokenAtMs).to.deep.equal([0, 5, 100].flatMap((ms) => Array(20).fill(ms)));
  });

  it('yield to the event loop, and limit their pause', async () => {
    const { clock, rounds, wokenAtMs } = idleWatches(2_000);
    rounds.notify();
    rounds.notify();
    expect(wokenAtMs).to.have.lengthOf(32);
    await clock.advance(400);
    expect(wokenAtMs).to.have.lengthOf(4_000);
  });
});
