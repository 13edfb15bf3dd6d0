import { join } from 'node:path';
import { expect } from 'chai';
import { sample } from '../../support/sample.js';
import {
  expectListed,
  expectSeparateMsgpackr,
  expectWorking,
  INSTALL_TIMEOUT_MS,
  locked,
  NODE,
  NPX,
  read,
} from './installation.js';
import { expectWorkingPools } from './pools.js';
import { type Command, Project, removeProjects } from './project.js';
import { makeSources, type Sources } from './sources.js';
import { unnameableTypes } from './unnameable-types.js';

const TOOLS = ['pnpm@12.31.0', 'yarn@1.22.22', '@yarnpkg/cli-dist@4.19.0'];

describe('the package works after an installation with', function () {
  this.timeout(INSTALL_TIMEOUT_MS);
  let sources: Sources;
  let pnpm: Command;
  let yarn1: Command;
  let yarn4: Command;
  let yarnProject: () => Project;

  before(async () => {
    sources = await makeSources();
    const tools = new Project();
    await tools.run('npm', 'install', ...TOOLS);
    const file = (path: string): string => join(tools.folder, 'node_modules', path);
    pnpm = [file('.bin/pnpm')];
    yarn1 = [...NODE, file('yarn/bin/yarn.js')];
    yarn4 = [...NODE, file('@yarnpkg/cli-dist/bin/yarn.js')];
    // Yarn does not use the registry that npm is configured with.
    const registry = (await tools.run('npm', 'config', 'get', 'registry')).trim();
    const env = { npm_config_registry: registry, YARN_NPM_REGISTRY_SERVER: registry, YARN_ENABLE_TELEMETRY: 'false' };
    const resolutions = await missingAddons(tools);
    yarnProject = () => {
      const project = new Project(env);
      project.write('package.json', JSON.stringify({ name: 'application', private: true, resolutions }));
      return project;
    };
  });

  after(removeProjects);

  it('npm from git, which gives the same files as the tarball', async () => {
    const [project, fromTarball] = [new Project(), new Project()];
    await project.run('npm', 'install', sources.gitUrl);
    await fromTarball.run('npm', 'install', sources.tarball);
    const [files, packed] = [project.packageFiles(), fromTarball.packageFiles()];
    expect([...files.keys()]).to.deep.equal([...packed.keys()]);
    // The source maps contain the paths of dependencies, which are links in the folder that was packed.
    const different = [...files].filter(([path, bytes]) => !path.endsWith('.map') && !packed.get(path)?.equals(bytes));
    expect(different.map(([path]) => path)).to.deep.equal([]);
    await expectWorking(project, NODE, NPX);
    await expectListed(project);
  });

  it('npm from the tarball, where a project that emits declarations can export every result', async () => {
    const project = new Project();
    await project.run('npm', 'install', sources.tarball, locked('@types/node'));
    const subpaths = Object.keys(JSON.parse(read('package.json')).typesVersions['*']);
    // The root comes last, because it exports the most names.
    const entries = [...subpaths.map((name) => `flotilla-rpc/${name}`), 'flotilla-rpc'];
    expect(unnameableTypes(project.folder, entries)).to.deep.equal([]);
  });

  const otherWays: Record<string, () => Promise<void>> = {
    'pnpm from the tarball': async () => {
      const project = new Project();
      await project.run(...pnpm, 'add', sources.tarball);
      await expectWorking(project, NODE, [...pnpm, 'exec', 'flotilla']);
      await expectWorkingPools(project, NODE);
    },
    'pnpm from git': async () => {
      const project = new Project();
      await project.run(...pnpm, 'add', `--allow-build=flotilla-rpc@${sources.gitUrl}`, sources.gitUrl);
      await expectWorking(project, NODE, [...pnpm, 'exec', 'flotilla']);
    },
    // Yarn 1 would build a git dependency without package-lock.json, so its users let npm pack it, and install that file.
    'Yarn 1 from the tarball': async () => {
      const project = yarnProject();
      await project.run(...yarn1, 'add', `flotilla-rpc@file:${sources.tarball}`, locked('msgpackr'));
      await expectWorking(project, NODE, [...yarn1, '--silent', 'flotilla']);
      await expectSeparateMsgpackr(project, NODE, 'msgpackr');
    },
    'Yarn 4 from the tarball': async () => {
      const project = yarnProject();
      await expectYarn4Installs(project, sources.tarball);
      await expectWorkingPools(project, [...yarn4, 'node']);
    },
    'Yarn 4 from git': async () => {
      const project = yarnProject();
      await project.run(...yarn4, 'config', 'set', 'approvedGitRepositories', '--json', `["${sources.servedGitUrl}"]`);
      await expectYarn4Installs(project, sources.servedGitUrl);
    },
  };
  for (const [title, test] of sample(Object.entries(otherWays))) it(title, test);

  async function expectYarn4Installs(project: Project, source: string): Promise<void> {
    await project.run(...yarn4, 'add', `flotilla-rpc@${source}`, locked('msgpackr'));
    await expectWorking(project, [...yarn4, 'node'], [...yarn4, 'flotilla']);
    await expectSeparateMsgpackr(project, [...yarn4, 'node'], 'msgpackr');
  }
});

/**
 * Yarn resolves the addons of all platforms, and fails if the registry lacks one. These are the documented `resolutions` for such a
 * registry. They are empty for a complete one.
 */
async function missingAddons(project: Project): Promise<Record<string, string>> {
  const { packages } = JSON.parse(read('package-lock.json'));
  const resolutions: Record<string, string> = {};
  for (const [name, version] of Object.entries(packages['node_modules/@matrixai/quic'].optionalDependencies)) {
    const versions = await project.run('npm', 'view', name, 'versions', '--json');
    if (!versions.includes(`"${version}"`))
      resolutions[name] = `npm:@matrixai/quic-${process.platform}-${process.arch}@${version}`;
  }
  return resolutions;
}
