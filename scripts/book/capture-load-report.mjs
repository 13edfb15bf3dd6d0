/**
 * Takes the picture of a load test's report: `npm run book:report` (builds first). One of three workers is killed
 * during the test, and started again. It needs Chromium, on `PATH` or in `CHROME_PATH`, and an idle machine.
 */
import { join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { pathToFileURL } from 'node:url';
import { Sandbox } from '../../dist/test/process/cli/flotilla.js';
import { TestBrowser } from '../../dist/test/process/dashboard/browser.js';

const FILE = 'book/src/guide/load-report.png';
const root = join(import.meta.dirname, '../..');
const browser = await TestBrowser.start();
if (browser === undefined) throw new Error('Chromium is neither on PATH nor in CHROME_PATH');
// The nodes run with their default options.
const sandbox = new Sandbox({});
const node = ['--listen', '127.0.0.1:0', '--exit-with-parent'];
try {
  await sandbox.run(['certs', 'init', '--directors', '1', '--workers', '3']);
  const [, director] = await sandbox
    .start(['director', '--id', 'd1', '--in-memory', ...node])
    .sees(/ready .*address=(\S+)/);
  const service = join(root, 'dist/examples/load-tests/worker.js');
  const startWorker = async (id) => {
    const worker = sandbox.start(['worker', '--id', id, '--join', director, '--service', service, ...node]);
    await worker.sees(/ready/);
    return worker;
  };
  const [, killed] = await Promise.all(['w1', 'w2', 'w3'].map(startWorker));
  const test = sandbox.run([
    ...['loadtest', 'shop.search', '--input', '"tea"', '--rate', '1000', '--warmup', '2', '--duration', '30'],
    ...['--threshold', 'p99<50ms,errors=0,unsent=0', '--report', 'report.html', '--connect', director],
  ]);
  await sleep(10_000);
  await killed.signal('SIGKILL');
  await sleep(11_000);
  await startWorker('w2');
  console.log((await test).stdout);
  const page = await browser.open(pathToFileURL(join(sandbox.dir, 'report.html')).href, 1_280);
  await page.waitForSelector('.u-legend');
  await page.screenshot({ path: join(root, FILE), fullPage: true });
  console.log(`wrote ${FILE}`);
} finally {
  await Promise.all([sandbox.clean(), browser.close()]);
}
