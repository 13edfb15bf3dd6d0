import { expect } from 'chai';
import { defineActor, implementActor } from '../../../src/actors/index.js';
import { serverStream, unary } from '../../../src/index.js';
import { SimulatedCluster } from '../cluster/simulated-cluster.js';

describe('a subscription to an actor that has sent nothing yet', () => {
  it('continues after a long time without an owner', async () => {
    const cluster = new SimulatedCluster('quiet');
    const { address } = await cluster.director();
    const client = cluster.client('operator');
    await cluster.run(client.admin.setAccess('worker:*', ['read:*', 'write:*', 'watch:*']));
    const Bell = defineActor('bell', {
      ring: unary<void, void>(),
      listen: serverStream<void, string>({ idempotent: true, resume: () => undefined }),
    });
    const bells = implementActor(Bell, {
      state: () => false,
      handlers: {
        ring: (bell) => bell.save(true),
        async *listen(bell) {
          for await (const hasRung of bell.changes()) if (hasRung) yield 'rung';
        },
      },
    });
    const worker = cluster.worker('w1', [bells]);
    await cluster.clock.advance(2_000);
    const first = Bell.at(client, 'a').listen()[Symbol.asyncIterator]().next().catch(String);
    await cluster.clock.advance(5_000);
    const links = [worker.address, cluster.endpoint(client).address];
    for (const from of links) cluster.network.cut(from, address);
    await cluster.clock.advance(40_000);
    for (const from of links) cluster.network.heal(from, address);
    await cluster.run(Bell.at(client, 'a').ring());
    expect(await cluster.run(first)).to.deep.equal({ value: 'rung', done: false });
  });
});
