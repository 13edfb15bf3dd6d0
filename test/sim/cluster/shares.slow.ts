import { expect } from 'chai';
import { defineService, implement, unary } from '../../../src/rpc/index.js';
import { SimulatedCluster } from './simulated-cluster.js';

describe('a second certificate', () => {
  for (const [what, valueBytes] of [
    ['lists of small puts', 4_000],
    ['large puts', 20_000],
  ] as const) {
    it(`writes while another one has a backlog of ${what} at high priority`, async () => {
      const cluster = new SimulatedCluster(what, { raft: { uncommittedBytesMax: '64KiB' } }, 2 ** 24);
      await cluster.directors(3);
      const [greedy, other] = [cluster.client('greedy'), cluster.client('other')];
      for (const { metadata } of [greedy, other]) await cluster.run(metadata.put('session', ''));
      const count = 2_000_000 / valueBytes;
      const revisions = Array.from({ length: count }, async (_, at) => {
        return (await greedy.metadata.put(`greedy/${at}`, Buffer.alloc(valueBytes), { priority: 'high' })).revision;
      });
      await cluster.run(revisions[count / 10]!);
      const { revision } = await cluster.run(other.metadata.put('other', 'x'));
      const all = await cluster.run(Promise.all(revisions));
      expect(all.filter((each) => each < revision).length).to.be.below(count / 2);
      expect(all).to.deep.equal([...all].sort((a, b) => a - b));
    });
  }

  it('is listed with its methods while the records of another one are larger than a message', async () => {
    const cluster = new SimulatedCluster('members');
    await cluster.director();
    const names = Array.from({ length: 1_000 }, (_, at) => `m${at}`.padEnd(240, 'x'));
    const method = { kind: 'unary', idempotent: false };
    const request = { instance: 'i', tags: {}, methods: names.map((name) => ({ name, ...method })) };
    const register = { name: 'flotilla.registry.register', definition: unary() };
    const director = { address: { host: '127.0.0.1', port: 7_401 }, role: 'director', id: undefined } as const;
    const channels = cluster.channels('greedy', 'worker');
    for (let at = 1; at <= 18; at += 1) {
      const address = { host: '127.0.0.1', port: at };
      await cluster.run(channels.ask(director, register, { ...request, id: `greedy-${at}`, address }, {}));
    }
    const worker = cluster.worker('w1', [implement(defineService('text', { count: unary() }), { count: () => 1 })]);
    await cluster.until(() => worker.registered);
    const members = await cluster.run(cluster.directorClient().members({ timeoutMs: 5_000 }));
    expect(members).to.have.length(20);
    expect(members.find(({ id }) => id === 'w1')?.methods).to.deep.equal(['text.count']);
  });
});
