import { randomBytes } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { build } from 'esbuild';
import type { Page } from 'playwright-core';
import { createGateway, toNodeListener } from '../../../src/http/index.js';
import { Files, files, sha256Of } from '../../integration/http/files.js';
import { Site } from '../../integration/http/support.js';
import { skip } from '../../support/skip.js';
import { TestBrowser } from '../dashboard/browser.js';

const SCRIPT = `
  import { clientStream, createClient, defineService } from 'flotilla-rpc/browser';
  const Files = defineService('files', { put: clientStream() });
  globalThis.upload = (url) =>
    createClient({ url }).service(Files).put(document.querySelector('input').files[0].stream())
      .catch(({ reason, message }) => ({ reason, message }));
`;

describe('a file in Chromium', () => {
  const site = new Site();
  let browser: TestBrowser;
  let folder: string;
  let page: Page;

  before(async function () {
    const started = await TestBrowser.start();
    if (started === undefined) skip(this, 'Chromium is neither on PATH nor in CHROME_PATH');
    browser = started;
    folder = mkdtempSync(join(tmpdir(), 'flotilla-browser-'));
    await site.start();
    await site.cluster.addWorker({ services: [files] });
    const stdin = { contents: SCRIPT, resolveDir: fileURLToPath(new URL('.', import.meta.url)) };
    const [script] = (await build({ stdin, bundle: true, minify: true, write: false, tsconfigRaw: {} })).outputFiles;
    const client = await site.cluster.client();
    const gateway = toNodeListener(createGateway(client, { services: [Files] }));
    const small = toNodeListener(
      createGateway(client, { services: [Files], prefix: '/small', uploadBytesMax: '1MiB' }),
    );
    const denying = toNodeListener(
      createGateway(client, { services: [Files], prefix: '/denying', authenticate: () => undefined }),
    );
    const url = await site.listen((request, response) => {
      if (request.url === '/') {
        response.setHeader('content-type', 'text/html').end(`<input type="file"><script>${script?.text}</script>`);
      } else if (request.url !== '/files/put') {
        // The gateway closes the connection in this way if the rest of a rejected upload takes several seconds.
        response.once('finish', () => request.socket.destroy());
        (request.url?.startsWith('/small/') ? small : denying)(request, response);
      } else gateway(request, response);
    });
    page = await browser.open(url);
  });
  after(async () => {
    if (browser === undefined) return;
    await browser.close();
    await site.close();
    rmSync(folder, { recursive: true });
  });

  async function choose(file: Uint8Array): Promise<void> {
    const path = join(folder, String(file.length));
    writeFileSync(path, file);
    await page.setInputFiles('input', path);
  }

  it('is uploaded with 40 MB through a gateway with default options', async () => {
    const file = randomBytes(40_000_000);
    await choose(file);
    expect(await page.evaluate(`upload('')`)).to.include({ sha256: sha256Of(file) });
  });

  it('fails with the name of the limit or another cause, even if the gateway closes the connection during the upload', async () => {
    await choose(new Uint8Array(12_000_000));
    expect(await page.evaluate(`upload('/small')`)).to.deep.equal({
      reason: 'MESSAGE_TOO_LARGE',
      message: "the upload exceeds the gateway's uploadBytesMax of 1048576",
    });
    expect(await page.evaluate(`upload('/denying')`)).to.include({ reason: 'UNAUTHENTICATED' });
  });
});
