import { expect } from 'chai';
import {
  bidiStream,
  type ClientInterceptor,
  type ClientRequest,
  chainClient,
  defineService,
  implement,
  type MethodRef,
  type ServerInterceptor,
  serverStream,
  unary,
} from '../../../src/rpc/index.js';
import { chainServer } from '../../../src/rpc/interceptor.js';
import { MethodTable } from '../../../src/rpc/server/method-table.js';

describe('interceptors', () => {
  const method: MethodRef = { name: 'a.b', definition: unary() };

  it('of a client run in order on the way out, and in reverse order on the way back', async () => {
    const trace: string[] = [];
    const named = (name: string): ClientInterceptor => {
      return (next) => async (request) => {
        trace.push(`${name} out`);
        const result = await (next({ ...request, input: `${String(request.input)}${name}` }) as Promise<unknown>);
        trace.push(`${name} back`);
        return result;
      };
    };
    const invoke = chainClient([named('1'), named('2')], async ({ input }) => input);
    const request: ClientRequest = { method, input: 'in', options: {} };
    expect(await invoke(request)).to.equal('in12');
    expect(trace).to.deep.equal(['1 out', '2 out', '2 back', '1 back']);
    expect(request.input).to.equal('in');
  });

  it('of a server wrap each handler once, the first outermost, and may answer themselves', () => {
    let wraps = 0;
    const named = (name: string): ServerInterceptor => {
      return (next, { name: called }) => {
        wraps++;
        return (input, context) => `${name}(${called}:${String(next(input, context))})`;
      };
    };
    const handler = chainServer([named('1'), named('2')], (input) => input, method);
    expect(handler('x', undefined as never)).to.equal('1(a.b:2(a.b:x))');
    expect(handler('y', undefined as never)).to.equal('1(a.b:2(a.b:y))');
    expect(wraps).to.equal(2);
    const refuse: ServerInterceptor = () => () => 'refused';
    expect(chainServer([refuse, named('3')], (input) => input, method)('x', undefined as never)).to.equal('refused');
  });

  it('of a client may be asynchronous for streams, under others that are not', async () => {
    const stream: MethodRef = { name: 'a.list', definition: serverStream() };
    const signs: ClientInterceptor = (next) => async (request) => {
      await Promise.resolve();
      return next({ ...request, input: 3 });
    };
    const doubles: ClientInterceptor = (next) => (request) => double(next(request) as AsyncIterable<number>);
    const invoke = chainClient([doubles, signs], ({ input }) => count(input as number));
    const received = await collect(invoke({ method: stream, input: 0, options: {} }) as AsyncIterable<unknown>);
    expect(received).to.deep.equal([0, 2, 4]);
  });

  it('that reject a stream asynchronously give the error to its reader', async () => {
    const stream: MethodRef = { name: 'a.list', definition: bidiStream() };
    const refuses: ClientInterceptor = () => async () => await Promise.reject(new Error('no token'));
    const result = chainClient([refuses], () => count(1))({ method: stream, input: 0, options: {} });
    const error = await collect(result as AsyncIterable<unknown>).catch((thrown: Error) => thrown.message);
    expect(error).to.equal('no token');
  });

  it('of a server may be asynchronous for streams', async () => {
    const stream: MethodRef = { name: 'a.list', definition: serverStream() };
    const slow: ServerInterceptor = (next) => async (input, context) => await next(input, context);
    const handler = chainServer([slow, slow], (input) => count(input as number), stream);
    expect(await collect(handler(2, undefined as never) as AsyncIterable<unknown>)).to.deep.equal([0, 1]);
  });

  it('of a server do not see the calls of the cluster itself', () => {
    const own = implement(defineService('flotilla.test', { ping: unary() }), { ping: () => 'pong' });
    const refuse: ServerInterceptor = () => () => 'refused';
    const table = new MethodTable(
      {
        services: [own, implement(defineService('a', { b: unary() }), { b: () => 1 })],
        interceptors: [refuse],
        compression: { algorithm: 'gzip', aboveBytes: 1, streamsAboveBytes: 1 },
      },
      { backlog: { partFor: () => undefined } } as never,
    );
    const answer = (name: string) => table.find(name, 0)?.handler({}, undefined as never);
    expect([answer('flotilla.test.ping'), answer('a.b')]).to.deep.equal(['pong', 'refused']);
  });

  it('may be none', () => {
    const handler = (input: unknown) => input;
    expect(chainServer([], handler, method)).to.equal(handler);
  });
});

async function* count(end: number): AsyncGenerator<number> {
  for (let n = 0; n < end; n += 1) yield n;
}

async function* double(numbers: AsyncIterable<number>): AsyncGenerator<number> {
  for await (const n of numbers) yield 2 * n;
}

async function collect(stream: AsyncIterable<unknown>): Promise<unknown[]> {
  const all: unknown[] = [];
  for await (const item of stream) all.push(item);
  return all;
}
