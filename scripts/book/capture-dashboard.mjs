/**
 * Takes the picture of the dashboard from a local cluster under load, in which one method fails:
 * `npm run book:dashboard -- [SECONDS]` (builds first). The default of 300 seconds fills the charts. It needs Chromium, on `PATH`
 * or in `CHROME_PATH`, and an idle machine, because the round-trip times include waiting for a core.
 */
import { spawn } from 'node:child_process';
import { randomBytes, randomInt } from 'node:crypto';
import { once } from 'node:events';
import { mkdtempSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { createInterface } from 'node:readline';
import { setTimeout as sleep } from 'node:timers/promises';
import { ClusterClient, ensureNodeCertificate } from 'flotilla-rpc';
import { jobs } from 'flotilla-rpc/jobs';
import { TestBrowser } from '../../dist/test/process/dashboard/browser.js';
import { Cart, Media, Search } from './dashboard-services.mjs';

const FILE = 'book/src/guide/dashboard.png';
const root = join(import.meta.dirname, '../..');
const seconds = Number(process.argv[2] ?? 300);
if (!(seconds >= 30)) throw new Error('the charts need at least 30 seconds of load');

const browser = await TestBrowser.start();
if (browser === undefined) throw new Error('Chromium is neither on PATH nor in CHROME_PATH');
const cwd = mkdtempSync(join(tmpdir(), 'flotilla-picture-'));
const service = join(root, 'scripts/book/dashboard-services.mjs');
const args = ['up', '--directors', '3', '--workers', '4', '--listen', '127.0.0.1:0', '--service', service];
const up = spawn(process.execPath, [join(root, 'lib/flotilla.js'), ...args], {
  cwd,
  stdio: ['ignore', 'pipe', 'inherit'],
});
const exited = once(up, 'exit');
const stopLoad = new AbortController();
let client;
try {
  const { address, dashboard } = await readyLine(up.stdout);
  const tls = await ensureNodeCertificate({ dir: join(cwd, 'certs'), role: 'client', id: 'client' });
  client = await ClusterClient.connect({ directors: address, tls });
  await storeKeysAndJobs();
  startLoad(stopLoad.signal);
  for (let left = seconds; left > 0; left -= 30) {
    console.log(`under load for another ${left} s`);
    await sleep(Math.min(left, 30) * 1_000);
  }
  const page = await browser.open(dashboard, 1_280);
  for (const panel of ['#failing', '#queues', '#jobs', '#actors', '#schedules', '#traffic .u-legend'])
    await page.waitForSelector(panel);
  // Rates need two polls.
  await sleep(5_000);
  await page.screenshot({ path: join(root, FILE), fullPage: true });
  console.log(`wrote ${FILE}`);
} finally {
  stopLoad.abort();
  await client?.close();
  up.kill('SIGTERM');
  await Promise.all([exited, browser.close()]);
  rmSync(cwd, { recursive: true });
}

/** Resolves to the fields of the line with which `flotilla up` reports that all nodes are ready. */
function readyLine(output) {
  return new Promise((resolve, reject) => {
    const lines = createInterface({ input: output });
    lines.on('close', () => reject(new Error('flotilla up exited before it was ready')));
    lines.on('line', (line) => {
      if (line.startsWith('flotilla: ready role=cluster'))
        resolve(Object.fromEntries(line.split(' ').map((field) => field.split('='))));
    });
  });
}

async function storeKeysAndJobs() {
  await client.metadata.put('config/search/index', 'products-v7');
  await client.metadata.put('features/new-checkout', 'on');
  const { transcode } = jobs(client).service(Media);
  await transcode('notes.txt', { id: 'upload-17' });
  await transcode('trailer.mp4', { delayMs: '1h' });
  await transcode.all(Array.from({ length: 2 * seconds }, (_, at) => ({ input: `${at}.mp4` })));
}

function ignoreHandlerFailure(error) {
  if (error.reason !== 'HANDLER_FAILED') throw error;
}

function startLoad(signal) {
  const repeat = async (pauseMs, call) => {
    while (!signal.aborted) {
      await call().catch((error) => signal.aborted || console.error(error.message));
      await sleep(2 * pauseMs * Math.random());
    }
  };
  const image = randomBytes(2_000);
  for (let caller = 0; caller < 3; caller++) void repeat(50, () => client.service(Search).query('tea'));
  void repeat(300, () => client.service(Search).suggest('tea').catch(ignoreHandlerFailure));
  // There are more callers than slots, so some of them wait.
  for (let caller = 0; caller < 12; caller++)
    void repeat(0, () => client.service(Media).resize(image, { priority: 'bulk' }));
  void repeat(200, () => Cart.at(client, `user-${randomInt(500)}`).add(1));
}
