import { expect } from 'chai';
import type { Director } from '../../../src/director/director.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

describe('a director that was partitioned, in virtual time', () => {
  it('rejoins within about a second, regardless of the connection attempts made meanwhile', async () => {
    for (let seed = 0; seed < 12; seed += 1) {
      const cluster = new SimulatedCluster(`cut off ${seed}`);
      const directors = await cluster.directors(3);
      await cluster.clock.advance(3_000);
      const lost = directors[seed % 3] as Director;
      const others = directors.filter((director) => director !== lost);
      for (const other of others) cluster.network.cut(lost.address, other.address);
      await cluster.clock.advance(3_000 + 1_777 * seed);
      for (const other of others) cluster.network.heal(lost.address, other.address);
      const healedMs = cluster.clock.nowMs();
      await cluster.until(() => {
        const { leader } = metadataOf(lost).group.leadership;
        return leader !== undefined && others.some((other) => metadataOf(other).group.leadership.leader === leader);
      });
      expect(cluster.clock.nowMs() - healedMs, `seed ${seed}`).to.be.at.most(1_300);
    }
  });
});
