import { expect } from 'chai';
import { type Clock, RpcError } from '../../../src/base/index.js';
import { clientStream, defineService, implement, serviceClient, unary } from '../../../src/rpc/index.js';
import { systemClock } from '../../../src/system/index.js';
import { closeEndpoints, endpoint } from '../transport/quic/support.js';
import { closeTcpEndpoints, tcpEndpoint } from '../transport/tcp/support.js';
import { failureOf, Gate, MemoryWorld, QuicWorld } from './world.js';

const Orders = defineService('orders', {
  place: unary<Uint8Array | null, string>(),
  upload: clientStream<null, string>(),
  hold: unary<null, string>(),
});

const service = implement(Orders, { place: () => 'placed', upload: async () => 'uploaded', hold: () => '' });

describe('a call after its client was paused', () => {
  let world: MemoryWorld;
  beforeEach(() => {
    world = new MemoryWorld({ idleTimeoutMs: 30_000 });
    world.serve(service);
  });
  afterEach(() => world.close());

  async function afterPause(pauseMs: number) {
    const channel = world.channel();
    const orders = serviceClient(Orders, channel);
    await world.run(orders.place(null));
    world.clientEndpoint.standStill();
    await world.pass(pauseMs);
    world.clientEndpoint.goOn();
    return { channel, orders };
  }

  it('waits for a new connection if the pause has exceeded the idle timeout', async () => {
    const { channel, orders } = await afterPause(33_000);
    const calls = [orders.place(null), orders.place(new Uint8Array(200_000)), orders.upload([null])];
    expect(await world.run(Promise.all(calls))).to.deep.equal(['placed', 'placed', 'uploaded']);
    expect(channel.counters).to.include({ connects: 2, retries: 0 });
  });

  it('waits for a new connection too if the old one has ended by then', async () => {
    const { channel, orders } = await afterPause(33_000);
    const states: string[] = [];
    channel.onState((state) => states.push(state));
    await world.pass(35_000);
    expect(states).to.deep.equal(['connecting', 'ready']);
    expect(await world.run(orders.place(null))).to.equal('placed');
  });

  it('uses the old connection after a shorter pause', async () => {
    const { channel, orders } = await afterPause(20_000);
    expect(await world.run(orders.place(null))).to.equal('placed');
    expect(channel.counters.connects).to.equal(1);
  });

  it('fails as not executed if the server has gone meanwhile', async () => {
    const { orders } = await afterPause(28_000);
    world.serverEndpoint.vanish();
    const error = RpcError.from(await world.run(failureOf(orders.place(null))));
    expect(error).to.include({ code: 'UNAVAILABLE', maybeExecuted: false });
  });
});

for (const [transport, open] of [
  ['QUIC', endpoint],
  ['TCP', tcpEndpoint],
] as const) {
  describe(`a connection over ${transport} whose client's clock has passed the idle timeout`, () => {
    afterEach(() => Promise.all([closeEndpoints(), closeTcpEndpoints()]));

    it('carries no new call, even if packets have been read since, but finishes those in flight', async () => {
      let aheadMs = 0;
      const clock: Clock = { ...systemClock, wallMs: () => Date.now() + aheadMs };
      const world = new QuicWorld(await open('worker', 'w1'), await open('client', 'c1', { clock }));
      const gates = [new Gate<string>(), new Gate<string>()];
      let holds = 0;
      world.serve(
        implement(Orders, { place: () => 'placed', upload: async () => '', hold: () => gates[holds++]!.promise }),
      );
      const channel = world.channel({ clock });
      const orders = serviceClient(Orders, channel);
      const held = [orders.hold(null), orders.hold(null)];
      await world.until('both handlers to start', () => holds === 2 && channel.state === 'ready');
      expect(channel.counters.connects).to.equal(1);

      aheadMs = 33_000;
      gates[0]!.open('done');
      await Promise.race(held);
      expect(await orders.place(null)).to.equal('placed');
      expect(await orders.place(null)).to.equal('placed');
      expect(channel.counters).to.include({ connects: 2, retries: 0 });
      gates[1]!.open('done');
      expect(await Promise.all(held)).to.deep.equal(['done', 'done']);
      await world.close();
    });
  });
}
