import { expect } from 'chai';
import { formatAddress, type Logger, Prng, RpcError, silentLogger } from '../../../../src/base/index.js';
import { RpcChannel, RpcServer } from '../../../../src/node/standalone.js';
import { Dialer, defineService, implement, methodRef, unary } from '../../../../src/rpc/index.js';
import { createMemoryNetwork, SimulatedClock, testIdentity } from '../../../../src/testing/index.js';
import { FallbackEndpoint } from '../../../../src/transport/fallback/index.js';
import type { StartTcpProbe } from '../../../../src/transport/fallback/tcp-probe.js';

const Echo = defineService('echo', {
  echo: unary<string, string>({ idempotent: true }),
  slow: unary<number, string>(),
});
const CLIENT = { address: { host: '10.0.0.1', port: 1 }, identity: testIdentity('client', 'c1') };
const SERVER = { address: { host: '10.0.0.2', port: 2 }, identity: testIdentity('worker', 'w1') };

/** A client and a server in virtual time, with one memory network for each protocol. */
class Pair {
  readonly clock = new SimulatedClock();
  readonly lines: string[] = [];
  /** The QUIC packets of the client that are lost next. */
  lossesLeft = 0;
  tcpLoads = 0;
  probes = 0;
  /** Runs a function in the event loop of the server, if that listens on TCP. */
  private inServer: ((run: () => void) => void) | undefined;
  readonly udp = createMemoryNetwork({
    clock: this.clock,
    latencyMs: 1,
    refusesUnusedPorts: false,
    extraDelayMs: (from) => (from.port === CLIENT.address.port && this.lossesLeft-- > 0 ? 1_000 : 0),
  });
  readonly tcp = createMemoryNetwork({ clock: this.clock, latencyMs: 1, earlyData: false });
  readonly client: FallbackEndpoint;
  private readonly common = { clock: this.clock, random: new Prng('fallback'), logger: silentLogger };

  constructor() {
    const log = (level: string) => (_fields: object, text: string) => void this.lines.push(`${level}: ${text}`);
    const logger: Logger = { ...silentLogger, warn: log('warn'), info: log('info') };
    const tcp = async () => {
      this.tcpLoads += 1;
      return this.tcp.createEndpoint(CLIENT);
    };
    this.client = new FallbackEndpoint({
      quic: this.udp.createEndpoint(CLIENT),
      tcp,
      probe: this.probe,
      clock: this.clock,
      logger,
    });
  }

  private readonly probe: StartTcpProbe = (_from, to, done) => {
    let report = done;
    const cancel = (): void => {
      report = () => {};
    };
    const probe = { isAccepted: false, cancel };
    this.probes += 1;
    this.clock.setTimer(2, () => {
      probe.isAccepted = this.inServer !== undefined;
      if (this.inServer === undefined) report(`nothing is listening at ${formatAddress(to)}`);
      else this.inServer(() => this.clock.setTimer(2, () => report()));
    });
    return probe;
  };

  /** @param pausedUntilMs until when the server's event loop is blocked */
  serve({ hasTcp = true, pausedUntilMs = (): number => 0 } = {}): FallbackEndpoint {
    const { clock } = this;
    const later = (run: () => void): void => void clock.setTimer(Math.max(0, pausedUntilMs() - clock.nowMs()), run);
    const process = Object.assign(Object.create(null), {
      nowMs: () => clock.nowMs(),
      wallMs: () => clock.wallMs(),
      setTimer: clock.setTimer.bind(clock),
      defer: later,
      receive: later,
    });
    const [quic, tcp] = [this.udp, hasTcp ? this.tcp : undefined].map((each) =>
      each?.createEndpoint({ ...SERVER, process }),
    );
    this.inServer = hasTcp ? later : undefined;
    const endpoint = new FallbackEndpoint({ quic: quic!, tcp, probe: this.probe, clock, logger: silentLogger });
    const slow = (ms: number) => new Promise<string>((resolve) => clock.setTimer(ms, () => resolve('done')));
    const services = [implement(Echo, { echo: (text) => text, slow })];
    const server = new RpcServer({ ...this.common, identity: SERVER.identity, services });
    endpoint.listen((connection) => server.accept(connection));
    return endpoint;
  }

  channel(shared = {}): RpcChannel {
    const target = { address: SERVER.address, role: 'worker' } as const;
    return new RpcChannel({ ...this.common, ...shared, endpoint: this.client, identity: CLIENT.identity, target });
  }

