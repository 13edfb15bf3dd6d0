import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { escapeText } from '../../../src/base/index.js';
import { skip } from '../../support/skip.js';
import { Sandbox, type Started, until } from '../cli/flotilla.js';
import { HOSTILE, LOAD_SERVICE } from '../cli/loadtest-service.js';
import { TestBrowser } from './browser.js';

describe('the page of a load test', () => {
  const sandbox = new Sandbox();
  const node = ['--listen', '127.0.0.1:0', '--exit-with-parent'];
  let browser: TestBrowser | undefined;
  let director: string;

  before(async function () {
    browser = await TestBrowser.start();
    if (browser === undefined) skip(this, 'Chromium is not installed');
    sandbox.file('app.mjs', LOAD_SERVICE);
    await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '3']);
    director =
      (await sandbox.start(['director', '--id', 'd1', '--in-memory', ...node]).sees(/ready .*address=(\S+)/))[1] ?? '';
    sandbox.env = { FLOTILLA_CONNECT: director };
    await startWorker('w1');
  });

  afterEach(() => {
    expect(browser?.complaints ?? []).to.deep.equal([]);
  });

  after(async () => {
    await Promise.all([browser?.close(), sandbox.clean()]);
  });

  async function startWorker(id: string): Promise<Started> {
    const worker = sandbox.start(['worker', '--id', id, '--join', director, '--service', 'app.mjs', ...node]);
    await worker.sees(/ready/);
    return worker;
  }

  async function open(width?: number): Promise<Page> {
    const page = await browser!.open(pathToFileURL(join(sandbox.dir, 'report.html')).href, width);
    await page.waitForSelector('.u-legend');
    return page;
  }

  /** The legend of a chart while the pointer is at a share of its width. */
  async function legendAt(page: Page, id: string, share: number): Promise<string> {
    const plot = page.locator(`#report-${id} .u-over`);
    const { width = 0 } = (await plot.boundingBox()) ?? {};
    await plot.hover({ position: { x: Math.max(1, share * width - 1), y: 20 } });
    const legend = page.locator(`#report-${id} .u-legend`);
    await until(async () => !/^\w+–/.test((await legend.textContent()) ?? ''));
    return (await legend.textContent()) ?? '';
  }

  it('shows names and error messages as text, and fits a phone', async () => {
    const name = '<b>script\u202e.mjs'.replace(process.platform === 'win32' ? /[<>]/g : /^$/, '');
    sandbox.file(
      name,
      `export default async (client, { iteration }) => {
        await client.callWorker(${JSON.stringify(HOSTILE)}, {}).catch(() => {});
        await client.callWorker(iteration === 0 ? 'app.fail' : 'app.ping', {});
      }`,
    );
    const { code } = await sandbox.run(['loadtest', '--script', name, '--calls', '20', '--report', 'report.html']);
    expect(code).to.equal(1);
    const page = await open(390);
    expect(await page.locator('h1').textContent()).to.equal(`Load test of ${escapeText(name)}`);
    expect(await page.locator('[role=status]').textContent()).to.include('Failed 1 of 20 iterations failed (5 %)');
    for (const id of ['errors', 'methods']) {
      expect(await page.locator(`#report-${id}`).textContent()).to.include(escapeText(HOSTILE));
    }
    expect(await page.locator('img, b').count()).to.equal(0);
    expect(await page.evaluate('document.documentElement.scrollWidth')).to.equal(390);
  });

  it('shows the curve of a sweep', async () => {
    const flags = ['--sweep', '40,80', '--duration', '0.5', '--timeout', '20s', '--report', 'report.html'];
    expect((await sandbox.run(['loadtest', 'app.ping', ...flags])).stderr).to.include('wrote report.html');
    const page = await open();
    expect(await legendAt(page, 'outcomes-by-offered-load', 1)).to.match(/^Offered80\/ssuccessful[\d.]+\/s/);
    expect(await page.locator('#report-steps tbody tr').count()).to.equal(2);
  });

  // This test comes last, because the director keeps listing the killed worker.
  it('shows a worker that is killed and one that joins, also after Ctrl-C', async () => {
    const killed = await startWorker('w2');
    // With the default timeouts, the client notices the loss within seconds.
    const config = sandbox.file('default.toml', '');
    const flags = ['--rate', '200', '--duration', '1h', '--report', 'report.html', '--config', config];
    const test = sandbox.start(['loadtest', 'app.ping', ...flags]);
    const seconds = () => test.stderr.match(/^\d+\/3600 s/gm)?.length ?? 0;
    await until(() => seconds() >= 1);
    await killed.signal('SIGKILL');
    await startWorker('w3');
    // On a busy machine, the client can take seconds to find the worker and connect to it.
    await until(async () => {
      const { stdout } = await sandbox.run(['top', '--once', '--json']);
      const rows: { id: string; callsPerS?: number }[] = JSON.parse(stdout);
      return rows.some(({ id, callsPerS = 0 }) => id === 'w3' && callsPerS > 0);
    });
    const joinedAt = seconds();
    await until(() => seconds() >= joinedAt + 4);
    expect((await test.signal('SIGINT')).stderr).to.include('wrote report.html');
    const page = await open();
    const titles = ['Rate of calls', 'Latency of calls', 'Share of each worker', 'Latency by percentile'];
    expect(await page.locator('section:has(canvas) h2').allTextContents()).to.deep.equal(titles);
    const changes = await page.locator('#report-changes-of-workers').textContent();
    expect(changes)
      .to.match(/w2 (stopped responding|left)/)
      .and.include('w3 joined');
    expect(await legendAt(page, 'share-of-each-worker', 0)).to.match(/w2[1-9]\d*\s%w30\s%/);
    // A worker that stalls on a busy machine answers nothing in one interval, so this looks at several.
    const lateLegends: string[] = [];
    for (const share of [1, 0.9, 0.8, 0.7]) {
      await page.reload();
      lateLegends.push(await legendAt(page, 'share-of-each-worker', share));
    }
    expect(lateLegends.join('\n')).to.match(/w20\s%w3[1-9]/);
  });
});
