import { expect } from 'chai';
import { FlotillaError, nodeId, type SocketAddress, silentLogger } from '../../../src/base/index.js';
import { channelSettings, parseOptions } from '../../../src/config/index.js';
import { RpcServer } from '../../../src/node/index.js';
import { defineService, implement, RetryBudget, RpcChannel, serviceClient, unary } from '../../../src/rpc/index.js';
import { testIdentity } from '../../../src/testing/index.js';
import type { ConnectTarget, Endpoint } from '../../../src/transport/index.js';
import { failureOf, MemoryWorld } from './world.js';

const Who = defineService('who', { id: unary<null, string>() });
const PORT = 7401;
const BULK_PORT = 7402;
const ROUND_TRIP_MS = 40;

/** Directors on a memory network, a resolver that knows one name, and a client that records where it connects. */
class Site extends MemoryWorld {
  /** The addresses of the name `directors`. */
  records: string[] = [];
  readonly dialled: string[] = [];
  readonly warnings: string[] = [];

  constructor() {
    super({ latencyMs: ROUND_TRIP_MS / 2, refusesUnusedPorts: false });
  }

  /** Starts a director that advertises a bulk port, and listens there if `hasBulk`. */
  director(id: string, host: string, { hasBulk = true, port = PORT } = {}) {
    const identity = testIdentity('director', id);
    const { clock, random } = this;
    const services = [implement(Who, { id: () => id })];
    const rpc = new RpcServer({ identity, services, clock, random, logger: silentLogger, bulkPort: () => BULK_PORT });
    const listen = (at: number) => {
      const endpoint = this.network.createEndpoint({ identity, address: { host, port: at } });
      endpoint.listen((connection) => rpc.accept(connection));
      return endpoint;
    };
    return { main: listen(port), bulk: hasBulk ? listen(BULK_PORT) : undefined };
  }

  /** A client whose socket is bound to `bound`. */
  client(host: string, { bound = '::', id = undefined as string | undefined } = {}) {
    const { clock, random, clientEndpoint } = this;
    const connect: Endpoint['connect'] = (target: ConnectTarget, handler) => {
      if (target.address.port === PORT) this.dialled.push(`${target.address.host} at ${clock.nowMs()}`);
      return Object.assign(clientEndpoint.connect(target, handler), {
        whyNotOpen: (ms: number) => `silent for ${ms} ms`,
      });
    };
    const address: SocketAddress = { host: bound, port: 1 };
    const settings = parseOptions();
    const channel = new RpcChannel({
      ...channelSettings(settings),
      endpoint: { address, connect } as Endpoint,
      bulkEndpoint: { address, connect } as Endpoint,
      target: { address: { host, port: PORT }, role: 'director', id: id === undefined ? undefined : nodeId(id) },
      identity: testIdentity('client', 'c1'),
      resolve: async () => {
        if (this.records.length === 0) throw new FlotillaError('ADDRESS_UNREACHABLE', 'name not found');
        return this.records;
      },
      retry: { ...settings.retry, attemptsMax: 1, budget: new RetryBudget(settings.retry.budget) },
      clock,
      random,
      logger: { ...silentLogger, warn: (_fields, message) => this.warnings.push(message) },
    });
    return { channel, who: serviceClient(Who, channel).id };
  }

  async timeOf(work: () => Promise<unknown>): Promise<number> {
    const startMs = this.clock.nowMs();
    return await this.run(work().then(() => this.clock.nowMs() - startMs));
  }
}

