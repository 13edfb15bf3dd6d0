import { join } from 'node:path';
import type { Page } from 'playwright-core';
import type { Problem } from '../../../src/admin/index.js';
import type { ClusterStatus } from '../../../src/entries/admin.js';
import { ClusterClient, ensureNodeCertificate } from '../../../src/index.js';
import { Directors } from '../cli/directors.js';
import { Sandbox, type Started } from '../cli/flotilla.js';
import { PRODUCTION_TIMEOUTS } from '../cli/timeouts.js';
import type { TestBrowser } from './browser.js';

/** Director and worker processes, as an operator sees them in a browser and in `flotilla status --json`. */
export class WatchedCluster {
  readonly directors: Directors;
  private readonly browser: TestBrowser;
  private readonly ids: readonly string[];
  private readonly urls = new Map<string, string>();
  private readonly workers: Started[] = [];

  private constructor(browser: TestBrowser, directors: Directors, ids: readonly string[]) {
    this.browser = browser;
    this.directors = directors;
    this.ids = ids;
  }

  static async start(browser: TestBrowser, ids: readonly string[]): Promise<WatchedCluster> {
    const cluster = new WatchedCluster(browser, await Directors.prepare(ids, new Sandbox(PRODUCTION_TIMEOUTS)), ids);
    await cluster.startDirectors();
    return cluster;
  }

  async startDirectors(): Promise<void> {
    const start = async (id: string): Promise<void> => {
      const director = await this.directors.start(id, ...this.directors.peers());
      this.urls.set(id, (await director.sees(/ dashboard=(\S+)/))[1] ?? '');
    };
    await Promise.all(this.ids.map(start));
  }

  async startWorker(id: string, ...flags: readonly string[]): Promise<Started> {
    const common = ['worker', '--id', id, '--listen', '127.0.0.1:0', '--join', this.addresses.join(',')];
    const worker = this.directors.sandbox.start([...common, ...flags]);
    this.workers.push(worker);
    await worker.sees(/^flotilla: ready role=worker/m);
    return worker;
  }

  async connect(director = this.ids[0] ?? ''): Promise<ClusterClient> {
    const dir = join(this.directors.sandbox.dir, 'certs');
    const tls = await ensureNodeCertificate({ dir, role: 'client', id: 'client' });
    return await ClusterClient.connect({ directors: [this.directors.address(director)], tls });
  }

  open(director: string): Promise<Page> {
    return this.browser.open(this.urls.get(director) ?? '');
  }

  async status(): Promise<ClusterStatus & { readonly problems: readonly Problem[] }> {
    return JSON.parse(await this.directors.output(['status', '--json']));
  }

  async close(): Promise<void> {
    await Promise.all(this.workers.map((worker) => worker.signal('SIGKILL')));
    await this.directors.close();
  }

  private get addresses(): string[] {
    return this.ids.map((id) => this.directors.address(id));
  }
}

export function shows(page: Page, selector: string, text: string | RegExp): Promise<void> {
  return page.locator(selector, { hasText: text }).first().waitFor({ timeout: 90_000 });
}

/** Whether the page fits a desktop and a phone. If `SCREENSHOTS` names a folder, both views are saved there. */
export async function fitsScreens(page: Page, name: string): Promise<boolean> {
  const folder = process.env.SCREENSHOTS;
  let fits = true;
  for (const width of [390, 1280]) {
    await page.setViewportSize({ width, height: 800 });
    await page.evaluate('new Promise((done) => requestAnimationFrame(() => requestAnimationFrame(done)))');
    fits &&= await page.evaluate<boolean>('document.documentElement.scrollWidth <= innerWidth');
    if (folder !== undefined) await page.screenshot({ path: join(folder, `${name}-${width}.png`), fullPage: true });
  }
  return fits;
}
