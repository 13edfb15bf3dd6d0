import { chmodSync, readdirSync, writeFileSync } from 'node:fs';
import nodeModule from 'node:module';
import { join } from 'node:path';
import { expect } from 'chai';
import { useCompileCache } from '../../../src/cli/compile-cache.js';
import { temporaryDirectory } from '../../support/certs.js';

describe("the command's compile cache", () => {
  const { env } = process;
  const original = nodeModule.enableCompileCache;
  let cache: string;
  let enabled: string[];

  beforeEach(() => {
    cache = temporaryDirectory();
    enabled = [];
    process.env = { XDG_CACHE_HOME: cache };
    Reflect.set(nodeModule, 'enableCompileCache', (directory: string) => enabled.push(directory));
  });
  afterEach(() => {
    process.env = env;
    Reflect.set(nodeModule, 'enableCompileCache', original);
  });

  it("is in the user's cache", () => {
    useCompileCache('status');
    expect(enabled).to.deep.equal([join(cache, 'flotilla', 'compile-cache')]);
  });

  it('is not created for a server, or when the user has turned it off', () => {
    useCompileCache('worker');
    process.env.NODE_DISABLE_COMPILE_CACHE = '1';
    useCompileCache('status');
    expect([enabled, readdirSync(cache)]).to.deep.equal([[], []]);
  });

  it('is not created where the file modes let other users write', () => {
    chmodSync(cache, 0o777);
    useCompileCache('status');
    const expected = process.platform === 'win32' ? 1 : 0;
    expect([enabled.length, readdirSync(cache).length]).to.deep.equal([expected, expected]);
  });

  it('does not fail the command if it cannot be created', () => {
    writeFileSync(join(cache, 'flotilla'), '');
    useCompileCache('status');
    expect(enabled).to.deep.equal([]);
  });
});
