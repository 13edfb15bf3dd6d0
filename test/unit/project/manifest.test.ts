import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { expect } from 'chai';
import { RpcError } from '../../../src/index.js';
import { PROJECT_ROOT, readProjectFile } from './project-root.js';
import { filesBelow } from './tracked-files.js';

const manifest = JSON.parse(readProjectFile('package.json'));

describe('package.json', () => {
  it('exports each entry point of the build, also for compilers that do not read `exports`', async () => {
    const { ENTRIES } = await import(pathToFileURL(join(PROJECT_ROOT, 'scripts/package/entries.mjs')).href);
    expect(Object.values(ENTRIES)).to.include.members(
      filesBelow(join(PROJECT_ROOT, 'src/entries')).map((path) => path.replace(/\.ts$/, '')),
    );
    const subpaths = Object.keys(ENTRIES).filter((name) => name !== 'index');
    const conditions = (name: string) => ({
      import: { types: `./lib/${name}.d.ts`, default: `./lib/${name}.js` },
      require: {
        types: `./lib/${name}.d.cts`,
        'module-sync': `./lib/${name}.js`,
        module: `./lib/${name}.js`,
        default: `./lib/${name}.cjs`,
      },
    });
    expect(manifest.exports).to.deep.equal({
      '.': conditions('index'),
      ...Object.fromEntries(subpaths.map((name) => [`./${name}`, conditions(name)])),
      './lib/types.js': { types: './lib/types.d.ts' },
      './lib/types.cjs': { types: './lib/types.d.cts' },
      './package.json': './package.json',
    });
    expect(manifest.typesVersions['*']).to.deep.equal(
      Object.fromEntries(subpaths.map((name) => [name, [`./lib/${name}.d.cts`]])),
    );
  });

  it('pins the packages whose internals Flotilla relies on', () => {
    const versions = { ...manifest.dependencies, ...manifest.devDependencies };
    for (const name of ['@matrixai/quic', 'msgpackr', 'koffi'])
      expect(versions[name], name).to.match(/^\d+\.\d+\.\d+$/);
  });

  it("has koffi's addons in the version of the loader that the package includes", () => {
    const { koffi } = manifest.devDependencies;
    expect(manifest.optionalDependencies).to.deep.equal({
      '@koromix/koffi-linux-arm64': koffi,
      '@koromix/koffi-linux-x64': koffi,
    });
  });

  it('gives users no dependency with an install script, which pnpm rejects', () => {
    const { packages } = JSON.parse(readProjectFile('package-lock.json'));
    const scripted = Object.keys(packages).filter((path) => packages[path].hasInstallScript && !packages[path].dev);
    // scripts/package/prepare-msgpackr.mjs removes this one.
    expect(scripted).to.deep.equal(['node_modules/msgpackr-extract']);
    expect(manifest.bundleDependencies).to.deep.equal(['msgpackr']);
  });
});

describe('the name of the package in a clone', () => {
  it('leads compiled examples to the classes that the tests use', async () => {
    expect((await import('flotilla-rpc')).RpcError).to.equal(RpcError);
  });
});
