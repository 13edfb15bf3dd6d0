import { expect } from 'chai';
import { WatchTicker } from '../../../../../src/metadata/store/watches/watch-ticker.js';
import { SimulatedClock } from '../../../../../src/testing/index.js';

describe('the ticker of watches', () => {
  it('reaches each of thousands once per interval, over several event-loop iterations', async () => {
    const clock = new SimulatedClock();
    const ticker = new WatchTicker(clock, 500);
    const iterations: number[] = [];
    let iteration = 0;
    const count = Array.from({ length: 3_000 }, () => 0);
    const ends = count.map((_, at) =>
      ticker.add(() => {
        count[at] = (count[at] ?? 0) + 1;
        iterations[iteration] = (iterations[iteration] ?? 0) + 1;
        // It is run when the current timer has done its work.
        queueMicrotask(() => {
          iteration += 1;
        });
      }),
    );
    await clock.advance(1_100);
    expect(new Set(count)).to.deep.equal(new Set([2]));
    expect(Math.max(...iterations.filter((calls) => calls !== undefined))).to.be.at.most(200);
    for (const end of ends) end();
    await clock.advance(1_000);
    expect(new Set(count)).to.deep.equal(new Set([2]));
  });

  it('ends each round, although a client adds watches as fast as they are called', async () => {
    const clock = new SimulatedClock();
    const ticker = new WatchTicker(clock, 500);
    let [beats, replaced] = [0, 0];
    ticker.add(() => {
      beats += 1;
    });
    const churn = (): void => {
      const end = ticker.add(() => {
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
