import { expect } from 'chai';
import type { Options } from '../../../src/config/index.js';
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import { ids, SimulatedCluster } from './simulated-cluster.js';

const Probe = defineService('probe', { echo: unary<number, number>({ idempotent: true }) });
const ONE = { concurrentCallsMax: 1 };

describe('limits on user calls', () => {
  it('lock nobody out: with one call per class, three directors bootstrap, workers register and fifty clients connect', async () => {
    const options: Options = { rpc: ONE, network: { control: ONE, data: ONE, bulk: ONE } };
    const cluster = new SimulatedCluster('one call', options);
    const directors = await cluster.directors(3);
    const workers = [1, 2, 3, 4].map((n) =>
      cluster.worker(`w${n}`, [implement(Probe, { echo: (input) => input })], undefined, (n % 3) + 1),
    );
    await cluster.until(() => workers.every((worker) => worker.registered));
    const clients = Array.from({ length: 50 }, (_, n) => cluster.client(`c${n}`));
    await cluster.run(Promise.all(clients.map((client) => client.begin(10_000))));
    await cluster.until(() => clients.every((client) => ids(client.workers()).length === 4));
    const [first] = clients;
    expect(await cluster.run(first?.service(Probe).echo(7) ?? Promise.reject())).to.equal(7);
    // Long enough for the leases of the workers to expire if they were not renewed.
    await cluster.clock.advance(7_000);
    for (const director of directors) expect(ids(director.workers())).to.deep.equal(['w1', 'w2', 'w3', 'w4']);
  });
});
