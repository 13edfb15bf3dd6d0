import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { request as requestHttp1 } from 'node:http';
import { type ClientHttp2Session, connect, type SecureClientSessionOptions } from 'node:http2';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { connect as connectTls } from 'node:tls';
import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import { freePorts } from '../../../src/cli/supervise/free-ports.js';
import type { AuditEntry } from '../../../src/entries/admin.js';
import { Director, type DirectorOptions, formatAddress } from '../../../src/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { type Authority, authority, issue } from '../../support/pki.js';
import { pemFor } from '../transport/quic/support.js';
import { startGateway } from './gateway.js';

const GRPC = { 'content-type': 'application/grpc' };

/** Sends a request over HTTP/2. Resolves to the gRPC status, or else the HTTP status, followed by the error or body. */
async function post(session: ClientHttp2Session, path: string, body: string | Buffer, headers = {}): Promise<string> {
  const stream = session.request({ ':method': 'POST', ':path': path, ...headers }).end(body);
  const all: Record<string, unknown> = {};
  for (const event of ['response', 'trailers']) stream.on(event, (fields) => Object.assign(all, fields));
  const reply = Buffer.concat(await stream.toArray());
  if (all['grpc-status'] === undefined) return `${all[':status']} ${reply}`;
  return `${all['grpc-status']} ${all['grpc-message'] ?? reply.subarray(5).toString('hex')}`;
}

function framed(...message: readonly number[]): Buffer {
  return Buffer.from([0, 0, 0, 0, message.length, ...message]);
}

describe('etcd: the client port', () => {
  let director: Director;
  let close: () => Promise<void>;
  let session: ClientHttp2Session;
  let url: string;

  before(async () => {
    ({ director, close } = await startGateway());
    url = `http://${formatAddress(director.etcdAddress!)}`;
    session = connect(url).on('error', () => undefined);
  });

  after(async () => {
    session.destroy();
    await close();
  });

  it('serves the gRPC health service', async () => {
    expect(await post(session, '/grpc.health.v1.Health/Check', framed(), GRPC)).to.equal('0 0801');
    expect(await post(session, '/grpc.health.v1.Health/Check', framed(10, 1, 97), GRPC)).to.equal('5 unknown service');
    const watch = session
      .request({ ':method': 'POST', ':path': '/grpc.health.v1.Health/Watch', ...GRPC })
      .end(framed());
    expect((await once(watch, 'data'))[0]).to.deep.equal(framed(8, 1));
    watch.close();
  });

  it('guards every form of a path that it routes, over both versions of HTTP', async () => {
    const body = '{"key":"YQ==","action":"ACTIVATE","alarm":"NOSPACE"}';
    for (const [path, status] of [
      ['/v3beta/kv/range', 200],
      ['/v3/kv/range?a=1', 200],
      ['/v3beta/kv/put', 403],
      ['/v3/kv/put?a=/v3/kv/range', 403],
      ['/v3/maintenance/alarm', 403],
      ['/v3/kv/%70ut', 404],
    ] as const) {
      expect((await fetch(url + path, { method: 'POST', body })).status, path).to.equal(status);
      expect(await post(session, path, body), path).to.match(new RegExp(`^${status} `));
    }
    expect(await post(session, '/v3/kv/range', body, { origin: 'http://example.com' })).to.match(/^403 /);
    expect(await post(session, '/v3/kv/range', body, { ':authority': 'evil.example' })).to.match(/^421 /);
    expect(await director.metadata.get('a')).to.equal(undefined);
  });

  it('limits the values buffered for an HTTP/2 client that does not read', async () => {
    await director.metadata.put('large', Buffer.alloc(1_000_000));
    const stalled = connect(url).on('error', () => undefined);
    const responses = Array.from({ length: 600 }, () => once(stalled.request({ ':path': '/kv/large' }), 'response'));
    const statuses = (await Promise.all(responses)).map(([headers]) => headers[':status']);
    stalled.destroy();
    expect([...new Set(statuses)]).to.have.members([200, 429]);
  });

  for (const version of ['HTTP/1.1', 'HTTP/2']) {
    it(`answers each request of a JSON stream as it arrives, over ${version}`, async () => {
      const http2 = version === 'HTTP/2' ? session.request({ ':method': 'POST', ':path': '/v3/watch' }) : undefined;
      const sent = http2 ?? requestHttp1(`${url}/v3/watch`, { method: 'POST', agent: false });
      sent.on('error', () => undefined);
      sent.write('{"create_request":{"key":"YQ=="}}{"create_request":{"key":"Yg=="}}\n{"cancel_');
      const input = http2 ?? (await once(sent, 'response'))[0];
      const lines = createInterface({ input })
        .on('error', () => undefined)
        [Symbol.asyncIterator]();
      const next = async () => JSON.parse((await lines.next()).value!);
      expect((await next()).result).to.include({ created: true });
      expect((await next()).result).to.include({ created: true, watch_id: '1' });
      sent.write('request":{"watch_id":1}}');
      expect((await next()).result).to.include({ canceled: true, watch_id: '1' });
      sent.write('[]');
      expect((await next()).error).to.include({ message: 'an object is expected' });
      sent.destroy();
    });
  }

  it('rejects calls that require a leader while there is none, and serves other stale reads', async () => {
    const ports = await freePorts('127.0.0.1', 2);
    const peers = { d1: `127.0.0.1:${ports[0]}`, d2: `127.0.0.1:${ports[1]}` };
    const [first, second] = await Promise.all(
      Object.entries(peers).map(async ([id, listen]) =>
        Director.start({ peers, listen, etcd: '127.0.0.1:0', tls: await pemFor('director', id) }),
      ),
    );
    const lonely = connect(`http://${formatAddress(first!.etcdAddress!)}`).on('error', () => undefined);
    try {
      const serializable = framed(10, 1, 97, 56, 1);
      const required = { ...GRPC, hasleader: 'true' };
      while (!(await post(lonely, '/etcdserverpb.KV/Range', serializable, required)).startsWith('0 '));
      await second!.close();
      while (!(await post(lonely, '/readyz', '')).startsWith('503')) await new Promise((go) => setTimeout(go, 50));
      for (const path of ['KV/Range', 'KV/Put', 'Watch/Watch']) {
        expect(await post(lonely, `/etcdserverpb.${path}`, serializable, required)).to.equal(
          '14 etcdserver: no leader',
        );
      }
      expect(await post(lonely, '/etcdserverpb.KV/Range', serializable, GRPC)).to.match(/^0 /);
    } finally {
      lonely.destroy();
      await Promise.all([first!.close(), second!.close()]);
    }
  });
});

