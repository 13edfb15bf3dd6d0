import { context, propagation, trace } from '@opentelemetry/api';
import { InMemorySpanExporter, NodeTracerProvider, SimpleSpanProcessor } from '@opentelemetry/sdk-trace-node';
import { expect } from 'chai';
import type { Headers, ServerInterceptor } from '../../../src/index.js';
import { tracing } from '../../../src/tracing/index.js';
import { errorOf, until } from '../cluster/support.js';
import { ThreadCluster } from './thread-cluster.js';

describe('a handler in a thread', () => describeHandler('threads'));
describe('a handler in a process', () => describeHandler('processes'));

describe('a process of a pool', () => {
  it('inherits NODE_OPTIONS without the flags that apply only to its worker', async () => {
    const { env } = process;
    const pool = await ThreadCluster.start();
    try {
      process.env = { ...env, NODE_OPTIONS: '--no-deprecation --inspect-port=9230' };
      await pool.addWorker({ processes: 1 });
      expect(await pool.run('variable', 'NODE_OPTIONS')).to.equal('--no-deprecation');
    } finally {
      process.env = env;
      await pool.close();
    }
  });
});

function describeHandler(kind: 'threads' | 'processes'): void {
  let pool: ThreadCluster;
  /** The input and the values of the last call, as an interceptor sees them. */
  let last: { readonly input: unknown; readonly values: Map<unknown, unknown> };

  before(async () => {
    const remember: ServerInterceptor = (next) => (input, context) => {
      context.values.set('user', { name: 'u1' });
      last = { input, values: context.values };
      return next(input, context);
    };
    pool = await ThreadCluster.start();
    await pool.addWorker({ [kind]: 1, graceMs: 600_000 }, { interceptors: [tracing(), remember] });
    expect(await pool.run('thread')).to.be.above(0);
  });

  beforeEach(() => {
    pool.logged.length = 0;
  });

  after(async () => {
    await pool.close();
  });

  it('receives and returns the values that an ordinary handler does', async () => {
    const value = {
      bytes: [Buffer.from('a'), Buffer.alloc(0)],
      numbers: [new Float32Array([0.5, 2]), new BigInt64Array([-1n])],
      big: 2n ** 60n,
      date: new Date(5),
      map: new Map([[1, new Set([Buffer.from('b')])]]),
      nothing: [undefined, null],
    };
    expect(await pool.run('echo', value)).to.deep.equal(value);
    expect(await pool.run('areBuffers', [Buffer.from('a'), Buffer.alloc(2 ** 21)])).to.deep.equal([true, true]);
    expect(await pool.run('slice')).to.deep.equal(Buffer.from([1, 1, 1]));
    expect(await pool.run('instances')).to.deep.equal({ point: { x: 1 }, url: 'https://a.example/b', json: 5 });
  });

  it('leaves the buffers of an input to the main thread', async () => {
    const [small, large] = [Buffer.alloc(100_000, 1), Buffer.alloc(2 ** 21, 2)];
    const echoed = (await pool.run('echo', [small, large])) as Buffer[];
    expect(Buffer.concat(echoed).equals(Buffer.concat([small, large]))).to.equal(true);
    expect((last.input as { input: Buffer[] }).input.map(({ length }) => length)).to.deep.equal([100_000, 2 ** 21]);
  });

  it('leaves the buffers of an output to the handler', async () => {
    for (let i = 0; i < 2; i++) expect(await pool.run('kept', 'small')).to.have.length(100_000);
    for (let i = 0; i < 2; i++) expect(await pool.run('kept', 'large')).to.have.length(2 ** 21);
  });

  it('names the path of an instance with private fields, in an output and in the details of an error', async () => {
    const error = await errorOf(pool.run('private', 'output'));
    expect(error.reason).to.equal('OUTPUT_INVALID');
    expect(pool.logged[0]?.err?.message).to.include('.prices[0] is an instance of Money with private fields');
    const { details } = await errorOf(pool.run('private', 'details'));
    expect(details).to.have.property('omitted').that.includes('details.prices[0] is an instance of Money');
  });

  it('has its input and output validated, and can use an instance that the schema has made', async () => {
    expect(await pool.jobs.parse('https://a.example/b')).to.equal('b');
    expect((await errorOf(pool.jobs.parse('b'))).reason).to.equal('INPUT_INVALID');
    expect((await errorOf(pool.jobs.parse('https://a.example/'))).reason).to.equal('OUTPUT_INVALID');
  });

  it('fails with OUTPUT_INVALID for output that cannot be sent', async () => {
    const error = await errorOf(pool.run('function'));
    expect(error.reason).to.equal('OUTPUT_INVALID');
    expect(error.message).not.to.include('list');
    expect(pool.logged[0]?.err?.message).to.include('output.list[0] is a function');
    expect((await errorOf(pool.run('cycle'))).reason).to.equal('OUTPUT_INVALID');
  });

  it('passes an RpcError to the caller, and any other error to the log', async () => {
    const error = await errorOf(pool.run('reject'));
    expect(error).to.deep.include({ code: 'NOT_FOUND', message: 'no such image', retryAfterMs: 7 });
    expect(error.details).to.deep.equal({ id: Buffer.from('a') });
    expect((await errorOf(pool.run('fail'))).reason).to.equal('HANDLER_FAILED');
    expect(pool.logged.map(({ message }) => message)).to.deep.equal(['handler failed']);
    expect(pool.logged[0]?.err?.stack).to.match(/^TypeError: a bug\n.*thread-handlers/);
  });

  it('has headers, the peer, the deadline and the values of interceptors', async () => {
    let headers: Headers = {};
    const onHeaders = (received: Headers): void => {
      headers = received;
    };
    expect(await pool.run('context', null, { headers: { tenant: 't1' }, onHeaders })).to.deep.equal({
      method: 'jobs.run',
      header: 't1',
      peer: 'client2',
      rights: [true, false],
      host: '127.0.0.1',
      earlyData: false,
      hasDeadline: true,
    });
    expect(headers['answered-by']).to.equal('handler');
    expect(last.values.get('seen')).to.deep.equal({ name: 'u1' });
  });

  it('calls other services with context.client', async () => {
    expect(await pool.run('nested')).to.deep.equal({
      length: 3,
      counted: [1, 2, 3],
      sum: 6,
      failures: ['CANCELLED_BY_CALLER', 'INPUT_INVALID'],
      all: [2],
    });
  });

  it('calls all workers, and has a partial answer before its own deadline', async () => {
    expect(await pool.run('scattered', undefined, { timeoutMs: 2_500 })).to.deep.equal([2, 2, 'DEADLINE', 'DEADLINE']);
  });

  it('calls its own service, also recursively, while other calls wait for its slot', async () => {
    const results = await Promise.all([0, 2, 0, 1].map((depth) => pool.run('ownService', depth)));
    expect(results).to.deep.equal(Array(4).fill(['a', 'b', 3, 9]));
  });

  it('receives a batch, whose calls keep their own context and error', async () => {
    const texts: unknown[] = [];
    const embed = (text: string, at: number) =>
      pool.jobs
        .embed(text, {
          fairnessKey: `t${at}`,
          timeoutMs: 150_000,
          onHeaders: (headers) => texts.push([at, headers.text]),
        })
        .catch(({ reason, message }) => (reason === 'APPLICATION' ? message : reason));
    expect(await Promise.all(['a', 'invalid', 'cycle', 'bc'].map(embed))).to.deep.equal([
      new Float32Array([1, 4]),
      't1 sent nonsense',
      'OUTPUT_INVALID',
      new Float32Array([2, 4]),
    ]);
    expect(texts).to.deep.include.members([
      [0, 'a'],
      [3, 'bc'],
    ]);
  });

  it('uses keys, watches, leases and locks', async () => {
    expect(await pool.run('metadata')).to.deep.equal({
      isEntry: true,
      json: { a: 1 },
      leased: true,
      event: 'put',
      succeeded: true,
      held: [true, false, false],
    });
  });

  it('sends the input that a call had when it was made', async () => {
    expect(await pool.run('reusedInput')).to.deep.equal([1, 3]);
  });

  it('is notified when the end of its call releases a lock', async () => {
    await pool.run('keepLock');
    await pool.sees('kept: LOCK_LOST');
    expect(pool.events).not.to.include('released: LOCK_LOST');
  });

  it('cannot use its context after its call', async () => {
    await pool.run('keepContext');
    expect((await errorOf(pool.run('useKeptContext'))).message).to.include('the call has ended');
  });

  it('reads and writes streams', async () => {
    expect(await pool.jobs.sum([Buffer.from([1]), Buffer.from([2])])).to.equal(3);
    const doubled: number[] = [];
    for await (const n of pool.jobs.double([1, 2, 3])) doubled.push(n);
    expect(doubled).to.deep.equal([2, 4, 6]);
  });

  it('sees a cancellation while it computes without await, and keeps its thread', async () => {
    const thread = await pool.run('thread');
    const cancel = new AbortController();
    const call = errorOf(pool.run('compute', null, { signal: cancel.signal }));
    await pool.sees('computing');
    cancel.abort();
    await Promise.all([call, pool.sees('CANCELLED_BY_CALLER')]);
    expect(await pool.run('thread')).to.equal(thread);
  });

  it('reports progress while it computes, and logs nothing when the reader leaves', async () => {
    for await (const step of pool.jobs.progress(null)) if (step === 2) break;
    await pool.sees('cleaned up');
    await pool.run('thread');
    expect(pool.logged).to.deep.equal([]);
  });

  describe('with tracing', () => {
    const exporter = new InMemorySpanExporter();
    const spans = (name: string) => exporter.getFinishedSpans().filter((span) => span.name === name);

    before(() => new NodeTracerProvider({ spanProcessors: [new SimpleSpanProcessor(exporter)] }).register());
    beforeEach(() => exporter.reset());
    after(() => {
      for (const api of [trace, context, propagation]) api.disable();
    });

    it('makes its calls within the span of its own call', async () => {
      await pool.run('span');
      await until(() => spans('jobs/run').length === 1);
      expect(spans('helper/length')[0]?.parentSpanContext?.spanId).to.equal(spans('jobs/run')[0]?.spanContext().spanId);
    });

    it('adds its own spans to the trace when the thread has a provider', async () => {
      await pool.run('startTracing');
      const inner = (await pool.run('span')) as { traceId: string; spanId: string };
      await until(() => spans('jobs/run').length === 2);
      expect(inner.traceId).to.equal(spans('jobs/run')[1]?.spanContext().traceId);
      expect(spans('helper/length')[0]?.parentSpanContext?.spanId).to.equal(inner.spanId);
    });

    it('keeps the trace in a generator, from its start', async () => {
      await pool.run('startTracing');
      const ids: unknown[] = [];
      for await (const id of pool.jobs.traceIds(null)) ids.push(id);
      await until(() => spans('jobs/traceIds').length === 1);
      expect(ids).to.deep.equal(Array(2).fill(spans('jobs/traceIds')[0]?.spanContext().traceId));
    });
  });
}
