import { expect } from 'chai';
import { implementActor } from '../../../src/actors/index.js';
import { Cluster, implement, inThreads, silentLogger } from '../../../src/index.js';
import { grantToWorkers } from '../../../src/worker/index.js';
import { Album, Gate, Pooled, Store } from './drain-handlers.js';
import { until } from './support.js';

describe('a pooled handler on the last worker', () => {
  for (const protocol of ['quic', 'tcp'] as const) {
    it(`reaches actors, services and its own pool during a drain over ${protocol}`, async () => {
      const [reached, opened] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()];
      const services = [
        inThreads(Pooled, new URL('./drain-handlers.js', import.meta.url), { threads: 1 }),
        implement(Store, { digest: () => 'digest' }),
        implement(Gate, {
          pass() {
            reached.resolve();
            return opened.promise;
          },
        }),
        implementActor(Album, {
          state: () => 0,
          handlers: {
            async add(actor) {
              await actor.save(actor.state + 1);
              return actor.state;
            },
          },
        }),
      ];
      await using cluster = await Cluster.local({
        workers: 0,
        services,
        logger: silentLogger,
        transport: { protocol },
      });
      const client = await cluster.client();
      await grantToWorkers(client.admin, ['call:*']);
      const worker = await cluster.addWorker();
      await Album.at(client, 'trip').add(undefined, { waitForReady: true });
      const reply = client.service(Pooled).publish('trip', { timeoutMs: 120_000 });
      await reached.promise;
      const drained = worker.drain({ timeoutMs: 120_000 });
      await until(() => worker.stats().draining && client.workers()[0]?.state === 'draining');
      opened.resolve();
      expect(await reply).to.deep.equal([2, 'digest', 'leaf']);
      expect(await drained).to.equal(true);
    });
  }
});
