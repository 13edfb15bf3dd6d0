import { expect } from 'chai';
import type { Metadata } from '../../../src/metadata/index.js';
import { metadataOf, SimulatedCluster } from './simulated-cluster.js';

/** Three fit into a reply. */
const VALUE = 'x'.repeat(690_000);

async function fill(cluster: SimulatedCluster, metadata: Metadata, prefixes: readonly string[]): Promise<void> {
  for (const prefix of prefixes) for (let at = 0; at < 4; at += 1) await cluster.run(metadata.put(prefix + at, VALUE));
}

describe('the history with the entries that a delete returns', () => {
  it('is compacted only after a minute, although it exceeds its limit', async () => {
    const cluster = new SimulatedCluster('held history', { raft: { history: { bytesMax: '1MiB' } } });
    const [director] = await cluster.directors(1);
    const { metadata } = cluster.client();
    await fill(cluster, metadata, ['k/']);
    const { revision } = await cluster.run(metadata.delete({ prefix: 'k/' }, { returnPrevious: true }));
    const { machine } = metadataOf(director!);
    await cluster.clock.advance(55_000);
    expect(machine.compactRevision).to.equal(revision - 1);
    await cluster.clock.advance(10_000);
    expect(machine.compactRevision).to.be.at.least(revision);
  });

  it('is also kept by the next leader, after an earlier such delete', async () => {
    const cluster = new SimulatedCluster('held history', { raft: { history: { bytesMax: '1MiB' } } });
    const directors = await cluster.directors(3);
    const { metadata } = cluster.client();
    const take = async () => {
      await fill(cluster, metadata, ['k/']);
      return await cluster.run(metadata.txn({ do: [{ delete: { prefix: 'k/' }, returnPrevious: true }] }));
    };
    await take();
    await cluster.clock.advance(65_000);
    const { revision } = await take();
    const leader = directors.find((director) => director.group(0).leadership.isLeading)!;
    cluster.kill(leader);
    await cluster.clock.advance(30_000);
    const { machine } = metadataOf(directors.find((director) => director !== leader)!);
    expect(machine.compactRevision).to.equal(revision - 1);
  });
});

describe('a transaction whose results exceed one message', () => {
  const get = (prefix: string) => ({ get: { prefix } });
  const take = (prefix: string) => ({ delete: { prefix }, returnPrevious: true });
  const replace = { put: 'c/0', value: '', returnPrevious: true };

  for (const [name, operations, counts] of [
    ['the entries of its deletes', [get('a/'), take('b/'), take('c/')], [4, 4, 4]],
    ['its reads and the entry that it replaces', [get('a/'), get('b/'), replace], [4, 4, 1]],
  ] as const) {
    it(`returns ${name}`, async () => {
      const cluster = new SimulatedCluster('large transaction');
      await cluster.directors(1);
      const { metadata } = cluster.client();
      await fill(cluster, metadata, ['a/', 'b/', 'c/']);
      const { results } = await cluster.run(metadata.txn({ do: operations }));
      const entries = results.flatMap((result) => [result.type === 'get' ? result.items : [result.previous!].flat()]);
      expect(entries.map(({ length }) => length)).to.deep.equal(counts);
      expect(entries.flat().every((entry) => entry.text() === VALUE)).to.equal(true);
    });
  }
});
