import { expect } from 'chai';
import { Prng, RpcError, silentLogger } from '../../../../src/base/index.js';
import { RpcChannel, RpcServer } from '../../../../src/node/standalone.js';
import { defineService, implement, serviceClient, unary } from '../../../../src/rpc/index.js';
import { createMemoryNetwork, SimulatedClock, testIdentity } from '../../../../src/testing/index.js';

const Files = defineService('files', { store: unary<{ readonly data: Uint8Array }, null>() });
const DATA = new Uint8Array(200_000);

/** A ready channel that has not opened its bulk connection yet. */
async function connect() {
  const clock = new SimulatedClock();
  const network = createMemoryNetwork({ clock, latencyMs: 1 });
  const common = { clock, random: new Prng('deadline'), logger: silentLogger };
  const [worker, identity] = [testIdentity('worker', 'w1'), testIdentity('client', 'c1')];
  const [address, bulkAddress] = [
    { host: '10.0.0.2', port: 1 },
    { host: '10.0.0.2', port: 2 },
  ];
  const services = [implement(Files, { store: () => null })];
  const server = new RpcServer({ ...common, identity: worker, services, bulkPort: () => bulkAddress.port });
  for (const each of [address, bulkAddress]) {
    network.createEndpoint({ identity: worker, address: each }).listen((connection) => server.accept(connection));
  }
  const endpoint = network.createEndpoint({ identity });
  const target = { address, role: 'worker', id: undefined } as const;
  const channel = new RpcChannel({ ...common, identity, endpoint, bulkEndpoint: endpoint, target });
  channel.connect();
  await clock.runUntil(() => channel.state === 'ready', 1_000);
  return { clock, files: serviceClient(Files, channel) };
}

describe('a large call that waits for the bulk connection', () => {
  it('fails with DEADLINE if the client spends its time on encoding the next call', async () => {
    const { clock, files } = await connect();
    const slowToEncode = {
      get data() {
        clock.standStill(200);
        return DATA;
      },
    };
    const first = files.store({ data: DATA }, { timeoutMs: 100 }).catch(RpcError.from);
    const second = files.store(slowToEncode);
    await clock.advance(1_000);
    expect(await first).to.include({ reason: 'DEADLINE', maybeExecuted: false });
    expect(await second).to.equal(null);
  });
});
