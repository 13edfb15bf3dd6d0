import { expect } from 'chai';
import { createGateway } from '../../../src/http/index.js';
import type { Registration } from '../../../src/registry/index.js';
import { Probe, startCluster, until } from './support.js';

describe('a worker that runs but no longer renews its lease', () => {
  for (const protocol of ['quic', 'tcp'] as const) {
    it(`answers an old client, a new client and a gateway over ${protocol}`, async () => {
      await using cluster = await startCluster(1, { transport: { protocol }, lease: { ttlMs: 1_000 } });
      const client = await cluster.client();
      await until(() => client.workers().length === 1);
      (cluster.workers[0] as unknown as { readonly registration: Registration }).registration.abandon();
      await until(() => client.workers().length === 0);
      expect(await client.service(Probe).once({ ms: 0 })).to.equal('w1');
      const late = await cluster.client();
      expect(late).not.to.equal(client);
      expect(late.workers()).to.deep.equal([]);
      expect(await late.service(Probe).once({ ms: 0 })).to.equal('w1');
      const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{"ms":0}' };
      const gateway = createGateway(late, { services: ['probe.*'] });
      expect(await (await gateway(new Request('http://localhost/probe/once', request))).json()).to.equal('w1');
    });
  }
});
