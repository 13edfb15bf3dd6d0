import { expect } from 'chai';
import { Prng } from '../../../src/base/index.js';
import type { Director } from '../../../src/director/director.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

describe('directors that run 10 % of the time, with irregular pauses of up to 1.6 s', () => {
  for (const who of ['all', 'the followers'] as const) {
    it(`settle on a leader: ${who}`, async () => {
      const cluster = new SimulatedCluster(`irregular ${who}`);
      const directors = await cluster.directors(3);
      const groups = directors.map((director) => metadataOf(director).group);
      const newestTerm = () => Math.max(...groups.map(({ leadership }) => leadership.term));
      for (const director of directors) {
        if (who === 'all' || !metadataOf(director).group.leadership.isLeading) starve(cluster, director);
      }
      await cluster.clock.advance(15_000);
      const settled = newestTerm();
      await cluster.clock.advance(45_000);
      expect(newestTerm()).to.equal(settled);
    });
  }
});

describe('directors that were paused together', () => {
  it('keep their leader, although it resumes 20 ms after the followers', async () => {
    const cluster = new SimulatedCluster('paused together');
    const directors = await cluster.directors(3);
    const terms = () => directors.map((director) => metadataOf(director).group.leadership.term);
    await cluster.clock.advance(1_000);
    const before = terms();
    for (const director of directors) {
      const process = cluster.process(director);
      process.pause();
      cluster.clock.setTimer(metadataOf(director).group.leadership.isLeading ? 2_020 : 2_000, () => process.resume());
    }
    await cluster.clock.advance(5_000);
    expect(terms()).to.deep.equal(before);
  });
});

function starve(cluster: SimulatedCluster, director: Director): void {
  const { clock } = cluster;
  const process = cluster.process(director);
  const random = new Prng(director.id);
  const cycle = (): void => {
    const periodMs = 200 + random.float() * 1_600;
    process.pause();
    clock.setTimer(0.9 * periodMs, () => process.resume());
    clock.setTimer(periodMs, cycle);
  };
  cycle();
}
