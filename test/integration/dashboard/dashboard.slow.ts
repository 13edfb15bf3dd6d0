import { X509Certificate } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { request } from 'node:https';
import { expect } from 'chai';
import type { ClusterHistory, ClusterSnapshot, KeysPage, KeyView } from '../../../src/dashboard/snapshot.js';
import { type AuditEntry, connectDirectors } from '../../../src/entries/admin.js';
import { ClusterClient, Director, type DirectorOptions, readiness, silentLogger, Worker } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { testTls } from '../../support/certs.js';

const TOKEN = 'a-secret-of-this-test';

describe('the dashboard over HTTP', () => {
  const directors: Director[] = [];
  const audited: AuditEntry[] = [];

  afterEach(async () => {
    audited.length = 0;
    await Promise.all(directors.splice(0).map((director) => director.close()));
  });

  async function start(http: DirectorOptions['http']): Promise<Director> {
    const tls = (await testTls({ role: 'director', id: 'd1' })).files;
    const audit = (entry: AuditEntry): void => void audited.push(entry);
    const director = await Director.start({ id: 'd1', listen: '127.0.0.1:0', tls, http, logger: silentLogger, audit });
    directors.push(director);
    await director.metadata.put('shop/currency', 'EUR');
    await director.metadata.put('users/ada', new Uint8Array([0xff, 1]));
    return director;
  }

  it('sends the state of the cluster and its last hour', async () => {
    const { dashboardUrl } = await start('127.0.0.1:0');
    const [snapshot, history] = await firstEvents(`${dashboardUrl}dashboard/live`);
    const { verdict, nodes, groups, metadata } = snapshot as ClusterSnapshot;
    expect(verdict).to.include({ state: 'down', summary: 'no worker is registered, so no call is served' });
    expect(nodes[0]).to.include({ id: 'd1', role: 'director', isLeader: true });
    // On a busy machine, `starved` is true.
    expect(nodes[0]?.state).to.be.oneOf(['well', 'starved']);
    expect(groups[0]).to.include({ name: 'metadata', leader: 'd1' });
    expect(metadata).to.equal('read');
    expect((history as ClusterHistory).steps).to.equal(0);
  });

  it('shows why a worker is not ready', async () => {
    const { address, dashboardUrl } = await start('127.0.0.1:0');
    const services = [readiness('gpu', { check: () => Promise.reject(new Error('it is too hot')) })];
    const tls = (await testTls({ role: 'worker', id: 'w1' })).files;
    const join = `127.0.0.1:${address.port}`;
    await using _worker = await Worker.start({ listen: '127.0.0.1:0', join, tls, services, logger: silentLogger });
    const [snapshot] = await firstEvents(`${dashboardUrl}dashboard/live`);
    const { verdict, nodes } = snapshot as ClusterSnapshot;
    expect(verdict).to.include({ state: 'down', summary: 'worker w1 is not ready (gpu: the health check has failed)' });
    expect(nodes.find(({ id }) => id === 'w1')).to.include({ unready: 'gpu: the health check has failed' });
  });

  it('shows keys, but never the internal keys of the cluster', async () => {
    const { dashboardUrl } = await start('127.0.0.1:0');
    const page = (await (await fetch(`${dashboardUrl}dashboard/keys`)).json()) as KeysPage;
    expect(page.keys.map(({ key }) => key)).to.deep.equal(['shop/currency', 'users/ada']);
    expect(page.keys[1]).to.include({ encoding: 'base64', value: '/wE=', sizeBytes: 2 });
    const reserved = await fetch(`${dashboardUrl}dashboard/key?key=${encodeURIComponent('\u0000ticketKeys/master')}`);
    expect(reserved.status).to.equal(403);
    const rest = (await (await fetch(`${dashboardUrl}dashboard/keys?after=%00`)).json()) as KeysPage;
    expect(rest.keys.filter(({ key }) => key.startsWith('\u0000'))).to.deep.equal([]);
  });

  it('lists the keys under flotilla/ only on request', async () => {
    const { dashboardUrl, metadata } = await start('127.0.0.1:0');
    const internal = Array.from({ length: 256 }, (_, at) => `flotilla/actors/cart/state/${at}`);
    await Promise.all(['app', ...internal].map((key) => metadata.put(key, '')));
    const list = async (query: string) =>
      ((await (await fetch(`${dashboardUrl}dashboard/keys${query}`)).json()) as KeysPage).keys;
    expect((await list('')).map(({ key }) => key)).to.deep.equal(['app', 'shop/currency', 'users/ada']);
    expect(await list('?prefix=flotilla/')).to.have.length(100);
  });

  it('changes keys only if the director allows it, and only for its own page', async () => {
    const readOnly = await start('127.0.0.1:0');
    const own = { 'x-flotilla': 'dashboard' };
    const put = (director: Director, headers: Record<string, string>) =>
      fetch(`${director.dashboardUrl}dashboard/key?key=shop/new&revision=0`, { method: 'PUT', body: 'CHF', headers });
    expect((await put(readOnly, own)).status).to.equal(403);
    const writable = await start({ listen: '127.0.0.1:0', metadata: 'write' });
    expect((await put(writable, {})).status).to.equal(403);
    expect(await writable.metadata.get('shop/new')).to.equal(undefined);
    expect((await put(writable, own)).status).to.equal(200);
    expect((await writable.metadata.get('shop/new'))?.text()).to.equal('CHF');
    const hidden = await start({ listen: '127.0.0.1:0', metadata: 'none' });
    expect((await fetch(`${hidden.dashboardUrl}dashboard/keys`)).status).to.equal(403);
    expect((await fetch(`${hidden.dashboardUrl}dashboard/key?key=shop/currency`)).status).to.equal(403);
  });

  it('changes a key only at the revision that the page has shown, and keeps its lease', async () => {
    const { dashboardUrl, address } = await start({ listen: '127.0.0.1:0', metadata: 'write' });
    // The lease belongs to another identity than the director.
    const tls = (await testTls({ role: 'client', id: 'shop' })).files;
    await using client = await ClusterClient.connect({ directors: `127.0.0.1:${address.port}`, tls });
    const { metadata } = client;
    const change = async (method: string, revision: number | string): Promise<number> => {
      const init = { method, headers: { 'x-flotilla': 'dashboard' }, body: method === 'PUT' ? 'typed' : null };
      return (await fetch(`${dashboardUrl}dashboard/key?key=session&revision=${revision}`, init)).status;
    };
    await using lease = await metadata.lease(600_000);
    const old = await metadata.put('session', 'old', { lease });
    const { revision } = await metadata.put('session', 'newer', { lease });
    for (const method of ['PUT', 'DELETE']) {
      for (const shown of [0, old.revision]) expect(await change(method, shown)).to.equal(409);
      for (const invalid of ['', '-1', 'x']) expect(await change(method, invalid)).to.equal(400);
    }
    expect((await metadata.get('session'))?.text()).to.equal('newer');

    const racing = await Promise.all(Array.from({ length: 4 }, () => change('PUT', revision)));
    expect(racing.sort()).to.deep.equal([200, 409, 409, 409]);
    const saved = (await metadata.get('session'))!;
    expect([saved.text(), saved.lease]).to.deep.equal(['typed', lease.id]);
    expect(await change('DELETE', saved.modRevision)).to.equal(200);
    expect(await change('PUT', saved.modRevision), 'a deleted key').to.equal(409);
    expect(await metadata.get('session')).to.equal(undefined);
  });

  it('marks the values that a text field would damage', async () => {
    const { dashboardUrl, metadata } = await start('127.0.0.1:0');
    const whyReadOnly = async (value: string | Uint8Array): Promise<string | undefined> => {
      await metadata.put('key', value);
      const { item } = (await (await fetch(`${dashboardUrl}dashboard/key?key=key`)).json()) as { item: KeyView };
      return item.whyReadOnly;
    };
    expect(await whyReadOnly('é'.repeat(32_768))).to.equal(undefined);
    expect(await whyReadOnly('é'.repeat(32_769))).to.include('64 KiB');
    expect(await whyReadOnly(new Uint8Array([0xff]))).to.include('UTF-8');
    expect(await whyReadOnly('a\r\nb')).to.include('carriage returns');
  });

  it('stores values up to the limit of the store', async () => {
    const { dashboardUrl } = await start({ listen: '127.0.0.1:0', metadata: 'write' });
    const init = { method: 'PUT', headers: { 'x-flotilla': 'dashboard' }, body: 'v'.repeat(2_000 * 1_024) };
    const put = async (): Promise<string> =>
      await (await fetch(`${dashboardUrl}dashboard/key?key=large&revision=0`, init)).text();
    // The cluster raises its feature level shortly after its start.
    while ((await put()).includes(`a value of ${init.body.length} bytes`));
    const stored = await (await fetch(`${dashboardUrl}dashboard/key?key=large`)).json();
    expect(stored).to.nested.include({ 'item.sizeBytes': init.body.length });
  });

  it('logs the key requests that it rejects', async () => {
    const director = await start({ listen: '0.0.0.0:0', metadata: 'read' });
    const client = await testTls({ role: 'client', id: 'curious' });
    await getWith(client.files, `${director.dashboardUrl}dashboard/key?key=%00ticketKeys/master`);
    const [{ who, what, result, right, from } = {} as AuditEntry] = audited;
    const line = { who, what, result, right };
    const expected = { who: 'client:curious', what: 'GET /dashboard/key', result: 'denied' };
    expect(line).to.deep.equal({ ...expected, right: 'read:\0ticketKeys/master' });
    expect(from).to.match(/^[\w.:[\]]+:\d+$/);
    const local = await start('127.0.0.1:0');
    await fetch(`${local.dashboardUrl}dashboard/key?key=shop/currency`, { method: 'DELETE' });
    expect(audited[1]).to.include({ who: 'client:http', what: 'DELETE /dashboard/key', result: 'denied' });
  });

  it('serves static files to everyone, but cluster data only with the token', async () => {
    const { dashboardUrl = '' } = await start({ listen: '127.0.0.1:0', token: TOKEN });
    const page = await fetch(dashboardUrl);
    expect(page.status).to.equal(200);
    expect(page.headers.get('content-security-policy')).to.match(/^default-src 'none'; script-src 'self'; /);
    expect(await page.text()).to.not.match(/https?:\/\//);
    for (const path of [
      'dashboard/live',
      'dashboard/history',
      'dashboard/work',
      'dashboard/keys',
      'dashboard/key?key=shop/currency',
    ]) {
      expect((await fetch(dashboardUrl + path)).status).to.equal(401);
    }
    const headers = { authorization: `Bearer ${TOKEN}` };
    expect((await fetch(`${dashboardUrl}dashboard/keys`, { headers })).status).to.equal(200);
  });

  it('shows a certificate holder the keys that it may read', async () => {
    const director = await start({ listen: '0.0.0.0:0', metadata: 'write' });
    expect(director.dashboardUrl).to.match(/^https:\/\/localhost:\d+\/$/);
    const client = await testTls({ role: 'client', id: 'shop' });
    const keys = async (): Promise<string[]> => {
      return (JSON.parse(await getWith(client.files, `${director.dashboardUrl}dashboard/keys`)) as KeysPage).keys.map(
        ({ key }) => key,
      );
    };
    const admin = await testTls({ role: 'client', id: 'operator' });
    expect(await keys()).to.deep.equal(['shop/currency', 'users/ada']);
    const address = `127.0.0.1:${director.address.port}`;
    const directorClient = await connectDirectors({ directors: [address], tls: admin.files });
    const work = () => getWith(client.files, `${director.dashboardUrl}dashboard/work`);
    const lock = await director.metadata.lock('ledger');
    const revision = (await director.metadata.get(lock.key))?.modRevision;
    const unlock = `${director.dashboardUrl}dashboard/key?key=${lock.key}&revision=${revision}`;
    expect(await getWith(client.files, unlock, 'DELETE')).to.include('no permission to change');
    await getWith(admin.files, unlock, 'DELETE');
    expect(await director.metadata.get(lock.key)).to.equal(undefined);
    await director.metadata.put('flotilla/actors/cart/state/1', '');
    expect(await work()).to.not.include('cart');
    expect(await getWith(admin.files, `${director.dashboardUrl}dashboard/work`)).to.include('cart');
    expect(await getWith(client.files, `${director.dashboardUrl}dashboard/keys?prefix=flotilla/`)).to.not.include(
      'cart',
    );
    expect(
      director.metrics().map(({ name }) => name),
      'the broker has not started',
    ).to.not.include('jobs');
    await using submitter = await ClusterClient.connect({ directors: [address], tls: admin.files });
    for (const method of ['shop.ship', 'payroll.pay']) await jobs(submitter).method(method)({});
    expect(await work()).to.include('payroll.pay');
    await directorClient.admin(address).setAccess('client:shop', ['read:shop/*', 'call:shop.ship']);
    expect(await work())
      .to.include('shop.ship')
      .and.not.include('payroll.pay');
    expect(await keys()).to.deep.equal(['shop/currency']);
    await directorClient.close();
  });

  it('rejects the next poll of a certificate that was denied', async () => {
    const director = await start('0.0.0.0:0');
    const [stolen, admin] = [
      await testTls({ role: 'client', id: 'stolen' }),
      await testTls({ role: 'client', id: 'operator' }),
    ];
    const poll = (path: string) => getWith(stolen.files, `${director.dashboardUrl}dashboard/${path}`);
    expect(JSON.parse(await poll('live'))).to.include({ director: 'd1' });
    const address = `127.0.0.1:${director.address.port}`;
    const directorClient = await connectDirectors({ directors: [address], tls: admin.files });
    const fingerprint = new X509Certificate(stolen.pem.cert).fingerprint256.replaceAll(':', '').toLowerCase();
    await directorClient.admin(address).denyCertificate(fingerprint);
    await directorClient.close();
    for (const path of ['live', 'history']) expect(await poll(path)).to.equal('the certificate is on the deny list\n');
  });
});

/** Reads what a page receives first: the snapshot at `url`, and the history. */
async function firstEvents(url: string): Promise<unknown[]> {
  return await Promise.all([url, new URL('history', url)].map(async (each) => await (await fetch(each)).json()));
}

function getWith(
  files: { caFile: string; certFile: string; keyFile: string },
  url: string,
  method = 'GET',
): Promise<string> {
  const [ca, cert, key] = [files.caFile, files.certFile, files.keyFile].map((file) => readFileSync(file));
  return new Promise((resolve, reject) => {
    const asked = request(
      url,
      { ca, cert, key, method, headers: { 'x-flotilla': 'dashboard' } } as object,
      (response) => {
        let text = '';
        response.setEncoding('utf8').on('data', (part: string) => {
          text += part;
        });
        response.on('end', () => resolve(text));
      },
    );
    asked.on('error', reject).end();
  });
}
