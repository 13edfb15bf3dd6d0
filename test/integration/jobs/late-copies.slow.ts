import { expect } from 'chai';
import { createGateway } from '../../../src/http/gateway.js';
import { Cluster, silentLogger } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { inProcesses, inThreads } from '../../../src/worker/index.js';
import { holdingFirstCopies } from '../../sim/jobs/held-copies.js';
import { Depot, Shop, shop } from './submitting-handlers.js';

const HANDLERS = new URL('./submitting-handlers.js', import.meta.url);
const OUTDATED = 'the request is outdated';

describe('the leader rejects a late copy of a job request', () => {
  for (const [where, service, protocol] of [
    ['the main thread', shop, 'quic'],
    ['a pool of threads', inThreads(Shop, HANDLERS, { threads: 1 }), 'quic'],
    ['a pool of processes', inProcesses(Shop, HANDLERS, { processes: 1 }), 'tcp'],
  ] as const) {
    it(`from a handler in ${where} over ${protocol}`, async () => {
      await using cluster = await Cluster.local({
        services: [service],
        workers: 1,
        logger: silentLogger,
        transport: { protocol },
      });
      const client = await cluster.client();
      await client.admin.setAccess('worker:*', ['call:*', 'write:order']);
      const deliver = await holdingFirstCopies(() => client.service(Shop).order('17'));
      const { ship } = jobs(client).service(Depot);
      await ship.get('17').remove();
      await client.metadata.put('order', 'refunded');
      expect(await deliver(cluster.directors[0]!)).to.deep.equal([OUTDATED, OUTDATED]);
      expect([await ship.list(), (await client.metadata.get('order'))?.text()]).to.deep.equal([[], 'refunded']);
    });
  }

  it('from a gateway', async () => {
    await using cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
    const client = await cluster.client();
    const gateway = createGateway(client, { services: [Depot], jobs: ['depot.ship'], logger: silentLogger });
    const headers = { prefer: 'respond-async', 'content-type': 'application/json' };
    const request = new Request('http://localhost/depot/ship', { method: 'POST', headers, body: '{}' });
    const deliver = await holdingFirstCopies(() => gateway(request));
    const { ship } = jobs(client).service(Depot);
    const [stored] = await ship.list();
    await ship.get(stored!.id).remove();
    expect(await deliver(cluster.directors[0]!)).to.deep.equal([OUTDATED]);
    expect(await ship.list()).to.deep.equal([]);
  });
});
