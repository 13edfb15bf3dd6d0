import { expect } from 'chai';
import { MetadataCluster, type TestDirector } from '../../../support/metadata-cluster.js';

/** Each returns whether it has seen the key. */
const READS: Record<string, (director: TestDirector) => Promise<boolean>> = {
  "a user's read": async ({ metadata }) => (await metadata.get('key')) !== undefined,
  'a transaction that only reads': async ({ metadata }) =>
    (await metadata.txn({ if: [{ key: 'key', version: 1 }], do: [{ get: 'key' }] })).succeeded,
};

describe('a new leader that has not applied an acknowledged write yet', () => {
  let cluster: MetadataCluster;
  beforeEach(() => {
    cluster = new MetadataCluster();
  });
  afterEach(() => cluster.close());

  for (const [name, read] of Object.entries(READS)) {
    it(`holds ${name} at a linearizable barrier until it has`, async () => {
      const next = cluster.director(1);
      // A transaction needs a session, which the first write opens.
      await cluster.run(next.metadata.delete('key'));
      next.group.isLagging = true;
      await cluster.run(cluster.leader.metadata.put('key', 'value'));
      cluster.elect(1);
      const barriers = new Set<string>();
      const readBarrier = next.group.readBarrier.bind(next.group);
      next.group.readBarrier = (consistency, options) => {
        barriers.add(consistency);
        return readBarrier(consistency, options);
      };
      const reading = read(next);
      await cluster.clock.advance(100);
      next.group.isLagging = false;
      expect(await cluster.run(reading)).to.equal(true);
      // The fake group treats `lease` like `linearizable`, but a real one then relies on clocks.
      expect([...barriers]).to.deep.equal(['linearizable']);
    });
  }
});
