import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { build } from 'esbuild';
import { RpcError } from '../../../../src/index.js';
import { until } from '../../cli/flotilla.js';
import { TestBrowser } from '../../dashboard/browser.js';
import { Ledger } from '../definitions.js';
import { PROXY_URL } from '../deployment.js';
import { CONNECTION_LOSSES } from '../events.js';
import { type Feature, PATIENT } from '../history.js';

/**
 * Subscriptions in Chromium, behind nginx, have no gaps or repeats. One of them is quiet until the end, and nginx cuts none
 * for silence. A deploy fails no call over HTTP.
 */
export const browser: Feature = async ({ client, history, deployment }) => {
  const chromium = await TestBrowser.start();
  if (chromium === undefined) throw new Error('Chromium is neither on PATH nor in CHROME_PATH');
  const page = await chromium.open(PROXY_URL);
  const quiet: unknown[] = [];
  const receivers = new Map<string, (message: unknown) => void>([['quiet', (message) => quiet.push(message)]]);
  for (const name of [
    'EventSource of work',
    'EventSource of ledger',
    'browser client of work',
    'browser client of ledger',
  ]) {
    receivers.set(name, history.subscription(name));
  }
  await page.exposeFunction('receive', (name: string, message: unknown) => receivers.get(name)!(message));
  const resolveDir = fileURLToPath(new URL('.', import.meta.url));
  const { outputFiles } = await build({ stdin: { contents: SCRIPT, resolveDir }, bundle: true, write: false });
  await page.addScriptTag({ content: outputFiles[0]!.text });
  history.repeat('HTTP call', [...CONNECTION_LOSSES, 'no-workers'], async (id) => {
    const init = { method: 'POST', headers: { 'content-type': 'application/json' }, body: JSON.stringify(id) };
    expect(await fetchText(`${PROXY_URL}/work/idempotent`, init)).to.equal(init.body);
  });
  return async () => {
    await Ledger.at(client, 'quiet').append('entry', PATIENT);
    await until(() => quiet.length > 0);
    await chromium.close();
    expect(quiet, 'the quiet subscription').to.deep.equal([1]);
    const timeouts = deployment.proxyErrors().filter((line) => line.includes('upstream timed out'));
    expect(timeouts, 'requests that nginx has cut').to.deep.equal([]);
  };
};

const SCRIPT = `
  import { createClient, defineService, serverStream } from 'flotilla-rpc/browser';

  async function follow(name, service, method, input) {
    const resume = (before, after) => ('key' in before ? { ...before, input: { after } } : { after });
    const stream = serverStream({ idempotent: true, resume });
    const caller = createClient({ url: location.origin }).service(defineService(service, { [method]: stream }));
    try {
      for await (const message of caller[method](input)) receive(name, message);
      receive(name, 'the end');
    } catch (error) {
      receive(name, String(error));
    }
  }

  for (const [service, method, input] of [['work', 'ticks', { after: 0 }], ['ledger', 'follow', { key: 'e', input: { after: 0 } }]]) {
    const name = 'EventSource of ' + service;
    const source = new EventSource('/' + service + '/' + method + '?message=' + encodeURIComponent(JSON.stringify(input)));
    source.onmessage = ({ data }) => receive(name, JSON.parse(data));
    source.addEventListener('end', ({ data }) => receive(name, data));
    source.onerror = () => source.readyState === EventSource.CLOSED && receive(name, 'a final error');
    follow('browser client of ' + service, service, method, input);
  }
  follow('quiet', 'ledger', 'follow', { key: 'quiet', input: { after: 0 } });
`;

/** Reports a network error or a status of unavailability as an `RpcError`, which an event can excuse, unlike a wrong reply. */
async function fetchText(url: string, init: RequestInit): Promise<string> {
  const unavailable = (why: unknown): never => {
    throw new RpcError('UNAVAILABLE', String(why));
  };
  const response = await fetch(url, init).catch(unavailable);
  const text = await response.text().catch(unavailable);
  return [502, 503, 504].includes(response.status) ? unavailable(text) : text;
}
