import { expect } from 'chai';
import { LIMITS, type NodeId, Prng, RpcError } from '../../../../src/base/index.js';
import { encodeRequest, RequestGuard } from '../../../../src/metadata/index.js';
import { MetadataCluster } from '../../../support/metadata-cluster.js';
import { KvHarness, levelTxn, put } from '../machine/kv-harness.js';

describe('metadata: large requests at feature level 5', () => {
  it('do not pass the guard unchecked because they have too many operations to be decoded', () => {
    const guard = new RequestGuard({
      machine: new KvHarness().atLevel(5).machine,
      owners: { find: () => 0 },
      random: new Prng(1),
    });
    const user = { role: 'client', id: 'c1' as NodeId, may: () => true, demand: () => undefined } as const;
    for (const length of [LIMITS.kvTxnOpsMax + 1, LIMITS.kvTxnStepsMax + 1]) {
      const thenOps = Array.from({ length }, (_, at) => put(`k${at}`, ''));
      const command = { type: 'txn', compare: [], thenOps, elseOps: [] } as const;
      const request = encodeRequest({ command, origin: 'user', session: undefined });
      expect(() => guard.admit(request, user))
        .to.throw(RpcError)
        .with.property('reason', 'KV_TOO_LARGE');
    }
  });

  it('reach the watch of a client whole: the largest values with their previous ones, and a deletion of 12,000 keys', async () => {
    const cluster = new MetadataCluster();
    const { store } = cluster.leader;
    const { metadata } = cluster.connect();
    await cluster.run(store.execute(levelTxn(5)));
    const thenOps = Array.from({ length: 12_000 }, (_, at) => put(`k/${at}`, ''));
    const { revision } = await cluster.run(store.execute({ type: 'txn', compare: [], thenOps, elseOps: [] }));
    const largest = Buffer.alloc(LIMITS.kvLargeValueBytesMax);
    await cluster.run(metadata.put('k/large', largest));
    await cluster.run(metadata.put('k/0', Buffer.alloc(900_000)));
    await cluster.run(metadata.put('k/large', largest));
    await cluster.run(metadata.delete({ prefix: 'k/' }));
    const read = async (): Promise<number[]> => {
      const counts = new Map<number, number>();
      const watch = metadata.watch({ prefix: 'k/' }, { fromRevision: revision + 1, withPrevious: true });
      for await (const { events } of watch.batches()) {
        for (const event of events) counts.set(event.revision, (counts.get(event.revision) ?? 0) + 1);
        if (counts.size === 4) break;
      }
      return [...counts.values()];
    };
    expect(await cluster.run(read())).to.deep.equal([1, 1, 1, 12_001]);
    await cluster.close();
  });
});
