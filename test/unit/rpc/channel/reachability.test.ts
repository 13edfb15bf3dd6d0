import { expect } from 'chai';
import { Prng, RpcError, silentLogger } from '../../../../src/base/index.js';
import { RpcChannel, RpcServer } from '../../../../src/node/standalone.js';
import { Dialer } from '../../../../src/rpc/channel/dialer.js';
import { type ChannelState, defineService, implement, serviceClient, unary } from '../../../../src/rpc/index.js';
import { createMemoryNetwork, SimulatedClock, testIdentity } from '../../../../src/testing/index.js';

const CLIENT = { address: { host: '10.0.0.1', port: 1 }, identity: testIdentity('client', 'c1') };
const SERVER = { address: { host: '10.0.0.2', port: 2 }, identity: testIdentity('worker', 'w1') };
const Store = defineService('store', { read: unary<void, boolean>({ idempotent: true }) });

/** An idle channel whose endpoint has a session ticket. A read returns whether it has arrived as 0-RTT data. */
async function withTicket() {
  const clock = new SimulatedClock();
  const network = createMemoryNetwork({ clock, latencyMs: 1 });
  const common = { random: new Prng('reachability'), logger: silentLogger };
  const services = [implement(Store, { read: (_input, context) => context.earlyData })];
  const rpc = new RpcServer({ ...common, clock, identity: SERVER.identity, services });
  network.createEndpoint(SERVER).listen((connection) => rpc.accept(connection));
  const endpoint = network.createEndpoint(CLIENT);
  const target = { address: SERVER.address, role: 'worker', id: undefined } as const;
  const open = () => new RpcChannel({ ...common, clock, identity: CLIENT.identity, endpoint, target });
  const run = async <T>(promise: Promise<T>): Promise<T> => {
    let isSettled = false;
    const settle = () => {
      isSettled = true;
    };
    promise.then(settle, settle);
    await clock.runUntil(() => isSettled, 60_000);
    return await promise;
  };
  const first = open();
  await run(serviceClient(Store, first).read());
  await first.close();
  const channel = open();
  const states: ChannelState[] = [];
  channel.onState((state) => states.push(state));
  const cut = () => network.cut(CLIENT.address, SERVER.address);
  const heal = () => network.heal(CLIENT.address, SERVER.address);
  return { clock, channel, store: serviceClient(Store, channel), states, run, cut, heal };
}

describe('a channel that resumes a session', () => {
  const { patienceMs } = Dialer.prototype;
  afterEach(() => {
    Dialer.prototype.patienceMs = patienceMs;
  });

  it('sends an idempotent call as 0-RTT data, and counts the connection once', async () => {
    const { channel, store, states, run } = await withTicket();
    expect(await run(store.read())).to.equal(true);
    expect(states).to.deep.equal(['connecting', 'ready']);
    expect(channel.counters).to.include({ connects: 1, resumed: 1, earlyData: 1, connectFailures: 0 });
  });

  it('is never ready while its path is cut, and counts only failures', async () => {
    const { clock, channel, states, cut } = await withTicket();
    cut();
    channel.connect();
    await clock.runUntil(() => channel.state === 'unavailable', 60_000);
    expect(channel.counters.connectFailures).to.equal(1);
    await clock.advance(60_000);
    expect(states).to.deep.equal(['connecting', 'unavailable']);
    expect(channel.counters).to.include({ connects: 0, resumed: 0 });
  });

  it('sends no call on the connection that replaces a silent one, until the peer has answered', async () => {
    const { clock, channel, run, cut } = await withTicket();
    await run(channel.ready(1_000));
    await clock.advance(100);
    cut();
    channel.onSilence(clock.nowMs());
    await clock.advance(1_000);
    expect([channel.counters.earlyData, channel.state, channel.isSending]).to.deep.equal([2, 'connecting', false]);
  });

  it('does not wait for the ping of a slow peer once the silent connection is closed', async () => {
    Dialer.prototype.patienceMs = () => 4_000;
    const { clock, channel, run, cut } = await withTicket();
    await run(channel.ready(1_000));
    await clock.advance(100);
    cut();
    await clock.advance(4_800);
    channel.onSilence(clock.nowMs());
    await clock.advance(50);
    expect(channel.counters.earlyData, 'the ping has time').to.equal(1);
    await clock.advance(100);
    expect(channel.counters.earlyData, 'the next handshake has begun').to.equal(2);
  });

  it('sends no call on the attempts that follow a failed one, until the peer has answered', async () => {
    const { clock, channel, store, run, cut, heal } = await withTicket();
    cut();
    channel.connect();
    await clock.runUntil(() => channel.state === 'unavailable', 60_000);
    const patient = store.read(undefined, { waitForReady: true, timeoutMs: 0 });
    for (let second = 0; second < 20; second++) {
      await clock.advance(1_000);
      const error = await run(store.read().catch(RpcError.from));
      expect(error).to.include({ reason: 'NOT_CONNECTED', maybeExecuted: false });
    }
    heal();
    expect(await run(patient)).to.equal(false);
  });
});
