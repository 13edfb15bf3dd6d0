import { expect } from 'chai';
import { WatchPulse } from '../../../../../src/metadata/store/watches/watch-pulse.js';
import { SimulatedClock } from '../../../../../src/testing/index.js';

describe('the pulse of watches', () => {
  it('reaches each of thousands once per interval, over several event-loop iterations', async () => {
    const clock = new SimulatedClock();
    const pulse = new WatchPulse(clock, 500);
    const turns: number[] = [];
    let turn = 0;
    const count = Array.from({ length: 3_000 }, () => 0);
    const ends = count.map((_, at) =>
      pulse.add(() => {
        count[at] = (count[at] ?? 0) + 1;
        turns[turn] = (turns[turn] ?? 0) + 1;
        // It is run when the current timer has done its work.
        queueMicrotask(() => {
          turn += 1;
        });
      }),
    );
    await clock.advance(1_100);
    expect(new Set(count)).to.deep.equal(new Set([2]));
    expect(Math.max(...turns.filter((calls) => calls !== undefined))).to.be.at.most(200);
    for (const end of ends) end();
    await clock.advance(1_000);
    expect(new Set(count)).to.deep.equal(new Set([2]));
  });

  it('ends each round, although a client adds watches as fast as they are called', async () => {
    const clock = new SimulatedClock();
    const pulse = new WatchPulse(clock, 500);
    let [beats, replaced] = [0, 0];
    pulse.add(() => {
      beats += 1;
    });
    const churn = (): void => {
      const end = pulse.add(() => {
        end();
        // Otherwise simulated time would never advance.
        if (++replaced < 10_000) churn();
      });
    };
    churn();
    await clock.advance(1_100);
    expect([beats, replaced]).to.deep.equal([2, 2]);
  });
});
