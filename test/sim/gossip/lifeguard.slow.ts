import { expect } from 'chai';
import { SEED, starve } from './scenarios.js';

const OFF = Number.POSITIVE_INFINITY;
const withoutLifeguard = { awarenessMax: 1, nacks: false, suspicionMaxTimeoutMult: 1, stallToleranceMs: OFF };

describe(`10 % of the nodes starved of CPU, in virtual time, seed ${SEED},`, () => {
  const setup = { nodes: 40, seed: SEED };
  const plain = starve({ ...setup, options: withoutLifeguard }, 180_000);

  it('makes them suspect healthy ones in plain SWIM', () => {
    expect(plain.healthySuspected).to.be.above(500);
  });

  it('causes at least 20 times fewer false suspicions with Lifeguard (section V)', () => {
    const found = starve({ ...setup, options: { stallToleranceMs: OFF } }, 180_000);
    expect(found.healthySuspected).to.be.at.most(plain.healthySuspected / 20);
    expect(found.healthyFailed).to.equal(0);
  });

  it('causes even fewer when a late tick shows a node that it was paused', () => {
    const found = starve(setup, 180_000);
    expect(found.healthySuspected).to.be.at.most(plain.healthySuspected / 100);
    expect(found.healthyFailed).to.equal(0);
  });
});
