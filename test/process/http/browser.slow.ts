import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { build } from 'esbuild';
import type { Page } from 'playwright-core';
import { createGateway, toNodeListener } from '../../../src/http/index.js';
import { Site, Web } from '../../integration/http/support.js';
import { skip } from '../../support/skip.js';
import { until } from '../cli/flotilla.js';
import { TestBrowser } from '../dashboard/browser.js';

const SCRIPT = `
  import { clientStream, createClient, defineService, serverStream, unary } from 'flotilla-rpc/browser';
  const Web = defineService('test.web', { echo: unary(), fail: unary(), count: serverStream(), collect: clientStream() });
  globalThis.web = (options) => createClient(options).service(Web);
`;

describe('the HTTP gateway in Chromium', () => {
  const site = new Site();
  let browser: TestBrowser;
  let url: string;
  let page: Page;
  const run = (code: string): Promise<unknown> => page.evaluate(`(async () => { ${code} })()`);

  before(async function () {
    const started = await TestBrowser.start();
    if (started === undefined) skip(this, 'Chromium is neither on PATH nor in CHROME_PATH');
    browser = started;
    await site.start();
    const stdin = { contents: SCRIPT, resolveDir: fileURLToPath(new URL('.', import.meta.url)) };
    const [script] = (await build({ stdin, bundle: true, minify: true, write: false, tsconfigRaw: {} })).outputFiles;
    const gateway = toNodeListener(createGateway(site.client, { services: [Web] }));
    url = await site.listen((request, response) => {
      if (request.url !== '/') return gateway(request, response);
      response.setHeader('content-type', 'text/html').end(`<body><script>${script?.text}</script>`);
    });
  });
  beforeEach(async () => {
    site.calls.length = 0;
    page = await browser.open(url);
  });
  after(async () => {
    if (browser === undefined) return;
    await browser.close();
    await site.close();
  });

  it('makes calls and streams with bytes, dates and bigints', async () => {
    const seen = await run(`
      const { bytes, at, id } = await web().echo({ bytes: Uint8Array.of(1, 255), at: new Date(5), id: 2n ** 63n });
      const counted = [];
      for await (const { n } of web().count({ to: 3 })) counted.push(n);
      const error = await web().fail({ code: 'NOT_FOUND' }).catch((error) => error.code);
      return [bytes[1], at.getTime(), id === 2n ** 63n, counted, (await web().collect(['a'])).items, error];`);
    expect(seen).to.deep.equal([255, 5, true, [1, 2, 3], ['a'], 'NOT_FOUND']);
  });

  it('serves an EventSource', async () => {
    const events = await run(`
      const source = new EventSource('/test.web/count?message=' + encodeURIComponent('{"to":2}'));
      const events = [];
      source.onmessage = ({ data }) => events.push(data);
      await new Promise((resolve) => source.addEventListener('end', resolve));
      source.close();
      return events;`);
    expect(events).to.deep.equal(['{"n":1}', '{"n":2}']);
  });

  it('resumes an EventSource of another origin after its last event, and stops it at the end', async () => {
    const other = await site.gateway({ services: ['test.web.*'], origins: [url] });
    const events = await run(`
      const source = new EventSource('${other}/test.web/steps?message=0');
      const events = [];
      source.onmessage = ({ data }) => events.push(data);
      await new Promise((resolve) => (source.onerror = () => source.readyState === source.CLOSED && resolve()));
      return events;`);
    expect(events).to.deep.equal(['1', '2', '3']);
  });

  it('cancels the handler when the page is closed', async () => {
    await run(`globalThis.open = web().count({ to: 1, after: 'hang' }); await open.next();`);
    expect(site.calls[0]?.signal.aborted).to.equal(false);
    await page.close();
    await until(() => site.calls[0]!.signal.aborted);
  });

  it('allows cross-origin calls only from listed origins', async () => {
    const closed = await site.gateway();
    const outcome = await run(`
      const reason = await web({ url: '${closed}' }).echo(1).catch((error) => error.reason);
      await fetch('${closed}/test.web/echo', { method: 'POST', mode: 'no-cors', body: '{}' });
      await fetch('${closed}/test.web/count', { mode: 'no-cors', headers: { accept: 'text/event-stream' } });
      return reason;`);
    expect(outcome).to.equal('CONNECTION_LOST');
    expect(site.calls).to.deep.equal([]);
    const open = await site.gateway({ origins: [url] });
    const options = `{ url: '${open}', fetch: (url, init) => fetch(url, { ...init, credentials: 'include' }) }`;
    expect(
      await run(`return web(${options}).echo(1, { timeoutMs: 60000, headers: { authorization: 'a' } });`),
    ).to.equal(1);
  });
});
