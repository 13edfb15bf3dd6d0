import { readFileSync, symlinkSync } from 'node:fs';
import { join } from 'node:path';
import { fileURLToPath } from 'node:url';
import { expect } from 'chai';
import { PUBLIC_API, Sandbox } from './flotilla.js';

const TRACING = new URL(PUBLIC_API.endsWith('/lib/index.js') ? 'tracing.js' : 'tracing/index.js', PUBLIC_API);

/** Only the teardown exports the spans. */
const SETUP = `
  import { appendFileSync } from 'node:fs';
  import { BatchSpanProcessor, NodeTracerProvider, type SpanExporter } from '@opentelemetry/sdk-trace-node';
  import { pino } from 'pino';
  import { tracing } from '${TRACING}';
  const exporter: SpanExporter = {
    export(spans, done) {
      for (const span of spans) appendFileSync('spans.txt', span.name + ' ' + span.spanContext().traceId + '\\n');
      done({ code: 0 });
    },
    async shutdown() {},
  };
  const provider = new NodeTracerProvider({ spanProcessors: [new BatchSpanProcessor(exporter, { scheduledDelayMillis: 1e6 })] });
  provider.register();
  globalThis.isSetUp = true;
  export const interceptors = [tracing()];
  export const logger = pino({ name: 'shop' });
  export const teardown = () => provider.shutdown();`;

const SERVICE = `
  import { trace } from '@opentelemetry/api';
  import { defineService, implement, unary } from '${PUBLIC_API}';
  if (!globalThis.isSetUp) throw new Error('loaded before the setup');
  const App = defineService('app', { outer: unary(), inner: unary() });
  export const app = implement(App, {
    outer: (_, { client }) => client.service(App).inner(null),
    inner() {
      trace.getTracer('app').startSpan('query').end();
      throw new Error('out of stock');
    },
  });
  export const logger = 'ignored', interceptors = 'ignored';`;

describe('flotilla up --setup', () => {
  let sandbox: Sandbox;
  const UP = 'up --listen 127.0.0.1:0 --workers 1'.split(' ');

  beforeEach(() => {
    sandbox = new Sandbox();
    symlinkSync(fileURLToPath(new URL('../../../../node_modules', import.meta.url)), join(sandbox.dir, 'node_modules'));
  });
  afterEach(() => sandbox.clean());

  for (const [where, flags] of [
    ['the main thread', []],
    ['threads', ['--threads', '1']],
    ['processes', ['--processes', '1']],
  ] as const) {
    it(`traces and logs handlers in ${where}, and flushes their spans at the exit`, async () => {
      const modules = ['--setup', sandbox.file('setup.mts', SETUP), '--service', sandbox.file('app.mts', SERVICE)];
      const up = sandbox.start([...UP, ...modules, ...flags]);
      const [, director] = await up.sees(/role=cluster id=local address=(\S+)/);
      await sandbox.run(['call', 'app.outer', 'null', '--connect', director!]);
      const [entry] = await up.sees(/\{.*out of stock.*\n/);
      expect(JSON.parse(entry)).to.include({ name: 'shop', role: 'worker', id: 'w1' });

      expect((await up.signal('SIGINT')).code).to.equal(0);
      const lines = readFileSync(join(sandbox.dir, 'spans.txt'), 'utf8').trim().split('\n');
      const spans = lines.map((line) => line.split(' '));
      expect(spans.map(([name]) => name)).to.have.members(['app/outer', 'app/inner', 'app/inner', 'query']);
      expect(new Set(spans.map(([, traceId]) => traceId)).size).to.equal(1);
    });
  }

  it('reports a mistake once, before it starts a node', async () => {
    sandbox.file('setup.mjs', 'export const interceptor = [];');
    expect(await sandbox.run([...UP, '--setup', 'setup.mjs'])).to.deep.equal({
      code: 1,
      stdout: '',
      stderr: 'flotilla: --setup setup.mjs exports interceptor; did you mean interceptors?\n',
    });
  });

  it('gives up on a teardown that never ends', async () => {
    sandbox.file('setup.cjs', 'module.exports = { teardown: () => new Promise(() => {}) };');
    const up = sandbox.start([...UP, '--setup', 'setup.cjs']);
    await up.sees(/role=cluster/);
    expect((await up.signal('SIGINT')).stderr).to.include('the teardown of --setup has timed out');
  });
});
