/** The figures for canaries in `book/src/guide/changing-services.md`. */
import { expect } from 'chai';
import { LeastConnections, RandomChoice, RoundRobin } from '../../../../src/client/balancing/strategy.js';
import type { Strategy } from '../../../../src/client/index.js';
import { candidate, pickContext, seededRandom } from '../workers/candidate.js';

describe('a canary of weight 0.25 alongside one other worker', () => {
  /** @param outstanding the in-flight calls of the other worker */
  function share(strategy: Strategy, outstanding = 0): number {
    const canary = candidate('canary', { weight: 0.25 });
    const workers = [candidate('old', { outstanding }), canary];
    const context = pickContext(seededRandom(1));
    const picks = Array.from({ length: 2_000 }, () => strategy.pick(workers, context));
    return picks.filter((pick) => pick === canary).length / picks.length;
  }

  it('gets 20 % of the calls with roundRobin and random', () => {
    expect(share(new RoundRobin())).to.be.closeTo(0.2, 0.001);
    expect(share(new RandomChoice())).to.be.closeTo(0.2, 0.03);
  });

  it('gets no calls with leastConnections until the other worker has 3 in flight', () => {
    expect(share(new LeastConnections(), 2)).to.equal(0);
    expect(share(new LeastConnections(), 3)).to.be.above(0);
  });
});
