import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { ClusterClient, ensureNodeCertificate } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { skip } from '../../support/skip.js';
import { Directors } from '../cli/directors.js';
import { PUBLIC_API, type Started, until } from '../cli/flotilla.js';
import { PATIENT_CLIENT_TIMEOUTS } from '../cli/timeouts.js';
import { TestBrowser } from './browser.js';

const SERVICE = `
  import { defineService, implement, unary } from '${PUBLIC_API}';
  export const mail = implement(defineService('mail', { send: unary() }), { send: () => true });
`;
/** A verdict, which a busy machine may degrade. */
const LIVE_TITLE = /^(✓ Healthy|! Degraded) · Flotilla$/;
const STALE_TITLE = /^\? Out of date · Flotilla$/;

describe('the freshness of the dashboard in a browser', () => {
  let browser: TestBrowser;
  let directors: Directors;
  let director: Started;
  let worker: Started;
  let client: ClusterClient;
  let page: Page;

  before(async function () {
    const started = await TestBrowser.start();
    if (started === undefined) skip(this, 'Chromium is neither on PATH nor in CHROME_PATH');
    browser = started;
    directors = await Directors.prepare(['d1']);
    director = await directors.start('d1');
    const { sandbox } = directors;
    const flags = ['--join', directors.address('d1'), '--service', sandbox.file('mail.mjs', SERVICE)];
    worker = sandbox.start(['worker', '--id', 'w1', '--listen', '127.0.0.1:0', ...flags]);
    await worker.sees(/^flotilla: ready role=worker/m);
    const tls = await ensureNodeCertificate({ dir: `${sandbox.dir}/certs`, role: 'client', id: 'client' });
    client = await ClusterClient.connect({ ...PATIENT_CLIENT_TIMEOUTS, directors: directors.address('d1'), tls });
    page = await browser.open((await director.sees(/ dashboard=(\S+)/))[1] ?? '');
  });

  after(async () => {
    await browser?.close();
    await client?.close();
    await worker?.signal('SIGKILL');
    await directors?.close();
  });

  const text = (selector: string, shown: string | RegExp, tab = page) =>
    tab.locator(selector, { hasText: shown }).first().waitFor();
  const titled = (title: RegExp) => until(async () => title.test(await page.title()));
  const isFresh = () => until(async () => (await page.locator('.out-of-date, .stale').count()) === 0);

  it('shows no latency for a step without calls', async () => {
    await page.locator('#workers button', { hasText: 'w1' }).click();
    const legend = (figure: string) => page.getByLabel(`${figure} of w1`, { exact: true }).locator('.u-legend');
    await legend('Calls/s')
      .filter({ hasText: /Calls\/s0$/ })
      .waitFor();
    const first = await legend('p99 ms').textContent();
    expect(first).to.match(/^Time\d\d:\d\d:\d\dp99 ms–$/);
  });

  it('updates all panels of seven tabs', async () => {
    const tabs = [page];
    while (tabs.length < 7) tabs.push(await browser.openTab(page));
    for (const tab of tabs) await text('.source', 'live from d1', tab);
    await jobs(client).method('mail.send')({}, { id: 'first' });
    await client.metadata.put('greeting', 'hello');
    for (const tab of tabs) {
      await text('#jobs th', 'mail.send', tab);
      await text('.keys .value', 'hello', tab);
    }
    for (const tab of tabs.slice(1)) await tab.close();
  });

  for (const fault of ['fail', 'hang']) {
    it(`marks each panel whose requests ${fault}, until they succeed again`, async () => {
      await page.fill('#job-id', 'first');
      await page.keyboard.press('Enter');
      await text('#job dd', 'succeeded');
      const held: (() => Promise<void>)[] = [];
      await page.route(/dashboard\/(work|jobs?|keys|history)\b/, async (route) => {
        if (fault === 'fail') await route.abort();
        else held.push(() => route.continue());
      });
      for (const panel of ['#jobs', '#job-list', '#job', '#keys', '#traffic', '#workers']) {
        await text(`${panel} > .out-of-date`, 'Out of date: the director does not answer');
      }
      await text('#jobs th', 'mail.send');
      await titled(LIVE_TITLE);
      await page.unrouteAll({ behavior: 'ignoreErrors' });
      await Promise.allSettled(held.map((release) => release()));
      await isFresh();
    });
  }

  it('says so if the jobs could never be loaded', async () => {
    const tab = await browser.openTab(page);
    await tab.route('**/dashboard/work', (route) => route.abort());
    await tab.reload();
    await text('#jobs', 'Not loaded: the director does not answer', tab);
    await tab.close();
  });

  it('changes its title when the browser freezes it', async () => {
    // The script reads the title without yielding to a timer, because a frozen tab runs none.
    const script = "document.dispatchEvent(new Event('freeze')); Promise.resolve().then(() => document.title)";
    expect(await page.evaluate(script)).to.match(STALE_TITLE);
    await titled(LIVE_TITLE);
  });

  it('polls only the verdict while it is hidden, and marks the rest when it is back', async () => {
    const tab = await browser.openTab(page);
    await text('#jobs th', 'mail.send', tab);
    // A headless browser hides no tab.
    const hide = (value: boolean) =>
      tab.evaluate(`Object.defineProperty(document, 'hidden', { value: ${value}, configurable: true });
        document.dispatchEvent(new Event('visibilitychange'));
        Promise.resolve().then(() => document.querySelector('#jobs > .out-of-date')?.textContent)`);
    await hide(true);
    await tab.waitForResponse('**/dashboard/live');
    const paths: string[] = [];
    tab.on('request', (request) => paths.push(new URL(request.url()).pathname));
    await until(() => paths.length >= 5);
    expect([...new Set(paths)]).to.deep.equal(['/dashboard/live']);
    expect(await hide(false)).to.include('Out of date');
    await tab.locator('#jobs > .out-of-date').waitFor({ state: 'detached' });
    await tab.close();
  });

  async function expectNoVerdict(): Promise<void> {
    await titled(STALE_TITLE);
    await text('.source', 'last seen from d1');
    expect(await page.locator('.verdict strong').allTextContents()).to.deep.equal(['✕Out of date']);
    expect(await page.locator('main.stale').count()).to.equal(1);
  }

  it('shows no verdict while its director is paused', async () => {
    director.child.kill('SIGSTOP');
    await expectNoVerdict().finally(() => director.child.kill('SIGCONT'));
    await titled(LIVE_TITLE);
    await isFresh();
  });

  it('shows no verdict once its director is dead', async () => {
    await directors.kill('d1');
    await expectNoVerdict();
  });
});
