import { expect } from 'chai';
import { SimulatedCluster } from './simulated-cluster.js';

const SEGMENT_BYTES = 2 ** 20;

describe('a worker that was given a longer lease after a pause', () => {
  for (const outageMs of [20_000, 21_500, 23_000, 24_500]) {
    it(`returns as quickly as any other after an outage of ${outageMs} ms`, async () => {
      const cluster = new SimulatedCluster('registration-backoff', {}, SEGMENT_BYTES);
      const director = await cluster.director();
      const worker = cluster.worker('w1');
      await cluster.until(() => worker.registered);
      cluster.pause(worker);
      await cluster.clock.advance(8_000);
      cluster.resume(worker);
      await cluster.until(() => director.workers().length === 1);
      await cluster.run(director.close());
      await cluster.clock.advance(outageMs);
      expect(worker.registered).to.equal(false);

      await cluster.run((await cluster.restarted(1, 1)).begin());
      await cluster.until(() => worker.registered, 1_500);
    });
  }
});
