import { expect } from 'chai';
import { simulateNewHistory } from './new-history.js';
import { simulateActors } from './simulate.js';

describe('simulated actors', () => {
  it('fail no call while workers are replaced', async () => {
    expect(await simulateActors(5)).to.include({ unknown: 0, rejected: 0 });
  });

  it('are linearizable under kills, pauses, partitions and clock drift', async () => {
    expect((await simulateActors(1)).acknowledged).to.be.above(20);
  });

  it('continue from the state of a restored backup', () => simulateNewHistory(1));

  it('start again in an empty store with lower revisions', () => simulateNewHistory(3));
});
