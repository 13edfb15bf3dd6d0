import { once } from 'node:events';
import { type AddressInfo, connect, createServer } from 'node:net';
import tls from 'node:tls';
import { expect } from 'chai';
import { fallbacksOf, formatTransports } from '../../../../src/admin/index.js';
import { freePorts } from '../../../../src/cli/supervise/free-ports.js';
import { connectDirectors } from '../../../../src/entries/admin.js';
import { DevelopmentCa } from '../../../../src/entries/certs.js';
import {
  ClusterClient,
  clientStream,
  Director,
  type DirectorOptions,
  defineService,
  formatAddress,
  formatMetrics,
  implement,
  type Logger,
  type NodeRole,
  silentLogger,
  unary,
  Worker,
} from '../../../../src/index.js';
import { RpcChannel } from '../../../../src/node/index.js';
import { serviceClient } from '../../../../src/rpc/index.js';
import { systemClock, systemRandom } from '../../../../src/system/index.js';
import { failureOf } from '../../rpc/world.js';
import { until } from '../quic/support.js';
import { tcpEndpoint } from '../tcp/support.js';

const Echo = defineService('echo', { echo: unary<string, string>() });
const Upload = defineService('upload', { count: clientStream<string, number>() });
const PATIENT = { timeoutMs: 120_000 };

