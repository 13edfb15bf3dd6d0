import { randomBytes } from 'node:crypto';
import { expect } from 'chai';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

const SEGMENT_BYTES = 2 ** 20;

describe('the only director of a cluster, during a long drain', () => {
  it('keeps the leases whose renewals it rejects, and expires them after its restart if their holders are gone', async () => {
    const cluster = new SimulatedCluster('draining-leader', {}, SEGMENT_BYTES);
    const director = await cluster.director();
    const [staying, dying] = [cluster.worker('w1'), cluster.worker('w2')];
    await cluster.until(() => director.workers().length === 2);
    const { admin, metadata } = cluster.client('operator');
    const lease = await cluster.run(metadata.lease(5_000));
    await cluster.run(metadata.put('held', 'value', { lease }));

    // The drain waits for this download, which nobody continues.
    for (let at = 0; at < 30; at += 1) await cluster.run(metadata.put(`large/${at}`, randomBytes(500_000)));
    await cluster.run(admin.backup()[Symbol.asyncIterator]().next());
    const drained = director.drain({ timeoutMs: 30_000 });
    await cluster.clock.advance(1_000);
    cluster.kill(dying);
    await cluster.clock.advance(25_000);
    expect(director.notReady()).to.equal('draining');
    expect(metadataOf(director).group.leadership.isLeading).to.equal(true);
    expect(director.workers().map(({ id }) => id)).to.have.members([staying.id, dying.id]);
    expect((await cluster.run(director.metadata.get('held')))?.key).to.equal('held');
    expect(await cluster.run(drained)).to.equal(false);

    const restarted = await cluster.restarted(1, 1);
    await cluster.run(restarted.begin());
    await cluster.clock.advance(20_000);
    expect(restarted.workers().map(({ id }) => id)).to.deep.equal([staying.id]);
    expect(await cluster.run(restarted.metadata.get('held'))).to.equal(undefined);
  });
});
