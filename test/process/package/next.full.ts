import { cpSync, existsSync, mkdirSync, readdirSync, renameSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { freePorts } from '../../../examples/demo/free-ports.js';
import { createClient, defineService, serverStream } from '../../../src/entries/browser.js';
import { post } from '../../integration/http/support.js';
import { OPTIONAL_ADDON } from '../../support/optional-addon.js';
import { PUBLIC_API, Sandbox, until } from '../cli/flotilla.js';
import { Program, ROOT } from '../examples/program.js';
import { INSTALL_TIMEOUT_MS, locked, read } from './installation.js';
import { Project, removeProjects } from './project.js';
import { makeSources } from './sources.js';

const PACKAGES = ['next@16.5.3', 'react@19.3.1', 'react-dom@19.3.1', 'typescript@7.1.2', '@types/react@19.3.5'];
const NO_TELEMETRY = { NEXT_TELEMETRY_DISABLED: '1' };
/** Without `agentUpgrade: false`, Next.js would ask npm for its latest version. */
const EXTRA_CONFIG = "output: 'standalone', experimental: { agentUpgrade: false },";
const NEXT_PROGRAM = 'next-cli';

describe('the Next.js example', () => {
  const sandbox = new Sandbox();
  let project: Project;
  let directors: string;
  let server: Program | undefined;
  let url: string;

  async function serve(cwd: string, program: string, ...args: string[]): Promise<void> {
    const [port] = await freePorts(1);
    const env = { ...NO_TELEMETRY, ...OPTIONAL_ADDON, DIRECTORS: directors, HOSTNAME: '127.0.0.1', PORT: `${port}` };
    server = new Program(join(cwd, program), args, { cwd, env });
    url = `http://127.0.0.1:${port}`;
    await server.until(/Ready/);
  }

  async function json(request: Promise<Response>) {
    const response = await request;
    const text = await response.text();
    expect(response.status, `${text}\n${server?.output}`).to.equal(200);
    return JSON.parse(text);
  }

  function itServes(): void {
    it('serves a unary call over QUIC', async () => {
      expect(await json(post(`${url}/rpc/videos/describe`, '{"id":"a"}'))).to.deep.equal({ title: 'a over quic' });
    });

    it('serves an upload', async () => {
      const headers = { 'content-type': 'application/octet-stream' };
      const upload = fetch(`${url}/rpc/videos/upload`, { method: 'POST', headers, body: new Uint8Array(20_000_000) });
      expect(await json(upload)).to.deep.equal({ bytes: 20_000_000 });
    });

    it('delivers the messages of a stream before its end, and cancels its handler when the caller leaves', async () => {
      const Videos = defineService('videos', { progress: serverStream<{ id: string }, { percent: number }>() });
      const videos = createClient({ url: `${url}/rpc` }).service(Videos);
      for await (const { percent } of videos.progress({ id: url })) if (percent === 50) break;
      await until(() => existsSync(join(sandbox.dir, `cancelled-${new URL(url).port}`)));
    });

    it('has the files that the package loads or starts by their paths', async () => {
      const files = await json(fetch(`${url}/files`));
      expect(files).to.deep.equal({ hasKoffi: process.platform === 'linux', runners: ['process', 'thread'] });
      // The compiler of `next dev` runs in the same process, and can block the worker.
      const output = server?.output.replaceAll(/^.*blocked the event loop.*$/gm, '');
      expect(output, output).to.not.match(/"level":|Error|⚠(?!.*"next start")/);
    });
  }

  before(async function () {
    this.timeout(INSTALL_TIMEOUT_MS);
    const service = sandbox.file('videos.mjs', HANDLERS);
    const up = sandbox.start(['up', '--listen', '127.0.0.1:0', '--workers', '1', '--service', service]);
    directors = (await up.sees(/role=cluster id=local address=(\S+)/))[1]!;

    project = new Project(NO_TELEMETRY);
    cpSync(join(ROOT, 'examples/next'), project.folder, { recursive: true });
    cpSync(join(sandbox.dir, 'certs'), join(project.folder, 'certs'), { recursive: true });
    project.write('next.config.ts', read('examples/next/next.config.ts').replace('{', `{ ${EXTRA_CONFIG}`));
    project.write(`${NEXT_PROGRAM}.js`, "require('next/dist/bin/next');");
    for (const [name, text] of Object.entries(ROUTES)) {
      mkdirSync(join(project.folder, 'app', name));
      project.write(`app/${name}/route.js`, text);
    }
    await project.run('npm', 'install', (await makeSources()).tarball, ...PACKAGES, locked('@types/node'));
  });

  after(async function () {
    await sandbox.clean().finally(() => removeProjects.call(this));
  });

  describe('in next dev', () => {
    before(() => serve(project.folder, NEXT_PROGRAM, 'dev', '--hostname', '127.0.0.1'));
    after(() => server?.stop());

    itServes();

    it('keeps its client when a hot reload evaluates the service definition again', async () => {
      await json(fetch(`${url}/client`));
      project.write('cluster.ts', `${read('examples/next/cluster.ts')}\nexport const edited = true;`);
      project.write('service.ts', read('examples/next/service.ts').replace('upload:', 'added: unary(), upload:'));
      // A request can fail while a module is half written.
      await until(async () => /"methods":\[.*"added"/.test(await (await fetch(`${url}/client`)).text()));
      expect(await json(fetch(`${url}/client`))).to.include({ clients: 1, added: 'added' });
      expect(await json(post(`${url}/rpc/videos/added`))).to.equal('added');
    });
  });

  // Each bundler has its own file tracer.
  for (const command of ['next build', 'next build --webpack']) {
    describe(`after ${command}`, () => {
      let output: string;

      before(async () => {
        output = await project.run('sh', '-c', `node_modules/.bin/${command} 2>&1`);
      });

      it('has no warnings, and no files of the project in its standalone output', () => {
        expect(output, output).to.not.match(/warning/i);
        const files = readdirSync(join(project.folder, '.next/standalone'));
        expect(files).to.have.members(['.next', 'node_modules', 'package.json', 'server.js']);
      });

      describe('in next start', () => {
        before(() => serve(project.folder, NEXT_PROGRAM, 'start', '--hostname', '127.0.0.1'));
        after(() => server?.stop());

        itServes();
      });

      describe('as standalone output, without the installation', () => {
        before(async () => {
          // A link in the output might lead back to it.
          renameSync(join(project.folder, 'node_modules'), join(project.folder, 'hidden'));
          const { folder } = new Project();
          cpSync(join(project.folder, '.next/standalone'), folder, { recursive: true, verbatimSymlinks: true });
          cpSync(join(sandbox.dir, 'certs'), join(folder, 'certs'), { recursive: true });
          await serve(folder, 'server');
        });
        after(async () => {
          renameSync(join(project.folder, 'hidden'), join(project.folder, 'node_modules'));
          await server?.stop();
        });

        itServes();
      });
    });
  }
});

const HANDLERS = `
  import { once } from 'node:events';
  import { writeFileSync } from 'node:fs';
  import { clientStream, defineService, implement, serverStream, unary } from '${PUBLIC_API}';
  const methods = { describe: unary({ idempotent: true }), added: unary(), upload: clientStream(), progress: serverStream() };
  export const videos = implement(defineService('videos', methods), {
    describe: ({ id }, { protocol }) => ({ title: id + ' over ' + protocol }),
    added: () => 'added',
    async upload(chunks) {
      let bytes = 0;
      for await (const chunk of chunks) bytes += chunk.length;
      return { bytes };
    },
    async *progress({ id }, { signal }) {
      signal.addEventListener('abort', () => writeFileSync('cancelled-' + new URL(id).port, ''));
      yield { percent: 0 };
      yield { percent: 50 };
      await once(signal, 'abort');
    },
  });`;

/** The route writes this module next to `node_modules`. */
const POOL_HANDLERS = `
  import { isMainThread } from 'node:worker_threads';
  import { defineService, implement, unary } from 'flotilla-rpc';
  const where = () => (isMainThread ? 'process' : 'thread');
  export const services = ['p', 't'].map((name) => implement(defineService(name, { where: unary() }), { where }));`;

const SUBPATHS = Object.keys(JSON.parse(read('package.json')).exports).filter((path) => /^\.\/\w+$/.test(path));

const ROUTES = {
  client: `
    import { getClient } from '@/cluster';
    import { Videos } from '@/service';
    export async function GET() {
      const client = await getClient();
      const clients = (globalThis.seenClients ??= new Set()).add(client).size;
      const added = await client.service(Videos).added?.({});
      return Response.json({ clients, added, methods: Object.keys(Videos.methods) });
    }`,
  // A cluster creates certificates, and its worker starts the watchdog, the reaper and both kinds of runner.
  files: `
    import { Cluster, defineService, inProcesses, inThreads, unary } from 'flotilla-rpc';
    ${SUBPATHS.map((path) => `import 'flotilla-rpc/${path.slice(2)}';`).join('\n')}
    export async function GET() {
      // Unlike an import, this is not traced.
      const handlers = process.getBuiltinModule('node:path').resolve('pool.mjs');
      process.getBuiltinModule('node:fs').writeFileSync(handlers, ${JSON.stringify(POOL_HANDLERS)});
      const [P, T] = ['p', 't'].map((name) => defineService(name, { where: unary() }));
      const services = [inProcesses(P, handlers, { processes: 1 }), inThreads(T, handlers, { threads: 1 })];
      const cluster = await Cluster.local({ workers: 1, services });
      const client = await cluster.client();
      const runners = [await client.service(P).where({}), await client.service(T).where({})];
      await cluster.close();
      const hasKoffi = process.report.getReport().sharedObjects.some((file) => file.endsWith('koffi.node'));
      return Response.json({ hasKoffi, runners });
    }`,
};
