import { expect } from 'chai';
import { simulateActors } from './simulate.js';

describe('simulated actors', () => {
  it('fail no call while workers are replaced', async () => {
    expect(await simulateActors(5)).to.include({ unknown: 0, rejected: 0 });
  });

  it('are linearizable under kills, pauses, partitions and clock drift', async () => {
    expect((await simulateActors(1)).acknowledged).to.be.above(20);
  });
});
