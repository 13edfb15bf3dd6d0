import { expect } from 'chai';
import { listPartitionedServices } from '../../../src/partitions/index.js';
import { rejects } from '../../support/rejects.js';
import { readProjectFile } from '../../unit/project/project-root.js';
import { PartitionCluster } from './partition-cluster.js';

const PREFIX = 'flotilla/partitions/rooms/';
const list = (sim: PartitionCluster) => sim.run(listPartitionedServices(sim.operator.metadata));

describe('the stored keys of partitions', () => {
  /** The keys of one worker. The number of its lease ends some of them. */
  const captured: Record<string, object> = JSON.parse(readProjectFile('test/compat/formats/partitions-1.json'));

  it('are read in format 1, and a worker takes over when their lease ends', async () => {
    const sim = await PartitionCluster.start('captured', 3);
    const { metadata } = sim.operator;
    const lease = await sim.run(metadata.lease(60_000));
    for (const [key, json] of Object.entries(captured)) {
      const own = key.replace(/(members|states\/\d+)\/\d+$/, `$1/${lease.id}`);
      await sim.run(metadata.put(own, { json }, key.includes('/owners/') ? { lease: lease.id } : {}));
    }
    expect((await list(sim))[0]).to.deep.include({
      count: 3,
      owners: [{ worker: 'w1', partitions: [0, 2] }],
      opening: [2],
      unowned: [1],
      failures: [{ partition: 1, worker: 'w1', error: 'corrupt index' }],
    });
    await sim.run(lease.revoke());
    await sim.add('w2');
    expect(sim.counts()).to.deep.equal({ w2: 3 });
  });

  for (const key of ['count', 'owners/shards/0']) {
    it(`are left alone if ${key} has a later format`, async () => {
      const sim = await PartitionCluster.start('later', 3);
      await sim.run(sim.operator.metadata.put(`${PREFIX}count`, { json: captured[`${PREFIX}count`] }));
      await sim.run(sim.operator.metadata.put(`${PREFIX}${key}`, { json: { format: 2 } }));
      sim.roomWorker('w1');
      await sim.pass(5_000);
      expect(sim.events).to.deep.equal([]);
      await rejects(list(sim), /has format 2, but this version reads format 1/);
    });
  }

  it('keep the count through a backup and a restore, after which the partitions open again', async () => {
    const sim = await PartitionCluster.start('restore');
    const [worker] = await sim.add('w1');
    const backup = await sim.backup(sim.operator);
    sim.crash(worker!);
    sim.crash(sim.nodes[0]!);
    await sim.run((await sim.restored(backup)).begin());
    const since = sim.events.length;
    sim.roomWorker('wrong', { count: 6 });
    await sim.pass(20_000);
    expect((await list(sim))[0]).to.deep.include({ count: 12, owners: [] });
    expect(sim.opensSince(since)).to.deep.equal([]);
    await sim.add('w2');
    expect(sim.counts()).to.deep.equal({ w2: 12 });
  });
});
