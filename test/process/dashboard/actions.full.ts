import { once } from 'node:events';
import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { ClusterClient, ensureNodeCertificate } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { skip } from '../../support/skip.js';
import { Directors } from '../cli/directors.js';
import { PUBLIC_API, type Started } from '../cli/flotilla.js';
import { PATIENT_CLIENT_TIMEOUTS } from '../cli/timeouts.js';
import { TestBrowser } from './browser.js';

const READ_TOKEN = 'the-read-token-of-this-test';
const ACTION_TOKEN = 'the-action-token-of-this-test';
const SERVICE = `
  import { once } from 'node:events';
  import { defineService, implement, unary } from '${PUBLIC_API}';
  let sent = 0;
  export const mail = implement(defineService('mail', { send: unary(), hang: unary() }), {
    send() {
      sent += 1;
      if (sent === 1) throw new Error('no route');
      return sent;
    },
    hang: (_, { signal }) => once(signal, 'abort').then(() => true),
  });
`;

describe("the dashboard's actions in a browser", () => {
  const otherSite = createServer((_, response) => response.setHeader('content-type', 'text/html').end('<body>'));
  /** The leader is read-only. Both followers have actions, and the guarded one also has a read token. */
  const urls = { leader: '', follower: '', guarded: '' };
  let browser: TestBrowser;
  let directors: Directors;
  let worker: Started;
  let client: ClusterClient;
  let page: Page;
  let actionFlags: string[];

  before(async function () {
    const started = await TestBrowser.start('--no-proxy-server', '--host-resolver-rules=MAP *.test 127.0.0.1');
    if (started === undefined) skip(this, 'Chromium is neither on PATH nor in CHROME_PATH');
    browser = started;
    directors = await Directors.prepare(['d1', 'd2', 'd3']);
    const { sandbox } = directors;
    const join = ['--join', directors.address('d1')];
    actionFlags = ['--http-action-token', sandbox.file('action.txt', `${ACTION_TOKEN}\n`)];
    const readFlags = ['--http-token', sandbox.file('read.txt', READ_TOKEN)];
    urls.leader = await urlOf(await directors.start('d1'));
    await directors.output(['member', 'add', 'd2'], ['d1']);
    urls.follower = await urlOf(await directors.start('d2', ...join, ...actionFlags, '--audit', 'audit.jsonl'));
    await directors.output(['member', 'add', 'd3'], ['d1']);
    urls.guarded = await urlOf(await directors.start('d3', ...join, ...actionFlags, ...readFlags));
    const service = sandbox.file('mail.mjs', SERVICE);
    worker = sandbox.start(['worker', '--id', 'w1', '--listen', '127.0.0.1:0', ...join, '--service', service]);
    await worker.sees(/^flotilla: ready role=worker/m);
    const tls = await ensureNodeCertificate({ dir: `${sandbox.dir}/certs`, role: 'client', id: 'client' });
    client = await ClusterClient.connect({ ...PATIENT_CLIENT_TIMEOUTS, directors: directors.address('d1'), tls });
    const failing = await jobs(client).method('mail.send')({}, { id: '<b>a&b</b>' });
    await failing.result().catch(() => undefined);
    await once(otherSite.listen(0, '127.0.0.1'), 'listening');
  });

  after(async () => {
    await browser?.close();
    otherSite.close();
    await client?.close();
    await worker?.signal('SIGKILL');
    await directors?.close();
  });

  const urlOf = async (node: Started) => (await node.sees(/ dashboard=(\S+)/))[1] ?? '';
  const text = (selector: string, shown: string | RegExp) =>
    page.locator(selector, { hasText: shown }).first().waitFor();
  const click = (name: string, within = '#jobs') =>
    page.locator(within).getByRole('button', { name, exact: true }).first().click();
  const isPaused = async () => (await jobs(client).queues()).some(({ paused }) => paused);

  async function visit(url: string): Promise<void> {
    await page?.close();
    page = await browser.open(url);
  }

  async function enter(field: string, value: string): Promise<void> {
    await page.fill(field, value);
    await page.keyboard.press('Enter');
  }

  it('offers no action by default', async () => {
    await visit(urls.leader);
    await click('<b>a&b</b>');
    await text('#job dd', 'no route');
    expect(await page.getByRole('button', { name: /^(Retry|Cancel|Pause)/ }).count()).to.equal(0);
  });

  it('retries a job on a follower, once the token is right', async () => {
    await visit(urls.follower);
    await click('<b>a&b</b>');
    await click('Retry job');
    await text('dialog h2', 'Retry job <b>a&b</b> of mail.send?');
    await enter('#action-token', READ_TOKEN);
    await text('dialog .bad', 'the action token is missing or wrong');
    await enter('#action-token', ACTION_TOKEN);
    await text('#job dd', /^succeeded, /);
    expect(await jobs(client).method('mail.send').get('<b>a&b</b>').result()).to.equal(2);
    expect(await page.evaluate('sessionStorage.length + localStorage.length + document.cookie.length')).to.equal(0);
  });

  it('cancels a running job only after a confirmation', async () => {
    const job = await jobs(client).method('mail.hang')({}, { id: 'stuck' });
    await page.getByTitle('List the running jobs of mail.hang').click();
    await click('stuck');
    await click('Cancel job');
    await click('Back', 'dialog');
    expect(await job.status()).to.include({ state: 'running' });
    await click('Cancel job');
    await click('Cancel job', 'dialog');
    await text('#job dd', /^cancelled, /);
    await text('#job-list', 'No such jobs.');
  });

  it('reports that someone else has retried the job, and shows its new state', async () => {
    await click('Retry job');
    await jobs(client).method('mail.hang').get('stuck').retry();
    await click('Retry job', 'dialog');
    await text('dialog .bad', 'cannot retry a job whose state is');
    await page.keyboard.press('Escape');
    await text('#job dd', /^(waiting|running), /);
  });

  it('follows the open job until it ends', async () => {
    await jobs(client).method('mail.hang').get('stuck').cancel();
    await text('#job dd', /^cancelled, /);
  });

  it('pauses and resumes a queue with both tokens, under a host name', async () => {
    await visit(urls.guarded.replace('127.0.0.1', 'director.test'));
    await enter('#token', READ_TOKEN);
    await click('Pause mail.send');
    await enter('#action-token', ACTION_TOKEN);
    await text('#jobs th', 'paused');
    expect(await isPaused()).to.equal(true);
    const table = "document.querySelector('#jobs .table')";
    expect(await page.evaluate(`${table}.scrollWidth - ${table}.clientWidth`), 'hidden columns').to.equal(0);
    await click('Resume mail.send');
    await click('Resume queue', 'dialog');
    await page.getByLabel('Pause mail.send').waitFor();
    expect(await isPaused()).to.equal(false);
  });

  it('survives tokens in another alphabet, and accepts pasted whitespace', async () => {
    const pasted = (token: string): string => `\u00a0\t${token}\u200b `;
    await visit(urls.guarded);
    await enter('#token', 'секретный-токен-теста');
    await text('.sign-in .bad', 'only Latin letters');
    await page.evaluate("sessionStorage.setItem('token', 'секрет')");
    await page.reload();
    await enter('#token', pasted(READ_TOKEN));
    await click('Pause mail.send');
    await enter('#action-token', 'секретный-токен-теста');
    await text('dialog .bad', 'only Latin letters');
    await enter('#action-token', pasted(ACTION_TOKEN));
    await click('Resume mail.send');
    await click('Resume queue', 'dialog');
    await page.getByLabel('Pause mail.send').waitFor();
  });

  it('lets no other origin act or frame the page, even with the token', async () => {
    await visit(`http://127.0.0.1:${(otherSite.address() as AddressInfo).port}/`);
    const target = urls.follower + PAUSE;
    expect(await post(target, 'cors')).to.equal('TypeError');
    expect(await post(target, 'no-cors'), 'an opaque response').to.equal(0);
    const blocked = page.waitForEvent('console', (message) => message.text().includes('frame-ancestors'));
    await page.setContent(`<iframe src="${urls.follower}"></iframe><form method="post" action="${target}"><button>Go`);
    await blocked;
    await click('Go', 'form');
    await text('body', "only from the dashboard's own page");
    expect(await isPaused()).to.equal(false);
  });

  it('lets no page act whose host name was rebound to the director', async () => {
    await visit(`${urls.follower.replace('127.0.0.1', 'rebound.test')}livez`);
    expect(await post(`/${PAUSE}`, 'cors')).to.equal(421);
    await visit(`${urls.guarded.replace('127.0.0.1', 'rebound.test')}livez`);
    expect(await post(`/${PAUSE}`, 'cors')).to.equal(401);
    expect(await isPaused()).to.equal(false);
  });

  it('has logged the actions on the director that served the page', () => {
    const lines = readFileSync(`${directors.sandbox.dir}/audit.jsonl`, 'utf8').trim().split('\n');
    const entries = lines.map((line) => JSON.parse(line));
    expect(entries.map(({ input, right, result }) => `${input?.action ?? right} ${result}`)).to.include.members([
      'action-token denied',
      'retry ok',
      'cancel ok',
      'retry FAILED_PRECONDITION',
      'same-origin denied',
    ]);
  });

  it('reports that the outcome is unknown if the director does not answer', async () => {
    await visit(urls.follower);
    await click('Pause mail.send');
    await directors.kill('d2');
    await enter('#action-token', ACTION_TOKEN);
    await text('dialog .bad', 'the director does not answer; the action may still have taken effect');
  });

  it('gets its token from flotilla up too', async () => {
    const up = directors.sandbox.start(['up', '--listen', '127.0.0.1:0', '--workers', '0', ...actionFlags]);
    try {
      await visit(await urlOf(up));
      expect(await post(`/${PAUSE}`, 'cors')).to.equal(200);
    } finally {
      await up.signal('SIGTERM');
    }
  });

  /** Sends an action with the right token from the current page. Returns the status, or the name of the error. */
  function post(url: string, mode: string): Promise<number | string> {
    const init = JSON.stringify({ method: 'POST', mode, headers: { 'x-flotilla-action-token': ACTION_TOKEN } });
    return page.evaluate(`fetch('${url}', ${init}).then(({ status }) => status, ({ name }) => name)`);
  }
});

const PAUSE = 'dashboard/action?action=pause&method=mail.send';
