import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { pause, type RpcError } from '../../../src/base/index.js';
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import { CAPACITY, type Kind, LoadedCluster } from './loaded-cluster.js';

describe('the option rpc.loadShedding', () => {
  async function reasonsInOverload(kind: Kind, loadShedding: boolean) {
    const slowLink = kind === 'largeRequest' ? { latencyMs: 25, windowBytes: 100_000 } : {};
    const loaded = await LoadedCluster.start('exempt', 1, { rpc: { loadShedding } }, slowLink);
    const client = await loaded.client();
    loaded.offer(2 * CAPACITY, 2_000, () => loaded.call(client, kind, { timeoutMs: 500 }));
    await loaded.finish(2_000);
    return [...new Set(loaded.calls.flatMap(({ error }) => error?.reason ?? []))];
  }

  for (const kind of ['computing', 'computingStream', 'limited', 'batched', 'actor', 'largeRequest'] as const) {
    it(`lets ${kind} calls wait until their deadline`, async () => {
      expect(await reasonsInOverload(kind, true)).to.include('OVERLOADED');
      expect(await reasonsInOverload(kind, false)).to.deep.equal(['DEADLINE']);
    });
  }

  for (const loadShedding of [true, false]) {
    it(`${loadShedding ? 'lets a method overtake' : 'keeps a method behind'} the backlog of another`, async () => {
      const loaded = await LoadedCluster.start('order', 1, { rpc: { loadShedding, lanes: 1 } });
      const client = await loaded.client();
      loaded.burst(30, client, 'computing');
      const commit = loaded.call(client, 'cheap', { fairnessKey: 'other' });
      await loaded.finish();
      expect(loaded.started).to.have.length(31);
      expect(loaded.started.at(-1) === commit.id).to.equal(!loadShedding);
    });
  }
});

describe('the option loadShedding of a method', () => {
  for (const caller of ['definition', 'older definition', 'name', 'actor'] as const) {
    for (const loadShedding of [true, false]) {
      it(`overrides that of the nodes with ${loadShedding}, for a long poll by ${caller}`, async () => {
        const loaded = await LoadedCluster.start('polls', 0, { rpc: { loadShedding: !loadShedding } });
        const { cluster } = loaded;
        const News = defineService('news', { poll: unary<null, void>({ concurrency: 1, loadShedding }) });
        const OlderNews = defineService('news', { poll: unary<null, void>() });
        const Inbox = defineActor('inbox', { poll: unary<null, void>({ loadShedding }) });
        const outlast = (leftMs = 0) => pause(cluster.clock, leftMs + 5);
        cluster.worker('w1', [
          implement(News, { poll: (_input, context) => outlast(context.remainingMs()) }),
          implementActor(Inbox, {
            state: () => 0,
            handlers: { poll: (_actor, _input, context) => outlast(context.remainingMs()) },
          }),
        ]);
        await cluster.clock.advance(1_000);
        const client = await loaded.client();
        const options = { timeoutMs: 1_000 };
        const poll = {
          definition: () => client.service(News).poll(null, options),
          'older definition': () => client.service(OlderNews).poll(null, options),
          name: () => client.callWorker('news.poll', null, undefined, options),
          actor: () => Inbox.at(client, 'a').poll(null, options),
        }[caller];
        const reasons = new Set<string>();
        const pollers = [0, 300, 600].map(async (delayMs) => {
          await pause(cluster.clock, delayMs);
          for (let count = 0; count < 5; count++) await poll().catch((error: RpcError) => reasons.add(error.reason));
        });
        await cluster.run(Promise.all(pollers));
        expect([...reasons]).to.have.members(loadShedding ? ['DEADLINE', 'OVERLOADED'] : ['DEADLINE']);
      });
    }
  }

  it('must be a boolean', () => {
    const methods = { poll: unary({ loadShedding: 'off' as never }) };
    expect(() => defineService('news', methods)).to.throw('loadShedding of news.poll must be true or false');
  });
});
