import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import { Cluster, defineService, implement, serverStream, unary } from '../../../src/index.js';

const WORKERS = 24;
const Echo = defineService('echo', { one: unary<number, number>(), many: serverStream<number, number>() });
const echo = implement(Echo, {
  one: (value) => value,
  async *many(value) {
    yield value;
  },
});

describe('a client with more workers than transport.connectionsMax, on sockets', function () {
  this.timeout(300_000);

  for (const protocol of ['quic', 'tcp'] as const) {
    it(`reaches every worker without a retry over ${protocol}`, async () => {
      const options = { transport: { protocol }, lease: { ttlMs: 60_000 } };
      await using cluster = await Cluster.local({
        ...options,
        workers: WORKERS,
        services: [echo],
        logger: silentLogger,
      });
      const client = await cluster.client({ strategy: 'roundRobin', transport: { protocol, connectionsMax: 8 } });
      const results = await client.callAllWorkers('echo.one', 1);
      expect(results.map((result) => (result.ok ? result.value : result.error.message))).to.deep.equal(
        Array(WORKERS).fill(1),
      );
      for (let call = 0; call < WORKERS; call += 1) {
        for await (const reply of client.service(Echo).many(call)) expect(reply).to.equal(call);
      }
      const { retries, workers } = client.stats();
      expect(retries).to.equal(0);
      expect(workers.map(({ calls }) => calls)).to.deep.equal(Array(WORKERS).fill(2));
      expect(workers.some(({ resumed }) => resumed)).to.equal(true);
    });
  }
});
