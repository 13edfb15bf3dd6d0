import { X509Certificate } from 'node:crypto';
import { once } from 'node:events';
import { renameSync, writeFileSync } from 'node:fs';
import type { IncomingMessage } from 'node:http';
import { type ClientHttp2Session, connect } from 'node:http2';
import { Agent, request } from 'node:https';
import { join } from 'node:path';
import { connect as connectTls } from 'node:tls';
import { expect } from 'chai';
import { readFingerprints } from '../../../src/certs/index.js';
import * as pb from '../../../src/etcd/messages.js';
import { ClusterClient, Director, formatAddress, silentLogger } from '../../../src/index.js';
import { systemClock } from '../../../src/system/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { type Authority, authority, issue } from '../../support/pki.js';
import { until } from '../cluster/support.js';
import { framed, openCall, type RawCall, roundTrip } from './raw-calls.js';

const { nowMs, wallMs } = systemClock;
const HOUR_MS = 3_600_000;
const STOPPED = '14 flotilla: server stopped';

describe('client certificates of open connections to the etcd and HTTPS ports', () => {
  let dir: string;
  let kept: Authority;
  let old: Authority;
  let users: Authority;
  let director: Director;
  let causes: string[];
  let skippedMs = 0;

  const replace = (name: string, text: string): string => {
    writeFileSync(join(dir, 'next'), text);
    renameSync(join(dir, 'next'), join(dir, name));
    return join(dir, name);
  };
  const portOf = (name: string): number =>
    name === 'etcd' ? director.etcdAddress!.port : Number(director.httpAddress!.split(':')[1]);
  const distrusted = (): Promise<void> => until(() => causes.some((cause) => cause.includes('no longer trusted')));

  /** @param issuers beginning with the direct one */
  async function clientOf(issuers: readonly Authority[], notAfter = new Date(Date.now() + 100 * HOUR_MS)) {
    const { cert, key } = await issue({ role: 'client', id: 'operator', by: issuers[0]!, notAfter });
    const intermediates = issuers.slice(0, -1).map(({ pem }) => pem);
    return { ca: kept.pem, cert: cert + intermediates.join(''), key, servername: 'director.flotilla.internal' };
  }

  async function open(...client: Parameters<typeof clientOf>): Promise<ClientHttp2Session> {
    const session = connect(`https://127.0.0.1:${portOf('etcd')}`, await clientOf(...client));
    await roundTrip(session.on('error', () => undefined));
    return session;
  }

  async function watch(session: ClientHttp2Session): Promise<RawCall> {
    const call = openCall(session, 'etcdserverpb.Watch/Watch');
    await once(call.stream, 'response');
    return call;
  }

  async function send(agent: Agent, port: string, path = '/livez', body?: string): Promise<IncomingMessage> {
    const method = body === undefined ? 'GET' : 'POST';
    const [response] = await once(
      request({ host: '127.0.0.1', port: portOf(port), path, method, agent }).end(body),
      'response',
    );
    expect(response.statusCode).to.equal(200);
    return response;
  }

  async function isKeptAlive(agent: Agent, port: string): Promise<boolean> {
    const response = await send(agent, port);
    await response.toArray();
    return response.headers.connection !== 'close';
  }

  const agentOf = async (...client: Parameters<typeof clientOf>) =>
    new Agent({ keepAlive: true, maxSockets: 1, ...(await clientOf(...client)) });
  const inAnHour = (): Date => new Date(systemClock.wallMs() + HOUR_MS);

  before(() => Object.assign(systemClock, { nowMs: () => nowMs() + skippedMs, wallMs: () => wallMs() + skippedMs }));
  after(() => Object.assign(systemClock, { nowMs, wallMs }));
  afterEach(() => director.close());

  beforeEach(async () => {
    dir = temporaryDirectory();
    causes = [];
    kept = await authority('Kept');
    old = await authority('Old', undefined, { notAfter: inAnHour() });
    users = await authority('Users');
    const { cert, key } = await issue({ role: 'director', id: 'd1', by: kept });
    const logger = {
      ...silentLogger,
      child: () => logger,
      warn: (fields: object) => void causes.push(JSON.stringify(fields, ['cause'])),
    };
    director = await Director.start({
      listen: '127.0.0.1:0',
      etcd: '127.0.0.1:0',
      http: '0.0.0.0:0',
      tls: {
        caFile: replace('ca.crt', kept.pem + old.pem),
        certFile: replace('d1.crt', cert),
        keyFile: replace('d1.key', key),
        reloadIntervalMs: 20,
      },
      etcdTls: { clientCaFile: replace('users.crt', users.pem) },
      logger,
    });
  });

  it('closes the connection of an etcd user whose key is revoked', async () => {
    const user = await clientOf([users]);
    const session = connect(`https://127.0.0.1:${portOf('etcd')}`, user).on('error', () => undefined);
    await roundTrip(session);
    const { ca, cert, key } = await clientOf([kept]);
    const directors = formatAddress(director.address);
    await using operator = await ClusterClient.connect({ tls: { ca, cert, key }, directors, logger: silentLogger });
    await operator.admin.denyCertificate(readFingerprints(new X509Certificate(user.cert)).keyFingerprint);
    await until(() => session.destroyed);
  });

  it('ends the endless streams of a removed CA, finishes its in-flight call, and keeps other clients', async () => {
    const other = await open([await authority('Intermediate', kept), kept]);
    const session = await open([old]);
    const call = openCall(session, 'etcdserverpb.KV/Range');
    const renewals = openCall(session, 'etcdserverpb.Lease/LeaseKeepAlive');
    const events = await watch(session);
    const json = await send(await agentOf([old]), 'etcd', '/v3/watch', '{"create_request":{"key":"YQ=="}}');
    replace('ca.crt', kept.pem);
    await once(session, 'goaway');
    expect([await events.outcome(), await renewals.outcome()]).to.deep.equal([STOPPED, STOPPED]);
    expect((await json.toArray()).join('')).to.include('"code":14');
    call.stream.end(framed(pb.RangeRequest, { key: 'a' }));
    expect(await call.outcome()).to.equal('0');
    await roundTrip(other);
    expect(other.closed).to.equal(false);
  });

  it('ends the watch of an etcd user whose CA is removed from clientCaFile', async () => {
    const events = await watch(await open([users]));
    replace('users.crt', old.pem);
    expect(await events.outcome()).to.equal(STOPPED);
  });

  it('withdraws a cluster identity whose CA moves to clientCaFile', async () => {
    const events = await watch(await open([old]));
    replace('users.crt', old.pem + users.pem);
    replace('ca.crt', kept.pem);
    expect(await events.outcome()).to.equal(STOPPED);
  });

  for (const name of ['Old', 'Intermediate']) {
    it(`ends a watch when its issuer ${name} expires`, async () => {
      const notAfter = new Date(systemClock.wallMs() + HOUR_MS / 2);
      const events = await watch(
        await open(name === 'Old' ? [old] : [await authority(name, kept, { notAfter }), kept]),
      );
      skippedMs += name === 'Old' ? HOUR_MS : HOUR_MS / 2;
      expect(await events.outcome()).to.equal(STOPPED);
      expect(causes.join()).to.match(new RegExp(`CN=${name}.* expired`));
    });
  }

  it('limits the time that an untrusted client has to send a request, and to wait for a response', async () => {
    const session = await open([old]);
    const unsent = openCall(session, 'etcdserverpb.KV/Put');
    const waiting = session
      .request({ ':path': '/kv/a?wait' })
      .on('error', () => undefined)
      .resume();
    await roundTrip(session);
    replace('ca.crt', kept.pem);
    await distrusted();
    skippedMs += 15_000;
    expect(await unsent.outcome()).to.equal('none');
    expect(waiting.closed).to.equal(false);
    skippedMs += HOUR_MS;
    await until(() => session.destroyed);
  });

  for (const port of ['etcd', 'http']) {
    it(`${port}: closes an HTTP/1.1 connection of a removed CA after a response, and refuses the next`, async () => {
      const agent = await agentOf([old]);
      expect(await isKeptAlive(agent, port)).to.equal(true);
      replace('ca.crt', kept.pem);
      await distrusted();
      expect(await isKeptAlive(agent, port)).to.equal(false);
      expect(await send(agent, port).catch((error) => error.code)).to.match(/^(ECONNRESET|EPIPE|ERR_SSL)/);
    });

    it(`${port}: asks a client to reconnect before its certificate expires`, async () => {
      const agent = await agentOf([kept], inAnHour());
      expect(await isKeptAlive(agent, port)).to.equal(true);
      skippedMs += HOUR_MS - 15_000;
      await until(async () => !(await isKeptAlive(agent, port)));
      expect(causes.join()).not.to.include('expired');
    });

    it(`${port}: resumes no session`, async () => {
      const options = { host: '127.0.0.1', port: portOf(port), ...(await clientOf([kept])) };
      const [session] = await once(
        connectTls(options)
          .on('error', () => undefined)
          .resume(),
        'session',
      );
      const second = connectTls({ ...options, session });
      await once(second, 'secureConnect');
      expect(second.isSessionReused()).to.equal(false);
      second.destroy();
    });

    it(`${port}: keeps a connection with 6 intermediates while it adopts another CA and a renewal`, async () => {
      const issuers = [kept];
      while (issuers.length <= 6) issuers.unshift(await authority(`Level ${issuers.length}`, issuers[0]));
      const agent = await agentOf(issuers);
      await isKeptAlive(agent, port);
      const added = await authority('Added');
      const { cert, key } = await issue({ role: 'director', id: 'd1', by: added });
      replace('ca.crt', kept.pem + old.pem + added.pem);
      replace('d1.crt', cert);
      replace('d1.key', key);
      const newcomer = new Agent({ ...(await clientOf([added])), ca: added.pem, keepAlive: true });
      await until(() => isKeptAlive(newcomer, port).catch(() => false));
      expect(await isKeptAlive(agent, port)).to.equal(true);
    });
  }
});
