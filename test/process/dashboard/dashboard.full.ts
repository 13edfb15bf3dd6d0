import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { ClusterClient, ensureNodeCertificate } from '../../../src/index.js';
import { jobs } from '../../../src/jobs/index.js';
import { skip } from '../../support/skip.js';
import { Directors } from '../cli/directors.js';
import { PUBLIC_API, Sandbox, type Started } from '../cli/flotilla.js';
import { PRODUCTION_TIMEOUTS } from '../cli/timeouts.js';
import { TestBrowser } from './browser.js';

const IDS = ['d1', 'd2', 'd3'];
/** A service whose calls fail with a server error. */
const SICK = `
  import { defineService, implement, unary } from '${PUBLIC_API}';
  export const sick = implement(defineService('sick', { fail: unary() }), { fail: () => { throw new Error('sick'); } });
`;

describe('the dashboard in a browser', () => {
  const workers = new Map<string, Started>();
  const urls = new Map<string, string>();
  let browser: TestBrowser;
  let directors: Directors;
  let page: Page;

  before(async function () {
    const started = await TestBrowser.start();
    if (started === undefined) skip(this, 'Chromium is neither on PATH nor in CHROME_PATH');
    browser = started;
    directors = await Directors.prepare(IDS, new Sandbox(PRODUCTION_TIMEOUTS));
    await Promise.all(
      IDS.map(async (id) => {
        const director = await directors.start(id, ...directors.peers(), '--http-metadata', 'write');
        urls.set(id, (await director.sees(/ dashboard=(\S+)/))[1] ?? '');
      }),
    );
    const service = directors.sandbox.file('sick.mjs', SICK);
    await Promise.all([startWorker('w1', '--service', service), startWorker('w2', '--tags', 'zone=b,odd=a\u202eb')]);
    await directors.output(['member', 'transfer', 'd1']);
    page = await browser.open(urls.get('d2') ?? '');
  });

  after(async () => {
    await browser?.close();
    for (const worker of workers.values()) await worker.signal('SIGKILL');
    await directors?.close();
  });

  async function startWorker(id: string, ...more: readonly string[]): Promise<void> {
    const join = IDS.map((director) => directors.address(director)).join(',');
    const worker = directors.sandbox.start(['worker', '--id', id, '--listen', '127.0.0.1:0', '--join', join, ...more]);
    workers.set(id, worker);
    await worker.sees(/^flotilla: ready role=worker/m);
  }

  async function connect(id = 'client'): Promise<ClusterClient> {
    const dir = `${directors.sandbox.dir}/certs`;
    const tls = await ensureNodeCertificate({ dir, role: 'client', id });
    return await ClusterClient.connect({ directors: IDS.map((id) => directors.address(id)), tls });
  }

  const text = (selector: string, shown: string | RegExp) =>
    page.locator(selector, { hasText: shown }).first().waitFor();

  it('begins with the verdict, and shows nodes, leader, methods and groups', async () => {
    await text('.verdict', /Healthy\s*3 directors and 2 workers/);
    await text('.map .leader', (await directors.led())?.leader ?? '');
    await text('#workers th', 'w2');
    await text('#methods th', 'text.count');
    await text('#groups caption', /metadata term \d+/);
    await text('#traffic th', 'control');
    // On a busy machine, the verdict may have changed meanwhile.
    await page.locator('xpath=//head/title[contains(., "Healthy")]').waitFor({ state: 'attached' });
  });

  it('shows the tags of a worker, escaped, and each of its values under its header', async () => {
    await text('#workers .tags', 'odd=a\\u202eb');
    const rightEdges = (selector: string) =>
      page.evaluate<number[]>(
        `[...document.querySelectorAll('${selector}')].map((each) => each.getBoundingClientRect().right)`,
      );
    const headers = (await rightEdges('#workers thead th')).slice(1);
    const figures = await rightEdges('#workers tbody tr:first-child .figure');
    expect(figures).to.have.length(4);
    for (const [at, right] of figures.entries()) expect(right).to.be.closeTo(headers[at] ?? 0, 4);
  });

  it('shows the round-trip time of each pair of nodes', async () => {
    const pairs = page.locator('.paths td', { hasText: /^\d/ });
    while ((await pairs.count()) < 10) await page.waitForTimeout(100);
  });

  it('needs no horizontal scrolling on a phone', async () => {
    const phone = await browser.open(page.url(), 360);
    await phone.locator('#methods th', { hasText: 'text.count' }).waitFor();
    const [shown, width] = await phone.evaluate<number[]>('[document.documentElement.scrollWidth, innerWidth]');
    expect(shown).to.equal(width);
    await phone.close();
  });

  it('lets keys be found, read and changed with the keyboard alone', async () => {
    await directors.output(['kv', 'put', 'shop/currency', 'EUR']);
    await page.locator('#prefix').focus();
    await page.keyboard.type('shop/');
    await page.waitForResponse(/prefix=shop%2F$/);
    await text('.keys .name', 'shop/currency');
    // The field is followed by "New key" and the first key.
    for (const _button of ['New key', 'shop/currency']) await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await page.locator('.open-key textarea').waitFor();
    await page.keyboard.press('Tab');
    await page.keyboard.press('Control+A');
    await page.keyboard.type('CHF');
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await text('dialog h2', 'Overwrite key shop/currency?');
    await page.keyboard.press('Tab');
    await page.keyboard.press('Enter');
    await text('.keys .value', 'CHF');
    await text('.keys .size', /, revision \d+$/);
    expect(await directors.output(['kv', 'get', 'shop/currency'])).to.include('CHF');
  });

  it('names a method that a client calls and nobody serves', async () => {
    const client = await connect();
    await client.callWorker('billing.charge', {}).catch(() => undefined);
    await text('.verdict', 'no worker serves billing.charge');
    await text('#methods', 'no worker serves billing.charge');
    await client.close();
  });

  it('shows a call that waits in the queue of a client', async () => {
    const client = await connect();
    const waiting = client
      .callWorker('image.resize', {}, undefined, { waitForReady: true, timeoutMs: 0 })
      .catch(() => undefined);
    await text('#queues tbody tr', /^image\.resize1/);
    await client.close();
    await waiting;
  });

  it('shows actors and schedules, with errors as text', async () => {
    await using client = await connect('operator');
    const lastError = { scheduledAtMs: 0, message: '<b>no space</b>' };
    const state = { format: 2, timetable: 'every 1 h', settledUntilMs: 0, paused: true, lastError };
    await client.metadata.put('flotilla/schedules/report/state', { json: state });
    await client.metadata.put('flotilla/actors/cart/state/1', '');
    await text('#schedules tbody', /^reportevery 1 h.*paused.*<b>no space<\/b>/);
    await text('#actors tbody tr', /^cart10–!256/);
  });

  it('shows the owners of partitions, and a failing open with its error as text', async () => {
    await using client = await connect('operator');
    const keys = {
      count: { count: 4 },
      'owners/members/0': {},
      'owners/shards/0': {},
      'owners/states/0/0': { state: 'open' },
      'owners/shards/1': {},
      'owners/states/2/0': { state: 'failed', error: '<b>no space</b>' },
    };
    for (const [key, fields] of Object.entries(keys))
      await client.metadata.put(`flotilla/partitions/index/${key}`, { json: { format: 1, worker: 'w1', ...fields } });
    await text('#partitions tbody', /^index412w1 \(2\)worker w1 cannot open partition 2 of index \(<b>no space<\/b>\)/);
    await text('.problems', /Degraded worker w1 cannot open partition 2 of index \(<b>no space<\/b>\)/);
    await client.metadata.delete({ prefix: 'flotilla/partitions/' });
  });

  it('shows jobs by state, and failed ones with their errors as text', async () => {
    await using client = await connect();
    const fail = jobs(client).method('sick.fail');
    await fail.all([
      { input: {}, id: '<i>a\u202e</i>' },
      { input: {}, delayMs: '1h' },
    ]);
    await text('#jobs tbody', /^sick\.fail 01001001 job: submitted with a delay, .*<i>a\\u202e<\/i> failed, .*sick$/);
  });

  it("opens a job from the failures, from a method's list and by its id", async () => {
    await using client = await connect();
    const items = Array.from({ length: 21 }, (_, at) => ({ id: `r&${at}`, input: `<b>${at}\u202e</b>` }));
    await jobs(client).method('reports.build').all(items);
    const click = (name: string) => page.locator('#jobs').getByRole('button', { name, exact: true }).click();
    await click('<i>a\\u202e</i>');
    await text('#job dd', /on w1: failed after .*sick/);
    await page.locator('#job summary').first().click();
    await text('#job pre', 'sick.mjs');
    await click('reports.build');
    await click('Newer');
    await click('r&20');
    await text('#job pre', '"<b>20\\u202e</b>"');
    await page.fill('#job-id', 'r&7');
    await click('Search');
    await text('#job pre', '"<b>7\\u202e</b>"');
    await page.fill('#job-id', 'nothing');
    await click('Search');
    await text('#job-list', 'No such jobs.');
  });

  it('gives each traffic class its own line in the legend', async () => {
    await text('#traffic .u-legend', 'bulk');
    const styles = await page.evaluate<string[]>(
      `[...document.querySelectorAll('#traffic .u-marker')].map((each) => each.style.borderStyle)`,
    );
    expect(styles.slice(-3)).to.deep.equal(['dotted', 'solid', 'dashed']);
  });

  it('reports key rotations', async () => {
    await directors.output(['keys', 'rotate', '--tickets']);
    await text('.events li', /rotated.*the TLS session ticket keys were rotated/);
  });

  it('shows within seconds that a worker was killed', async () => {
    await workers.get('w2')?.signal('SIGKILL');
    await text('.events', /worker w2 (does not answer probes|was removed)/);
    await text('#workers th', 'w2 gone');
  });

  it('shows a new leader, and which director is missing', async () => {
    // An election may have made the page's own director the leader.
    await directors.output(['member', 'transfer', 'd1']);
    await directors.kill('d1');
    let elected = await directors.led();
    while (elected?.leader === undefined) elected = await directors.led();
    await text('.events', `${elected.leader} leads group metadata in term ${elected.term}`);
    await text('.verdict', /director d1 .*does not answer/);
    const leader = await page.locator('.map .leader text').first().textContent();
    expect(leader).to.be.oneOf(['d2', 'd3']);
  });

  it('has no errors in the console, and contacts no other server', () => {
    // Polls that need a leader fail during an election, and the browser logs each.
    const leaderless = /status of 503 .*\/dashboard\/(work|jobs?|children)\b/;
    expect(browser.complaints.filter((text) => !leaderless.test(text))).to.deep.equal([]);
  });

  it('stays live without a quorum, and says why the jobs are out of date', async () => {
    await directors.kill('d3');
    await text('#jobs > .out-of-date', 'Out of date: the directors have no leader');
    await text('.verdict', 'no leader of group metadata');
    await text('.source', 'live from');
  });

  it('asks for the token if the director requires one', async () => {
    const file = directors.sandbox.file('token.txt', 'a-secret-of-this-test');
    const args = [
      'director',
      '--id',
      'solo',
      '--listen',
      '127.0.0.1:0',
      '--in-memory',
      '--http',
      '0',
      '--http-token',
      file,
    ];
    const solo = directors.sandbox.start(args);
    const guarded = await browser.open((await solo.sees(/ dashboard=(\S+)/))[1] ?? '');
    await guarded.locator('#token').fill('a-wrong-one');
    await guarded.keyboard.press('Enter');
    await guarded.locator('.bad', { hasText: 'does not accept' }).waitFor();
    await guarded.locator('#token').fill('a-secret-of-this-test');
    await guarded.keyboard.press('Enter');
    await guarded.locator('.verdict', { hasText: 'no worker is registered' }).waitFor();
    await solo.signal('SIGKILL');
  });
});
