import { setTimeout as sleep } from 'node:timers/promises';
import { expect } from 'chai';
import { skip } from '../../support/skip.js';
import { PUBLIC_API, until } from '../cli/flotilla.js';
import { TestBrowser } from './browser.js';
import { fitsScreens, shows, WatchedCluster } from './watched-cluster.js';

const IDS = ['d1', 'd2', 'd3'];
const EJECTION = 'client client has temporarily ejected worker w1 after consecutive failed calls';
/** Longer than an election may take without counting as an outage. */
const OUTAGE_MS = 6_000;

function service(handler: string): string {
  return `
    import { defineService, implement, unary } from '${PUBLIC_API}';
    export const disk = implement(defineService('disk', { read: unary() }), { read: () => { ${handler} } });
  `;
}

describe('directors that lose their quorum and are then all restarted', () => {
  let browser: TestBrowser;
  let cluster: WatchedCluster;
  let lostMs: number;

  before(async function () {
    const started = await TestBrowser.start();
    if (started === undefined) skip(this, 'Chromium is neither on PATH nor in CHROME_PATH');
    browser = started;
    cluster = await WatchedCluster.start(browser, IDS);
    const { directors } = cluster;
    await Promise.all([
      cluster.startWorker('w1', '--service', directors.sandbox.file('sick.mjs', service('throw new Error("sick");'))),
      cluster.startWorker('w2', '--service', directors.sandbox.file('well.mjs', service('return 1;'))),
    ]);
    await directors.output(['member', 'transfer', 'd1']);
    await using client = await cluster.connect('d2');
    const admin = await directors.client();
    await directors.output(['keys', 'rotate', '--tickets']);
    await until(async () => {
      await client.callWorker('disk.read', {}).catch(() => undefined);
      return client.stats().workers.some(({ ejected }) => ejected);
    });
    // The id of a stored event begins with a letter.
    await until(async () => {
      const { events = [] } = await cluster.status();
      return events.some(({ id, text }) => text === EJECTION && id.startsWith('c'));
    });
    await Promise.all([directors.kill('d2'), directors.kill('d3')]);
    // The leader appends to its log until it notices the loss, and those entries are committed after the restart.
    await until(
      async () => (await admin.status(directors.address('d1'), { timeoutMs: 30_000 })).groups[0]?.leader === undefined,
    );
    lostMs = Date.now();
    await directors.kill('d1');
    await sleep(OUTAGE_MS);
    await cluster.startDirectors();
  });

  after(async () => {
    await browser?.close();
    await cluster?.close();
  });

  it('show the outage and the earlier events on the page, with their date', async () => {
    const page = await cluster.open('d2');
    await shows(page, '.events li', /outage.*the cluster had no leader from about this time/);
    await shows(page, '.events li', EJECTION);
    await shows(page, '.events li', 'the TLS session ticket keys were rotated');
    await shows(page, '.events time', new Date(lostMs).toLocaleDateString('en-GB', { dateStyle: 'medium' }));
    expect(await fitsScreens(page, 'outage')).to.equal(true);
  });

  it('show the same in flotilla status --json', async () => {
    await until(async () => (await cluster.status()).events?.some(({ type }) => type === 'outage') === true);
    const { events = [] } = await cluster.status();
    expect(events.map(({ text }) => text)).to.include(EJECTION);
    const ejection = events.find(({ text }) => text === EJECTION)!;
    const outage = events.find(({ type }) => type === 'outage');
    expect(outage?.atMs).to.be.within(ejection.atMs, lostMs);
  });
});
