import { mkdirSync, realpathSync, symlinkSync, writeFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { filesNamedIn } from '../../../../src/cli/serving/loaded-files.js';
import { isPackage, workspacePackages } from '../../../../src/cli/supervise/workspace-packages.js';
import { temporaryDirectory } from '../../../support/certs.js';

describe('the workspace packages of imported files', () => {
  const root = realpathSync(temporaryDirectory());
  const namesFor = (file: string) => workspacePackages([join(root, file)]).map((folder) => basename(folder));

  before(() => {
    const manifests = {
      '.': { name: 'root', workspaces: ['*'] },
      app: { dependencies: { contracts: '*', zod: '*', missing: '*' }, devDependencies: { web: '*' } },
      contracts: { name: 'contracts', dependencies: { ids: '*' } },
      ids: { name: 'ids', peerDependencies: { contracts: '*' } },
      web: { name: 'web' },
      'web/dist/cjs': { type: 'commonjs' },
      'node_modules/.pnpm/zod': { name: 'zod' },
    };
    for (const [folder, manifest] of Object.entries(manifests)) {
      mkdirSync(join(root, folder), { recursive: true });
      writeFileSync(join(root, folder, 'package.json'), JSON.stringify(manifest));
    }
    for (const folder of ['contracts', 'ids', 'web', 'node_modules/.pnpm/zod']) {
      symlinkSync(join(root, folder), join(root, 'node_modules', basename(folder)), 'junction');
    }
  });

  it('include transitive and circular links, but no installed or unrelated package', () => {
    expect(namesFor('app/service.js')).to.deep.equal(['app', 'contracts', 'ids']);
  });

  it('are found from their build output, even if it is missing', () => {
    expect(namesFor('web/dist/cjs/index.js')).to.deep.equal(['web']);
    expect(namesFor('node_modules/web/lib/index.js')).to.deep.equal(['web']);
  });

  it('end at a nested package, but not at their build output', () => {
    const folders = ['app', 'web', 'web/dist', 'web/dist/cjs'];
    expect(folders.filter((folder) => isPackage(join(root, folder)))).to.deep.equal(['app', 'web']);
  });

  it('do not include Flotilla', () => {
    expect(workspacePackages([fileURLToPath(import.meta.url)])).to.deep.equal([]);
  });

  it('are also found from the message of a failed import', () => {
    expect(filesNamedIn("Unexpected token '=' (at /my repo/a.js:3)")).to.deep.equal(['/my repo/a.js']);
    expect(filesNamedIn('Transform failed:\nC:\\repo\\a.ts:1:13: ERROR')).to.deep.equal(['C:\\repo\\a.ts']);
    expect(filesNamedIn("Cannot find module '/repo/a.js' imported from b")).to.deep.equal(['/repo/a.js']);
  });
});
