import { cpSync, mkdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { ROOT } from '../examples/program.js';
import { Project } from './project.js';

const SCRIPT = 'scripts/package/prepare-msgpackr.mjs';
const VERSION = '1.0.0';

describe('the bundled msgpackr', () => {
  it('is packed without its addon, also after a second `npm install` in the clone', async () => {
    const clone = new Project();
    cpSync(join(ROOT, SCRIPT), join(clone.folder, SCRIPT));
    const manifest = { name: 'clone', version: VERSION, scripts: { prepare: `node ${SCRIPT}` } };
    const bundled = { dependencies: { msgpackr: VERSION }, bundleDependencies: ['msgpackr'] };
    clone.write('package.json', JSON.stringify({ ...manifest, ...bundled }));
    const packages = {
      'node_modules/msgpackr': { version: VERSION, optionalDependencies: { 'msgpackr-extract': VERSION } },
      'node_modules/msgpackr-extract': { version: VERSION },
    };
    for (const [path, fields] of Object.entries(packages)) {
      mkdirSync(join(clone.folder, path), { recursive: true });
      clone.write(`${path}/package.json`, JSON.stringify(fields));
    }
    await clone.node(SCRIPT);
    // A second installation leaves the packages as they are, and writes this file from package-lock.json.
    clone.write('node_modules/.package-lock.json', JSON.stringify({ lockfileVersion: 3, packages }));
    const [packed] = JSON.parse(await clone.run('npm', 'pack', '--dry-run', '--json', '--silent'));
    expect(packed.bundled).to.deep.equal(['msgpackr']);
  });
});
