import { readdirSync, renameSync, statSync } from 'node:fs';
import nodeModule from 'node:module';
import { join } from 'node:path';
import { gzipSync } from 'node:zlib';
import { expect } from 'chai';
import { build } from 'esbuild';
import { temporaryDirectory } from '../../support/certs.js';
import { PRINT_LOADED_ETCD } from '../etcd/loaded-code.js';
import { ROOT } from '../examples/program.js';
import { declaredMembers } from './declared-members.js';
import { passedWithFakeTimers } from './fake-timers/run.js';
import {
  expectListed,
  expectSeparateMsgpackr,
  expectWorking,
  INSTALL_TIMEOUT_MS,
  JEST,
  locked,
  NODE,
  NPX,
  read,
} from './installation.js';
import { compareModuleSystems } from './module-systems.js';
import { Project, removeProjects } from './project.js';
import { makeSources, type Sources } from './sources.js';

const SUBPATHS = ['admin', 'balancing', 'certs', 'config', 'system', 'transport'];
const PAGE = 'src/dashboard/page';
/** Each of these leads to many more internal types. */
const INTERNAL_CLASSES = [
  'BufferBudget',
  'ChannelPool',
  'Directors',
  'MemoryConnection',
  'QuicConnection',
  'QuicEndpoint',
  'RegistryWatcher',
  'Router',
  'WorkerTable',
];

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

/** A project into which npm has installed the tarball. */
let installed: Project;
let sources: Sources;

