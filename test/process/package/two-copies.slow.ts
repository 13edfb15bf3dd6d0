import { execFile } from 'node:child_process';
import { cpSync, symlinkSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pathToFileURL } from 'node:url';
import { promisify } from 'node:util';
import { trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { expect } from 'chai';
import * as browser from '../../../src/entries/browser.js';
import * as first from '../../../src/index.js';
import { tracing } from '../../../src/tracing/index.js';
import { temporaryDirectory } from '../../support/certs.js';
import { PATIENT_TIMEOUTS } from '../cli/timeouts.js';
import { ROOT } from '../examples/program.js';

let folder: string;
let second: typeof first;

function fromSecond<Module>(path: string): Promise<Module> {
  return import(pathToFileURL(join(folder, 'src', path)).href);
}

function failureOf(promise: Promise<unknown>): Promise<unknown> {
  return promise.then(
    () => expect.fail('the call has succeeded'),
    (error: unknown) => error,
  );
}

describe('two copies of the package in one process', () => {
  let cluster: first.Cluster;

  /** Starts a worker of the first copy, and returns a client that knows it. */
  async function serve(options: Partial<first.WorkerOptions>): Promise<first.ClusterClient> {
    await cluster.addWorker(options);
    return await cluster.client();
  }

  before(async () => {
    folder = temporaryDirectory();
    const filter = (path: string): boolean => !/\.(?:map|ts)$/.test(path);
    cpSync(join(ROOT, 'dist/src'), join(folder, 'src'), { recursive: true, filter });
    cpSync(join(ROOT, 'dist/package.json'), join(folder, 'package.json'));
    symlinkSync(join(ROOT, 'node_modules'), join(folder, 'node_modules'), 'junction');
    second = await fromSecond('index.js');
    cluster = await first.Cluster.local({ ...PATIENT_TIMEOUTS, workers: 0, services: [] });
  });

  after(() => cluster.close());

  it("recognise each other's errors, and nothing else", async () => {
    const { GatewayError } = await fromSecond<typeof browser>('entries/browser.js');
    class NotFound extends second.RpcError {}
    class Other extends first.RpcError {}
    const errors = [
      new second.RpcError('NOT_FOUND', ''),
      new NotFound('NOT_FOUND', ''),
      new second.FlotillaError('OPTION_INVALID', ''),
      new GatewayError('NOT_FOUND', '', { reason: 'APPLICATION', retryable: false, maybeExecuted: true }),
    ];
    const values = [...errors, { ...errors[0] }, new Error('plain'), 'RpcError', null, undefined];
    const instancesOf = (type: abstract new (...args: never[]) => Error): unknown[] =>
      values.filter((value) => value instanceof type);
    expect(second.RpcError).to.not.equal(first.RpcError);
    expect(instancesOf(first.RpcError)).to.have.members(errors.slice(0, 2));
    expect(instancesOf(NotFound)).to.have.members([errors[1]]);
    expect(instancesOf(Other)).to.have.members([]);
    expect(instancesOf(first.FlotillaError)).to.have.members([errors[2]]);
    expect(instancesOf(browser.GatewayError)).to.have.members([errors[3]]);
  });

  it("keep the code of a handler's error, also with a reason that only a newer copy has", async () => {
    const Shop = second.defineService('shop', { find: second.unary(), newer: second.unary() });
    const shop = second.implement(Shop, {
      find: () => Promise.reject(new second.RpcError('NOT_FOUND', 'no such item', { details: { id: 7 } })),
      newer: () => Promise.reject(Object.assign(new second.RpcError('ABORTED', ''), { reason: 'NEWER' })),
    });
    const client = await serve({ services: [shop] });
    const error = await failureOf(client.service(Shop).find({}));
    expect(error).to.be.instanceOf(second.RpcError);
    expect(error).to.deep.include({ code: 'NOT_FOUND', details: { id: 7 } });
    expect(await failureOf(client.service(Shop).newer({}))).to.include({ code: 'ABORTED', reason: 'APPLICATION' });

    const { createGateway } = await fromSecond<typeof import('../../../src/http/index.js')>('http/index.js');
    const request = { method: 'POST', headers: { 'content-type': 'application/json' }, body: '{}' };
    const gateway = createGateway(client, { services: [Shop] });
    expect((await gateway(new Request('http://localhost/shop/find', request))).status).to.equal(404);
  });

  it('pass errors and entries to and from handlers in threads', async () => {
    const module = join(folder, 'handlers.js');
    writeFileSync(
      module,
      `import { defineService, implement, MetadataEntry, RpcError, unary } from 'flotilla-rpc';
      export const threaded = implement(defineService('threaded', { fail: unary() }), {
        async fail(_, { client, values }) {
          const entry = values.get('entry');
          const error = await client.metadata.get(7).catch((error) => error);
          throw new RpcError('NOT_FOUND', '', { details: [entry instanceof MetadataEntry, error instanceof RpcError] });
        },
      });`,
    );
    const Threaded = second.defineService('threaded', { fail: second.unary() });
    const { metadata } = await cluster.client();
    await metadata.put('key', 'value');
    const entry = await metadata.get('key');
    const client = await serve({
      services: [second.inThreads(Threaded, module, { threads: 1 })],
      interceptors: [
        (next) => (input, context) => {
          context.values.set('entry', entry);
          return next(input, context);
        },
      ],
    });
    const error = await failureOf(client.service(Threaded).fail({}));
    expect(error).to.deep.include({ code: 'NOT_FOUND', details: [true, true] });
  });

  it('run actors, whose rejections stay safe to retry, and schedules', async () => {
    const actors = await fromSecond<typeof import('../../../src/actors/index.js')>('actors/index.js');
    const { schedule } = await fromSecond<typeof import('../../../src/schedule/index.js')>('schedule/index.js');
    const Echo = actors.defineActor('echo', { echo: second.unary<number, number>() });
    const echo = actors.implementActor(Echo, { state: () => 0, handlers: { echo: (_, n) => n }, actorsMax: 1 });
    const ran = Promise.withResolvers<void>();
    const client = await serve({ services: [echo, schedule('job', { every: '1s' }, () => ran.resolve())] });
    expect(await Echo.at(client, 'a').echo(1)).to.equal(1);
    const error = await failureOf(Echo.at(client, 'b').echo(2, { timeoutMs: 5_000 }));
    expect(error).to.include({ reason: 'OVERLOADED', maybeExecuted: false });
    await ran.promise;
  });

  it('run partitions, whose redirects the other copy follows', async () => {
    const partitions = await fromSecond<typeof import('../../../src/partitions/index.js')>('partitions/index.js');
    const Rooms = partitions.definePartitioned('rooms', { number: second.unary<null, number>() }, { count: 4 });
    const rooms = partitions.implementPartitioned(Rooms, {
      open: ({ number }) => number,
      handlers: { number: (n) => n },
    });
    await serve({ services: [rooms] });
    const results = await Rooms.all(await serve({ services: [rooms] })).number(null, { timeoutMs: 60_000 });
    expect(results.map((result) => (result.ok ? result.value : result.error))).to.deep.equal([0, 1, 2, 3]);
  });

  it("continue the trace of a handler in the other copy's client", async () => {
    const other = await fromSecond<{ tracing: typeof tracing }>('tracing/index.js');
    const spans = new InMemorySpanExporter();
    // Without a context manager, only the call's context links the spans.
    trace.setGlobalTracerProvider(new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(spans)] }));
    const tls = await cluster.tls('client', 'second');
    const directors = cluster.directors.map(({ address }) => first.formatAddress(address));
    const Traced = first.defineService('traced', { outer: first.unary(), inner: first.unary() });
    const traced = first.implement(Traced, {
      outer: (_, context): Promise<unknown> => inner.service(Traced).inner({}, { context }),
      inner: () => 1,
    });
    const client = await serve({ services: [traced], interceptors: [tracing()] });
    const inner = await second.ClusterClient.connect({ directors, tls, interceptors: [other.tracing()] });
    try {
      await client.service(Traced).outer({});
      const outer = spans.getFinishedSpans().find(({ name }) => name === 'traced/outer');
      const parents = spans.getFinishedSpans().flatMap(({ parentSpanContext }) => parentSpanContext?.spanId ?? []);
      expect(parents).to.deep.equal([outer?.spanContext().spanId]);
    } finally {
      trace.disable();
      await inner.close();
    }
  });

  it('exit when the workers of both have drained after a signal', async () => {
    const modules = [join(ROOT, 'dist'), folder].map((top) =>
      pathToFileURL(join(top, 'src/worker/drain-on-signal.js')),
    );
    const program = `
      for (const module of ${JSON.stringify(modules)}) {
        (await import(module)).drainOnSignal(async () => console.log('drained'));
      }
      setTimeout(() => console.log('still running'), 5_000);
      process.emit('SIGTERM', 'SIGTERM');`;
    const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '--eval', program]);
    expect(stdout).to.equal('drained\ndrained\n');
  });
});
