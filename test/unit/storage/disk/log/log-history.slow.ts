import { expect } from 'chai';
import * as fc from 'fast-check';
import { type HistoryCounts, LogHistory } from './log-history.js';

describe('storage/disk: a log on recycled segments', () => {
  it('recovers what was durable after any history, or rejects the log when a durable bit has flipped', async () => {
    const counts: HistoryCounts = { lives: 0, reused: 0, refused: 0, flippedTails: 0, flippedLeftovers: 0, torn: 0 };
    const seeds = fc.integer({ min: 0, max: 2 ** 31 });
    await fc.assert(
      fc.property(seeds, async (seed) => new LogHistory(seed, counts).run(6)),
      { numRuns: 40 },
    );
    // The case under test did occur: a dozen times or more on average, though the count varies.
    expect(counts.reused).to.be.above(counts.lives / 20);
    expect(counts.refused).to.be.above(0);
    expect(counts.flippedLeftovers).to.be.above(0);
    expect(counts.torn).to.be.above(0);
  });
});