describe('a channel to a name', () => {
  let site: Site;
  beforeEach(() => {
    site = new Site();
  });

  it('tries the addresses 250 ms apart, in alternating families, until one answers', async () => {
    site.records = ['fd00::1', 'fd00::2', '10.9.0.1', '10.9.0.2', '10.9.0.3'];
    site.director('d2', 'fd00::2');
    expect(await site.run(site.client('directors').who(null))).to.equal('d2');
    await site.pass(10_000);
    expect(site.dialled).to.deep.equal(['10.9.0.1 at 0', 'fd00::1 at 250', '10.9.0.2 at 500', 'fd00::2 at 750']);
    expect([...site.clientEndpoint.connections()]).to.have.lengthOf(1);
  });

  it('resolves the name again after a failure', async () => {
    const { who } = site.client('directors');
    expect((await site.run(failureOf(who(null)))).message).to.match(/\(directors:7401\): name not found$/);
    site.records = ['10.9.0.1'];
    site.director('d1', '10.9.0.1');
    expect(await site.run(who(null, { waitForReady: true }))).to.equal('d1');
  });

  it('also moves its bulk calls when it fails over', async () => {
    site.records = ['10.9.0.1', '10.9.0.2'];
    const first = site.director('d1', '10.9.0.1');
    site.director('d2', '10.9.0.2');
    const { who } = site.client('directors');
    expect(await site.run(who(null, { priority: 'bulk' }))).to.equal('d1');
    await first.main.close();
    await site.pass(ROUND_TRIP_MS);
    expect(await site.run(who(null, { waitForReady: true }))).to.equal('d2');
    expect(await site.run(who(null, { priority: 'bulk' }))).to.equal('d2');
  });

  it('begins with the address that answered last', async () => {
    site.records = ['10.9.0.1', '10.9.0.2'];
    site.director('d2', '10.9.0.2');
    const { channel, who } = site.client('directors');
    await site.run(who(null));
    channel.reconnect();
    await site.run(who(null));
    expect(site.dialled.map((text) => text.split(' ')[0])).to.deep.equal(['10.9.0.1', '10.9.0.2', '10.9.0.2']);
  });

  it('skips a different node, and reports it promptly if the other addresses are silent', async () => {
    site.records = ['10.9.0.1', '10.9.0.2'];
    site.director('d1', '10.9.0.1');
    const error = await site.run(failureOf(site.client('directors', { id: 'd2' }).who(null, { timeoutMs: 1_000 })));
    expect(error).to.have.property('reason', 'UNAUTHENTICATED');
    site.director('d2', '10.9.0.2');
    expect(await site.run(site.client('directors', { id: 'd2' }).who(null))).to.equal('d2');
  });

  it('names the cause for each address', async () => {
    site.records = ['10.9.0.1', 'fd00::1'];
    const { channel, who } = site.client('directors', { bound: '0.0.0.0' });
    const failure = failureOf(who(null, { timeoutMs: 2_000 }));
    await site.pass(1_000);
    channel.onSilence(site.clock.nowMs());
    expect((await site.run(failure)).message).to.match(
      /10\.9\.0\.1: silent for 1000 ms; fd00::1: wrong address family.*listen/,
    );
  });

  it('stops its handshakes when it is closed', async () => {
    site.records = ['10.9.0.1', '10.9.0.2', '10.9.0.3'];
    const { channel } = site.client('directors');
    channel.connect();
    await site.pass(300);
    await channel.close();
    await site.pass(1_000);
    expect(site.dialled).to.have.lengthOf(2);
    expect([...site.clientEndpoint.connections()]).to.deep.equal([]);
  });
});

describe('a channel to an IP address', () => {
  it('reports the transport’s diagnosis of a handshake that was abandoned before its timeout', async () => {
    const site = new Site();
    const { channel, who } = site.client('10.9.0.1');
    const failure = failureOf(who(null, { timeoutMs: 2_000 }));
    await site.pass(1_500);
    channel.onSilence(site.clock.nowMs());
    expect((await site.run(failure)).message).to.match(/: silent for 1500 ms$/);
  });

  it('reaches an IPv4-mapped address over IPv4, and fails immediately for the other family', async () => {
    const site = new Site();
    site.director('d1', '10.9.0.1');
    const error = await site.run(failureOf(site.client('fd00::1', { bound: '0.0.0.0' }).who(null)), 1);
    expect(error.message).to.include('([fd00::1]:7401): wrong address family');
    expect(await site.run(site.client('::ffff:10.9.0.1', { bound: '0.0.0.0' }).who(null))).to.equal('d1');
  });
});

describe('a bulk port that does not answer', () => {
  it('costs the first call two round trips and later ones nothing, and is reported once', async () => {
    const site = new Site();
    site.director('d1', '10.9.0.1', { hasBulk: false });
    const { who } = site.client('10.9.0.1');
    await site.run(who(null));
    const transfer = () => who(null, { priority: 'bulk' });
    expect(await site.timeOf(transfer)).to.be.at.most(3 * ROUND_TRIP_MS);
    expect(await site.timeOf(transfer)).to.equal(ROUND_TRIP_MS);
    await site.pass(60_000);
    expect(await site.timeOf(transfer)).to.equal(ROUND_TRIP_MS);
    expect(site.warnings).to.have.lengthOf(1);
    expect(site.warnings[0]).to.include('advertiseBulkPort');
  });

  it('is not confused with the port of another director on the same host', async () => {
    const site = new Site();
    site.director('d1', '10.9.0.1', { hasBulk: false });
    site.director('d2', '10.9.0.1', { port: 7403 });
    expect(await site.run(site.client('10.9.0.1').who(null, { priority: 'bulk' }))).to.equal('d1');
  });
});
