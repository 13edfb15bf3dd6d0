import { expect } from 'chai';
import { Cluster, inProcesses, inThreads, silentLogger } from '../../../src/index.js';
import { PATIENT_TIMEOUTS } from '../../process/cli/timeouts.js';
import { StoreUser, storeUser } from './store-handlers.js';
import { fillRange, IN_ORDER, RANGE_KEYS } from './store-rules.js';

const MODULE = new URL('./store-handlers.js', import.meta.url);

for (const [where, implementation] of [
  ['the main thread', () => storeUser],
  ['a pool of threads', () => inThreads(StoreUser, MODULE)],
  ['a pool of processes', () => inProcesses(StoreUser, MODULE)],
] as const) {
  describe(`context.client.metadata in ${where}`, () => {
    let cluster: Cluster;
    before(async () => {
      cluster = await Cluster.local({
        workers: 1,
        services: [implementation()],
        logger: silentLogger,
        ...PATIENT_TIMEOUTS,
      });
      await (await cluster.client()).admin.setAccess('worker:*', ['serve:*', 'read:*', 'write:*']);
    });
    after(() => cluster.close());

    it('applies the writes to a key in the order of their calls at any size', async () => {
      const client = await cluster.client({ timeoutMs: 120_000 });
      expect(await client.service(StoreUser).writeInOrder('order/')).to.deep.equal(IN_ORDER);
    });

    it('returns all of a range that exceeds one reply', async () => {
      const client = await cluster.client({ timeoutMs: 120_000 });
      await fillRange(client.metadata, 'whole/');
      expect(await client.service(StoreUser).countRange('whole/')).to.deep.equal([RANGE_KEYS, RANGE_KEYS]);
    });
  });
}
