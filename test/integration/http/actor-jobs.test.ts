import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { createGateway, type GatewayOptions } from '../../../src/http/index.js';
import { Cluster, type ClusterClient, defineService, silentLogger, unary } from '../../../src/index.js';
import { jobOf, jobs } from '../../../src/jobs/index.js';

describe('the jobs of an actor', () => {
  let cluster: Cluster;
  let client: ClusterClient;

  before(async () => {
    cluster = await Cluster.local({ workers: 0, services: [], logger: silentLogger });
    client = await cluster.client();
  });
  after(() => cluster.close());

  /** An actor type that returns the numbers that it has added so far. The first attempt to add 0 fails. */
  function listType(name: string) {
    const type = defineActor(name, { add: unary<number, number[]>({ idempotent: true }) });
    const implementation = implementActor(type, {
      state: (): number[] => [],
      handlers: {
        async add(list, n, context) {
          if (n === 0 && jobOf(context)?.attempt === 1) throw new Error('as planned');
          await list.save([...list.state, n]);
          return list.state;
        },
      },
    });
    return { type, startWorker: () => cluster.addWorker({ services: [implementation] }) };
  }

  /** Submits a job as the user `ada`, and returns its handle. */
  async function post(services: GatewayOptions['services'], service: string, input: number) {
    const options = { services, jobs: [`${service}.add`], authenticate: () => 'ada', logger: silentLogger };
    const headers = { 'content-type': 'application/json', prefer: 'respond-async' };
    const init = { method: 'POST', headers, body: JSON.stringify({ key: 'k', input }) };
    const response = await createGateway(client, options)(new Request(`http://localhost/${service}/add`, init));
    const { id } = (await response.json()) as { id: string };
    return jobs(client).method(`${service}.add`).get(id);
  }

  it('keep their order across a retry through a gateway with the definition, before any worker has run', async () => {
    const { type, startWorker } = listType('defined');
    await post([type], 'defined', 0);
    const last = await post([type], 'defined', 1);
    await startWorker();
    expect(await last.result()).to.deep.equal([0, 1]);
  });

  it('keep their order by name without a worker, if the method has stored jobs of an actor', async () => {
    const { type, startWorker } = listType('stored');
    await jobs(client).service(type).add({ key: 'k', input: 0 }, { backoffMs: 100 });
    await jobs(client).method('stored.add')({ key: 'k', input: 1 });
    const last = await post(['stored.*'], 'stored', 2);
    await startWorker();
    expect(await last.result()).to.deep.equal([0, 1, 2]);
  });

  it('keep their order by name once a worker has registered', async () => {
    await listType('served').startWorker();
    await jobs(client).method('served.add')({ key: 'k', input: 0 });
    const last = await post(['served.*'], 'served', 1);
    expect(await last.result()).to.deep.equal([0, 1]);
  });

  it('keep a fairnessKey that is given by name', async () => {
    await jobs(client).service(listType('keyed').type).add({ key: 'k', input: 0 });
    const job = await jobs(client).method('keyed.add')({ key: 'k', input: 1 }, { fairnessKey: 'acme' });
    expect(await job.status()).to.include({ fairnessKey: 'acme' });
  });

  it('are not confused with the jobs of a service whose input has a key', async () => {
    for (const exposed of [defineService('plain', { add: unary() }), 'plain.*']) {
      expect(await (await post([exposed], 'plain', 0)).status()).to.include({ fairnessKey: 'ada' });
    }
  });
});
