import { AsyncLocalStorage } from 'node:async_hooks';
import { expect } from 'chai';
import { batched, Cluster, defineService, implement, type ServerInterceptor, unary } from '../../../src/index.js';

const Model = defineService('model', {
  negate: batched<Float32Array, Float32Array>({ sizeMax: 4, waitMs: 60_000 }),
  key: unary<null, string | undefined>(),
});

for (const protocol of ['quic', 'tcp'] as const) {
  describe(`a batched method over ${protocol}`, () => {
    it('batches small and large typed arrays, outside the async context and the fairness key of any one call', async () => {
      const storage = new AsyncLocalStorage<string>();
      const interceptor: ServerInterceptor = (next) => (input, context) => storage.run('call', next, input, context);
      const seen: unknown[] = [];
      const model = implement(Model, {
        key: (_input, { fairnessKey }) => fairnessKey,
        async negate(vectors, batch) {
          const keys = await Promise.all([...batch.calls, batch].map(({ client }) => client.service(Model).key(null)));
          seen.push({ store: storage.getStore(), keys: keys.sort(), protocol: batch.calls[0]?.protocol });
          return vectors.map((vector) => vector.map((value) => -value));
        },
      });
      await using cluster = await Cluster.local({ workers: 0, services: [model], transport: { protocol } });
      await cluster.addWorker({ interceptors: [interceptor] });
      const { negate } = (await cluster.client()).service(Model);
      const lengths = [0, 1, 384, 50_000];
      const vectors = await Promise.all(
        lengths.map((length) => negate(new Float32Array(length).fill(0.5), { fairnessKey: `k${length}` })),
      );
      expect(vectors).to.deep.equal(lengths.map((length) => new Float32Array(length).fill(-0.5)));
      expect(seen).to.deep.equal([{ store: undefined, keys: ['k0', 'k1', 'k384', 'k50000', undefined], protocol }]);
    });
  });
}
