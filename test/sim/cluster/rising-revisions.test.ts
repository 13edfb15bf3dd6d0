import { expect } from 'chai';
import type { Director, RpcError } from '../../../src/index.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

describe('revisions in a cluster that replaces another', () => {
  const replacements: Record<string, (cluster: SimulatedCluster, backups: Uint8Array[][]) => Promise<Director>> = {
    'starts empty': (cluster) => cluster.founder(1, 1),
    'is restored from the same backup each time': (cluster, backups) => cluster.restored(backups[0]!),
    'is restored from a backup of its predecessor': (cluster, backups) => cluster.restored(backups.at(-1)!),
    'is restored with a clock that is a day further behind each time': async (cluster, backups) => {
      const director = await cluster.restored(backups.at(-1)!);
      cluster.process(director).jumpWallClock(-backups.length * 86_400_000);
      return director;
    },
  };

  for (const [how, replace] of Object.entries(replacements)) {
    it(`exceed all earlier ones, which count as compacted, if it ${how}`, async () => {
      const cluster = new SimulatedCluster(how);
      const backups: Uint8Array[][] = [];
      let director = await cluster.director();
      for (let round = 0; round < 2; round += 1) {
        const operator = cluster.client('operator');
        backups.push(await cluster.backup(operator));
        await cluster.run(operator.close());
        await cluster.run(Promise.all(Array.from({ length: 100 }, () => director.metadata.put('key', 'lost'))));
        const { revision } = metadataOf(director).machine;
        cluster.kill(director);

        director = await replace(cluster, backups);
        await cluster.run(director.begin());
        expect((await cluster.run(director.metadata.lock(`ledger${round}`))).fencingToken).to.be.above(revision);
        const watch = director.metadata.watch('key', { fromRevision: revision + 1 });
        expect(await cluster.run(watch.ready().catch((error: RpcError) => error.reason))).to.equal('KV_COMPACTED');
      }
    });
  }

  it('are the same on founders whose clocks differ, also if one restarts during the bootstrap', async () => {
    const cluster = new SimulatedCluster('founders');
    const [d1, early, d3] = [await cluster.founder(1, 3), await cluster.founder(2, 3), await cluster.founder(3, 3)];
    cluster.process(d3).jumpWallClock(300 * 365 * 86_400_000);
    const begun = d1.begin();
    early.begin().catch(() => undefined);
    await cluster.clock.advance(5_000);
    cluster.kill(early);
    const d2 = await cluster.restarted(2, 3);
    await cluster.run(Promise.all([begun, d2.begin(), d3.begin()]));

    const { revision } = await cluster.run(d1.metadata.put('key', 'value'));
    expect(revision).to.be.within(1e13, 1e14);
    for (const director of [d2, d3]) {
      expect(director.clusterId).to.equal(d1.clusterId);
      expect((await cluster.run(director.metadata.get('key')))?.modRevision).to.equal(revision);
    }
  });
});
