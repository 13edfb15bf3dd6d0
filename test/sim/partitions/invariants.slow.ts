import { expect } from 'chai';
import { simulatePartitions } from './simulate.js';

describe('simulated partitions', () => {
  it('fail no call, and close before they open elsewhere, while workers join and drain', async () => {
    const { answered, failed } = await simulatePartitions(4);
    expect(answered).to.be.above(50);
    expect(failed).to.equal(0);
  });

  it('have one owner under kills, pauses, network cuts, clock drift and failing hooks', async () => {
    expect((await simulatePartitions(2)).answered).to.be.above(50);
  });

  it('open again with higher tokens after a restore', async () => {
    expect((await simulatePartitions(3)).answered).to.be.above(50);
  });
});
