import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import { RpcChannel, RpcServer } from '../../../src/node/standalone.js';
import { defineService, implement, serverStream, unary } from '../../../src/rpc/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import { MemoryNetWorld } from '../raft/net-world.js';

const S = defineService('s', { feed: serverStream<null, number>(), put: unary<string, null>() });

describe('requests that are abandoned while the peer is partitioned', () => {
  it('use bounded memory and close no connection', async () => {
    const world = new MemoryNetWorld();
    const { clock, random } = world;
    const [a, b] = [await world.endpointOf('client', 'c1'), await world.endpointOf('worker', 'w1')];
    let executed = 0;
    const service = implement(S, {
      async *feed() {
        yield 1;
        await new Promise<void>((resolve) => void clock.setTimer(25_000, resolve));
        yield 2;
      },
      put: () => {
        executed += 1;
        return null;
      },
    });
    const rpc = { clock, random, logger: silentLogger };
    const server = new RpcServer({ ...rpc, identity: testIdentity('worker', 'w1'), services: [service] });
    b.listen((connection) => server.accept(connection));
    const target = { address: b.address, role: 'worker', id: testIdentity('worker', 'w1').id } as const;
    const channel = new RpcChannel({ ...rpc, identity: testIdentity('client', 'c1'), endpoint: a, target });
    const received: unknown[] = [];
    let failure: unknown;
    void (async () => {
      const feed = { name: 's.feed', definition: S.methods.feed };
      try {
        for await (const n of channel.serverStream(feed, null, { timeoutMs: 0 })) received.push(n);
      } catch (error) {
        failure = error;
      }
    })();
    await world.until('the feed', () => received.length === 1);
    world.network.cut(a.address, b.address);
    const put = { name: 's.put', definition: S.methods.put };
    const payload = 'x'.repeat(1_000);
    const reasons = new Map<string, number>();
    let peakBytes = 0;
    for (let batch = 0; batch < 80; batch += 1) {
      for (let index = 0; index < 1_000; index += 1) {
        const count = (error: { reason: string; maybeExecuted: boolean }): void => {
          const key = `${error.reason} ${error.maybeExecuted}`;
          reasons.set(key, (reasons.get(key) ?? 0) + 1);
        };
        channel.begin(put, payload, { timeoutMs: 5 }, { resolve: () => undefined, reject: count });
      }
      await clock.advance(10);
      for (const connection of a.connections() as Iterable<{ unsentBytes: number }>)
        peakBytes = Math.max(peakBytes, connection.unsentBytes);
    }
    world.network.heal(a.address, b.address);
    await clock.advance(20_000);
    expect(peakBytes).to.be.below(70_000_000);
    expect(failure, 'the stream on the same connection').to.equal(undefined);
    expect([...reasons.keys()]).to.include('CALLS_EXHAUSTED false');
    // Only the requests that could not be withdrawn arrive, and they have expired.
    expect([server.counters.callsShed, executed]).to.deep.equal([reasons.get('DEADLINE true'), 0]);
  });
});
