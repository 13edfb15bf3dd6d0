import { cpSync, readdirSync, readFileSync, rmSync } from 'node:fs';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { build, transform } from 'esbuild';
import { PRINT_LOADED_ETCD } from '../etcd/loaded-code.js';
import { ROOT } from '../examples/program.js';
import { deprecatedNames } from './deprecated-names.js';
import { type Command, Project } from './project.js';
import { makeSources, type Sources } from './sources.js';

const TOOLS = ['pnpm@12.26.0', 'yarn@1.22.22', '@yarnpkg/cli-dist@4.18.1'];
const JEST = 'jest@30.5.2';
/** An installation from git installs the development dependencies and builds. */
const INSTALL_TIMEOUT_MS = 900_000;

const SUBPATHS = ['admin', 'balancing', 'certs', 'config', 'system', 'transport'];
const NODE: Command = [process.execPath];
const NPX: Command = ['npx', '--no', '--', 'flotilla'];

/** Runs a cluster of one worker, in a module or in CommonJS. */
const BODY = `
  const S = defineService('s', { hi: unary() });
  const cluster = await Cluster.local({ workers: 1, services: [implement(S, { hi: () => 'hello' })] });
  const client = await cluster.client();
  console.log(await client.service(S).hi({}));
  await cluster.close();
`;
const NAMES = '{ Cluster, defineService, implement, RpcError, unary }';
const MODULE = `import ${NAMES} from 'flotilla-rpc';${BODY}`;

const JEST_TEST = `
  const fs = require('node:fs/promises');
  const { Cluster, Director, RpcError, defineService, implement, serverStream, unary } = require('flotilla-rpc');
  const { initCertificates } = require('flotilla-rpc/certs');
  const { SimulatedClock } = require('flotilla-rpc/testing');

  test('calls', async () => {
    const output = { '~standard': { version: 1, vendor: 'test', validate: (value) => ({ value: value.length }) } };
    const S = defineService('s', { echo: unary(), size: unary({ output }), fail: unary(), count: serverStream() });
    const service = implement(S, {
      echo: (input) => input,
      // This promise belongs to the realm of Node.js, not to that of the test.
      size: (path) => fs.readFile(path),
      fail: () => { throw new RpcError('NOT_FOUND', 'nothing'); },
      count: async function* () { for (let n = 0; ; n++) yield n; },
    });
    const cluster = await Cluster.local({ workers: 1, services: [service] });
    try {
      const client = await cluster.client();
      const s = client.service(S);
      const message = { list: [1, { a: 'b' }], map: new Map([[1, 2]]), date: new Date(5), bytes: Buffer.from('abc') };
      expect(await s.echo(message)).toStrictEqual(message);
      expect(await s.size(__filename)).toBe((await fs.stat(__filename)).size);
      await expect(s.fail({})).rejects.toBeInstanceOf(RpcError);
      for await (const n of s.count({})) if (n === 3) break;
      await client.metadata.put('key', 'value');
      expect((await client.metadata.get('key')).text()).toBe('value');
      expect(typeof SimulatedClock).toBe('function');
    } finally {
      await cluster.close();
    }
  }, 120000);

  test('files and metrics', async () => {
    const dir = await fs.mkdtemp('jest-');
    await initCertificates({ dir, directors: 1, workers: 0, clients: 0 });
    const tls = { caFile: dir + '/ca.crt', certFile: dir + '/d1.crt', keyFile: dir + '/d1.key' };
    const director = await Director.start({ listen: '127.0.0.1:0', http: '127.0.0.1:0', tls, dataDir: dir + '/data' });
    try {
      expect(await (await fetch(director.dashboardUrl + 'metrics')).text()).toContain('flotilla_');
    } finally {
      await director.close();
    }
  }, 120000);
`;

let sources: Sources;
/** A project into which npm has installed the tarball. */
let installed: Project;

/** Both suites share the sources. Hooks outside a suite would run for all test files. */
async function install(this: Mocha.Context): Promise<void> {
  this.timeout(INSTALL_TIMEOUT_MS);
  if (installed !== undefined) return;
  sources = await makeSources();
  const project = new Project();
  await project.run('npm', 'install', sources.tarball, locked('@types/node'), locked('msgpackr'));
  installed = project;
}

