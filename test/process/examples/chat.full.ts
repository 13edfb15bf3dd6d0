import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import type { Page } from 'playwright-core';
import { Room } from '../../../examples/chat/room.js';
import { rooms } from '../../../examples/chat/services.js';
import { Cluster } from '../../../src/index.js';
import { post } from '../../integration/http/support.js';
import { skip } from '../../support/skip.js';
import { until } from '../cli/flotilla.js';
import { PATIENT_TIMEOUTS } from '../cli/timeouts.js';
import { TestBrowser } from '../dashboard/browser.js';
import { endPrograms, Program, ROOT } from './program.js';

describe('the chat example', () => {
  let browser: TestBrowser | undefined;

  afterEach(async () => {
    endPrograms();
    await browser?.close();
  });

  it('shows every acknowledged message once and in order while workers are killed and redeployed', async function () {
    this.timeout(600_000);
    browser = await TestBrowser.start();
    if (browser === undefined) skip(this, 'Chromium is neither on PATH nor in CHROME_PATH');
    const chat = new Program('examples/chat/main', ['0']);
    const [, url = ''] = await chat.until(/^open (\S+)\n/m);
    const pidOf = async (id: string) => Number((await chat.until(new RegExp(`worker ${id} is process (\\d+)\n`)))[1]);
    const [writer, reader] = [await browser.open(`${url}?name=a`), await browser.open(`${url}?name=b`)];
    for (const page of [writer, reader]) page.setDefaultTimeout(0);
    await Promise.all(['w1', 'w2'].map(pidOf));

    const acknowledged: string[] = [];
    let isChatting = true;
    const chatting = (async () => {
      while (isChatting) acknowledged.push(await send(writer, `message ${acknowledged.length + 1}`));
    })();
    const lastWorker = async () => (await reader.locator('li small').allTextContents()).at(-1)?.split(' ').at(-1);
    const storedBy = (isWanted: (id: string) => boolean) =>
      Promise.race([chatting, until(async () => isWanted((await lastWorker()) ?? ''))]);

    await storedBy((id) => id !== '' && acknowledged.length >= 3);
    const owner = (await lastWorker()) ?? '';
    process.kill(await pidOf(owner), 'SIGKILL');
    await storedBy((id) => id !== owner);
    await pidOf('w3');

    // Each worker drains only after the replacement of the previous one is running.
    for (const [old, replacement] of [
      [owner === 'w1' ? 'w2' : 'w1', 'w4'],
      ['w3', 'w5'],
    ] as const) {
      process.kill(await pidOf(old), 'SIGTERM');
      await pidOf(replacement);
    }
    const count = acknowledged.length;
    await storedBy((id) => ['w4', 'w5'].includes(id) && acknowledged.length > count + 2);
    isChatting = false;
    await chatting;

    for (const page of [writer, reader]) {
      await page
        .getByText(acknowledged.at(-1) ?? '', { exact: true })
        .first()
        .waitFor();
      expect(await page.locator('li span').allTextContents()).to.deep.equal(acknowledged);
    }
    expect(new Set(await reader.locator('li b').allTextContents())).to.deep.equal(new Set(['a']));
    expect((await post(`${url}rpc/room/prune`, '{}', { 'x-name': 'a' })).status).to.equal(404);
    await chat.until(/^cleanup: deleted the messages before /m);
  });

  it('stores a retried post once, and prunes old messages', async () => {
    await using cluster = await Cluster.local({ ...PATIENT_TIMEOUTS, workers: 1, services: [rooms('w1')] });
    const room = Room.at(await cluster.client(), 'lobby');
    const old = { id: 'a', text: 'old' };
    expect([await room.post(old), await room.post(old)]).to.deep.equal([1, 1]);
    await room.prune(new Date(Date.now() + 1));
    await room.post({ id: 'b', text: 'new' });
    await room.prune(new Date(0));
    for await (const first of room.follow(0)) return void expect(first).to.include({ seq: 2, text: 'new' });
    expect.fail('the stream has ended');
  });

  it('has under 150 lines of server code', () => {
    const files = ['main', 'room', 'services', 'worker'].map((name) => join(ROOT, `examples/chat/${name}.ts`));
    const text = files.map((file) => readFileSync(file, 'utf8')).join('');
    expect(text.trimEnd().split('\n').length).to.be.below(150);
  });
});

/** Types a message, and resolves to it when the page reports that it is stored. */
async function send(page: Page, text: string): Promise<string> {
  await page.getByRole('textbox').fill(text);
  await page.getByRole('textbox').press('Enter');
  const status = page.locator('output', { hasText: /^(?:Sent|Not sent|Disconnected)/ });
  expect(await status.textContent()).to.equal('Sent');
  // The pause leaves CPU time to the workers that are starting.
  await page.waitForTimeout(100);
  return text;
}
