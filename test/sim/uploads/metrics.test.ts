import { expect } from 'chai';
import { collect } from '../../integration/rpc/world.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { chunks, photoCluster, stalled } from './photo-cluster.js';

describe('the metrics of a client', () => {
  it('count each stream once by its outcome, apart from unary calls', async () => {
    const { cluster, client, photos } = await photoCluster(2, { idempotent: true, bufferBytesMax: 4 });
    await cluster.run(photos.store({ request: 'a', messages: chunks(1) }));
    await cluster.run(errorOf(photos.store({ request: 'regret', messages: chunks(1) })));
    await cluster.run(errorOf(photos.store({ request: 'a', messages: chunks(5) })));
    await cluster.run(collect(photos.echo(chunks(2))));
    await cluster.run(collect(photos.echo(stalled()), 1));
    await cluster.run(errorOf(collect(photos.echo(stalled(), { timeoutMs: 100 }))));
    const counts = (metric: string): string[] => {
      const { samples } = client.metrics().find(({ name }) => name === metric)!;
      return samples
        .filter(({ part }) => part === 'count')
        .map(({ labels, value }) => `${labels?.method} ${labels?.code} ${value}`);
    };
    expect(counts('client_call_duration_seconds')).to.deep.equal([]);
    expect(counts('client_stream_duration_seconds')).to.have.members([
      ...['OK', 'UNAVAILABLE', 'OUT_OF_RANGE'].map((code) => `photos.store ${code} 1`),
      ...['OK', 'CANCELLED', 'DEADLINE_EXCEEDED'].map((code) => `photos.echo ${code} 1`),
    ]);
  });
});