describe('the npm package', () => {
  before(async function () {
    this.timeout(INSTALL_TIMEOUT_MS);
    sources = await makeSources();
    installed = new Project();
    await installed.run('npm', 'install', sources.tarball, JEST, locked('@types/node'), locked('msgpackr'));
  });

  after(removeProjects);

  it('has few files, the package.json of the repository, and no scripts that run when it is installed', () => {
    const files = installed.packageFiles();
    expect(files.size).to.be.below(200);
    expect(`${files.get('package.json')}`).to.equal(read('package.json'));
    const { scripts } = JSON.parse(read('package.json'));
    expect(scripts).to.not.have.any.keys('preinstall', 'install', 'postinstall');
  });

  it('names the commit that was packed, even if its bundles were built before', () => {
    expect(`${installed.packageFiles().get('lib/commit.txt')}`).to.equal(sources.commit);
  });

  it('keeps the code of directors out of the commands that only connect to a cluster', () => {
    const files = installed.packageFiles();
    const hasDirector = (chunk: string): boolean => {
      const loaded = new Set([chunk]);
      for (const name of loaded) {
        for (const [, next = ''] of `${files.get(`lib/${name}`)}`.matchAll(/from\s*"\.\/([\w.-]+)"/g)) loaded.add(next);
      }
      return [...loaded].some((name) => `${files.get(`lib/${name}.map`)}`.includes('/director/director.ts"'));
    };
    expect(['commands.js', 'node-commands.js'].map(hasDirector)).to.deep.equal([false, true]);
  });

  it('has the licence of each package whose code it contains', () => {
    const files = installed.packageFiles();
    const mapped = [...files]
      .filter(([path]) => path.endsWith('.js.map'))
      .flatMap(([, map]) => (JSON.parse(`${map}`) as { sources: string[] }).sources)
      .flatMap((source) => /.*node_modules\/((?:@[^/]+\/)?[^/]+)/.exec(source)?.[1] ?? []);
    expect([...new Set(mapped)], 'bundled packages').to.have.members([
      'denque',
      'fastest-levenshtein',
      'koffi',
      'protobufjs',
      'sonic-boom',
      'valibot',
    ]);
    const imported = readdirSync(join(ROOT, PAGE), { recursive: true, encoding: 'utf8' })
      .filter((file) => /\.tsx?$/.test(file))
      .flatMap((file) => [...read(join(PAGE, file)).matchAll(/^import (?!type )[^;]*?'((?:@[\w-]+\/)?\w[\w-]*)/gm)])
      .map(([, name = '']) => name);
    expect(imported).to.include('preact');
    const expected = {
      // The CommonJS copy has the loader of the QUIC package and the X.509 library, and no source maps.
      'lib/LICENSES.txt': [...mapped, '@matrixai/quic', '@peculiar/x509', 'tsyringe'],
      'lib/page/page.js': imported,
      'lib/page/page.css': ['uplot'],
    };
    for (const [path, names] of Object.entries(expected)) {
      for (const name of new Set(names)) {
        const file = readdirSync(join(ROOT, 'node_modules', name)).find((each) => each.startsWith('LICENSE'));
        const licence = read(`node_modules/${name}/${file}`).trim();
        expect(`${files.get(path)}`.includes(licence), `${path} has the licence of ${name}`).to.equal(true);
      }
    }
  });

  it('works as a module and in CommonJS, with the same classes', async () => {
    installed.write('module.mjs', MODULE);
    expect(await installed.node('module.mjs')).to.equal('hello\n');
    const isSame = "console.log((await import('flotilla-rpc')).RpcError === RpcError);";
    installed.write('common.cjs', `const ${NAMES} = require('flotilla-rpc');(async () => {${BODY}${isSame}})();`);
    expect(await installed.node('common.cjs')).to.equal('hello\ntrue\n');
  });

  it('runs handlers in threads and processes, also from its CommonJS copy', async () => {
    installed.write(
      'handlers.mjs',
      `import ${NAMES} from 'flotilla-rpc';
      const S = defineService('s', { hi: unary() });
      export const s = implement(S, { hi: () => { throw new RpcError('NOT_FOUND', 'nobody'); } });`,
    );
    for (const library of ['flotilla-rpc', './node_modules/flotilla-rpc/lib/index.cjs']) {
      installed.write(
        'threads.cjs',
        `const { Cluster, defineService, inProcesses, inThreads, unary } = require('${library}');
        const S = defineService('s', { hi: unary() });
        const file = require.resolve('./handlers.mjs');
        Cluster.local({ workers: 1, services: [inThreads(S, file, { threads: 1 })] }).then(async (cluster) => {
          await cluster.addWorker({ services: [inProcesses(S, file, { processes: 1 })] });
          for (const { error } of await (await cluster.client()).callAllWorkers('s.hi', {})) console.log(error.code);
          await cluster.close();
        });`,
      );
      expect(await installed.node('threads.cjs')).to.equal('NOT_FOUND\nNOT_FOUND\n');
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

  it('works in the default setup of Jest, also for two test files in one process', async () => {
    for (const file of ['first.test.js', 'second.test.js']) installed.write(file, JEST_TEST);
    const report = JSON.parse(await installed.run('npx', '--no', '--', 'jest', '--runInBand', '--json'));
    expect(report).to.include({ numPassedTests: 4, success: true });
  });

  it('works in the default setup of Vitest', async () => {
    const test = `test('calls', async () => {${BODY.replace(/console.log(.*);/, "expect$1.toBe('hello');")}}, 120000);`;
    installed.write('calls.spec.mjs', `import ${NAMES} from 'flotilla-rpc';${test}`);
    expect(await installed.vitest(['calls.spec'])).to.include({ numPassedTests: 1, success: true });
  });

  it('has a client for browsers that a bundler resolves without Node.js, and that calls its gateway', async () => {
    const contents = "export * from 'flotilla-rpc/browser';";
    const stdin = { contents, resolveDir: installed.folder };
    const { outputFiles } = await build({ stdin, bundle: true, minify: true, format: 'esm', write: false });
    expect(gzipSync(outputFiles[0]?.text ?? '').length).to.be.below(9_000);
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

  it("shares no extension types with the application's msgpackr", async () => {
    for (const build of ['msgpackr', 'msgpackr/index-no-eval']) await expectSeparateMsgpackr(installed, NODE, build);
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

  it('loads few files and little code in a client that starts', async () => {
    await installed.node('node_modules/flotilla-rpc/lib/flotilla.js', 'certs', 'init', '--dir', 'start');
    installed.write(
      'start.mjs',
      `import { createSocket } from 'node:dgram';
      import { once } from 'node:events';
      import { Session } from 'node:inspector';
      import { ClusterClient } from 'flotilla-rpc/client';
      const silent = createSocket('udp4').bind(0, '127.0.0.1');
      await once(silent, 'listening');
      void ClusterClient.connect({
        directors: ['127.0.0.1:' + silent.address().port],
        tls: { caFile: 'start/ca.crt', certFile: 'start/client.crt', keyFile: 'start/client.key' },
        transport: { protocol: 'quic', engine: 'matrixai' },
      });
      await once(silent, 'message');
      const [session, sizes] = [new Session(), {}];
      session.connect();
      session.on('Debugger.scriptParsed', ({ params: { url, length } }) => {
        if (url.includes('/node_modules/')) sizes[url.split('/node_modules/').at(-1)] = length;
      });
      session.post('Debugger.enable');
      session.disconnect();
      const isScanned = 'Packr' in (await import('./node_modules/flotilla-rpc/lib/msgpackr.cjs'));
      process.stdout.write(JSON.stringify({ sizes, isScanned }), () => process.exit());`,
    );
    const { sizes, isScanned } = JSON.parse(await installed.node('start.mjs'));
    const koffi = ['flotilla-rpc/lib/part.js', `@koromix/koffi-linux-${process.arch}/index.js`];
    expect(Object.keys(sizes).map((file) => file.replace(/part-[\w-]+/, 'part'))).to.have.members([
      'flotilla-rpc/lib/client.js',
      'flotilla-rpc/lib/client-core.js',
      'flotilla-rpc/lib/preamble.js',
      'flotilla-rpc/lib/msgpackr.cjs',
      'msgpackr/dist/index-no-eval.cjs',
      ...['index', 'quiche', 'types'].map((name) => `@matrixai/quic/dist/native/${name}.js`),
      ...(process.platform === 'linux' ? koffi : []),
    ]);
    expect(Object.values<number>(sizes).reduce((sum, bytes) => sum + bytes)).to.be.below(1_200_000);
    expect(isScanned, 'Node.js scans msgpackr for exports').to.equal(false);
  });

  // The bundler numbers one of two classes with the same name. If this fails, rename the private one.
  it('keeps the names of the exported classes and functions, also in its CommonJS copy', async () => {
    installed.write(
      'own-names.cjs',
      `const paths = Object.values(require('flotilla-rpc/package.json').exports).flatMap((each) =>
        each.import === undefined ? [] : [each.import.default, each.require.default]);
      const values = paths.flatMap((path) => Object.entries(require('./node_modules/flotilla-rpc/' + path)));
      const renamed = values.filter(([name, value]) => typeof value === 'function' && value.name !== name);
      console.log(values.length > 0, JSON.stringify(renamed.map(([, { name }]) => name)));`,
    );
    expect(await installed.node('own-names.cjs')).to.equal('true []\n');
  });

  it("works during and after Jest's fake timers, which can advance its own", async () => {
    expect(await passedWithFakeTimers(installed, 'jest', 'call', 'quic')).to.equal(13);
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

  it('caches the compiled library for its CLI, if Node.js can', async () => {
    const cache = temporaryDirectory();
    const user = new Project({ XDG_CACHE_HOME: cache, NODE_COMPILE_CACHE: undefined });
    await user.node(join(installed.folder, 'node_modules/flotilla-rpc/lib/flotilla.js'), 'status', '--help');
    const files = readdirSync(cache, { recursive: true, encoding: 'utf8' });
    const hasLibrary = files.some((file) => statSync(join(cache, file)).size > 300_000);
    expect(hasLibrary).to.equal('enableCompileCache' in nodeModule);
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
      export const carts = implementActor(defineActor('cart', {}), { state: () => 0, handlers: {} });
      export const Index = definePartitioned('index', { size: unary<void, number>() }, { count: 2 });
      export const index = implementPartitioned(Index, { open: () => [1], handlers: { size: (list) => list.length } });
      export const sizes = client.then((each) => Index.all(each).size());
      export const tls = cluster.then((each) => each.tls('client', 'c1'));
      export const clock: Clock = new SimulatedClock();
      export const rules: Promise<admin.AccessRules> = client.then((each) => each.admin.accessRules());
    `;
    const names = '{ Cluster, defineService, implement, type Clock, unary }';
    const imports = `import ${names} from 'flotilla-rpc';import { SimulatedClock } from 'flotilla-rpc/testing';
      import { tracing } from 'flotilla-rpc/tracing';
      import { defineActor, implementActor } from 'flotilla-rpc/actors';
      import { definePartitioned, implementPartitioned } from 'flotilla-rpc/partitions';
      ${SUBPATHS.map((name) => `import * as ${name} from 'flotilla-rpc/${name}';`).join('')}`;
    for (const file of ['types.mts', 'types.cts']) installed.write(file, `${imports}${use}`);
    const options = {
      module: 'nodenext',
      target: 'es2023',
      strict: true,
      declaration: true,
      noEmit: true,
      types: ['node'],
    };
    installed.write('tsconfig.json', JSON.stringify({ compilerOptions: options, files: ['types.mts', 'types.cts'] }));
    expect(await installed.node(join(ROOT, 'node_modules/@typescript/native/bin/tsc'), '-p', '.')).to.equal('');
  });

  it('declares each type and value once for modules and CommonJS', () => {
    const subpaths = Object.keys(JSON.parse(read('package.json')).typesVersions['*']);
    const entries = ['flotilla-rpc', ...subpaths.map((name) => `flotilla-rpc/${name}`)];
    const { same, different } = compareModuleSystems(installed.folder, entries);
    expect(different).to.deep.equal([]);
    expect(same).to.include.members(['flotilla-rpc/actors: ActorType', 'flotilla-rpc/testing: SimulatedClock']);
  });

  it('declares no private members and no internal classes', () => {
    const declared = declaredMembers(join(installed.folder, 'node_modules/flotilla-rpc/lib'));
    const nonPublic = [...declared.values()].flat().filter((member) => /^(?:private |protected |#)/.test(member));
    expect([...new Set(nonPublic)]).to.have.members(['#private;', 'private constructor();']);
    expect(INTERNAL_CLASSES.filter((name) => declared.has(name))).to.deep.equal([]);
  });

  it('has types that reject a copy of a client, and the construction of what Flotilla creates', async () => {
    installed.write(
      'nominal.mts',
      `import { ClusterClient, Metadata, Worker } from 'flotilla-rpc';
      declare const copy: Pick<ClusterClient, keyof ClusterClient>;
      // @ts-expect-error
      export const client: ClusterClient = copy;
      // @ts-expect-error
      new Worker();
      // @ts-expect-error
      new Metadata();
      export const storeOf = (value: unknown): Metadata | undefined => (value instanceof Metadata ? value : undefined);`,
    );
    const compilerOptions = { module: 'nodenext', strict: true, noEmit: true, types: ['node'] };
    installed.write('tsconfig.json', JSON.stringify({ compilerOptions, files: ['nominal.mts'] }));
    expect(await installed.node(join(ROOT, 'node_modules/@typescript/native/bin/tsc'), '-p', '.')).to.equal('');
  });

  it('compiles a module that uses the actor and the augmentation of a CommonJS contract', async () => {
    installed.write(
      'contract.cts',
      `import { unary } from 'flotilla-rpc';
      import { defineActor } from 'flotilla-rpc/actors';
      declare module 'flotilla-rpc' { interface CallContext { user?: string } }
      export const Cart = defineActor('cart', { add: unary<string, number>() });`,
    );
    installed.write(
      'worker.mts',
      `import { defineService, implement, unary } from 'flotilla-rpc';
      import { implementActor } from 'flotilla-rpc/actors';
      import { Cart } from './contract.cjs';
      declare module 'flotilla-rpc' { interface CallContext { tenant?: string } }
      export const carts = implementActor(Cart, { state: () => 0, handlers: { add: (_, item) => item.length } });
      export const who = implement(defineService('who', { ask: unary() }), { ask: (_, { user, tenant }) => [user, tenant] });`,
    );
    const compilerOptions = { module: 'node16', strict: true, declaration: true, noEmit: true, types: ['node'] };
    installed.write('tsconfig.json', JSON.stringify({ compilerOptions, files: ['worker.mts'] }));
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

  it('has tracing, which reports what to install if OpenTelemetry is missing', async () => {
    installed.write('traces.mjs', "import { tracing } from 'flotilla-rpc/tracing';console.log(typeof tracing());");
    installed.write('traces.cjs', "console.log(typeof require('flotilla-rpc/tracing').tracing());");
    for (const file of ['traces.mjs', 'traces.cjs']) expect(await installed.node(file)).to.equal('function\n');
    // npm has installed it as a dependency of @prometheus-io/client; stricter package managers hide it.
    const api = join(installed.folder, 'node_modules/@opentelemetry/api');
    renameSync(api, `${api}-hidden`);
    try {
      for (const file of ['traces.mjs', 'traces.cjs']) {
        const output = await installed.node(file).catch(String);
        expect(output).to.match(/FlotillaError: .*npm install @opentelemetry\/api/);
        expect(output).to.include("code: 'PACKAGE_MISSING'");
      }
    } finally {
      renameSync(`${api}-hidden`, api);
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
    await bundle('bundle.mjs', ['@matrixai/quic', 'msgpackr']);
    expect(await installed.node('bundle.mjs')).to.equal('hello\ntrue\n');
    const elsewhere = new Project({ FLOTILLA_PROTOCOL: 'quic' });
    await bundle(join(elsewhere.folder, 'bundle.mjs'), []);
    expect(await elsewhere.node('bundle.mjs').catch(String)).to.match(/keep @matrixai\/quic external/);
  });

  it('runs the example of Cluster.local, flotilla up and flotilla call when npm installs the tarball', async () => {
    await expectWorking(installed, NODE, NPX);
    await expectListed(installed);
  });
});
