import { expect } from 'chai';
import { Prng, silentLogger } from '../../../../src/base/index.js';
import { RpcChannel, RpcServer } from '../../../../src/node/standalone.js';
import { createMemoryNetwork, SimulatedClock, SimulatedProcess, testIdentity } from '../../../../src/testing/index.js';

const CLIENT = { address: { host: '10.0.0.1', port: 1 }, identity: testIdentity('client', 'c1') };
const SERVER = { address: { host: '10.0.0.2', port: 2 }, identity: testIdentity('worker', 'w1') };

/** Starts a handshake with a paused server. The client reports silence after 1.5 s. */
function startHandshake() {
  const clock = new SimulatedClock();
  const network = createMemoryNetwork({ clock, latencyMs: 1 });
  const [client, server] = [new SimulatedProcess({ clock }), new SimulatedProcess({ clock })];
  const common = { random: new Prng('paused handshake'), logger: silentLogger };
  const rpc = new RpcServer({ ...common, clock: server, identity: SERVER.identity, services: [] });
  network.createEndpoint({ ...SERVER, process: server }).listen((connection) => rpc.accept(connection));
  server.pause();
  const endpoint = network.createEndpoint({ ...CLIENT, process: client });
  const target = { address: SERVER.address, role: 'worker', id: undefined } as const;
  const channel = new RpcChannel({ ...common, clock: client, identity: CLIENT.identity, endpoint, target });
  const startMs = clock.nowMs();
  channel.connect();
  client.setTimer(1_500, () => channel.onSilence(startMs));
  return { clock, client, server, channel, counters: endpoint.counters };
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
