import { expect } from 'chai';
import { Prng, RpcError, type SocketAddress, silentLogger } from '../../../../src/base/index.js';
import { RpcChannel, RpcServer } from '../../../../src/node/standalone.js';
import { HedgedCall } from '../../../../src/registry/client/hedged-call.js';
import { RegistryService } from '../../../../src/registry/index.js';
import { ChannelPool, defineService, implement, methodRef, unary } from '../../../../src/rpc/index.js';
import { createMemoryNetwork, SimulatedClock, SimulatedProcess, testIdentity } from '../../../../src/testing/index.js';

const GONE = { host: '10.0.0.1', port: 1 };
const RESTARTED = { host: '10.0.0.3', port: 1 };
const LEADERLESS = { host: '10.0.0.2', port: 1 };
const HEDGE_MS = 750;
/** What is left of the default lease when its renewal is due. */
const LEASE_LEFT_MS = 2_000;

const hold = () => new Promise<string>(() => undefined);
const refuse = () => Promise.reject(RpcError.of('DRAINING', 'the director is draining'));

describe('a hedged request of a worker', () => {
  it('searches for a director soon after its own stalls have ended', async () => {
    const clock = new SimulatedClock();
    const process = new SimulatedProcess({ clock });
    const searchesMs: number[] = [];
    const find = () => new Promise(() => searchesMs.push(clock.nowMs()));
    const deps = { clock: process, channels: { use: () => new Promise(() => undefined) }, directors: { find } };
    const { signal } = new AbortController();
    const method = methodRef(RegistryService, 'renew');
    const request = { method, input: {}, candidates: [GONE], hedgeMs: 500, searchMs: 1_000, signal };
    void new HedgedCall(deps as never, request).run();
    for (let stall = 0; stall < 2; stall += 1) {
      process.pause();
      await clock.advance(1_000);
      process.resume();
      await clock.advance(10);
    }
    await clock.advance(10_000);
    expect(searchesMs[0]).to.be.within(3_000, 4_000);
  });

  it('returns to a director that has failed it, while another one stays silent', async () => {
    const clock = new SimulatedClock();
    const electedMs = 6_000;
    const use = async ({ address }: { address: SocketAddress }) => {
      if (address === GONE) await new Promise(() => undefined);
      if (clock.nowMs() < electedMs) throw RpcError.of('NO_LEADER', 'there is no leader yet');
      return 'renewed';
    };
    const deps = { clock, channels: { use }, directors: { find: async () => LEADERLESS } };
    const { signal } = new AbortController();
    const method = methodRef(RegistryService, 'renew');
    const request = { method, input: {}, candidates: [GONE, LEADERLESS], hedgeMs: 500, searchMs: 1_000, signal };
    let reply: unknown;
    void new HedgedCall(deps as never, request).run().then((answer) => {
      reply = answer.reply;
    });
    await clock.advance(electedMs + 600);
    expect(reply).to.equal('renewed');
  });

  for (const first of ['silent', 'refusing'] as const) {
    it(`replaces an unused connection to a restarted director without a search, after a ${first} director`, async () => {
      const { clock, start, connect, renew } = afterSlowAnswer();
      start(GONE, first === 'silent' ? hold : refuse);
      const former = start(RESTARTED, () => 'former');
      await connect(RESTARTED);
      former.vanish();
      start(RESTARTED, () => 'renewed');
      const renewal = renew([GONE, RESTARTED]);
      await clock.advance(2 * HEDGE_MS);
      expect(renewal.reply).to.equal('renewed');
    });
  }

  for (const when of ['before', 'after'] as const) {
    it(`replaces the connection to its own director that restarts ${when} it has received the request`, async () => {
      const { clock, start, connect, renew } = afterSlowAnswer();
      const former = start(RESTARTED, hold);
      await connect(RESTARTED);
      if (when === 'before') former.vanish();
      const renewal = renew([RESTARTED]);
      await clock.advance(100);
      if (when === 'after') former.vanish();
      start(RESTARTED, () => 'renewed');
      await clock.advance(LEASE_LEFT_MS - 100);
      expect(renewal).to.deep.equal({ reply: 'renewed', searches: 0 });
    });
  }

  it('searches when its own director has moved, although the call on the silent connection has not failed', async () => {
    const { clock, start, connect, renew } = afterSlowAnswer(RESTARTED);
    const former = start(GONE, hold);
    await connect(GONE);
    former.vanish();
    start(RESTARTED, () => 'renewed');
    const renewal = renew([GONE]);
    await clock.advance(3 * HEDGE_MS + 100);
    expect(renewal).to.deep.equal({ reply: 'renewed', searches: 1 });
  });

  for (const refusing of [0, 1, 2]) {
    it(`searches once all directors have been asked, if number ${refusing + 1} of 3 has refused`, async () => {
      const { clock, start, renew } = afterSlowAnswer(RESTARTED);
      const candidates = [4, 5, 6].map((last) => ({ host: `10.0.0.${last}`, port: 1 }));
      for (const [at, address] of candidates.entries()) start(address, at === refusing ? refuse : hold);
      start(RESTARTED, () => 'renewed');
      const renewal = renew(candidates);
      await clock.advance(candidates.length * HEDGE_MS + 100);
      expect(renewal).to.deep.equal({ reply: 'renewed', searches: 1 });
    });
  }

  it('neither searches nor repeats the request while a slow director still answers pings', async () => {
    const { clock, start, connect, renew } = afterSlowAnswer();
    let copies = 0;
    start(LEADERLESS, async () => {
      copies += 1;
      await new Promise<void>((resolve) => clock.setTimer(8_000, resolve));
      return 'renewed';
    });
    await connect(LEADERLESS);
    const renewal = renew([LEADERLESS]);
    await clock.advance(8_100);
    expect({ ...renewal, copies }).to.deep.equal({ reply: 'renewed', searches: 0, copies: 1 });
  });

  it('is not repeated when the director does not know the lease', async () => {
    const clock = new SimulatedClock();
    const network = createMemoryNetwork({ clock, latencyMs: 1 });
    const node = (identity: ReturnType<typeof testIdentity>) => {
      const endpoint = network.createEndpoint({ identity });
      return { clock, random: new Prng('lease'), logger: silentLogger, identity, endpoint };
    };
    const director = node(testIdentity('director', 'd1'));
    const worker = node(testIdentity('worker', 'w1'));
    const Leases = defineService(RegistryService.name, { renew: unary<null, null>() });
    let renewals = 0;
    const renew = () => {
      renewals += 1;
      throw RpcError.of('LEASE_UNKNOWN', 'w1 has no lease');
    };
    const { endpoint, ...common } = director;
    const server = new RpcServer({ ...common, services: [implement(Leases, { renew })] });
    endpoint.listen((connection) => server.accept(connection));
    const channels = new ChannelPool((target) => new RpcChannel({ ...worker, target }), clock);
    const { signal } = new AbortController();
    const method = methodRef(Leases, 'renew');
    const request = { method, input: null, candidates: [endpoint.address], hedgeMs: 5_000, searchMs: 10_000, signal };
    const reason = new HedgedCall({ clock, channels } as never, request).run().catch((error) => error.reason);
    await clock.advance(4_000);
    expect([await reason, renewals]).to.deep.equal(['LEASE_UNKNOWN', 1]);
  });

  for (const [connection, isReplaced, expected] of [
    ['was replaced', true, 2],
    ['has carried its answer to a probe', false, 1],
  ] as const) {
    it(`is sent ${isReplaced ? 'again' : 'only once'} to a director whose connection ${connection}`, async () => {
      const clock = new SimulatedClock();
      let current = { heardMs: 0 };
      let copies = 0;
      const unary = (_method: unknown, _input: unknown, { onCarrier }: { onCarrier(carrier: unknown): void }) => {
        copies += 1;
        onCarrier(current);
        return new Promise(() => undefined);
      };
      const find = async () => {
        if (isReplaced && copies === 1) current = { heardMs: 0 };
        current.heardMs = clock.nowMs();
        return LEADERLESS;
      };
      const channel = { connect: () => undefined, onState: () => undefined, unary };
      const use = (_target: unknown, call: (channel: unknown) => unknown) => call(channel);
      const deps = { clock, channels: { use }, directors: { find, hasFoundReady: true } };
      const { signal } = new AbortController();
      const method = methodRef(RegistryService, 'renew');
      const request = { method, input: {}, candidates: [LEADERLESS], hedgeMs: 500, searchMs: 1_000, signal };
      void new HedgedCall(deps as never, request).run();
      await clock.advance(20_000);
      expect(copies).to.equal(expected);
    });
  }
});

