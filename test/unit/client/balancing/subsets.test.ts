import { expect } from 'chai';
import { ConsistentHash } from '../../../../src/client/balancing/strategy.js';
import type { RemoteWorker } from '../../../../src/client/workers/remote-worker.js';
import type { Options } from '../../../../src/config/index.js';
import { FakeCluster, PUT } from '../fake-cluster.js';
import { candidate, pickContext, seededRandom } from '../workers/candidate.js';

function pick({ env: { router } }: FakeCluster, filter?: string): RemoteWorker {
  return router.pick(router.route(PUT.name, filter), undefined)!;
}

/** The workers that get calls when these are made one at a time. */
function used(cluster: FakeCluster, filter?: string): Set<RemoteWorker> {
  return new Set(Array.from({ length: 400 }, () => pick(cluster, filter)));
}

describe('the subset of a large route', () => {
  for (const [balancing, workers, expected] of [
    [{}, 32, 32],
    [{}, 33, 16],
    [{ strategy: 'p2c' }, 200, 16],
    [{ strategy: 'random' }, 200, 16],
    [{ strategy: 'roundRobin' }, 200, 200],
    [{ subsetSize: 24 }, 200, 24],
    [{ subsetSize: 0 }, 40, 40],
  ] satisfies [Options['balancing'], number, number][]) {
    it(`has ${expected} of ${workers} workers with ${JSON.stringify(balancing)}`, () => {
      const cluster = new FakeCluster({ workers, settings: { balancing } });
      for (const channel of cluster.everyChannel) channel.latencyEwmaMs = 0;
      expect(used(cluster).size).to.equal(expected);
    });
  }

  it('grows so that a burst has one call per worker', () => {
    const cluster = new FakeCluster({ workers: 500 });
    for (let call = 0; call < 500; call += 1) pick(cluster).countStart();
    expect(new Set(cluster.outstanding())).to.deep.equal(new Set([1]));
  });

  it('does not restrict selectWorker', () => {
    const { client } = new FakeCluster({ workers: 100 });
    expect(new Set(Array.from({ length: 1_500 }, () => client.registry.selectWorker())).size).to.equal(100);
  });

  it('follows changes one by one as if it were rebuilt', () => {
    const cluster = new FakeCluster({ workers: 100 });
    const random = seededRandom(1);
    for (let step = 0; step < 300; step += 1) {
      const id = `w${1 + random.int(150)}`;
      const tags = { weight: `${1 + random.int(4)}`, old: random.int(4) === 0 ? 'yes' : 'no' };
      if (random.int(3) === 0) cluster.remove(id);
      else cluster.add(id, { instance: `i${random.int(2)}`, tags });
      if (step % 7 === 0) pick(cluster, 'old!=yes');
    }
    const { router } = cluster.env;
    const state = () => {
      pick(cluster, 'old!=yes');
      const route = router.route(PUT.name, 'old!=yes');
      return [route.workers, router.subsetOf(route)!.workers].map((list) => list.map(({ record }) => record.id).sort());
    };
    const followed = state();
    router.invalidate();
    expect(state()).to.deep.equal(followed);
  });

  it('replaces a member that is much busier than the others, but not when all are busy', () => {
    const cluster = new FakeCluster({ workers: 100 });
    const members = [...used(cluster)];
    for (const worker of members) worker.reportedLoad = 50;
    expect([...used(cluster)].every((worker) => members.includes(worker))).to.equal(true);
    members[0]!.reportedLoad = 100;
    used(cluster);
    const after = used(cluster);
    expect([after.size, after.has(members[0]!)]).to.deep.equal([16, false]);
  });

  it('changes its members gradually', async () => {
    const cluster = new FakeCluster({ workers: 300 });
    const first = used(cluster);
    const remaining = () => [...used(cluster)].filter((worker) => first.has(worker)).length;
    await cluster.clock.advance(30_000);
    expect(remaining()).to.be.at.least(10);
    await cluster.clock.advance(270_000);
    expect(remaining()).to.be.at.most(4);
  });

  it('keeps the shares of weights across clients', () => {
    let heavy = 0;
    for (let seed = 1; seed <= 40; seed += 1) {
      const cluster = new FakeCluster({ workers: 80, seed, settings: { balancing: { strategy: 'random' } } });
      for (let index = 81; index <= 100; index += 1) cluster.add(`w${index}`, { tags: { weight: '4' } });
      for (let call = 0; call < 100; call += 1) if (pick(cluster).capacity === 4) heavy += 1;
    }
    expect(heavy / 4_000).to.be.within(0.44, 0.56);
  });

  it('maps a hashKey in a long list to the winner among the winners of its parts', () => {
    const list = Array.from({ length: 90 }, (_, index) =>
      candidate(`w${index}`, { capacity: 1 + (index % 3), usability: index % 10 === 0 ? 0 : 2 }),
    );
    const strategy = new ConsistentHash();
    const context = pickContext(seededRandom(1));
    for (let key = 0; key < 600; key += 1) {
      context.hashKey = `key-${key % 300}`;
      const winners = [0, 30, 60].map((start) => strategy.pick(list.slice(start, start + 30), context)!);
      expect(strategy.pick(list, context)).to.equal(strategy.pick(winners, context));
    }
  });
});