describe('etcd: the certificates of existing clients', () => {
  const dir = temporaryDirectory();
  const files = {
    certFile: join(dir, 'server.crt'),
    keyFile: join(dir, 'server.key'),
    clientCaFile: join(dir, 'ca.crt'),
  };
  const audit: AuditEntry[] = [];
  const causes: string[] = [];
  const logger = {
    ...silentLogger,
    warn: ({ cause, times }: { cause?: unknown; times?: unknown }, message: string) => {
      if (message === 'rejected an etcd client' && times === undefined) causes.push(`${cause}`);
    },
    child: () => logger,
  };
  let cluster: Authority;
  let others: Authority;

  const commonNameOnly = (id: string, by: Authority) => issue({ role: 'client', id, by, uri: 'https://example.com' });

  async function start(etcdTls: DirectorOptions['etcdTls']): Promise<Director> {
    const tls = { ca: cluster.pem, ...(await issue({ role: 'director', id: 'd1', by: cluster })) };
    return await Director.start({
      listen: '127.0.0.1:0',
      etcd: 'https://127.0.0.1:0',
      tls,
      etcdTls,
      logger,
      audit: (entry) => audit.push(entry),
    });
  }

  /** The client's identity according to the audit log, or the reason why the director rejects the client. */
  async function identityAt(director: Director, client: SecureClientSessionOptions): Promise<string | undefined> {
    audit.length = 0;
    causes.length = 0;
    const trust = { ca: [cluster.pem, others.pem], servername: 'director.flotilla.internal' };
    const session = connect(`https://${formatAddress(director.etcdAddress!)}`, { ...trust, ...client }).on(
      'error',
      () => undefined,
    );
    // An administrator's call is logged as an action, and any other as denied.
    await post(session, '/etcdserverpb.Auth/AuthDisable', framed(), GRPC).catch(() => undefined);
    session.destroy();
    while (audit.length + causes.length === 0) await new Promise((go) => setTimeout(go, 10));
    return causes[0] ?? audit.find(({ times }) => times === undefined)?.who;
  }

  before(async () => {
    [cluster, others] = [await authority('Cluster'), await authority('Others')];
    const { cert, key } = await issue({ role: 'director', id: 'server', by: others, uri: 'https://example.com' });
    writeFileSync(files.certFile, cert);
    writeFileSync(files.keyFile, key);
    writeFileSync(files.clientCaFile, others.pem);
  });

  it('are rejected by default, with the cause in the log', async () => {
    await using director = await start(undefined);
    expect(await identityAt(director, {})).to.include('no certificate; --etcd-anonymous-tls');
    expect(await identityAt(director, await commonNameOnly('kube', cluster))).to.match(
      /CN=kube.* no flotilla:.*--etcd-client-ca-file/,
    );
    expect(await identityAt(director, await commonNameOnly('kube', others))).to.match(/CN=Others\) is not trusted/);
    expect(await identityAt(director, { maxVersion: 'TLSv1.2', ciphers: 'ECDHE-ECDSA-AES128-SHA' })).to.include(
      'no shared cipher',
    );
    await fetch(`http://${formatAddress(director.etcdAddress!)}/version`).catch(() => undefined);
    expect(causes.at(-1)).to.include('does not use TLS');
  });

  it('identify an etcd user, and never a node, if the client CA issued them', async () => {
    await using director = await start({ ...files, allowsAnonymous: true });
    const intermediate = await authority('Intermediate', others);
    const below = await commonNameOnly('below', intermediate);
    const impostor = await authority('Cluster', others);
    const forged = await issue({ role: 'director', id: 'd2', by: impostor });
    for (const [client, identity] of [
      [{ ...(await commonNameOnly('kube', others)), maxVersion: 'TLSv1.2' }, 'client:etcd:kube'],
      [{ ...below, cert: below.cert + intermediate.pem }, 'client:etcd:below'],
      [await issue({ role: 'client', id: 'operator', by: others }), 'client:etcd:operator'],
      [await issue({ role: 'client', id: 'operator', by: cluster }), 'client:operator'],
      [{}, 'client:etcd'],
    ] as const) {
      expect(await identityAt(director, client)).to.equal(identity);
    }
    expect(await identityAt(director, { ...forged, cert: forged.cert + impostor.pem })).to.match(
      /^client:etcd:d2$|is not trusted/,
    );
    expect(await identityAt(director, await commonNameOnly('kube', cluster))).to.include(
      `is not from ${files.clientCaFile}`,
    );

    const trust = { ca: others.pem, servername: 'director.flotilla.internal' };
    const socket = connectTls({ ...director.etcdAddress!, ...trust, ALPNProtocols: ['http/1.1', 'h2'] });
    await once(socket, 'secureConnect');
    expect([socket.alpnProtocol, socket.getPeerCertificate().subject.CN]).to.deep.equal(['h2', 'server']);
    expect(socket.getProtocol()).to.equal('TLSv1.3');
    socket.destroy();
    const session = connect(`https://${formatAddress(director.etcdAddress!)}`, trust);
    expect(await post(session, '/v3/kv/range', '{"key":"YQ=="}', { ':authority': 'etcd.example' })).to.match(/^200 /);
    session.destroy();
  });

  it('fail startup when their files are unusable', async () => {
    for (const [etcdTls, message] of [
      [{ certFile: files.certFile }, 'give both'],
      [{ clientCA: files.clientCaFile }, 'unknown option clientCA of etcdTls'],
      [{ clientCaFile: files.certFile }, 'server.crt has no certificate of an authority'],
      [{ certFile: files.clientCaFile, keyFile: files.keyFile }, 'server.key is not the key of'],
    ] as const) {
      expect(await start(etcdTls as never).catch((error) => error.message)).to.include(message);
    }
  });
});
