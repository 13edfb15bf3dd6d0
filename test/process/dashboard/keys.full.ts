import { expect } from 'chai';
import type { Page } from 'playwright-core';
import type { Metadata } from '../../../src/index.js';
import { skip } from '../../support/skip.js';
import { Directors } from '../cli/directors.js';
import { TestBrowser } from './browser.js';

describe("the dashboard's key editor in a browser", () => {
  let browser: TestBrowser;
  let directors: Directors;
  let metadata: Metadata;
  let page: Page;

  before(async function () {
    const started = await TestBrowser.start();
    if (started === undefined) skip(this, 'Chromium is neither on PATH nor in CHROME_PATH');
    browser = started;
    directors = await Directors.prepare(['d1']);
    const director = await directors.start('d1', '--http-metadata', 'write');
    metadata = (await directors.client()).metadata;
    page = await browser.open((await director.sees(/ dashboard=(\S+)/))[1] ?? '');
  });

  after(async () => {
    await browser?.close();
    await directors?.close();
  });

  const text = (selector: string, shown: string | RegExp) =>
    page.locator(selector, { hasText: shown }).first().waitFor();
  const click = (name: string, within = '#keys') =>
    page.locator(within).getByRole('button', { name, exact: true }).first().click();
  const toggle = (key: string) => page.locator('button.key', { hasText: key }).click();
  const stored = async (key: string) => (await metadata.get(key))?.text();

  async function open(key: string): Promise<void> {
    await page.fill('#prefix', key);
    await page.locator('button.key', { hasText: new RegExp(`^${key}.*revision`, 's') }).click();
    await page.getByRole('button', { name: 'Delete' }).waitFor();
  }

  async function confirm(label: string): Promise<void> {
    await click(label, 'dialog');
    await page.locator('dialog').waitFor({ state: 'detached' });
  }

  async function confirmInVain(label: string, reason: string): Promise<void> {
    await click(label, 'dialog');
    await text('dialog .bad', reason);
    await click('Back', 'dialog');
  }

  it('keeps the lease of a key', async () => {
    const lease = await metadata.lease(600_000);
    await metadata.put('leased', 'old', { lease });
    await open('leased');
    await page.fill('textarea', 'typed');
    await click('Save');
    await confirm('Overwrite key');
    expect(await stored('leased')).to.equal('typed');
    await lease.revoke();
    await text('#keys', 'No key has this prefix.');
  });

  it('overwrites no newer value unasked, and keeps the typed text', async () => {
    await metadata.put('price', 'old');
    await open('price');
    await page.fill('textarea', 'typed');
    await click('Save');
    await metadata.put('price', 'newer');
    await confirmInVain('Overwrite key', 'nothing was changed');
    await text('.open-key pre', 'newer');
    expect([await stored('price'), await page.inputValue('textarea')]).to.deep.equal(['newer', 'typed']);
    await click('Overwrite with my text');
    await confirm('Overwrite key');
    expect(await stored('price')).to.equal('typed');
  });

  it('keeps the typed text when the editor is closed or the key is deleted, and asks before leaving', async () => {
    await metadata.put('note', 'old');
    await open('note');
    await page.fill('textarea', 'typed');
    await toggle('note');
    await text('button.key', 'not saved');
    const asked = page.waitForEvent('dialog');
    await page.close({ runBeforeUnload: true });
    await (await asked).dismiss();
    await toggle('note');
    await metadata.delete('note');
    await text('.open-key .bad', 'this key was deleted or its lease ended');
    expect(await page.inputValue('textarea')).to.equal('typed');
    await click('Create');
    await confirm('Create key');
    expect(await stored('note')).to.equal('typed');
  });

  it('creates no key over one that exists', async () => {
    await page.fill('#prefix', 'fresh');
    await click('New key');
    await page.fill('textarea', 'typed');
    await click('Create');
    await metadata.put('fresh', 'theirs');
    await confirmInVain('Create key', 'this key already exists');
    await click('Discard my text');
    expect(await stored('fresh')).to.equal('theirs');
  });

  it('deletes only after a confirmation, and only the revision that it has shown', async () => {
    await metadata.put('doomed', 'old');
    await open('doomed');
    await click('Delete');
    await click('Back', 'dialog');
    await click('Delete');
    expect(await stored('doomed')).to.equal('old');
    await metadata.put('doomed', 'newer');
    await confirmInVain('Delete key', 'nothing was changed');
    expect(await stored('doomed')).to.equal('newer');
    await page.waitForFunction("document.querySelector('textarea').value === 'newer'");
    await click('Delete');
    await confirm('Delete key');
    expect(await stored('doomed')).to.equal(undefined);
  });

  it('offers no editor for a value that saving would damage', async () => {
    const values = { 'UTF-8': new Uint8Array([0xff]), '64 KiB': 'v'.repeat(70_000), 'carriage returns': 'a\r\nb' };
    for (const [why, value] of Object.entries(values)) {
      await metadata.put(why, value);
      await open(why);
      await text('.open-key .note', new RegExp(`cannot be edited here: .*${why}`));
      expect(await page.locator('textarea').count()).to.equal(0);
    }
  });

  it('changes nothing in a value but what the user has typed', async () => {
    const value = '\ufeff{"id":12345678901234567890}\0\t\u202e😀\n\n';
    await metadata.put('exact', value);
    await open('exact');
    await page.locator('textarea').press('Control+End');
    await page.keyboard.type('!');
    await click('Save');
    await confirm('Overwrite key');
    expect(await stored('exact')).to.equal(`${value}!`);
  });

  it('pages through the keys', async () => {
    await Promise.all(Array.from({ length: 101 }, (_, at) => metadata.put(`many/${1_000 + at}`, '')));
    await page.fill('#prefix', 'many/');
    await click('Next');
    await text('.keys .name', 'many/1100');
    await click('Previous');
    await text('.keys .name', 'many/1000');
  });
});
