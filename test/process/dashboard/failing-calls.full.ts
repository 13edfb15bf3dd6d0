import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import type { Page } from 'playwright-core';
import type { Problem } from '../../../src/admin/index.js';
import { ClusterClient, defineService, ensureNodeCertificate, silentLogger, unary } from '../../../src/index.js';
import { skip } from '../../support/skip.js';
import { Directors } from '../cli/directors.js';
import { PUBLIC_API, type Started } from '../cli/flotilla.js';
import { TestBrowser } from './browser.js';

const Shop = defineService('shop', { pay: unary<void, void>() });
const THROWN = 'no `db` at postgres://ada:secret@db <img src=x onerror=alert(1)> \u001b[2J \ud800 数据库';
const MESSAGE = 'no `db` at postgres://***@db <img src=x onerror=alert(1)> \u001b[2J \ufffd 数据库';
const ESCAPED = MESSAGE.replace('\u001b', '\\u001b');

/** A service whose calls fail while a file exists. */
function serviceOf(file: string): string {
  return `
    import { existsSync } from 'node:fs';
    import { defineService, implement, unary } from '${PUBLIC_API}';
    export const shop = implement(defineService('shop', { pay: unary() }), {
      pay() {
        if (existsSync(${JSON.stringify(file)})) throw new Error(${JSON.stringify(THROWN)});
      },
    });
  `;
}

describe('a handler that fails on one worker', () => {
  const workers: Started[] = [];
  const stopLoad = new AbortController();
  let browser: TestBrowser;
  let directors: Directors;
  let client: ClusterClient;
  let page: Page;
  let outage: string;
  /** The dashboard of a director with `--http-metadata none`. */
  let restrictedUrl: string;

  before(async function () {
    const started = await TestBrowser.start();
    if (started === undefined) skip(this, 'Chromium is neither on PATH nor in CHROME_PATH');
    browser = started;
    directors = await Directors.prepare(['d1', 'd2']);
    const { sandbox } = directors;
    const urlOf = async (id: string, access: string): Promise<string> => {
      const director = await directors.start(id, ...directors.peers(), '--http-metadata', access);
      return (await director.sees(/ dashboard=(\S+)/))[1] ?? '';
    };
    const urls = await Promise.all([urlOf('d1', 'read'), urlOf('d2', 'none')]);
    restrictedUrl = urls[1];
    outage = sandbox.file('w2.outage', '');
    const join = directors.address('d1');
    for (const id of ['w1', 'w2']) {
      const service = sandbox.file(`${id}.mjs`, serviceOf(outage.replace('w2.outage', `${id}.outage`)));
      workers.push(
        sandbox.start(['worker', '--id', id, '--listen', '127.0.0.1:0', '--join', join, '--service', service]),
      );
    }
    for (const worker of workers) await worker.sees(/^flotilla: ready role=worker/m);
    const tls = await ensureNodeCertificate({ dir: `${sandbox.dir}/certs`, role: 'client', id: 'client' });
    client = await ClusterClient.connect({ directors: join, tls, logger: silentLogger });
    page = await browser.open(urls[0]);
    void load();
  });

  after(async () => {
    stopLoad.abort();
    await client?.close();
    await browser?.close();
    for (const worker of workers) await worker.signal('SIGKILL');
    await directors?.close();
  });

  async function load(): Promise<void> {
    const { pay } = client.service(Shop);
    // Calls that name their worker reach it even while the client has ejected it.
    while (!stopLoad.signal.aborted) {
      await Promise.allSettled([...['w1', 'w2'].map((worker) => pay(undefined, { worker })), sleep(100)]);
    }
  }

  async function failingIn(...flags: readonly string[]): Promise<Problem | undefined> {
    const { problems } = JSON.parse(await directors.output(['status', '--json', ...flags])) as { problems: Problem[] };
    return problems.find(({ calls }) => calls !== undefined);
  }

  const headlineOf = (shown: Page) => shown.locator('.verdict', { hasText: 'calls of shop.pay fail' });

  it('is in the headline, and its error is text on the page and in `status`', async () => {
    const headline = await headlineOf(page).innerText();
    expect(headline).to.match(/Degraded calls of shop\.pay fail on w2 with INTERNAL since \d\d:\d\d:\d\d/);
    const section = page.locator('#failing');
    expect(await section.innerText()).to.match(/shop\.pay \d+ of \d+ recent calls on w2\s+\d+ × INTERNAL/);
    expect(await section.locator('pre').innerText()).to.equal(ESCAPED);
    expect(await section.locator('pre *').count()).to.equal(0);

    const problem = await failingIn();
    expect(problem?.what).to.equal('calls of `shop.pay` fail on w2 with INTERNAL');
    expect(headline).to.include(new Date(problem?.sinceMs ?? 0).toLocaleTimeString('en-GB'));
    expect(problem?.calls).to.deep.include({ method: 'shop.pay', workers: ['w2'] });
    expect(problem?.calls?.latest).to.include({ worker: 'w2', code: 'INTERNAL', message: MESSAGE });
    expect(await directors.output(['status']))
      .to.include(`DEGRADED: ${problem?.what} (began `)
      .and.include(`INTERNAL: ${ESCAPED}\n`);
  });

  it('leads from the headline, the method and the worker to the error, also on a phone', async () => {
    for (const width of [1_280, 390]) {
      const shown = await browser.open(page.url(), width);
      await headlineOf(shown).waitFor();
      for (const row of ['.verdict', '#methods tr:has-text("shop.pay")', '#workers tr:has-text("w2")']) {
        await shown.evaluate('location.hash = ""');
        await shown.locator(`${row} a`).click();
        expect(await shown.locator(':target pre').innerText()).to.equal(ESCAPED);
      }
      expect(await shown.locator('#workers a').count()).to.equal(1);
      expect(await shown.evaluate('document.documentElement.scrollWidth')).to.equal(width);
      await shown.close();
    }
  });

  it('has no message for a client that may not administer, or with --http-metadata none', async () => {
    const problem = await failingIn('--as', 'client');
    expect(problem?.calls?.latest).to.include({ code: 'INTERNAL' }).and.not.have.property('message');
    const restricted = await browser.open(restrictedUrl);
    expect(await restricted.locator('#failing').innerText()).to.match(/INTERNAL.*needs the permission administer/s);
    expect(await restricted.content()).to.not.include('postgres');
    await restricted.close();
  });

  it('is no longer reported once calls succeed again', async () => {
    rmSync(outage);
    await headlineOf(page).waitFor({ state: 'detached', timeout: 170_000 });
    expect(await page.locator('#failing').count()).to.equal(0);
    expect(await failingIn()).to.equal(undefined);
    expect(browser.complaints).to.deep.equal([]);
  });
});
