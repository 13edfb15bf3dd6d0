import { get as httpGet } from 'node:http';
import { get as httpsGet } from 'node:https';
import { expect } from 'chai';
import { Director, formatAddress } from '../../../src/index.js';
import { pemFor } from '../transport/quic/support.js';
import { startGateway } from './gateway.js';

const base64 = (text: string): string => Buffer.from(text).toString('base64');

describe('etcd: HTTP', () => {
  let director: Director;
  let close: () => Promise<void>;
  let url: string;

  before(async () => {
    ({ director, close } = await startGateway({ etcdHttpWrites: true }));
    url = `http://${formatAddress(director.etcdAddress!)}`;
  });

  after(() => close());

  const post = async (path: string, body: object, headers = {}) => {
    const response = await fetch(url + path, { method: 'POST', body: JSON.stringify(body), headers });
    return { status: response.status, json: (await response.json()) as Record<string, unknown> };
  };

  it('serves the JSON form of all calls', async () => {
    await post('/v3/kv/put', { key: base64('json'), value: base64('1') });
    const { json } = await post('/v3/kv/range', { key: base64('json'), sortOrder: 'DESCEND' });
    expect(json).to.deep.include({ count: '1' });
    expect((json.kvs as object[])[0]).to.deep.include({ key: base64('json'), value: base64('1'), version: '1' });
    const future = await post('/v3/kv/range', { key: base64('json'), revision: String(2 ** 52) });
    expect([future.status, future.json.message]).to.deep.equal([
      400,
      'etcdserver: mvcc: required revision is a future revision',
    ]);
    // Unknown fields are ignored, as in etcd.
    expect((await post('/v3/kv/put', { kee: 1 })).json.message).to.equal('etcdserver: key is not provided');
    expect((await post('/v3/kv/deleterange', { key: 'Zm9vx' })).json.message).to.equal('key cannot be "Zm9vx"');
    expect((await fetch(`${url}/version`)).status).to.equal(200);
  });

  it('streams watches as lines', async () => {
    const ending = new AbortController();
    const body = JSON.stringify({ create_request: { key: base64('lines') } });
    const response = await fetch(`${url}/v3/watch`, { method: 'POST', body, signal: ending.signal });
    const reader = response.body!.getReader();
    const next = async () => JSON.parse(Buffer.from((await reader.read()).value!).toString()) as { result: object };
    expect((await next()).result).to.include({ created: true });
    await director.metadata.put('lines', 'x');
    expect(JSON.stringify((await next()).result)).to.include(base64('lines'));
    ending.abort();
  });

  it('reads, waits for, sets and deletes single keys', async () => {
    const key = `${url}/kv/script/${encodeURIComponent('ä b')}`;
    expect((await fetch(key)).status).to.equal(404);
    expect((await fetch(key, { method: 'PUT', body: 'one' })).status).to.equal(204);
    expect((await director.metadata.get('script/ä b'))?.text()).to.equal('one');
    const read = await fetch(key);
    expect(await read.text()).to.equal('one');
    const waiting = fetch(`${key}?wait=${read.headers.get('x-revision')}`);
    await director.metadata.put('script/ä b', 'two');
    expect(await (await waiting).text()).to.equal('two');
    expect((await fetch(key, { method: 'DELETE' })).status).to.equal(204);
  });

  it('is read-only without a certificate, unless the director allows writes', async () => {
    const { director: careful, close: end } = await startGateway();
    const at = `http://${formatAddress(careful.etcdAddress!)}`;
    await careful.metadata.put('a', '1');
    const statusOf = async (path: string, method: string, body?: object) => {
      const response = await fetch(at + path, {
        method,
        ...(body === undefined ? {} : { body: JSON.stringify(body) }),
      });
      const text = await response.text();
      if (response.status === 403) expect(text).to.include('--etcd-http-writes');
      return response.status;
    };
    const key = base64('a');
    expect(await statusOf('/kv/a', 'GET')).to.equal(200);
    expect(await statusOf('/v3/kv/range', 'POST', { key })).to.equal(200);
    expect(await statusOf('/v3/maintenance/status', 'POST', {})).to.equal(200);
    expect(await statusOf('/kv/a', 'PUT', {})).to.equal(403);
    expect(await statusOf('/kv/a', 'DELETE')).to.equal(403);
    for (const path of ['kv/put', 'kv/deleterange', 'kv/txn', 'kv/compaction', 'lease/grant', 'lock/lock']) {
      expect(await statusOf(`/v3/${path}`, 'POST', { key }), path).to.equal(403);
    }
    expect((await careful.metadata.get('a'))?.text()).to.equal('1');
    await end();
  });

  it('rejects web pages, which would act with the permissions of this machine', async () => {
    const { status } = await fetch(`${url}/kv/a`, { headers: { origin: 'http://example.com' } });
    expect(status).to.equal(403);
  });

  it('rejects a web page whose own name points to this machine (DNS rebinding), but not a probe', async () => {
    const statusOf = (path: string, host: string): Promise<number | undefined> =>
      new Promise((resolve) => {
        httpGet(`${url}${path}`, { headers: { host }, agent: false }, (response) =>
          resolve(response.resume().statusCode),
        );
      });
    expect(await statusOf('/kv/nothing', 'evil.example:2379')).to.equal(421);
    expect(await statusOf('/kv/nothing', 'localhost:2379')).to.equal(404);
    expect(await statusOf('/health', 'etcd.example')).to.equal(200);
  });

  it('identifies clients by their certificates', async () => {
    const { ca, cert, key } = await pemFor('client', 'web');
    const { host, port } = director.etcdAddress!;
    const read = (more: object): Promise<number | string> =>
      new Promise((resolve) => {
        const options = { host, port, path: '/kv/tls', agent: false, rejectUnauthorized: false, ...more };
        httpsGet(options, ({ statusCode = 0 }) => resolve(statusCode)).on('error', () => resolve('refused'));
      });
    expect(await read({ ca, cert, key })).to.equal(404);
    expect(await read({})).to.equal('refused');
    await using strict = await Director.start({
      listen: '127.0.0.1:0',
      tls: await pemFor('director', 'd2'),
      etcd: 'https://127.0.0.1:0',
    });
    const plain = await fetch(`http://${formatAddress(strict.etcdAddress!)}/version`).catch(() => 'refused');
    expect(plain).to.equal('refused');
  });
});