/**
 * A worker whose last answer was so slow that a search is due only after 10 s. The network sends no stateless resets.
 *
 * @param found the result of a search, which otherwise never ends
 */
function afterSlowAnswer(found?: SocketAddress) {
  const clock = new SimulatedClock();
  const network = createMemoryNetwork({ clock, latencyMs: 1, resets: false });
  const common = { clock, random: new Prng('restarted'), logger: silentLogger };
  const Leases = defineService(RegistryService.name, { renew: unary<null, string>() });
  const start = (address: SocketAddress, renew: () => string | Promise<string>) => {
    const identity = testIdentity('director', 'd1');
    const endpoint = network.createEndpoint({ identity, address });
    const server = new RpcServer({ ...common, identity, services: [implement(Leases, { renew })] });
    endpoint.listen((connection) => server.accept(connection));
    return endpoint;
  };
  const identity = testIdentity('worker', 'w1');
  const endpoint = network.createEndpoint({ identity, address: { host: '10.0.0.9', port: 1 } });
  const channels = new ChannelPool((target) => new RpcChannel({ ...common, identity, endpoint, target }), clock);
  const connect = async (address: SocketAddress) => {
    channels.acquire({ address, role: 'director', id: undefined }).channel.connect();
    await clock.advance(2_000);
  };
  const renew = (candidates: readonly SocketAddress[]) => {
    const renewal = { reply: undefined as unknown, searches: 0 };
    const find = async () => {
      renewal.searches += 1;
      return found ?? (await hold());
    };
    const { signal } = new AbortController();
    const method = methodRef(Leases, 'renew');
    const request = { method, input: null, candidates, hedgeMs: HEDGE_MS, searchMs: 10_000, signal };
    void new HedgedCall({ clock, channels, directors: { find } } as never, request).run().then((answer) => {
      renewal.reply = answer.reply;
    });
    return renewal;
  };
  return { clock, start, connect, renew };
}
