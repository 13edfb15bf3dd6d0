import { expect } from 'chai';
import { Prng, RpcError, type SocketAddress, silentLogger } from '../../../../src/base/index.js';
import { RpcChannel, RpcServer } from '../../../../src/node/standalone.js';
import { ChannelPool, type ChannelTarget, defineService, implement, unary } from '../../../../src/rpc/index.js';
import { createMemoryNetwork, SimulatedClock, testIdentity } from '../../../../src/testing/index.js';
import { reportContention } from '../../base/time/contention.js';

const Echo = defineService('echo', { say: unary<string, string>(), never: unary<null, null>() });
const SAY = { name: 'echo.say', definition: Echo.methods.say };
const NEVER = { name: 'echo.never', definition: Echo.methods.never };

/** A node with a pool, and others that it calls, in virtual time. */
class World {
  readonly clock = new SimulatedClock();
  /** No reset reveals that a node was restarted, as in networks that drop such replies. */
  readonly network = createMemoryNetwork({ clock: this.clock, latencyMs: 1, resets: false });
  readonly opened: RpcChannel[] = [];
  readonly identity = testIdentity('client', 'c1');
  readonly endpoint = this.network.createEndpoint({ identity: this.identity });
  readonly common = { clock: this.clock, random: new Prng('pool'), logger: silentLogger };
  readonly pool = new ChannelPool((target) => {
    const { endpoint, identity, common } = this;
    const channel = new RpcChannel({ ...common, endpoint, identity, target });
    this.opened.push(channel);
    return channel;
  }, this.clock);

  node(id: string, connectionsPerPeerMax = 8, address?: SocketAddress) {
    const identity = testIdentity('director', id);
    const endpoint = this.network.createEndpoint({ identity, ...(address === undefined ? {} : { address }) });
    const services = [implement(Echo, { say: (text) => text, never: () => new Promise<null>(() => undefined) })];
    const server = new RpcServer({ ...this.common, identity, services, limits: { connectionsPerPeerMax } });
    endpoint.listen((connection) => server.accept(connection));
    const target: ChannelTarget = { address: endpoint.address, role: 'director', id: identity.id };
    return { endpoint, server, target };
  }

  async run<T>(work: Promise<T>): Promise<T> {
    let isDone = false;
    const settle = (): void => {
      isDone = true;
    };
    work.then(settle, settle);
    expect(await this.clock.runUntil(() => isDone, 60_000)).to.equal(true);
    return await work;
  }
}

/** Why a call fails, or its result. */
function reasonOf(call: Promise<unknown>): Promise<string> {
  return call.then(String, (error: unknown) => RpcError.from(error).reason);
}

