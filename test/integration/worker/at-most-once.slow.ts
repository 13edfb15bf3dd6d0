import { createGateway } from '../../../src/http/index.js';
import { Cluster, type ClusterClient, type Implementation, RpcError, silentLogger } from '../../../src/index.js';
import { grantToWorkers, inProcesses, inThreads, requiredPermissions } from '../../../src/worker/index.js';
import { type Order, Shop } from '../../support/nested-failures.js';
import { NESTED_PERMISSIONS, NestedOutcomes, SHOP_CALLS } from '../../support/nested-outcomes.js';

const HANDLERS = new URL('../../support/nested-failures.js', import.meta.url);
const POOLS: Record<string, () => Implementation> = {
  threads: () => inThreads(Shop, HANDLERS, { threads: 1 }),
  processes: () => inProcesses(Shop, HANDLERS, { processes: 1 }),
};

for (const [name, pool] of Object.entries(POOLS)) {
  describe(`a method in ${name} that is not idempotent`, () => {
    const outcomes = new NestedOutcomes();
    let cluster: Cluster;
    let client: ClusterClient;

    before(async () => {
      const services = [...outcomes.services, pool()];
      cluster = await Cluster.local({ workers: 0, services: [], operators: ['client1'], logger: silentLogger });
      const { admin } = await cluster.client();
      await admin.setAccess('worker:*', NESTED_PERMISSIONS);
      await grantToWorkers(admin, requiredPermissions(services));
      await cluster.addWorker({ services });
      client = await cluster.client();
    });
    after(() => cluster.close());

    it('runs once whichever of its operations fails', () => outcomes.expectOneRun(client.service(Shop).unary));

    for (const [kind, call] of Object.entries(SHOP_CALLS)) {
      it(`runs once if the error of an operation passes through ${kind}`, () =>
        outcomes.expectOneRun((order) => call(client, order), ['a rejected call', 'an invalid option']));

      // An input that was read cannot be sent again.
      const runs = /client stream|bidirectional/.test(kind) ? 1 : 3;
      it(`can be rejected by ${kind}`, () => outcomes.expectRejections((order) => call(client, order), runs));
    }

    it('runs once for a request to the gateway', async () => {
      const gateway = createGateway(client, { services: [Shop], logger: silentLogger });
      const post = async (order: Order): Promise<never> => {
        const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(order) };
        const response = await gateway(new Request('http://localhost/shop/unary', init));
        const { code, flotilla } = (await response.json()) as { code: string; flotilla: object };
        throw new RpcError(code.toUpperCase() as RpcError['code'], 'failed', flotilla);
      };
      await outcomes.expectOneRun(post, ['a rejected call', 'an actor that cannot load', 'a rejected input']);
    });
  });
}
