import { expect } from 'chai';
import { Prng, silentLogger } from '../../../../src/base/index.js';
import { RpcChannel, RpcServer } from '../../../../src/node/standalone.js';
import { createMemoryNetwork, SimulatedClock, SimulatedProcess, testIdentity } from '../../../../src/testing/index.js';

const CLIENT = { address: { host: '10.0.0.1', port: 1 }, identity: testIdentity('client', 'c1') };
const SERVER = { address: { host: '10.0.0.2', port: 2 }, identity: testIdentity('worker', 'w1') };
const SILENCE_MS = 3_000;

function connect() {
  const clock = new SimulatedClock();
  const network = createMemoryNetwork({ clock, latencyMs: 1 });
  const [client, server] = [new SimulatedProcess({ clock }), new SimulatedProcess({ clock })];
  const common = { random: new Prng('paused handshake'), logger: silentLogger };
  const rpc = new RpcServer({ ...common, clock: server, identity: SERVER.identity, services: [] });
  network.createEndpoint({ ...SERVER, process: server }).listen((connection) => rpc.accept(connection));
  const endpoint = network.createEndpoint({ ...CLIENT, process: client });
  const target = { address: SERVER.address, role: 'worker', id: undefined } as const;
  const own = { clock: client, identity: CLIENT.identity, endpoint, target, silenceMs: SILENCE_MS };
  const channel = new RpcChannel({ ...common, ...own });
  channel.connect();
  return { clock, client, server, channel, counters: endpoint.counters };
}

/** Starts a handshake with a paused server. The client reports silence after 1.5 s. */
function startHandshake() {
  const parts = connect();
  const { clock, client, server, channel } = parts;
  const startMs = clock.nowMs();
  server.pause();
  client.setTimer(1_500, () => channel.onSilence(startMs));
  return parts;
}

describe('a handshake whose caller reports silence', () => {
  for (const pauseAtMs of [10, 900]) {
    it(`is kept if its answer arrives in a pause of the process that begins after ${pauseAtMs} ms`, async () => {
      const { clock, client, server, channel, counters } = startHandshake();
      await clock.advance(pauseAtMs);
      client.pause();
      server.resume();
      await clock.advance(2_000);
      client.resume();
      await clock.advance(100);
      expect(counters.handshakesFailed).to.equal(0);
      expect(channel.state).to.equal('ready');
    });
  }

  it('is abandoned if the process has found no answer since its pause', async () => {
    const { clock, client, counters } = startHandshake();
    client.pause();
    await clock.advance(1_400);
    client.resume();
    await clock.advance(200);
    expect(counters.handshakesFailed).to.equal(1);
  });
});

describe('a connection without a hello whose caller reports silence', () => {
  /** Pauses the server when the client's side has opened. The client reports silence after `SILENCE_MS` and another 2 s. */
  async function openWithoutHello() {
    const { clock, client, server, channel } = connect();
    await clock.runUntil(() => channel.isSending, 100);
    server.pause();
    client.setTimer(SILENCE_MS + 2_000, () => channel.onSilence(clock.nowMs()));
    return { clock, client, server, channel };
  }

  it('is kept if the hello arrives in a pause of the process', async () => {
    const { clock, client, server, channel } = await openWithoutHello();
    client.pause();
    server.resume();
    await clock.advance(SILENCE_MS + 3_000);
    client.resume();
    await clock.advance(100);
    expect(channel.state).to.equal('ready');
  });

  it('is abandoned if the process has found no hello since its pause', async () => {
    const { clock, client, channel } = await openWithoutHello();
    client.pause();
    await clock.advance(SILENCE_MS + 1_900);
    client.resume();
    await clock.advance(200);
    expect(channel.state).to.equal('idle');
  });
});

describe('a channel whose peer stops between the handshake and the hello', () => {
  it('is not ready until the peer resumes', async () => {
    const { clock, server, channel } = connect();
    let isReady = false;
    void channel.ready(60_000).then(() => {
      isReady = true;
    });
    await clock.runUntil(() => channel.isSending, 100);
    server.pause();
    await clock.advance(1_000);
    expect([channel.state, isReady]).to.deep.equal(['connecting', false]);
    server.resume();
    await clock.advance(100);
    expect([channel.state, isReady]).to.deep.equal(['ready', true]);
  });
});
