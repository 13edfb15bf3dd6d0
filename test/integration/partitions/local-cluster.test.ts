import { expect } from 'chai';
import { createGateway, type GatewayOptions } from '../../../src/http/index.js';
import { Cluster, type ClusterClient, implement, inProcesses, inThreads, silentLogger } from '../../../src/index.js';
import { rejects } from '../../support/rejects.js';
import { Front, Shelves, shelves } from './shelves.js';

const MODULE = new URL('./shelves.js', import.meta.url);

describe('partitions in Cluster.local', () => {
  let cluster: Cluster;
  let client: ClusterClient;

  before(async () => {
    cluster = await Cluster.local({ workers: 2, services: [shelves], logger: silentLogger });
    client = await cluster.client({ timeoutMs: 120_000 });
  });
  after(() => cluster.close());

  it('get their permissions', async () => {
    expect(await Shelves.at(client, { partition: 3 }).number(null)).to.equal(3);
  });

  for (const inPool of [inThreads, inProcesses]) {
    it(`are reachable from a handler of ${inPool.name}`, async () => {
      const worker = await cluster.addWorker({ services: [inPool(Front, MODULE)] });
      const front = client.service(Front);
      const options = { worker: worker.id, waitForReady: true };
      for (const partition of [0, 1, 2, 3]) expect(await front.one(partition, options)).to.equal(partition);
      expect(await front.stream(2, options)).to.deep.equal([2, 2]);
      expect(await front.all(null, options)).to.deep.equal([0, 1, 2, 3]);
      await worker.close();
    });
  }

  it('keep a worker from starting with a pool or plain handlers for them', async () => {
    const plain = implement(Shelves, { number: () => 0, async *twice() {} });
    for (const service of [inThreads(Shelves, MODULE), inProcesses(Shelves, MODULE), plain]) {
      await rejects(
        cluster.addWorker({ services: [service] }),
        /shelves has partitions, so it needs implementPartitioned/,
      );
    }
  });

  describe('and a gateway', () => {
    const gateway = (options: GatewayOptions) => createGateway(client, { ...options, logger: silentLogger });

    it('is not created with their definition', () => {
      expect(() => gateway({ services: [Shelves] })).to.throw(/has shelves, but HTTP calls cannot name a partition/);
    });

    it('cannot reach a partition by the name of its method', async () => {
      const services = ['shelves.*'];
      const headers = { 'content-type': 'application/json' };
      const request = new Request('http://localhost/shelves/number', { method: 'POST', headers, body: '{}' });
      const response = await gateway({ services })(request);
      expect(await response.text()).to.include('shelves.number belongs to a partition');
      expect(response.status).to.equal(400);
    });
  });
});