describe('a pool of channels', () => {
  it('does not reconnect for nobody in a starved process', async () => {
    const world = new World();
    reportContention(world.clock);
    const absent: ChannelTarget = { address: { host: '10.9.9.9', port: 1 }, role: 'director', id: undefined };
    await world.run(reasonOf(world.pool.use(absent, (channel) => channel.unary(SAY, 'a'))));
    await world.clock.advance(10);
    expect(world.opened.map(({ state }) => state)).to.deep.equal(['closed']);
  });

  it('gives all users of a node one channel, and so one connection', async () => {
    const world = new World();
    const { server, target } = world.node('d1');
    const [one, two] = [world.pool.acquire(target), world.pool.acquire({ ...target })];
    expect(one.channel).to.equal(two.channel);
    await world.run(Promise.all([one.channel.unary(SAY, 'a'), two.channel.unary(SAY, 'b')]));
    expect(server.connectionCount).to.equal(1);
  });

  it('has a channel for each address, role and id', () => {
    const { pool, opened } = new World();
    const target: ChannelTarget = { address: { host: '10.0.0.1', port: 1 }, role: 'director', id: undefined };
    pool.acquire(target);
    pool.acquire({ ...target, role: 'worker' });
    pool.acquire({ ...target, id: testIdentity('director', 'd1').id });
    pool.acquire({ ...target, address: { host: '10.0.0.1', port: 2 } });
    pool.acquire(target);
    expect(opened).to.have.length(4);
  });

  it('closes a channel some time after its last user has gone, and not when another comes before', async () => {
    const world = new World();
    const { server, target } = world.node('d1');
    await world.run(world.pool.use(target, (channel) => channel.unary(SAY, 'a')));
    await world.clock.advance(9_000);
    const lease = world.pool.acquire(target);
    await world.clock.advance(60_000);
    expect(server.connectionCount).to.equal(1);
    lease.release();
    lease.release();
    await world.clock.advance(11_000);
    expect(server.connectionCount).to.equal(0);
    expect(await world.run(world.pool.use(target, (channel) => channel.unary(SAY, 'b')))).to.equal('b');
    expect(world.opened).to.have.length(2);
  });

  it('lets a call end on the channel that its user has left', async () => {
    const world = new World();
    const { target } = world.node('d1');
    const { channel, release } = world.pool.acquire(target);
    const call = reasonOf(channel.unary(NEVER, null, { timeoutMs: 30_000 }));
    release();
    expect(await world.run(call)).to.equal('DEADLINE');
    expect(channel.state).to.equal('closed');
  });

  it('dials a node that refuses connections no more often for many users than for one', async () => {
    const world = new World();
    const { server, target } = world.node('d1', 0);
    const lease = world.pool.acquire(target);
    for (let round = 0; round < 1_000; round += 1) {
      const call = world.pool.use(target, (channel) => channel.unary(SAY, 'a'));
      call.catch(() => undefined);
      await world.clock.advance(10);
    }
    expect(server.counters.refusedConnections).to.be.within(5, 15);
    lease.release();
  });

  it('replaces the connection to a silent node for all its users, once', async () => {
    const world = new World();
    const { endpoint, target } = world.node('d1');
    const { channel } = world.pool.acquire(target);
    await world.run(channel.unary(SAY, 'a'));
    const calls = [1, 2].map(() => reasonOf(channel.unary(NEVER, null)));
    await world.clock.advance(5);
    const sinceMs = world.clock.nowMs();
    world.network.cut(world.endpoint.address, endpoint.address);
    await world.clock.advance(2_000);
    channel.onSilence(sinceMs);
    expect(await world.run(Promise.all(calls))).to.deep.equal(['CONNECTION_LOST', 'CONNECTION_LOST']);
    world.network.heal(world.endpoint.address, endpoint.address);
    expect(await world.run(channel.unary(SAY, 'b'))).to.equal('b');
    channel.onSilence(sinceMs);
    expect(await world.run(channel.unary(SAY, 'c'))).to.equal('c');
    expect(world.opened[0]?.counters.connects).to.equal(2);
  });

  it('returns to a silent connection that answers its ping, and then waits longer before it dials', async () => {
    const world = new World();
    const { endpoint, target } = world.node('d1');
    const { channel } = world.pool.acquire(target);
    await world.run(channel.unary(SAY, 'a'));
    const connect = world.endpoint.connect.bind(world.endpoint);
    // New handshakes get no answer, as in the queue of a slow peer.
    const unreachable = world.node('d2').endpoint;
    world.network.cut(world.endpoint.address, unreachable.address);
    let dials = 0;
    world.endpoint.connect = (to, handler) => {
      dials += 1;
      return connect({ ...to, address: unreachable.address }, handler);
    };
    for (let silence = 0; silence < 2; silence += 1) {
      const sinceMs = world.clock.nowMs();
      world.network.cut(world.endpoint.address, endpoint.address);
      await world.clock.advance(1_000);
      channel.onSilence(sinceMs);
      const waiting = channel.unary(SAY, 'b');
      await world.clock.advance(100);
      world.network.heal(world.endpoint.address, endpoint.address);
      expect(await world.run(waiting)).to.equal('b');
      await world.clock.advance(500);
      expect([dials, world.opened[0]?.counters.connects]).to.deep.equal([1, 1]);
    }
  });

  it('knows that a node drains, if it has said so while its connection was suspect', async () => {
    const world = new World();
    const { server, target } = world.node('d1');
    const { channel } = world.pool.acquire(target);
    await world.run(channel.unary(SAY, 'a'));
    server.startDraining();
    channel.onSilence(world.clock.nowMs());
    await world.clock.advance(100);
    expect([channel.state, channel.peerDraining, world.opened[0]?.counters.connects]).to.deep.equal(['ready', true, 1]);
  });

  it('keeps a connection over which another user receives from the node', async () => {
    const world = new World();
    const { target } = world.node('d1');
    const { channel } = world.pool.acquire(target);
    const waiting = reasonOf(channel.unary(NEVER, null, { timeoutMs: 5_000 }));
    await world.clock.advance(100);
    const sinceMs = world.clock.nowMs();
    await world.clock.advance(1_000);
    await world.run(channel.unary(SAY, 'a'));
    channel.onSilence(sinceMs);
    expect(await world.run(waiting)).to.equal('DEADLINE');
    expect(world.opened[0]?.counters.connects).to.equal(1);
  });

  it('calls a restarted node over a new connection when the old one stays silent', async () => {
    const world = new World();
    const { endpoint, target } = world.node('d1');
    const ask = () => world.pool.ask(target, SAY, 'a', { timeoutMs: 2_000 });
    expect(await world.run(ask())).to.equal('a');
    endpoint.vanish();
    world.node('d1', 8, endpoint.address);
    expect(await world.run(reasonOf(ask())), 'it may have been executed').to.equal('CONNECTION_LOST');
    expect(await world.run(ask())).to.equal('a');
  });

  it('calls a node that restarted while the connection was idle, without waiting for the call to time out', async () => {
    const world = new World();
    const { endpoint, target } = world.node('d1');
    const ask = () => world.pool.ask(target, SAY, 'a', { timeoutMs: 2_000, idempotent: true });
    expect(await world.run(ask())).to.equal('a');
    await world.clock.advance(2_000);
    endpoint.vanish();
    world.node('d1', 8, endpoint.address);
    const askedMs = world.clock.nowMs();
    expect(await world.run(ask())).to.equal('a');
    expect(world.clock.nowMs() - askedMs).to.be.within(250, 500);
  });

  it('returns closed channels once it is closed', async () => {
    const world = new World();
    const { target } = world.node('d1');
    const { channel, release } = world.pool.acquire(target);
    const call = reasonOf(channel.unary(NEVER, null));
    await world.clock.advance(5);
    await world.run(world.pool.close());
    expect(await world.run(call)).to.equal('CLOSED');
    release();
    expect(await world.run(reasonOf(world.pool.acquire(target).channel.unary(SAY, 'a')))).to.equal('CLOSED');
  });
});
