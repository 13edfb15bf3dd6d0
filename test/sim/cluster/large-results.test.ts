import { expect } from 'chai';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

describe('the history with the entries that a delete returns', () => {
  it('is compacted only after a minute, although it exceeds its limit', async () => {
    const cluster = new SimulatedCluster('held history', { raft: { history: { bytesMax: '1MiB' } } });
    const [director] = await cluster.directors(1);
    const { metadata } = cluster.client();
    for (let at = 0; at < 4; at += 1) await cluster.run(metadata.put(`k/${at}`, 'x'.repeat(700_000)));
    const { revision } = await cluster.run(metadata.delete({ prefix: 'k/' }, { returnPrevious: true }));
    const { machine } = metadataOf(director!);
    await cluster.clock.advance(55_000);
    expect(machine.compactRevision).to.equal(revision - 1);
    await cluster.clock.advance(10_000);
    expect(machine.compactRevision).to.be.at.least(revision);
  });
});
