/** What must hold after an installation with any package manager. */
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { transform } from 'esbuild';
import { ROOT } from '../examples/program.js';
import type { Command, Project } from './project.js';

/** An installation from git installs the development dependencies and builds. */
export const INSTALL_TIMEOUT_MS = 900_000;
export const NODE: Command = [process.execPath];
export const JEST = 'jest@30.5.2';
export const NPX: Command = ['npx', '--no', '--', 'flotilla'];

/** Runs the example of Cluster.local, `flotilla up` and `flotilla call`. */
export async function expectWorking(project: Project, node: Command, flotilla: Command): Promise<void> {
  const { code } = await transform(read('examples/typed-service/in-process.ts'), { loader: 'ts' });
  project.write('in-process.mjs', code);
  expect(await project.run(...node, 'in-process.mjs')).to.equal('3\n4\n');
  expect(await project.upAndCall(flotilla)).to.equal('{"counts":{"a":2,"b":1},"total":3}\n');
  if (process.platform !== 'linux') return;
  // Flotilla also runs without koffi's addon, only slower, so nothing above would notice its absence.
  project.write(
    'segmentation.mjs',
    `import { Cluster } from 'flotilla-rpc';
    await (await Cluster.local({ workers: 0 })).close();
    console.log(process.report.getReport().sharedObjects.some((file) => file.endsWith('koffi.node')));`,
  );
  expect(await project.run(...node, 'segmentation.mjs')).to.equal('true\n');
}

/** Checks that Flotilla and a build of the project's own msgpackr do not see each other's extension types. */
export async function expectSeparateMsgpackr(project: Project, node: Command, build: string): Promise<void> {
  project.write(
    'msgpackr.mjs',
    `const { addExtension, Packr, unpack } = await import('${build}');
    const attempt = (action) => { try { return action(); } catch (error) { return error.message; } };
    const observe = () => JSON.stringify([
      new Packr({ moreTypes: true }).pack({ bytes: new Uint8Array(3), set: new Set([1]) }).toString('hex'),
      // The extension types with which Flotilla marks a Map and a Set.
      ...['d46d0090', 'd4730090'].map((hex) => attempt(() => String(unpack(Buffer.from(hex, 'hex'))))),
    ]);
    console.log(observe());
    const { Cluster, defineService, implement, unary } = await import('flotilla-rpc');
    const S = defineService('s', { echo: unary() });
    const cluster = await Cluster.local({ workers: 1, services: [implement(S, { echo: (input) => input })] });
    console.log(observe());
    addExtension({ Class: Date, type: 0x6d, write: () => 'foreign', read: () => 'foreign' });
    console.log(await (await cluster.client()).service(S).echo([new Date(0), new Map([[1, 2]])]));
    await cluster.close();`,
  );
  const [before, after, echoed] = (await project.run(...node, 'msgpackr.mjs')).split('\n');
  expect(after, build).to.equal(before);
  expect(echoed, build).to.equal('[ 1970-01-01T00:00:00.000Z, Map(1) { 1 => 2 } ]');
}

/** Scanners read the same tree as `npm ls`. */
export async function expectListed(project: Project): Promise<void> {
  const tree = JSON.parse(await project.run('npm', 'ls', 'msgpackr', 'tweetnacl', '--json'));
  const { dependencies } = tree.dependencies['flotilla-rpc'];
  expect(dependencies).to.have.all.keys('msgpackr', 'tweetnacl');
  expect(`msgpackr@${dependencies.msgpackr.version}`).to.equal(locked('msgpackr'));
  expect(readdirSync(join(project.folder, 'node_modules/flotilla-rpc/node_modules'))).to.deep.equal(['msgpackr']);
  // The application's `npm ci` fails if the lockfile lacks a dependency of the bundled package.
  const { packages } = JSON.parse(readFileSync(join(project.folder, 'package-lock.json'), 'utf8'));
  const bundled = packages['node_modules/flotilla-rpc/node_modules/msgpackr'];
  expect(bundled).to.include({ inBundle: true }).and.to.not.have.any.keys('dependencies', 'optionalDependencies');
}

export function read(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8');
}

/** A package with the version of the lockfile, as an argument for `npm install`. */
export function locked(name: string): string {
  return `${name}@${JSON.parse(read('package-lock.json')).packages[`node_modules/${name}`].version}`;
}
