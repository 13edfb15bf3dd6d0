import { type IncomingMessage, request as plainRequest } from 'node:http';
import { type RequestOptions, request as tlsRequest } from 'node:https';
import { text } from 'node:stream/consumers';
import { expect } from 'chai';
import { type AuditEntry, connectDirectors } from '../../../src/entries/admin.js';
import { ClusterClient, Director, type DirectorOptions, formatAddress, silentLogger } from '../../../src/index.js';
import { type Jobs, jobs } from '../../../src/jobs/index.js';
import { testTls } from '../../support/certs.js';

const token = 'the-read-token-of-this-test';
const actionToken = 'the-action-token-of-this-test';
const listen = '127.0.0.1:0';
const WITH_TOKEN = { 'x-flotilla-action-token': actionToken };

describe("the dashboard's actions over HTTP", () => {
  const nodes: { close(): Promise<void> }[] = [];
  const audited: AuditEntry[] = [];
  let director: Director;
  let all: Jobs;

  afterEach(async () => {
    for (const node of nodes.splice(0).reverse()) await node.close();
    audited.length = 0;
  });

  async function optionsOf(role: 'director' | 'client', id: string) {
    return { tls: (await testTls({ role, id })).files, logger: silentLogger };
  }

  /** Starts a director with the waiting job `a` of `pay.charge`. */
  async function start(http: DirectorOptions['http']): Promise<void> {
    const audit = (entry: AuditEntry): void => void audited.push(entry);
    director = await Director.start({ listen, http, audit, ...(await optionsOf('director', 'd1')) });
    nodes.push(director);
    const directors = formatAddress(director.address);
    const shop = await ClusterClient.connect({ directors, ...(await optionsOf('client', 'shop')) });
    nodes.push(shop);
    all = jobs(shop);
    await all.method('pay.charge')({}, { id: 'a' });
  }

  /** Returns the status and the body. */
  async function send(action: string, options: RequestOptions = {}): Promise<string> {
    const url = `${director.dashboardUrl}dashboard/action?method=pay.charge&action=${action}`;
    const request = url.startsWith('https') ? tlsRequest : plainRequest;
    const response = await new Promise<IncomingMessage>((resolve, reject) => {
      request(url, { method: 'POST', headers: WITH_TOKEN, ...options }, resolve)
        .on('error', reject)
        .end();
    });
    return `${response.statusCode} ${await text(response)}`;
  }

  const status = async () => (await all.method('pay.charge').get('a').status())!;
  const isPaused = async () => (await all.queues())[0]?.paused;

  it('changes no job by default, even if it may change keys', async () => {
    await start({ listen, metadata: 'write' });
    expect(await send('pause')).to.match(/^403 .*--http-action-token/);
    expect(await isPaused()).to.equal(false);
  });

  it('cancels, retries, pauses and resumes, and logs each action', async () => {
    await start({ listen, actionToken });
    const { submittedAtMs } = await status();
    expect(await send(`cancel&id=a&submittedAtMs=${submittedAtMs}`)).to.equal('200 {}');
    expect(await status()).to.include({ state: 'cancelled' });
    expect(await send(`retry&id=a&atMs=${(await status()).atMs}`)).to.equal('200 {}');
    expect(await status()).to.include({ state: 'waiting', submitter: 'client:shop' });
    await send('pause');
    expect(await isPaused()).to.equal(true);
    await send('resume');
    expect(await isPaused()).to.equal(false);
    expect(audited.map(({ who, result }) => `${who} ${result}`)).to.deep.equal(Array(4).fill('client:http ok'));
    expect(audited[0]?.input).to.deep.equal({ action: 'cancel', method: 'pay.charge', id: 'a', submittedAtMs });
    expect(JSON.stringify(audited)).to.not.include(actionToken);
  });

  it('rejects and logs the actions of an outdated page', async () => {
    await start({ listen, actionToken });
    expect(await send('cancel&id=a&submittedAtMs=1')).to.match(/^409 .*a newer job/);
    expect(await send('retry&id=a&atMs=1')).to.match(/^409 .*whose state is waiting/);
    await all.method('pay.charge').get('a').cancel();
    expect(await send('retry&id=a&atMs=1')).to.match(/^409 .*has ended again/);
    expect(await send('retry&id=b&atMs=1')).to.match(/^404 .*no longer kept/);
    expect(await send('retry&atMs=1')).to.match(/^400 .*id must be/);
    expect(await status()).to.include({ state: 'cancelled' });
    const results = [...Array(3).fill('FAILED_PRECONDITION'), 'JOB_UNKNOWN', 'INPUT_INVALID'];
    expect(audited.map(({ result }) => result)).to.deep.equal(results);
  });

  it('accepts only a POST with the token, from its own origin and host', async () => {
    await start({ listen, actionToken });
    for (const method of ['GET', 'OPTIONS']) expect(await send('pause', { method })).to.match(/^405 /);
    expect(await send('pause', { headers: {} })).to.match(/^403 /);
    expect(await send('pause', { headers: { ...WITH_TOKEN, origin: 'http://other.test' } })).to.match(/^403 /);
    expect(await send('pause', { headers: { ...WITH_TOKEN, host: 'other.test' } })).to.match(/^421 /);
    expect(await isPaused()).to.equal(false);
    expect(audited.map(({ result, right }) => `${result} ${right}`)).to.deep.equal([
      'denied action-token',
      'denied same-origin',
    ]);
  });

  it('needs both tokens if reading needs one', async () => {
    await start({ listen, token, actionToken });
    const authorization = `Bearer ${token}`;
    expect(await send('pause')).to.match(/^401 /);
    expect(await send('pause', { headers: { authorization, 'x-flotilla-action-token': token } })).to.match(/^403 /);
    expect(await isPaused()).to.equal(false);
    expect(await send('pause', { headers: { authorization, ...WITH_TOKEN } })).to.equal('200 {}');
  });

  it("needs the token and the certificate's permission over HTTPS, and logs its holder", async () => {
    await start({ listen: '0.0.0.0:0', actionToken });
    const address = formatAddress(director.address);
    const directors = await connectDirectors({ directors: [address], ...(await optionsOf('client', 'operator')) });
    nodes.push(directors);
    await directors.admin(address).setAccess('client:other', ['read:*']);
    const holder = async (id: string) => (await testTls({ role: 'client', id })).pem as RequestOptions;
    const cancel = `cancel&id=a&submittedAtMs=${(await status()).submittedAtMs}`;
    for (const action of ['pause', cancel]) {
      expect(await send(action, { ...(await holder('operator')), headers: {} })).to.match(/^403 .*action token/);
      expect(await send(action, await holder('other'))).to.match(/^403 .*call:pay\.charge/);
    }
    expect(await status()).to.include({ state: 'waiting' });
    expect(await send(cancel, await holder('shop'))).to.equal('200 {}');
    expect(audited.map(({ who, result }) => `${who} ${result}`)).to.include.members([
      'client:other denied',
      'client:shop ok',
    ]);
  });
});
