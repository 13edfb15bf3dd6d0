import { fileURLToPath } from 'node:url';
import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { build } from 'esbuild';

describe('flotilla-rpc/browser', () => {
  it('imports nothing from Node.js, and is under 9 KB gzipped', async () => {
    const entryPoints = [fileURLToPath(new URL('../../../../src/entries/browser.js', import.meta.url))];
    const options = { bundle: true, minify: true, platform: 'browser', format: 'esm', write: false } as const;
    const code = (await build({ entryPoints, ...options })).outputFiles[0]!.text;
    expect(code).to.include('defineService').and.include('createClient');
    expect(code).to.not.match(/\bBuffer\b|\bprocess\./);
    expect(gzipSync(code).length).to.be.below(9_000);
  });
});
