import { expect } from 'chai';
import { type Cluster, type FlotillaError, Worker } from '../../../src/index.js';
import { errorOf, probeService, startCluster, until } from './support.js';

describe('workers that share a certificate', () => {
  let cluster: Cluster;
  before(async () => {
    cluster = await startCluster(0);
  });
  after(() => cluster.close());

  it('count as separate workers for directors, clients and gossip', async () => {
    const tls = await cluster.tls('worker', 'thumbs');
    const names = ['a', 'b', 'c'];
    const workers = await Promise.all(
      names.map((name) => cluster.addWorker({ id: 'thumbs-*', tls, services: [probeService(name)] })),
    );
    const ids = workers.map(({ id }) => id);
    expect(new Set(ids).size).to.equal(3);
    for (const id of ids) expect(id).to.match(/^thumbs-[0-9a-f]{8}$/);
    const client = await cluster.client();
    await until(() => client.workers().length === 3);
    const results = await client.callAllWorkers('probe.whoami', {});
    expect(results.map((result) => (result.ok ? result.value : result.error)).sort()).to.deep.equal(names);
    const membership = await workers[0]?.membership();
    await until(() => ids.every((id) => membership?.member(id)?.state === 'alive'));
  });

  it('are rejected when two claim the same id, or one claims an id that the certificate does not cover', async () => {
    const tls = await cluster.tls('worker', 'thumbs');
    const start = (id: string, registerTimeoutMs = 60_000): Promise<Worker> =>
      Worker.start({ id, tls, listen: '127.0.0.1:0', join: cluster.addresses, services: [], registerTimeoutMs });
    const first = await start('thumbs-1');
    expect((await errorOf(start('thumbs-1', 3_000))).reason).to.equal('WORKER_ID_IN_USE');
    await first.close();
    for (const id of ['thumbs1', 'thumb-1', 'other']) {
      const error = await start(id).catch((thrown: FlotillaError) => thrown);
      expect(error, id).to.have.property('code', 'ID_INVALID');
    }
  });
});
