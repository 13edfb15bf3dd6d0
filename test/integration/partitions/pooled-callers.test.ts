import { expect } from 'chai';
import { implementActor } from '../../../src/actors/index.js';
import { Cluster, inProcesses, inThreads, type ServerInterceptor, silentLogger } from '../../../src/index.js';
import { Caller, Counter } from '../actors/thread-caller.js';
import { Front, shelves } from './shelves.js';

const CALLS = 40;

for (const inPool of [inThreads, inProcesses]) {
  describe(`a handler of ${inPool.name}`, () => {
    const counters = implementActor(Counter, { state: () => 0, leaseMs: '30s', handlers: { add: () => 1 } });
    let cluster: Cluster;
    let attempts = 0;
    const countAttempts: ServerInterceptor = (next) => (input, context) => {
      attempts += 1;
      return next(input, context);
    };

    before(async () => {
      cluster = await Cluster.local({ workers: 1, services: [shelves, counters], logger: silentLogger });
      const [first] = cluster.workers;
      for (let added = 0; added < 2; added += 1) await cluster.addWorker({ interceptors: [countAttempts] });
      await first?.drain();
      const front = inPool(Front, new URL('./shelves.js', import.meta.url));
      const caller = inPool(Caller, new URL('../actors/thread-caller.js', import.meta.url));
      await cluster.addWorker({ services: [front, caller] });
    });
    after(() => cluster.close());

    /** Repeats the calls until none is redirected, because the first ones find the owners, and shards may still move. */
    async function expectNoRedirects(call: (index: number) => Promise<unknown>): Promise<void> {
      for (let round = 0; round < 20 && attempts !== CALLS; round += 1) {
        attempts = 0;
        for (let index = 0; index < CALLS; index += 1) await call(index);
      }
      expect(attempts).to.equal(CALLS);
      attempts = 0;
    }

    it('remembers the owners of partitions', async () => {
      const front = (await cluster.client({ timeoutMs: 120_000 })).service(Front);
      await expectNoRedirects((index) => front.one(index % 4, { waitForReady: true }));
    });

    it('remembers the owners of actors', async () => {
      const caller = (await cluster.client({ timeoutMs: 120_000 })).service(Caller);
      await expectNoRedirects((index) => caller.add(`key ${index}`, { waitForReady: true }));
    });
  });
}
