import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { type Candidate, eligible, type PickContext } from '../../../src/client/index.js';
import { unary } from '../../../src/rpc/index.js';
import { errorOf } from '../../unit/client/fake-cluster.js';
import { atOnce, distinct, LargeCluster, oneByOne, Work } from './large-cluster.js';

const WORKERS = 60;
const transport = { connectionsMax: 16 };
const Counter = defineActor('counter', { add: unary<void, number>() });
const counters = implementActor(Counter, {
  state: () => 0,
  handlers: {
    async add(counter) {
      await counter.save(counter.state + 1);
      return counter.state;
    },
  },
});

describe('a client with more workers than transport.connectionsMax', function () {
  this.timeout(300_000);
  let cluster: LargeCluster;

  before(async () => {
    cluster = await LargeCluster.start(WORKERS, [counters]);
    await cluster.pass(5_000);
  });

  async function withinLimit<T>(...[client, work]: Parameters<typeof cluster.observe<T>>): Promise<T> {
    const { result, connections } = await cluster.observe(client, work);
    expect(connections).to.be.at.most(transport.connectionsMax);
    return result;
  }

  it('calls all workers', async () => {
    const client = await cluster.connect({ transport });
    const results = await withinLimit(client, client.callAllWorkers('work.write', 20));
    expect(results.filter((result) => result.ok && result.value === result.worker)).to.have.length(WORKERS);
  });

  it('visits each worker in turn with roundRobin', async () => {
    const client = await cluster.connect({ transport, strategy: 'roundRobin' });
    const call = () => client.service(Work).write(1);
    const round = await withinLimit(client, oneByOne(WORKERS, call));
    expect(distinct(round)).to.equal(WORKERS);
    expect(await withinLimit(client, atOnce(WORKERS, call))).to.deep.equal(round);
  });

  it('maps keys like a client without a limit, also for queued calls', async () => {
    const [client, free] = [await cluster.connect({ transport }), await cluster.connect()];
    const expected = await cluster.run(oneByOne(200, (key) => free.service(Work).write(1, { hashKey: `${key}` })));
    for (const call of [client.service(Work).write, client.service(Work).pooled]) {
      expect(
        await withinLimit(
          client,
          atOnce(200, (key) => call(5, { hashKey: `${key}` })),
        ),
      ).to.deep.equal(expected);
    }
  });

  it('shows every worker to a custom strategy', async () => {
    let next = 0;
    const pick = <C extends Candidate>(candidates: readonly C[], context: PickContext) =>
      candidates.filter((candidate) => eligible(candidate, context))[next++];
    const client = await cluster.connect({ transport, strategy: { pick } });
    const used = await withinLimit(
      client,
      atOnce(WORKERS, () => client.service(Work).write(1)),
    );
    expect(distinct(used)).to.equal(WORKERS);
  });

  it('reaches the owner of each actor', async () => {
    const client = await cluster.connect({ transport });
    for (const round of [1, 2]) {
      const counts = await withinLimit(
        client,
        atOnce(200, (key) => Counter.at(client, `${key}`).add()),
      );
      expect(new Set(counts)).to.deep.equal(new Set([round]));
    }
    expect(client.stats().workers.filter(({ calls }) => calls > 0).length).to.be.above(2 * transport.connectionsMax);
  });

  it('completes bursts of plain and queued calls', async () => {
    const client = await cluster.connect({ transport });
    const { write, pooled } = client.service(Work);
    expect(
      await withinLimit(
        client,
        atOnce(400, (index) => (index % 2 ? write : pooled)(20)),
      ),
    ).to.have.length(400);
  });

  it('serves calls with a hashKey beside a backlog', async () => {
    const client = await cluster.connect({ transport });
    const { write, pooled } = client.service(Work);
    const backlog = atOnce(60, () => pooled(1_000));
    await cluster.pass(300);
    const keyed = oneByOne(20, (key) => write(1, { hashKey: `${key}`, timeoutMs: 1_500 }));
    expect(await withinLimit(client, keyed)).to.have.length(20);
    await cluster.run(backlog);
  });

  it('calls all workers when their leases have expired', async () => {
    const lapsed = await LargeCluster.start(40);
    const client = await lapsed.connect({ transport });
    for (const worker of lapsed.workers.values()) lapsed.isolate(worker, lapsed.nodes);
    await lapsed.until(() => client.workers().length === 0);
    const results = await lapsed.run(client.callAllWorkers('work.write', 1_000));
    expect(results.filter(({ ok }) => ok)).to.have.length(40);
  });

  it('names the limit when all its connections stay busy, and blames no worker', async () => {
    const client = await cluster.connect({ transport });
    const { write } = client.service(Work);
    const busy = atOnce(14, (index) => write(2_000, { filter: `name=w${index + 1}` }));
    const errors = await cluster.run(atOnce(6, () => errorOf(write(1, { filter: 'name=w50', timeoutMs: 500 }))));
    expect(errors[0]).to.include({ reason: 'DEADLINE', maybeExecuted: false });
    expect(errors[0]?.message).to.include('transport.connectionsMax');
    expect(client.stats().workers.some(({ ejected }) => ejected)).to.equal(false);
    const unfiltered = await cluster.run(oneByOne(20, () => write(1, { timeoutMs: 50 })));
    expect(
      unfiltered.every((id) => Number(id.slice(1)) <= 14),
      'other calls use the connections',
    ).to.equal(true);
    expect(await cluster.run(write(1, { filter: 'name=w50' }))).to.equal('w50');
    await cluster.run(busy);
  });
});