  blockUdp(): void {
    this.udp.cut(CLIENT.address, SERVER.address);
  }

  /** Makes a call, and returns its result or error with the virtual time that it took. */
  async call(channel = this.channel()): Promise<{ outcome: unknown; ms: number }> {
    const startMs = this.clock.nowMs();
    let result: { outcome: unknown; ms: number } | undefined;
    const settle = (outcome: unknown): void => {
      result = { outcome, ms: this.clock.nowMs() - startMs };
    };
    channel.unary(methodRef(Echo, 'echo'), 'hello', { timeoutMs: 20_000 }).then(settle, settle);
    await this.clock.runUntil(() => result !== undefined, 30_000);
    return result!;
  }

  get tcpConnections(): number {
    return this.client.transportStatus().tcpConnections;
  }

  async expectQuic(): Promise<void> {
    expect((await this.call()).outcome).to.equal('hello');
    expect([this.tcpConnections, this.lines]).to.deep.equal([0, []]);
  }
}

describe('the endpoint that falls back to TCP', () => {
  let pair: Pair;
  beforeEach(() => {
    pair = new Pair();
  });

  it('does not load TCP while QUIC works', async () => {
    pair.serve();
    await pair.expectQuic();
    await pair.clock.advance(10_000);
    expect(pair.tcpLoads).to.equal(0);
  });

  it('uses TCP within half a second when UDP is blocked, then without delay, and warns once', async () => {
    const server = pair.serve();
    pair.blockUdp();
    const [first, second] = [await pair.call(), await pair.call()];
    expect([first.outcome, second.outcome]).to.deep.equal(['hello', 'hello']);
    expect(first.ms).to.be.within(250, 500);
    expect(second.ms).to.be.below(20);
    await pair.clock.advance(120_000);
    expect(pair.lines).to.have.length(1);
    expect(pair.lines[0]).to.match(/^warn: .*TLS over TCP: to use QUIC, allow UDP/);
    expect(pair.client.transportStatus()).to.deep.equal({ tcpConnections: 2, tcpPeers: ['w1'] });
    expect(server.transportStatus()).to.deep.equal({ tcpConnections: 2, tcpPeers: ['c1'] });
  });

  it('does not take its own waits for slowness of the peer', async () => {
    pair.serve();
    pair.blockUdp();
    const dialer = new Dialer({ clock: pair.clock, random: new Prng('dialer'), backoffMsMax: 5_000 });
    expect((await pair.call(pair.channel({ dialer }))).ms).to.be.above(400);
    expect(dialer.patienceMs(SERVER.address)).to.be.within(1, 20);
  });

  it('falls back within the first handshake timeout, however slow the peer was', async () => {
    pair.serve();
    pair.blockUdp();
    const dialer = new Dialer({ clock: pair.clock, random: new Prng('dialer'), backoffMsMax: 5_000 });
    dialer.onAnswer(SERVER.address, 10_000);
    const { outcome, ms } = await pair.call(pair.channel({ dialer }));
    expect(outcome).to.equal('hello');
    expect(ms).to.be.within(2_500, 3_000);
  });

  it('returns to QUIC without failing a call that is in flight', async () => {
    pair.serve();
    pair.blockUdp();
    const channel = pair.channel();
    await pair.call(channel);
    const slow = channel.unary(methodRef(Echo, 'slow'), 90_000, { timeoutMs: 0 });
    await pair.clock.advance(60_000);
    pair.udp.heal(CLIENT.address, SERVER.address);
    await pair.clock.advance(20_000);
    const openCount = (): number => [...pair.client.connections()].length;
    expect([channel.counters.connects, openCount(), pair.tcpConnections]).to.deep.equal([2, 2, 0]);
    await pair.clock.advance(11_000);
    expect([await slow, openCount()]).to.deep.equal(['done', 1]);
    expect(pair.lines.slice(1)).to.deep.equal(['info: QUIC works again, so calls switch back from TCP']);
  });

  it('falls back although a stored session lets QUIC open before the peer has answered', async () => {
    pair.serve();
    const earlier = pair.channel();
    await pair.call(earlier);
    await earlier.close();
    await pair.clock.advance(100);
    pair.blockUdp();
    const channel = pair.channel();
    const { outcome, ms } = await pair.call(channel);
    expect([outcome, channel.counters.earlyData, pair.tcpConnections]).to.deep.equal(['hello', 1, 1]);
    expect(ms).to.be.below(1_000);
  });

  for (const losses of [1, 2, 3]) {
    it(`stays with QUIC when the first ${losses} of its packets are lost`, async () => {
      pair.serve();
      pair.lossesLeft = losses;
      await pair.expectQuic();
      expect(pair.probes).to.be.within(1, losses);
      expect(pair.tcpLoads).to.equal(0);
    });
  }

  for (const startMs of [100, 260, 700, 1_200, 3_500]) {
    it(`stays with QUIC when the peer starts ${startMs} ms after the call`, async () => {
      pair.clock.setTimer(startMs, () => pair.serve());
      await pair.expectQuic();
    });
  }

  it('gives a paused peer one handshake, however often its silence is reported', async () => {
    const startMs = pair.clock.nowMs();
    const server = pair.serve({ pausedUntilMs: () => startMs + 4_000 });
    const channel = pair.channel();
    for (const ms of [1_100, 2_200, 3_300]) pair.clock.setTimer(ms, () => channel.onSilence(pair.clock.nowMs()));
    expect((await pair.call(channel)).outcome).to.equal('hello');
    await pair.clock.advance(10_000);
    expect([pair.probes, pair.tcpLoads, pair.client.counters.handshakesFailed]).to.deep.equal([1, 0, 0]);
    expect(server.counters).to.include({ connectionsAccepted: 1, handshakesFailed: 0 });
  });

  it('stays with QUIC when a packet is lost and the peer blocks right after it has answered a probe', async () => {
    const startMs = pair.clock.nowMs();
    pair.lossesLeft = 1;
    pair.serve({ pausedUntilMs: () => (pair.clock.nowMs() > startMs + 252 ? startMs + 3_000 : 0) });
    await pair.expectQuic();
  });

  it('reports a paused peer as slow, also if a stored session has let QUIC open', async () => {
    let pausedUntilMs = 0;
    pair.serve({ pausedUntilMs: () => pausedUntilMs });
    await pair.call();
    pausedUntilMs = pair.clock.nowMs() + 60_000;
    const channel = pair.channel({ retry: { attemptsMax: 1 } });
    expect(String((await pair.call(channel)).outcome)).to.include('the peer is paused or overloaded');
    expect(channel.counters.earlyData).to.equal(1);
  });

  it('reports a certificate that QUIC rejects, and does not try TCP', async () => {
    pair.serve().denyCertificates([CLIENT.identity.fingerprint]);
    expect((await pair.call()).outcome)
      .to.be.instanceOf(RpcError)
      .with.property('reason', 'UNAUTHENTICATED');
    expect(pair.tcpLoads).to.equal(0);
  });

  it('applies its deny list to the TCP endpoint that it opens later, and reports the rejection', async () => {
    pair.serve();
    pair.blockUdp();
    pair.client.denyCertificates([SERVER.identity.fingerprint]);
    const { outcome, ms } = await pair.call();
    expect(outcome).to.be.instanceOf(RpcError).with.property('reason', 'UNAUTHENTICATED');
    expect(ms).to.be.below(2_000);
    expect(pair.lines).to.deep.equal([]);
  });

  it('names both protocols when neither answers', async () => {
    pair.serve({ hasTcp: false });
    pair.blockUdp();
    expect(String((await pair.call()).outcome)).to.match(/\(over TCP: nothing is listening at 10\.0\.0\.2:2\)/);
    expect(pair.lines).to.deep.equal([]);
  });

  it('reaches a peer that has fallen back before and now has only QUIC', async () => {
    const server = pair.serve();
    pair.blockUdp();
    const channel = pair.channel();
    await pair.call(channel);
    await channel.close();
    await server.close();
    pair.udp.heal(CLIENT.address, SERVER.address);
    pair.serve({ hasTcp: false });
    expect([(await pair.call()).outcome, pair.tcpConnections]).to.deep.equal(['hello', 0]);
  });

  it('ends a race when it is closed', async () => {
    pair.serve();
    pair.blockUdp();
    pair.clock.setTimer(300, () => void pair.client.close());
    expect((await pair.call()).outcome).to.be.instanceOf(RpcError);
    expect([...pair.client.connections()]).to.deep.equal([]);
  });
});