describe('the npm package', () => {
  before(install);

  it('has few files, the package.json of the repository, and no scripts that run when it is installed', () => {
    const files = installed.packageFiles();
    expect(files.size).to.be.below(130);
    expect(`${files.get('package.json')}`).to.equal(read('package.json'));
    const { scripts, dependencies } = JSON.parse(read('package.json'));
    expect(scripts).to.not.have.any.keys('preinstall', 'install', 'postinstall');
    expect(dependencies).to.not.have.any.keys('msgpackr');
  });

  it('works as a module and in CommonJS, with the same classes', async () => {
    installed.write('module.mjs', MODULE);
    expect(await installed.node('module.mjs')).to.equal('hello\n');
    const isSame = "console.log((await import('flotilla-rpc')).RpcError === RpcError);";
    installed.write('common.cjs', `const ${NAMES} = require('flotilla-rpc');(async () => {${BODY}${isSame}})();`);
    expect(await installed.node('common.cjs')).to.equal('hello\ntrue\n');
  });

  it('runs handlers in threads, also from its CommonJS copy', async () => {
    installed.write(
      'handlers.mjs',
      `import ${NAMES} from 'flotilla-rpc';
      const S = defineService('s', { hi: unary() });
      export const s = implement(S, { hi: () => { throw new RpcError('NOT_FOUND', 'nobody'); } });`,
    );
    for (const library of ['flotilla-rpc', './node_modules/flotilla-rpc/lib/index.cjs']) {
      installed.write(
        'threads.cjs',
        `const { Cluster, defineService, inThreads, unary } = require('${library}');
        const S = defineService('s', { hi: unary() });
        const services = [inThreads(S, require.resolve('./handlers.mjs'), { threads: 1 })];
        Cluster.local({ workers: 1, services }).then(async (cluster) => {
          await (await cluster.client()).service(S).hi({}).catch((error) => console.log(error.code));
          await cluster.close();
        });`,
      );
      expect(await installed.node('threads.cjs')).to.equal('NOT_FOUND\n');
    }
  });

  it('keeps the library out of the limited heap of the watchdog thread, also in its CommonJS copy', () => {
    for (const file of ['lib/watchdog-thread.js', 'lib/watchdog-thread.cjs']) {
      const code = `${installed.packageFiles().get(file)}`;
      const imported = [...code.matchAll(/\b(?:from|import|require)[\s(]*["']([^"']+)["']/g)].map(([, name]) => name);
      expect(imported, file).to.include('node:worker_threads');
      for (const name of imported) expect(name, file).to.match(/^node:/);
      expect(code.length, file).to.be.below(50_000);
    }
  });

  it('works in the default setup of Jest, also for two test files in one process', async function () {
    this.timeout(INSTALL_TIMEOUT_MS);
    const project = new Project();
    await project.run('npm', 'install', sources.tarball, JEST);
    for (const file of ['first.test.js', 'second.test.js']) project.write(file, JEST_TEST);
    const report = JSON.parse(await project.run('npx', '--no', '--', 'jest', '--runInBand', '--json'));
    expect(report).to.include({ numPassedTests: 4, success: true });
  });

  it('has a client for browsers that a bundler resolves without Node.js, and that calls its gateway', async () => {
    const contents = "export * from 'flotilla-rpc/browser';";
    const stdin = { contents, resolveDir: installed.folder };
    const { outputFiles } = await build({ stdin, bundle: true, minify: true, format: 'esm', write: false });
    expect(gzipSync(outputFiles[0]?.text ?? '').length).to.be.below(5_000);
    installed.write('page.mjs', outputFiles[0]?.text ?? '');
    installed.write(
      'gateway.mjs',
      `import { Cluster, implement } from 'flotilla-rpc';
      import { createGateway } from 'flotilla-rpc/http';
      import { createClient, defineService, unary } from './page.mjs';
      const S = defineService('s', { hi: unary() });
      const cluster = await Cluster.local({ workers: 1, services: [implement(S, { hi: () => 1n })] });
      const gateway = createGateway(await cluster.client(), { services: [S] });
      const fetch = (url, init) => gateway(new Request(url, init));
      console.log(typeof (await createClient({ url: 'http://localhost', fetch }).service(S).hi({})));
      await cluster.close();`,
    );
    expect(await installed.node('gateway.mjs')).to.equal('bigint\n');
  });

  it("leaves the application's msgpackr unchanged", async () => {
    installed.write(
      'msgpackr.mjs',
      `import { Packr, unpack } from 'msgpackr';
      const attempt = (action) => { try { return action(); } catch (error) { return error.message; } };
      const observe = () => JSON.stringify([
        new Packr({ moreTypes: true }).pack({ bytes: new Uint8Array(3), set: new Set([1]) }).toString('hex'),
        // The extension types with which Flotilla marks a Map and a Set.
        ...['d46d0090', 'd4730090'].map((hex) => attempt(() => String(unpack(Buffer.from(hex, 'hex'))))),
      ]);
      console.log(observe());
      const ${NAMES} = await import('flotilla-rpc');${BODY}
      console.log(observe());`,
    );
    const [before, reply, after] = (await installed.node('msgpackr.mjs')).split('\n');
    expect(reply).to.equal('hello');
    expect(after).to.equal(before);
  });

  it('loads the code for etcd clients only in a director that serves them, also in its CommonJS copy', async () => {
    for (const [index, certs] of [
      ['flotilla-rpc', 'flotilla-rpc/certs'],
      ['./node_modules/flotilla-rpc/lib/index.cjs', './node_modules/flotilla-rpc/lib/certs.cjs'],
    ]) {
      const names = `const { Cluster, Director } = require('${index}'); const { initCertificates } = require('${certs}');`;
      installed.write('etcd.cjs', `${names}(async () => {${PRINT_LOADED_ETCD}})();`);
      expect(await installed.node('etcd.cjs'), index).to.equal('false\ntrue\n');
    }
  });

  it('has a subpath for clients that loads neither the director nor the worker', async () => {
    installed.write(
      'light.mjs',
      `import { readFileSync } from 'node:fs';
      import { Session } from 'node:inspector';
      import * as light from 'flotilla-rpc/client';
      const hasNodes = () => {
        const [session, files] = [new Session(), []];
        session.connect();
        session.on('Debugger.scriptParsed', ({ params: { url } }) => files.push(url));
        session.post('Debugger.enable');
        session.disconnect();
        const own = files.filter((url) => url.includes('flotilla-rpc/lib/'));
        return own.some((url) => /class (Director|Worker|RaftCore|RpcServer)\\b/.test(readFileSync(new URL(url), 'utf8')));
      };
      console.log(hasNodes());
      const root = await import('flotilla-rpc');
      console.log(hasNodes(), Object.keys(light).every((name) => light[name] === root[name]));`,
    );
    expect(await installed.node('light.mjs')).to.equal('false\ntrue true\n');
  });

  it('keeps the names of the exported classes and functions', async () => {
    installed.write(
      'own-names.mjs',
      `import * as root from 'flotilla-rpc';
      const renamed = Object.entries(root).filter(([name, value]) => typeof value === 'function' && value.name !== name);
      console.log(JSON.stringify(renamed.map(([, { name }]) => name)));`,
    );
    expect(await installed.node('own-names.mjs')).to.equal('[]\n');
  });

  it('serves the dashboard', async () => {
    installed.write(
      'dashboard.mjs',
      `import { Director } from 'flotilla-rpc';
      import { initCertificates } from 'flotilla-rpc/certs';
      await initCertificates({ dir: 'own-certs', directors: 1, workers: 0, clients: 0 });
      const tls = { caFile: 'own-certs/ca.crt', certFile: 'own-certs/d1.crt', keyFile: 'own-certs/d1.key' };
      const director = await Director.start({ listen: '127.0.0.1:0', http: '127.0.0.1:0', tls });
      for (const path of ['', 'dashboard/page.js', 'dashboard/page.css', 'dashboard/icon.svg']) {
        console.log((await fetch(director.dashboardUrl + path)).status);
      }
      await director.close();`,
    );
    expect(await installed.node('dashboard.mjs')).to.equal('200\n200\n200\n200\n');
  });

  it('includes its CLI', async () => {
    expect(await installed.run(...NPX, '--version')).to.match(/^\d+\.\d+\.\d+\+\w+\n$/);
  });

  it('has types for modules and CommonJS, which compile in strict mode', async () => {
    const use = `
      const S = defineService('s', { hi: unary<{ name: string }, string>() });
      export const s = implement(S, { hi: async ({ name }, { client }) => {
        await client.metadata.put('name', name);
        return name;
      } });
      export const cluster: Promise<Cluster> = Cluster.local({ services: [s] });
      export const worker = cluster.then((each) => each.addWorker({ interceptors: [tracing()] }));
      export const client = cluster.then((each) => each.client({ interceptors: [tracing()] }));
      export const clock: Clock = new SimulatedClock();
      export const rules: Promise<admin.AccessRules> = client.then((each) => each.admin.accessRules());
    `;
    const names = '{ Cluster, defineService, implement, type Clock, unary }';
    const imports = `import ${names} from 'flotilla-rpc';import { SimulatedClock } from 'flotilla-rpc/testing';
      import { tracing } from 'flotilla-rpc/tracing';
      ${SUBPATHS.map((name) => `import * as ${name} from 'flotilla-rpc/${name}';`).join('')}`;
    for (const file of ['types.mts', 'types.cts']) installed.write(file, `${imports}${use}`);
    const options = { module: 'nodenext', target: 'es2023', strict: true, noEmit: true, types: ['node'] };
    installed.write('tsconfig.json', JSON.stringify({ compilerOptions: options, files: ['types.mts', 'types.cts'] }));
    expect(await installed.node(join(ROOT, 'node_modules/@typescript/native/bin/tsc'), '-p', '.')).to.equal('');
  });

  it('exports the same values from its subpaths as from the aliases in its root', async () => {
    installed.write(
      'subpaths.cjs',
      `const root = require('flotilla-rpc');
      for (const path of ${JSON.stringify(SUBPATHS)}) {
        const values = Object.entries(require('flotilla-rpc/' + path));
        console.log(values.length > 0 && values.every(([name, value]) => !(name in root) || root[name] === value));
      }`,
    );
    expect(await installed.node('subpaths.cjs')).to.equal('true\n'.repeat(SUBPATHS.length));
  });

  for (const extension of ['mts', 'cts']) {
    it(`shows the aliases in its root as deprecated in a .${extension} file, and no name of a subpath`, () => {
      const struckThrough = (text: string): string[] => {
        installed.write(`names.${extension}`, text);
        return deprecatedNames(join(installed.folder, `names.${extension}`));
      };
      const moved = SUBPATHS.map((path) => ({ path, names: exportedNames(`src/entries/${path}.ts`) }));
      const root = exportedNames('src/index.ts');
      const shared = ['ensureNodeCertificate', 'NodeCertificateFiles', 'NodeCertificateOptions'];
      const aliases = moved
        .flatMap(({ names }) => names)
        .filter((name) => root.includes(name) && !shared.includes(name));
      expect(struckThrough(`import { ${root} } from 'flotilla-rpc';`)).to.deep.equal(
        [...aliases, 'formatInitializedFile', 'PRESET_TEXTS', 'workerCertificateId'].sort(),
      );
      const imports = moved.map(({ path, names }) => `import { ${names} } from 'flotilla-rpc/${path}';`);
      expect(struckThrough(imports.join('\n'))).to.deep.equal([]);
    });
  }

  it('has tracing, which reports what to install if OpenTelemetry is missing', async () => {
    const project = new Project();
    await project.run('npm', 'install', sources.tarball);
    project.write('traces.mjs', "import { tracing } from 'flotilla-rpc/tracing';console.log(typeof tracing());");
    project.write('traces.cjs', "console.log(typeof require('flotilla-rpc/tracing').tracing());");
    for (const file of ['traces.mjs', 'traces.cjs']) expect(await project.node(file)).to.equal('function\n');
    // npm has installed it as a dependency of prom-client; stricter package managers hide it.
    rmSync(join(project.folder, 'node_modules/@opentelemetry/api'), { recursive: true });
    for (const file of ['traces.mjs', 'traces.cjs']) {
      const output = await project.node(file).catch(String);
      expect(output).to.match(/FlotillaError: .*npm install @opentelemetry\/api/);
      expect(output).to.include("code: 'PACKAGE_MISSING'");
    }
  });

  it('can be bundled with esbuild, and reports what to do for QUIC when its addon is missing', async () => {
    installed.write('required.cjs', "module.exports = require('flotilla-rpc').RpcError;");
    installed.write('app.mjs', `import required from './required.cjs';${MODULE}console.log(required === RpcError);`);
    const bundle = (outfile: string, external: string[]) =>
      build({
        absWorkingDir: installed.folder,
        entryPoints: ['app.mjs'],
        outfile,
        external,
        bundle: true,
        platform: 'node',
        format: 'esm',
        logLevel: 'error',
      });
    await bundle('bundle.mjs', ['@matrixai/quic']);
    expect(await installed.node('bundle.mjs')).to.equal('hello\ntrue\n');
    const elsewhere = new Project({ FLOTILLA_PROTOCOL: 'quic' });
    await bundle(join(elsewhere.folder, 'bundle.mjs'), []);
    expect(await elsewhere.node('bundle.mjs').catch(String)).to.match(/keep @matrixai\/quic external/);
  });
});

describe("the README's program, flotilla up and flotilla call work after an installation with", function () {
  this.timeout(INSTALL_TIMEOUT_MS);
  let pnpm: Command;
  let yarn1: Command;
  let yarn4: Command;
  let yarnProject: () => Project;

  before(async function () {
    await install.call(this);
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

  it('npm from the tarball', () => expectWorking(installed, NODE, NPX));

  it('npm from git, which gives the files of the tarball', async () => {
    const project = new Project();
    await project.run('npm', 'install', sources.gitUrl);
    const [files, packed] = [project.packageFiles(), installed.packageFiles()];
    expect([...files.keys()]).to.deep.equal([...packed.keys()]);
    // The source maps contain the path to node_modules, which is a link in the folder that was packed.
    const different = [...files].filter(([path, bytes]) => !path.endsWith('.map') && !packed.get(path)?.equals(bytes));
    expect(different.map(([path]) => path)).to.deep.equal([]);
    await expectWorking(project, NODE, NPX);
  });

  it('pnpm from the tarball', async () => {
    const project = new Project();
    await project.run(...pnpm, 'add', sources.tarball);
    await expectWorking(project, NODE, [...pnpm, 'exec', 'flotilla']);
  });

  it('pnpm from git @release', async () => {
    const project = new Project();
    await project.run(...pnpm, 'add', `--allow-build=flotilla-rpc@${sources.gitUrl}`, sources.gitUrl);
    await expectWorking(project, NODE, [...pnpm, 'exec', 'flotilla']);
  });

  for (const source of ['tarball', 'git'] as const) {
    it(`Yarn 1 from ${source === 'git' ? 'git @release' : 'the tarball'}`, async () => {
      const project = yarnProject();
      // Yarn 1 would build a git dependency without package-lock.json, so the documented line lets npm build it.
      const packed = async () =>
        `flotilla-rpc@file:${(await project.run('npm', 'pack', '--silent', sources.gitUrl)).trim()}`;
      await project.run(...yarn1, 'add', source === 'git' ? await packed() : sources.tarball);
      await expectWorking(project, NODE, [...yarn1, '--silent', 'flotilla']);
    });

    it(`Yarn 4 from ${source === 'git' ? 'git @release' : 'the tarball'}`, async () => {
      const project = yarnProject();
      const url = sources.servedGitUrl;
      if (source === 'git')
        await project.run(...yarn4, 'config', 'set', 'approvedGitRepositories', '--json', `["${url}"]`);
      await project.run(...yarn4, 'add', `flotilla-rpc@${source === 'git' ? url : sources.tarball}`);
      await expectWorking(project, [...yarn4, 'node'], [...yarn4, 'flotilla']);
    });
  }

  it('the command of the Dockerfile, from the lockfile', async () => {
    const project = new Project();
    const lastStage = read('Dockerfile').split('\nFROM ').at(-1) ?? '';
    const [, files = '', args = ''] = /^COPY (.+) \.\/\nRUN npm (ci [^&\n]+?)(?: &&|$)/m.exec(lastStage) ?? [];
    for (const file of files.split(' ')) project.write(file, read(file));
    await project.run('npm', ...args.split(' '));
    cpSync(join(installed.folder, 'node_modules/flotilla-rpc/lib'), join(project.folder, 'lib'), { recursive: true });
    expect(readdirSync(join(project.folder, 'node_modules'))).to.not.include('mocha');
    await expectWorking(project, NODE, [join(project.folder, 'lib/flotilla.js')]);
  });
});

async function expectWorking(project: Project, node: Command, flotilla: Command): Promise<void> {
  // A unit test compares this file with the README.
  const { code } = await transform(read('examples/typed-service/readme.ts'), { loader: 'ts', target: 'node20' });
  project.write('readme.mjs', code);
  expect(await project.run(...node, 'readme.mjs')).to.equal("{ counts: Map(2) { 'a' => 2, 'b' => 1 }, total: 3 }\n");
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

function read(path: string): string {
  return readFileSync(join(ROOT, path), 'utf8');
}

/** A package with the version of the lockfile, as an argument for `npm install`. */
function locked(name: string): string {
  return `${name}@${JSON.parse(read('package-lock.json')).packages[`node_modules/${name}`].version}`;
}

function exportedNames(path: string): string[] {
  return [...read(path).matchAll(/^export (?:type )?\{([^}]*)\}/gm)].flatMap(
    ([, list = '']) => list.match(/\w+(?=,|\s*$)/g) ?? [],
  );
}