describe('nodes with the TCP fallback', () => {
  let ca: DevelopmentCa;
  let warnings: string[];
  const opened: { close(): unknown }[] = [];
  const logger: Logger = { ...silentLogger, warn: (_fields, message) => void warnings.push(message) };

  async function common(role: NodeRole, id: string, protocol: 'auto' | 'quic' | 'tcp') {
    const { certPem: cert, keyPem: key } = await ca.issue({ role, id });
    return { tls: { ca: ca.certPem, cert, key }, logger, transport: { protocol } };
  }

  function kept<T extends { close(): unknown }>(thing: T): T {
    opened.unshift(thing);
    return thing;
  }

  async function startDirector(protocol: 'auto' | 'quic' | 'tcp', more: Partial<DirectorOptions> = {}) {
    const own = { listen: '127.0.0.1:0', lease: { ttlMs: 120_000 }, ...more };
    return kept(await Director.start({ ...(await common('director', 'd1', protocol)), ...own }));
  }

  before(async () => {
    ca = await DevelopmentCa.ephemeral();
  });
  beforeEach(() => {
    warnings = [];
  });
  afterEach(async () => {
    for (const thing of opened.splice(0)) await thing.close();
  });

  it('call a worker without QUIC in each traffic class, gossip with it, and report it', async () => {
    const director = await startDirector('auto');
    const directors = formatAddress(director.address);
    const services = [implement(Echo, { echo: (text, { protocol }) => `${protocol} ${text}` })];
    const own = { join: directors, listen: '127.0.0.1:0', services, registerTimeoutMs: 120_000 };
    const worker = kept(await Worker.start({ ...(await common('worker', 'w1', 'tcp')), ...own }));
    const operator = { ...(await common('client', 'operator', 'auto')), directors };
    const client = kept(await ClusterClient.connect({ ...operator, connectTimeoutMs: 120_000 }));
    const text = 'x'.repeat(200_000);
    for (const priority of ['data', 'bulk'] as const) {
      expect(await client.service(Echo).echo(text, { ...PATIENT, priority, waitForReady: true })).to.equal(
        `tcp ${text}`,
      );
    }
    expect(warnings.join()).to.contain('answers over TCP but not over QUIC');
    await until('a gossip datagram', () => worker.stats().endpoint.foreignReceived > 0);
    expect(await formatMetrics(worker)).to.contain('flotilla_transport_info{engine="none"} 1');

    const admin = kept(await connectDirectors(operator));
    const reports = await admin.reports(await admin.members(PATIENT), PATIENT);
    expect(formatTransports(reports)).to.match(/^QUIC \(.+\) on d1; TLS over TCP on w1$/);
    expect(fallbacksOf(reports)).to.deep.equal([
      { what: 'TLS over TCP replaces QUIC on w1', todo: 'transport.protocol is "tcp"' },
    ]);
  });

  it('do not blame UDP when they use only TCP and get no response', async () => {
    const silent = kept(createServer((socket) => socket.on('error', () => undefined).resume()).listen(0, '127.0.0.1'));
    await once(silent, 'listening');
    const target = {
      address: { host: '127.0.0.1', port: (silent.address() as AddressInfo).port },
      role: 'worker',
    } as const;
    const endpoint = kept(await tcpEndpoint('client', 'c1'));
    const parts = { clock: systemClock, random: systemRandom, logger };
    const channel = kept(new RpcChannel({ endpoint, identity: endpoint.identity, target, ...parts }));
    const { message } = await failureOf(serviceClient(Echo, channel).echo('', { timeoutMs: 300 }));
    expect(message).not.to.contain('UDP');
  });

  it('open each TCP link when it is first needed, and keep streams off the link of small calls', async () => {
    const directors = formatAddress((await startDirector('tcp')).address);
    const count = async (texts: AsyncIterable<string>): Promise<number> => {
      let length = 0;
      for await (const text of texts) length += text.length;
      return length;
    };
    const services = [implement(Echo, { echo: (text) => text }), implement(Upload, { count })];
    const own = { join: directors, listen: '127.0.0.1:0', services, registerTimeoutMs: 120_000 };
    const worker = kept(await Worker.start({ ...(await common('worker', 'w1', 'tcp')), ...own }));
    const endpoint = kept(await tcpEndpoint('client', 'c1', { tls: (await common('client', 'c1', 'tcp')).tls }));
    const target = { address: worker.address, role: 'worker' } as const;
    const parts = { clock: systemClock, random: systemRandom, logger };
    const channel = kept(new RpcChannel({ endpoint, identity: endpoint.identity, target, ...parts }));
    const [echo, upload] = [serviceClient(Echo, channel), serviceClient(Upload, channel)];
    const links = (): number => endpoint.counters.handshakesFull + endpoint.counters.handshakesResumed;

    await echo.echo('', { ...PATIENT, priority: 'control' });
    await upload.count(['a'], { ...PATIENT, priority: 'bulk' });
    expect(links()).to.equal(2);
    expect(await upload.count(['a', 'bc'], PATIENT)).to.equal(3);
    expect(links()).to.equal(2);
    // Sequential calls use each lane in turn.
    for (const text of 'abcdefghij') expect(await echo.echo(text, PATIENT)).to.equal(text);
    expect(links()).to.equal(3);
  });

  it('warn and continue when their TCP port is in use, unless they have no QUIC', async () => {
    const [port] = await freePorts('127.0.0.1', 1);
    await once(kept(createServer()).listen(port, '127.0.0.1'), 'listening');
    const listen = `127.0.0.1:${port}`;
    expect(await failureOf(startDirector('tcp', { listen }))).to.include({ code: 'ADDRESS_IN_USE' });
    await startDirector('auto', { listen });
    expect(warnings.filter((text) => text.includes('cannot listen on TCP'))).to.have.length(1);
    const admin = kept(await connectDirectors({ ...(await common('client', 'c1', 'auto')), directors: listen }));
    expect((await admin.status(listen, PATIENT)).transport?.whyNoTcp).to.contain(listen);
  });

  it('warn and continue when node:tls fails, unless they have no QUIC', async () => {
    const curves = tls.DEFAULT_ECDH_CURVE;
    kept({ close: () => Object.assign(tls, { DEFAULT_ECDH_CURVE: curves }) });
    // An unknown name would leave an error in OpenSSL's queue, which fails later calls.
    Object.assign(tls, { DEFAULT_ECDH_CURVE: 1 });
    expect((await failureOf(startDirector('tcp'))).message).to.match(/curve/i);
    const directors = formatAddress((await startDirector('auto')).address);
    expect(warnings.filter((text) => text.includes('cannot use TLS over TCP'))).to.have.length(1);
    const admin = kept(await connectDirectors({ ...(await common('client', 'c1', 'auto')), directors }));
    expect((await admin.status(directors, PATIENT)).transport?.whyNoTcp).to.match(/curve/i);
  });

  it('leave the TCP port to the HTTP endpoint when both use the same port number', async () => {
    const [port] = await freePorts('127.0.0.1', 1);
    await startDirector('auto', { listen: `127.0.0.1:${port}`, http: `127.0.0.1:${port}` });
    expect((await fetch(`http://127.0.0.1:${port}/livez`)).status).to.equal(200);
    expect(warnings.join()).to.contain('cannot listen on TCP');
  });

  it('open no TCP port when the protocol is quic', async () => {
    const [port = 0] = await freePorts('127.0.0.1', 1);
    await startDirector('quic', { listen: `127.0.0.1:${port}` });
    expect(await failureOf(once(connect(port, '127.0.0.1'), 'connect'))).to.include({ code: 'ECONNREFUSED' });
  });
});
