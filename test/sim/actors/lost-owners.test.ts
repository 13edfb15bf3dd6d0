import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { serverStream, unary } from '../../../src/index.js';
import { ActorCluster } from './actor-cluster.js';

const Counter = defineActor('counter', {
  add: unary<void, string>(),
  follow: serverStream<number, number>({ idempotent: true, resume: (_after, last) => last }),
});

const countersOn = (workerId: string) =>
  implementActor(Counter, {
    state: () => 0,
    handlers: {
      async add(counter) {
        await counter.save(counter.state + 1);
        return workerId;
      },
      async *follow(counter, after) {
        let last = after;
        for await (const count of counter.changes()) while (last < count) yield ++last;
      },
    },
  });

describe('a subscription to an actor', () => {
  it('catches up after it has lost two owners in a row', async () => {
    const cluster = new ActorCluster('lost owners');
    await cluster.begin(1, [countersOn('')]);
    const workers = new Map(['w1', 'w2', 'w3'].map((id) => [id, cluster.worker(id, [countersOn(id)])]));
    await cluster.pass(3_000);
    const counter = Counter.at(cluster.operator, 'a');
    const seen: number[] = [];
    const following = (async () => {
      for await (const count of counter.follow(0)) if (seen.push(count) === 3) return;
    })();
    for (let losses = 0; losses < 2; losses++) {
      const owner = await cluster.run(counter.add());
      await cluster.pass(100);
      cluster.crash(workers.get(owner)!);
      await cluster.pass(10_000);
    }
    await cluster.run(counter.add());
    await cluster.run(following);
    expect(seen).to.deep.equal([1, 2, 3]);
  });
});
