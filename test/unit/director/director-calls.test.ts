import { expect } from 'chai';
import { type NodeId, nodeId, Prng, type RpcError, type SocketAddress, silentLogger } from '../../../src/base/index.js';
import { DirectorCalls } from '../../../src/director/director-calls.js';
import { RpcChannel, RpcServer } from '../../../src/node/standalone.js';
import { ChannelPool, defineService, implement, unary } from '../../../src/rpc/index.js';
import { createMemoryNetwork, SimulatedClock, testIdentity } from '../../../src/testing/index.js';

const Where = defineService('where', { port: unary<null, number>(), never: unary<null, null>() });
const PORT = { name: 'where.port', definition: Where.methods.port };
const NEVER = { name: 'where.never', definition: Where.methods.never };
const D2 = nodeId('d2');

function world() {
  const clock = new SimulatedClock();
  const network = createMemoryNetwork({ clock, latencyMs: 1 });
  const common = { clock, random: new Prng('calls'), logger: silentLogger };
  const addresses = new Map<NodeId, SocketAddress>();
  const listen = (port: number): void => {
    const identity = testIdentity('director', D2);
    const endpoint = network.createEndpoint({ identity, address: { host: '10.0.0.2', port } });
    const services = [implement(Where, { port: () => port, never: () => new Promise<null>(() => undefined) })];
    const server = new RpcServer({ ...common, identity, services });
    endpoint.listen((connection) => server.accept(connection));
    addresses.set(D2, endpoint.address);
  };
  listen(1);
  const identity = testIdentity('director', 'd1');
  const endpoint = network.createEndpoint({ identity });
  const channels = new ChannelPool((target) => new RpcChannel({ ...common, endpoint, identity, target }), clock);
  const calls = new DirectorCalls({ channels, clusterId: 'cluster', addressOf: (node) => addresses.get(node) });
  const outcome = (call: Promise<unknown>) =>
    call.catch(({ reason, maybeExecuted }: RpcError) => ({ reason, maybeExecuted }));
  const run = async <T>(call: Promise<T>): Promise<T> => {
    let isDone = false;
    void call.finally(() => {
      isDone = true;
    });
    expect(await clock.runUntil(() => isDone, 60_000)).to.equal(true);
    return await call;
  };
  return { clock, listen, addresses, channels, calls, outcome, run };
}

describe('director: calls to other directors', () => {
  it('fail like calls over a lost connection when the director has moved, and later ones go to the new address', async () => {
    const { clock, listen, calls, outcome, run } = world();
    expect(await run(calls.unary(D2, PORT, null, {}))).to.equal(1);
    const waiting = outcome(calls.unary(D2, NEVER, null, {}));
    await clock.advance(5);
    calls.refresh();
    listen(2);
    const next = calls.unary(D2, PORT, null, {});
    calls.refresh();
    expect(await run(waiting)).to.deep.equal({ reason: 'CONNECTION_LOST', maybeExecuted: true });
    expect(await run(next)).to.equal(2);
  });

  it('end with their signal', async () => {
    const { clock, calls, outcome, run } = world();
    const ending = new AbortController();
    const waiting = outcome(calls.unary(D2, NEVER, null, { signal: ending.signal }));
    await clock.advance(5);
    ending.abort();
    expect(await run(waiting)).to.deep.equal({ reason: 'CANCELLED_BY_CALLER', maybeExecuted: true });
  });

  it('are rejected when the address is not known, and once the channels are closed', async () => {
    const { clock, channels, calls, outcome, run } = world();
    expect(await outcome(calls.unary(nodeId('d9'), PORT, null, {}))).to.deep.equal({
      reason: 'NO_LEADER',
      maybeExecuted: false,
    });
    const waiting = outcome(calls.unary(D2, NEVER, null, {}));
    await clock.advance(5);
    await channels.close();
    expect(await run(waiting)).to.deep.equal({ reason: 'CLOSED', maybeExecuted: true });
    expect(await run(outcome(calls.unary(D2, PORT, null, {})))).to.deep.equal({
      reason: 'CLOSED',
      maybeExecuted: false,
    });
  });
});
