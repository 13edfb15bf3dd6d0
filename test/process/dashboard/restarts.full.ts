import { expect } from 'chai';
import type { Page } from 'playwright-core';
import type { ClusterHistory } from '../../../src/dashboard/snapshot.js';
import { skip } from '../../support/skip.js';
import { type Started, until } from '../cli/flotilla.js';
import { TestBrowser } from './browser.js';
import { fitsScreens, shows, WatchedCluster } from './watched-cluster.js';

describe('a worker that restarts, in the dashboard and in flotilla status', () => {
  let browser: TestBrowser;
  let cluster: WatchedCluster;
  let page: Page;
  let worker: Started;

  before(async function () {
    const started = await TestBrowser.start();
    if (started === undefined) skip(this, 'Chromium is neither on PATH nor in CHROME_PATH');
    browser = started;
    cluster = await WatchedCluster.start(browser, ['d1']);
    worker = await cluster.startWorker('w1');
    page = await cluster.open('d1');
  });

  after(async () => {
    await browser?.close();
    await cluster?.close();
  });

  /** The calls per second of a worker in the charts of a page that is opened now. */
  async function chartedCalls(id: string): Promise<number[]> {
    const response = await fetch(new URL('/dashboard/history', page.url()));
    const rates = ((await response.json()) as ClusterHistory).workers[id]?.callsPerS;
    return (rates ?? []).filter((rate): rate is number => rate !== null && rate > 0);
  }

  async function restartEvents(): Promise<string[]> {
    const { events = [] } = await cluster.status();
    return events.filter(({ type }) => type === 'restarted').map(({ text }) => text);
  }

  async function crashAndRestart(): Promise<void> {
    await worker.signal('SIGKILL');
    worker = await cluster.startWorker('w1');
  }

  it('keeps its figures after a drain, which is no crash', async () => {
    await using client = await cluster.connect();
    for (let call = 0; call < 30; call += 1) await client.callWorker('text.count', { text: 'a b' });
    await until(async () => (await chartedCalls('w1')).length > 0);
    const [rate] = await chartedCalls('w1');
    await worker.signal('SIGTERM');
    await shows(page, '#workers th', 'w1 gone');
    worker = await cluster.startWorker('w1');
    await page.locator('#workers th', { hasText: 'gone' }).waitFor({ state: 'detached' });
    expect(await chartedCalls('w1')).to.include(rate);
    expect(await restartEvents()).to.deep.equal([]);
  });

  it('is an event after one crash, and its figures stay', async () => {
    await crashAndRestart();
    await shows(page, '.events li', /restarted.*worker w1 restarted without a drain/);
    expect(await restartEvents()).to.deep.equal(['worker w1 restarted without a drain']);
    expect(await chartedCalls('w1')).to.not.be.empty;
    expect((await cluster.status()).problems.filter(({ what }) => what.includes('crash'))).to.deep.equal([]);
  });

  it('is in a crash loop after three crashes', async () => {
    await crashAndRestart();
    await crashAndRestart();
    const what = 'worker w1 is in a crash loop: it has restarted 3 times without a drain';
    await shows(page, '.verdict', `${what} since `);
    const { problems, events = [] } = await cluster.status();
    const first = events.findLast(({ type }) => type === 'restarted');
    expect(first?.restart?.count).to.equal(1);
    const sinceMs = first?.restart?.sinceMs;
    expect(problems.find((problem) => problem.what === what)).to.include({ state: 'degraded', sinceMs });
    expect(await cluster.directors.output(['status'])).to.include(`DEGRADED: ${what} (began `);
    expect(await fitsScreens(page, 'restarts-loop')).to.equal(true);
  });

  it('is in a crash loop although each start has another id', async () => {
    for (let crash = 0; crash < 3; crash += 1) await (await cluster.startWorker('thumbs-*')).signal('SIGKILL');
    await cluster.startWorker('thumbs-*');
    const what = /worker thumbs-\w+ is in a crash loop: it has restarted 3 times without a drain/;
    await shows(page, '.verdict', what);
    expect((await cluster.status()).problems.filter((problem) => what.test(problem.what))).to.have.length(1);
    expect(await fitsScreens(page, 'restarts-random-ids')).to.equal(true);
  });
});
