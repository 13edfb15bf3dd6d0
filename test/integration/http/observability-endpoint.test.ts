import { EventEmitter, once } from 'node:events';
import { readFileSync, writeFileSync } from 'node:fs';
import { createServer, request, type Server } from 'node:http';
import { type RequestOptions, request as tlsRequest } from 'node:https';
import { type AddressInfo, connect, type Socket } from 'node:net';
import { join } from 'node:path';
import { expect } from 'chai';
import { ensureNodeCertificate, initCertificates, readCertificate, readDenyList } from '../../../src/certs/index.js';
import { silentLogger } from '../../../src/index.js';
import { type HttpEndpoint, limitConnections, startHttpEndpoint } from '../../../src/observability/http-endpoint.js';
import { countersOf, single } from '../../../src/observability/metric.js';
import { temporaryDirectory } from '../../support/certs.js';
import { rejects } from '../../support/rejects.js';

describe('the HTTP endpoint', () => {
  let endpoint: HttpEndpoint;
  let problem: string | undefined;
  before(async () => {
    const node = {
      status: () => ({ big: 1n }),
      metrics: () => [
        single('gauge', 'up', 'Up.', 1),
        ...countersOf({ messagesSent: 7, violations: 2 }, 'raft_network_'),
      ],
      notReady: () => problem,
    };
    endpoint = await startHttpEndpoint({ listen: '127.0.0.1:0', node, logger: silentLogger });
  });
  after(async () => await endpoint.close());

  async function get(path: string, method = 'GET'): Promise<{ status: number; type: string | null; body: string }> {
    const response = await fetch(`http://${endpoint.address}${path}`, { method });
    return { status: response.status, type: response.headers.get('content-type'), body: await response.text() };
  }

  it('reports whether the node is healthy, and why not', async () => {
    expect(await get('/readyz')).to.include({ status: 200, body: 'ok\n' });
    problem = 'no leader';
    expect(await get('/readyz')).to.include({ status: 503, body: 'no leader\n' });
    expect(await get('/healthz')).to.include({ status: 503 });
    expect(await get('/livez'), 'a restart would not help').to.include({ status: 200, body: 'ok\n' });
    problem = undefined;
  });

  it('serves status as JSON and metrics as text', async () => {
    expect(await get('/status?x')).to.deep.equal({ status: 200, type: 'application/json', body: '{"big":"1"}\n' });
    const metrics = await get('/metrics');
    expect(metrics.type).to.match(/^text\/plain; version=0\.0\.4/);
    expect(metrics.body).to.include('\nflotilla_up 1\n');
  });

  it('responds despite any number of idle connections or partial requests', async () => {
    const [host, port] = endpoint.address.split(':');
    const open = async (text: string): Promise<Socket> => {
      const socket = connect(Number(port), host).on('error', () => undefined);
      await once(socket, 'connect');
      socket.write(text);
      return socket;
    };
    const half = 'GET /healthz HTTP/1.1\r\nhost: 127.0.0.1\r\n';
    const slow = await Promise.all(Array.from({ length: 80 }, (_, at) => open(at % 2 === 0 ? half : '')));
    const asking = await open(`${half}\r\n`);
    const [answer] = (await once(asking, 'data')) as [Buffer];
    expect(answer.toString()).to.match(/^HTTP\/1.1 200 OK/);
    for (const socket of [...slow, asking]) socket.destroy();
  });

  it('keeps the connection of a second address while one address opens ever more', () => {
    const server = new EventEmitter();
    limitConnections(server as Server);
    const closed: string[] = [];
    for (const remoteAddress of ['scraper', ...new Array<string>(100).fill('greedy')]) {
      const destroy = (): number => closed.push(remoteAddress);
      server.emit('connection', Object.assign(new EventEmitter(), { remoteAddress, destroy }));
    }
    expect(closed).to.deep.equal(new Array(101 - 64).fill('greedy'));
  });

  it('is read-only and serves no other path', async () => {
    expect(await get('/status', 'POST')).to.include({ status: 405 });
    expect(await get('/status', 'HEAD')).to.include({ status: 200, body: '' });
    expect(await get('/')).to.include({ status: 404 });
    expect(await get('/healthz/..%2f')).to.include({ status: 404 });
  });

  /** `fetch` does not let anyone choose the header `Host`. */
  const statusOf = (to: string, path: string, headers: Record<string, string>, tls?: RequestOptions): Promise<number> =>
    new Promise((resolve, reject) => {
      const [host = '', port] = to.split(/:(?=\d+$)/);
      const ask = tls === undefined ? request : tlsRequest;
      const sent = ask({ host, port, path, headers, ...tls }, (response) => {
        response.resume();
        resolve(response.statusCode ?? 0);
      });
      sent.on('error', reject);
      sent.end();
    });

  it('rejects DNS rebinding', async () => {
    const hosts = ['127.0.0.1', 'localhost:80', '[::1]:1', 'evil.example', 'localhost.evil.example:80'];
    const statuses = await Promise.all(hosts.map((host) => statusOf(endpoint.address, '/status', { host })));
    expect(statuses).to.deep.equal([200, 200, 200, 421, 421]);
  });

  it('with a token requires it for everything except the health check', async () => {
    const token = 'a'.repeat(20);
    const node = { status: () => 0, metrics: () => [], notReady: () => undefined };
    const common = { node, logger: silentLogger };
    const open = await startHttpEndpoint({ ...common, listen: '0.0.0.0:0', token });
    const to = open.address.replace('0.0.0.0', '127.0.0.1');
    const ask = (path: string, authorization?: string) =>
      statusOf(to, path, { host: 'flotilla.example', ...(authorization === undefined ? {} : { authorization }) });
    expect(await ask('/status', `Bearer ${token}`)).to.equal(200);
    expect(await ask('/status', `Bearer ${token}a`)).to.equal(401);
    expect(await ask('/metrics')).to.equal(401);
    expect(await statusOf(to, '/healthz', { host: 'flotilla.example' })).to.equal(200);
    await open.close();
  });

  it('rejects a token that no request could present', async () => {
    const node = { status: () => 0, metrics: () => [], notReady: () => undefined };
    for (const token of ['секретный-токен-оператора', 'read-from-a-file\n', 'ends-with-a-space ', '']) {
      const outcome = await startHttpEndpoint({ node, logger: silentLogger, listen: '127.0.0.1:0', token }).then(
        (open) => open.close(),
        (error: Error) => error.message,
      );
      expect(outcome, token).to.match(/^http\.token must/);
    }
  });

  it('on a non-loopback address, without a token, requires a client certificate that is not denied', async () => {
    const dir = temporaryDirectory();
    await initCertificates({ dir, directors: 1, workers: 0 });
    const tls = await ensureNodeCertificate({ dir, role: 'director', id: 'd1' });
    const denied = readCertificate(join(dir, 'client.crt')).fingerprint;
    const node = { status: () => 0, metrics: () => [], notReady: () => undefined };
    const common = { listen: '0.0.0.0:0', node, logger: silentLogger };
    await rejects(startHttpEndpoint(common), /needs a token or certificates/, 'OPTION_INVALID');
    const open = await startHttpEndpoint({ ...common, tls, isDenied: (fingerprint) => fingerprint === denied });
    const to = open.address.replace('0.0.0.0', '127.0.0.1');
    const pem = (name: string): Buffer => readFileSync(join(dir, name));
    const as = (id: string) => ({ ca: pem('ca.crt'), cert: pem(`${id}.crt`), key: pem(`${id}.key`), agent: false });
    expect(await statusOf(to, '/status', {}, as('operator'))).to.equal(200);
    expect(await statusOf(to, '/status', {}, as('client'))).to.equal(403);
    const error = await statusOf(to, '/healthz', {}, { ca: pem('ca.crt'), agent: false }).catch((thrown) => thrown);
    expect(error).to.be.instanceOf(Error);
    await open.close();
  });

  it('fails requests with a client certificate, also for pages, while the deny file is unusable', async () => {
    const dir = temporaryDirectory();
    await initCertificates({ dir, directors: 1, workers: 0 });
    const open = await startHttpEndpoint({
      listen: '0.0.0.0:0',
      node: { status: () => 0, metrics: () => [], notReady: () => undefined },
      pages: {
        has: (path) => path === '/page',
        isPublic: () => false,
        answer: async (_request, response) => void response.end(),
      },
      tls: await ensureNodeCertificate({ dir, role: 'director', id: 'd1' }),
      isDenied: (fingerprint) => readDenyList(dir).includes(fingerprint),
      logger: silentLogger,
    });
    const pem = (name: string): Buffer => readFileSync(join(dir, name));
    const operator = { ca: pem('ca.crt'), cert: pem('operator.crt'), key: pem('operator.key'), agent: false };
    const ask = (path: string) => statusOf(open.address.replace('0.0.0.0', '127.0.0.1'), path, {}, operator);
    writeFileSync(join(dir, 'denied.txt'), '# None\r\n', 'utf16le');
    expect([await ask('/status'), await ask('/page')]).to.deep.equal([500, 500]);
    writeFileSync(join(dir, 'denied.txt'), '# None\r\n');
    expect([await ask('/status'), await ask('/page')]).to.deep.equal([200, 200]);
    await open.close();
  });

  it('reports that its port is in use', async () => {
    const other = createServer();
    await new Promise<void>((resolve) => other.listen(0, '127.0.0.1', resolve));
    const listen = `127.0.0.1:${(other.address() as AddressInfo).port}`;
    const options = {
      listen,
      node: { status: () => 0, metrics: () => [], notReady: () => undefined },
      logger: silentLogger,
    };
    await rejects(startHttpEndpoint(options), /--http .* is in use/, 'ADDRESS_IN_USE');
    other.close();
  });
});
