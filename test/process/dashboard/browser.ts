import { accessSync, constants } from 'node:fs';
import { delimiter, join } from 'node:path';
import { type Browser, chromium, type Page } from 'playwright-core';

/** With these, the browser contacts only the page's server, and needs no GPU. */
const OFFLINE_FLAGS = [
  '--disable-background-networking',
  '--disable-component-update',
  '--disable-gpu',
  '--disable-quic',
  '--disable-sync',
  '--no-first-run',
];

/** A browser, and the errors of its pages. */
export class TestBrowser {
  /** Errors in the console, and requests to other servers. */
  readonly complaints: string[] = [];
  private readonly browser: Browser;

  private constructor(browser: Browser) {
    this.browser = browser;
  }

  /** Starts Chromium or Chrome if this machine has one, with additional command-line `flags`. */
  static async start(...flags: readonly string[]): Promise<TestBrowser | undefined> {
    const executablePath = process.env.CHROME_PATH ?? findBrowser();
    if (executablePath === undefined) return undefined;
    // The sandbox of the browser does not work for root, and the page is our own.
    return new TestBrowser(
      await chromium.launch({ executablePath, args: ['--no-sandbox', ...OFFLINE_FLAGS, ...flags] }),
    );
  }

  async open(url: string, width = 1280): Promise<Page> {
    const context = await this.browser.newContext({ viewport: { width, height: 800 } });
    return await this.visit(await context.newPage(), url);
  }

  /** Opens the same address in another tab. Unlike the pages of `open`, tabs share their connections. */
  async openTab(page: Page): Promise<Page> {
    return await this.visit(await page.context().newPage(), page.url());
  }

  private async visit(page: Page, url: string): Promise<Page> {
    page.setDefaultTimeout(30_000);
    page.on('console', (message) => {
      if (message.type() === 'error') this.complaints.push(`${message.text()} at ${message.location().url}`);
    });
    page.on('pageerror', (error) => this.complaints.push(error.message));
    page.on('request', (request) => {
      if (!request.url().startsWith(url)) this.complaints.push(`request to ${request.url()}`);
    });
    await page.goto(url);
    return page;
  }

  async close(): Promise<void> {
    await this.browser.close();
  }
}

function findBrowser(): string | undefined {
  const names = ['chromium', 'chromium-browser', 'google-chrome', 'google-chrome-stable', 'chrome'];
  const folders = (process.env.PATH ?? '').split(delimiter);
  return folders
    .flatMap((folder) => names.map((name) => join(folder, name)))
    .find((path) => {
      try {
        accessSync(path, constants.X_OK);
        return true;
      } catch {
        return false;
      }
    });
}
