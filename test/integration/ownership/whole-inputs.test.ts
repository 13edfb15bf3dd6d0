import { createHash } from 'node:crypto';
import { EventEmitter, on, once } from 'node:events';
import { createReadStream, openSync } from 'node:fs';
import { createInterface } from 'node:readline';
import { addAbortSignal, PassThrough, Readable, Stream } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect } from 'chai';
import { createClient } from '../../../src/http/browser/index.js';
import {
  bidiStream,
  clientStream,
  defineService,
  implement,
  RpcError,
  reopenable,
  serverStream,
} from '../../../src/index.js';
import { type ClientInterceptor, type ServerInterceptor, serviceClient } from '../../../src/rpc/index.js';
import { errorOf } from '../cluster/support.js';
import { collect, failureOf, Gate, MemoryWorld } from '../rpc/world.js';

type Input = AsyncIterable<unknown> | Iterable<unknown>;

const Files = defineService('files', {
  store: clientStream<unknown, string>(),
  echo: bidiStream<unknown, string>(),
  load: serverStream<string, unknown>(),
});
const BRIEFLY = { waitForReady: true, timeoutMs: 10 };
const ignore = () => undefined;
const letters = () => Readable.from(['a', 'b', 'c'], { objectMode: false });
const watched = () => letters().on('data', ignore);
const lines = () => createInterface(Readable.from(['a\nb', '\nc\n']));
const textOf = (chunks: unknown[]) => chunks.map((chunk) => Buffer.from(chunk as string).toString()).join('');

async function* wrapped(input: unknown) {
  yield* input as Input;
}

/** Flows in the next event-loop iteration, as a file or a child process may. */
function arriving(): Readable {
  const stream = new PassThrough().on('data', ignore);
  setImmediate(() => stream.end('abc'));
  return stream;
}

async function* withHeader(header: unknown[], input: unknown) {
  yield* header;
  yield* input as Input;
}

function emitLetters<Emitter extends EventEmitter>(emitter: Emitter): Emitter {
  process.nextTick(() => {
    for (const letter of 'abc') emitter.emit('data', letter);
    emitter.emit('end');
  });
  return emitter;
}

class Feed extends EventEmitter {
  [Symbol.asyncIterator]() {
    const buffer = new PassThrough();
    this.on('data', (letter) => buffer.write(letter)).on('end', () => buffer.end());
    const iterator = buffer[Symbol.asyncIterator]();
    return { next: () => iterator.next() };
  }
}

/** Each produces `abc`. Most do not wait for a reader. */
const EAGER_SOURCES: Record<string, () => unknown> = {
  'a stream with a listener': watched,
  'a resumed stream': () => letters().resume(),
  'a readline interface': lines,
  'an iterable emitter': () => emitLetters(new Feed()),
  'a legacy stream': () => emitLetters(Object.assign(new Stream(), { readable: true })),
  'a composed stream': () => watched().compose(wrapped),
  'a mapped stream': () => watched().map((chunk) => chunk),
  'a stream from a stream': () => Readable.from(watched()),
  'a generator around a stream': () => wrapped(watched()),
  'a generator around a readline interface': () => wrapped(lines()),
  'a generator with a header': () => withHeader([''], arriving()),
  'a generator with many header lines': () => withHeader(Array(31).fill(''), createInterface(arriving())),
  'a web stream with a header': () => ReadableStream.from(withHeader([Buffer.alloc(0)], arriving())),
  'a reopenable generator with a header': () => reopenable(() => withHeader(['', ''], arriving())),
  'an iterable around a stream'() {
    const stream = watched();
    return { [Symbol.asyncIterator]: () => wrapped(stream) };
  },
  'a composed readline interface': () => Readable.from(lines()).compose(wrapped),
  'a reopenable stream with a listener': () => reopenable(async () => watched()),
  'a generator function': () => () => wrapped(watched()),
  'a Blob': () => new Blob(['abc']),
  'a TransformStream'() {
    const transform = new TransformStream();
    void new Blob(['abc']).stream().pipeTo(transform.writable);
    return transform;
  },
};

const ONE_SHOT_SOURCES: Record<string, () => Input> = {
  'an async generator': () => wrapped('abc'),
  *'a generator'() {
    yield* 'abc';
  },
  'an array iterator': () => [...'abc'].values(),
  'a Node.js stream': () => Readable.from([...'abc']),
  'a web stream': () => new Blob([...'abc']).stream(),
  'the iterator of a web stream': () => new Blob([...'abc']).stream().values(),
  'a readline interface': lines,
  'an iterable around a generator'() {
    const generator = wrapped('abc');
    return { [Symbol.asyncIterator]: () => wrapped(generator) };
  },
};

const slow: ClientInterceptor = (next) => (request) => nextIteration().then(() => next(request));
const wrap: ClientInterceptor = (next) => (request) => next({ ...request, input: wrapped(request.input) });
const retry: ClientInterceptor = (next) => (request) => Promise.resolve(next(request)).catch(() => next(request));
const wrapAndRetry: ClientInterceptor = (next) => retry(wrap(next));

describe('the whole input', () => {
  let world: MemoryWorld;
  /** The number of messages after which the next handler fails. */
  let failAfter: number | undefined;
  beforeEach(() => {
    world = new MemoryWorld();
    failAfter = undefined;
  });
  afterEach(() => world.close());

  const connect = (...interceptors: ClientInterceptor[]) => serviceClient(Files, world.channel({ interceptors }));
  const outcomeOf = (call: Promise<unknown>) => world.run(call.catch(({ reason }: RpcError) => reason));

  async function store(input: AsyncIterable<unknown>) {
    const count = failAfter;
    failAfter = undefined;
    const chunks = await collect(input, count);
    if (count !== undefined) throw new RpcError('INTERNAL', 'the disk has failed');
    return textOf(chunks);
  }

  function serve(...interceptors: ServerInterceptor[]) {
    async function* echo(input: AsyncIterable<unknown>) {
      yield await store(input);
    }
    world.serve(implement(Files, { store, echo, load: (name) => EAGER_SOURCES[name]!() as Input }), { interceptors });
  }

  for (const [name, open] of Object.entries(EAGER_SOURCES)) {
    it(`arrives from ${name}, although the call waits`, async () => {
      serve();
      for (const files of [connect(), connect(slow), connect(slow, wrap, slow)]) {
        const [stored, echoed] = [files.store(open() as Input), files.echo(open() as Input)];
        await nextIteration();
        expect(await world.run(Promise.all([stored, collect(echoed)]))).to.deep.equal(['abc', ['abc']]);
      }
    });

    it(`arrives from ${name} in an interceptor's retry of a call that no worker has read`, async () => {
      const later: ClientInterceptor = (next) => (request) =>
        Promise.resolve(next({ ...request, options: { ...request.options, ...BRIEFLY } })).catch(() => {
          serve();
          return next({ ...request, options: { ...request.options, waitForReady: true } });
        });
      expect(await world.run(connect(later).store(open() as Input))).to.equal('abc');
    });

    it(`arrives from ${name} that a handler returns to a slow interceptor`, async () => {
      serve((next) => (input, context) => nextIteration(next(input, context)));
      expect(textOf(await world.run(collect(connect().load(name))))).to.equal('abc');
    });
  }

  it('arrives from a generator that reuses its message while the call waits', async () => {
    world.serve(implement(defineService('files', { store: clientStream() }), { store: (input) => collect(input) }));
    class Row {
      id = 0;
    }
    const bytes = Buffer.alloc(1);
    const [row, nested] = [new Row(), { rows: [{ id: 0 }] }];
    const cases: [(id: number) => unknown, (id: number) => unknown][] = [
      [(id) => bytes.fill(id), (id) => Buffer.of(id)],
      [(id) => Object.assign(nested.rows[0]!, { id }) && nested, (id) => ({ rows: [{ id }] })],
      [(id) => [Object.assign(row, { id })], (id) => [{ id }]],
    ];
    const ids = Array.from({ length: 40 }, (_, id) => id);
    for (const [reused, expected] of cases) {
      async function* input() {
        for (const id of ids) yield reused(id);
      }
      expect(await world.run(connect(slow).store(input()))).to.deep.equal(ids.map(expected));
    }
  });

  it('is read ahead by at most 32 messages or 32 KiB while the call has no worker', async () => {
    const counts: number[] = [];
    for (const size of [1, 20_000, 40_000]) {
      let count = 0;
      async function* endless() {
        for (count = 1; ; count++) yield Buffer.alloc(size);
      }
      await errorOf(world.run(connect().store(endless(), BRIEFLY)));
      counts.push(count);
    }
    expect(counts).to.deep.equal([32, 2, 1]);
  });

  it('arrives from a flowing stream that an async handler returns', async () => {
    world.serve(
      implement(defineService('files', { load: serverStream() }), { load: (async () => watched()) as never }),
    );
    expect(textOf(await world.run(collect(connect().load(''))))).to.equal('abc');
  });

  it('arrives, and also reaches a listener and a pipe that are added after the call', async () => {
    serve();
    for (const files of [connect(), connect(slow)]) {
      const [input, seen] = [letters(), [] as unknown[]];
      const stored = files.store(input);
      const copy = collect(input.on('data', (chunk) => seen.push(chunk)).pipe(new PassThrough()));
      await nextIteration();
      expect([await world.run(stored), textOf(seen), textOf(await copy)]).to.deep.equal(['abc', 'abc', 'abc']);
    }
  });

  it('is taken without a change to the methods of its source', async () => {
    serve();
    const methodsOf = (source: object) =>
      Reflect.ownKeys(source).filter(
        (key) => typeof Object.getOwnPropertyDescriptor(source, key)?.value === 'function',
      );
    for (const open of Object.values(ONE_SHOT_SOURCES)) {
      const input = open();
      const before = methodsOf(input);
      expect(await world.run(connect(slow).store(input))).to.equal('abc');
      expect(methodsOf(input)).to.deep.equal(before);
    }
  });

  const READERS: Record<string, (input: AsyncIterable<unknown>) => unknown> = {
    'pipes it': (input) => Readable.from(input).pipe(new PassThrough()),
    'converts it to a web stream': (input) => ReadableStream.from(input),
    'collects it': (input) => collect(input),
    async *'takes its first chunk, and passes the rest on after it'(input) {
      const iterator = input[Symbol.asyncIterator]();
      yield (await iterator.next()).value;
      yield* { [Symbol.asyncIterator]: () => iterator };
    },
  };
  for (const [action, read] of Object.entries(READERS)) {
    it(`arrives through an interceptor that ${action}`, async () => {
      serve();
      const reading: ClientInterceptor = (next) => async (request) =>
        next({ ...request, input: await read(request.input as AsyncIterable<unknown>) });
      for (const files of [connect(reading), connect((next) => slow(reading(next)))]) {
        for (const open of [letters, watched]) expect(await world.run(files.store(open()))).to.equal('abc');
      }
    });
  }

  it('is rejected if an interceptor reads from it and then passes it on', async () => {
    serve();
    const peeking: ClientInterceptor = (next) => async (request) => {
      await (request.input as AsyncIterable<unknown>)[Symbol.asyncIterator]().next();
      return next(request);
    };
    expect(await outcomeOf(connect(peeking).store(letters()))).to.equal('INPUT_INVALID');
  });

  it('is rejected if the program takes a part during the call', async () => {
    serve();
    const input = Readable.from([...'abc']);
    const stored = connect(slow).store(input);
    await collect(input.iterator({ destroyOnReturn: false }), 1);
    expect(await outcomeOf(stored)).to.equal('INPUT_INVALID');
  });

  it('is not taken from the rest of any stream that has flowed before the call', async () => {
    serve();
    const input = new PassThrough().on('data', ignore);
    input.write('a');
    await nextIteration();
    expect(await outcomeOf(connect().store(input.end('bc')))).to.equal('INPUT_INVALID');
  });

  it('is the rest of a stream whose header a listener has taken on purpose', async () => {
    serve();
    const input = new PassThrough();
    input.write('header');
    await new Promise((resolve) => input.once('data', () => resolve(input.pause())));
    expect(await outcomeOf(connect().store(input.end('abc')))).to.equal('abc');
  });

  it('is not taken from the rest of a file that has flowed before the call', async () => {
    serve();
    const consumers: ((file: Readable) => Promise<unknown>)[] = [
      (file) => once(file.on('data', ignore), 'data'),
      (file) => {
        file.pipe(new PassThrough({ highWaterMark: 1 }));
        return once(file, 'pause');
      },
      (file) => pipeline(file, createHash('sha256')),
      (file) => once(file, 'data').then(() => once(file, 'data')),
    ];
    for (const consume of consumers) {
      for (const fd of [undefined, openSync(new URL(import.meta.url), 'r')]) {
        const file = createReadStream(new URL(import.meta.url), { highWaterMark: 1_024, ...(fd && { fd }) });
        await consume(file);
        expect(await outcomeOf(connect().store(file))).to.equal('INPUT_INVALID');
      }
    }
  });

  for (const encoding of [undefined, 'utf8', 'base64'] as const) {
    it(`is not taken from the rest of a file whose flow resumes with the call, in ${encoding ?? 'bytes'}`, async () => {
      serve();
      const file = createReadStream(new URL(import.meta.url), { highWaterMark: 1_024, encoding });
      file.pipe(new PassThrough({ highWaterMark: 1 }));
      await once(file, 'pause');
      while (file.readableLength === 0) await nextIteration();
      file.pipe(createHash('sha256'));
      expect(await outcomeOf(connect().store(file))).to.equal('INPUT_INVALID');
    });
  }

  it('is not taken from the rest of a stream that an interceptor pipes again', async () => {
    serve();
    const pipe: ClientInterceptor = (next) => (request) => {
      const withHeader = new PassThrough();
      withHeader.write('header');
      return next({ ...request, input: Readable.from(request.input as Input).pipe(withHeader) });
    };
    failAfter = 9;
    expect(await outcomeOf(connect((next) => retry(pipe(next))).store(letters()))).to.equal('INPUT_INVALID');
  });

  it("fails the call as UNKNOWN if it is aborted, unless the signal is also the call's", async () => {
    serve();
    for (const files of [connect(), connect(slow), connect(wrap)]) {
      for (const wrapper of [(input: Input) => input, wrapped]) {
        for (const waitMs of [0, 100]) {
          const controller = new AbortController();
          const { signal } = controller;
          const open = () => wrapper(addAbortSignal(signal, new PassThrough()));
          const failures = Promise.all([errorOf(files.store(open())), errorOf(files.store(open(), { signal }))]);
          if (waitMs > 0) await world.pass(waitMs);
          controller.abort();
          const [own, shared] = await world.run(failures);
          expect([own.code, (own.cause as Error).name]).to.deep.equal(['UNKNOWN', 'AbortError']);
          expect(shared.reason).to.equal('CANCELLED_BY_CALLER');
        }
      }
    }
  });

  it('cannot be bare bytes, which would be sent as numbers', async () => {
    const bytes = Buffer.from('abc');
    const load = () => bytes;
    world.serve(implement(Files, { store, echo: wrapped as never, load }));
    const files = connect();
    for (const call of [files.store(bytes), collect(files.echo(new Uint8Array(bytes)))].map(errorOf)) {
      expect(await world.run(call)).to.include({ reason: 'INPUT_INVALID', maybeExecuted: false });
    }
    for (const call of [() => files.store(bytes), () => files.store(reopenable(load))]) {
      expect((await errorOf(world.run(call()))).message).to.include('[bytes]');
    }
    expect((await errorOf(world.run(collect(files.load(''))))).message).to.equal('the handler of files.load failed');
    const browser = createClient({ url: 'http://localhost', fetch: () => Promise.reject(new Error('offline')) });
    expect(await failureOf(browser.service(Files).store(bytes))).to.include({ reason: 'INPUT_INVALID' });
  });

  it('fails the call if it is a readline interface whose input is destroyed, but not after it was closed', async () => {
    serve();
    for (const isClosedFirst of [false, true]) {
      const input = new PassThrough();
      const reader = createInterface(input);
      const stored = connect().store(reader);
      const outcome = stored.catch(({ message }: RpcError) => message);
      input.write('abc\n');
      await world.pass(100);
      if (isClosedFirst) reader.close();
      input.destroy();
      expect(await world.run(outcome)).to.equal(isClosedFirst ? 'abc' : 'Premature close');
    }
  });

  it('can be discarded by an interceptor', async () => {
    const cache: ClientInterceptor = () => (request) =>
      collect(request.input as AsyncIterable<unknown>).then(() => 'cached');
    expect(await outcomeOf(connect(cache).store(letters()))).to.equal('cached');
  });

  it('may be a collection that has become empty since a call failed', async () => {
    serve();
    const [rows, files] = [['a'], connect()];
    const outbox = { [Symbol.iterator]: () => rows.splice(0).values() };
    failAfter = 1;
    await errorOf(world.run(files.store(outbox)));
    expect(await outcomeOf(files.store(outbox))).to.equal('');
  });

  it('reaches its other pipe as soon as the call has failed, and a retry is then rejected', async () => {
    const input = letters();
    const copy = collect(input.pipe(new PassThrough()));
    await errorOf(world.run(connect().store(input, BRIEFLY)));
    expect(textOf(await copy)).to.equal('abc');
    serve();
    expect(await outcomeOf(connect().store(input))).to.equal('INPUT_INVALID');
  });

  it("of an emitter that passes on another's events stops listening when the call fails", async () => {
    const inner = new EventEmitter();
    const outer = Object.assign(new EventEmitter(), { [Symbol.asyncIterator]: () => on(inner, 'row') });
    await errorOf(world.run(connect().store(outer, BRIEFLY)));
    await nextIteration();
    expect(inner.listenerCount('row')).to.equal(0);
  });

  it('of an emitter reaches each of two calls', async () => {
    serve();
    const [feed, files] = [emitLetters(new Feed()), connect(slow)];
    expect(await world.run(Promise.all([files.store(feed), files.store(feed)]))).to.deep.equal(['abc', 'abc']);
  });

  for (const [name, open] of Object.entries(ONE_SHOT_SOURCES).filter(([each]) => !each.includes('around'))) {
    it(`of ${name} is not divided between calls, nor sent again as an empty one`, async () => {
      serve();
      for (const { store } of [connect(), connect(wrap)]) {
        const shared = open();
        expect(await Promise.all([outcomeOf(store(shared)), outcomeOf(store(shared))])).to.have.members([
          'abc',
          'INPUT_INVALID',
        ]);
        expect((await errorOf(world.run(store(shared)))).message).to.include('reopenable');
      }
    });
  }

  describe('is not replaced by its rest in a retry', () => {
    for (const [name, open] of Object.entries(ONE_SHOT_SOURCES)) {
      it(`with ${name}`, async () => {
        serve();
        for (const count of [1, 9]) {
          for (const files of [connect(), connect(wrap)]) {
            for (const call of [files.store, (input: Input) => collect(files.echo(input))]) {
              const input = open();
              failAfter = count;
              await errorOf(world.run<unknown>(call(input)));
              expect(await outcomeOf(call(input))).to.equal('INPUT_INVALID');
            }
          }
          for (const files of [
            connect(retry),
            connect(retry, wrap),
            connect(wrap, retry, wrap),
            connect(wrapAndRetry),
          ]) {
            failAfter = count;
            expect(await outcomeOf(files.store(open()))).to.equal('INPUT_INVALID');
          }
        }
      });
    }

    it('with a hand-written cursor that a call without a worker has closed', async () => {
      const rows = wrapped('abc');
      const cursor = { next: () => rows.next(), return: () => rows.return(), [Symbol.asyncIterator]: () => cursor };
      await errorOf(world.run(connect().store(cursor, BRIEFLY)));
      serve();
      expect((await errorOf(world.run(connect().store(cursor)))).message).to.include('reopenable');
    });

    it('with a hand-written cursor that the function of reopenable returns again', async () => {
      serve();
      const rows = wrapped('abc');
      const cursor = { next: () => rows.next(), [Symbol.asyncIterator]: () => cursor };
      failAfter = 1;
      expect(await outcomeOf(connect(retry).store(reopenable(() => cursor)))).to.equal('INPUT_INVALID');
    });

    it('with a stream that the function of reopenable only wraps', async () => {
      serve();
      const wrappers: ((file: Readable) => Input)[] = [
        (file) => file.map((chunk) => chunk),
        (file) => file.pipe(new PassThrough({ objectMode: true })),
        (file) => withHeader(['header'], file),
      ];
      for (const wrapper of wrappers) {
        const file = Readable.from([...'abc']);
        failAfter = 9;
        expect(await outcomeOf(connect(retry).store(reopenable(() => wrapper(file))))).to.equal('INPUT_INVALID');
      }
    });

    it('with a stream that the function of reopenable pipes again, although most of it is left', async () => {
      serve();
      const file = new PassThrough();
      file.write('a');
      const refill: ClientInterceptor = (next) => (request) =>
        Promise.resolve(next(request)).catch(() => {
          file.end('bcdef');
          return next(request);
        });
      failAfter = 1;
      // Like gzip with a chunk in the thread pool, the first result closes only after the retry has begun.
      const reopened = new Gate();
      const destroy = (error: Error | null, done: (error: Error | null) => void) =>
        void reopened.promise.then(() => done(error));
      const input = reopenable(() => {
        if (file.writableEnded) reopened.open();
        return file.pipe(new PassThrough({ destroy }));
      });
      expect(await outcomeOf(connect(refill).store(input))).to.equal('INPUT_INVALID');
    });

    it('with the iterator of events.on', async () => {
      serve();
      const [input, files] = [on(emitLetters(new EventEmitter()), 'data'), connect()];
      failAfter = 1;
      await errorOf(world.run(files.store(input)));
      expect(await outcomeOf(files.store(input))).to.equal('INPUT_INVALID');
    });

    it("with a generator for which an interceptor's first wrapper is still waiting", async () => {
      serve();
      const resumed = new Gate();
      async function* input() {
        yield 'a';
        await resumed.promise;
        yield* 'bcdefg';
      }
      failAfter = 1;
      const stored = errorOf(connect(wrapAndRetry).store(input()));
      await world.pass(1_000);
      resumed.open();
      expect((await world.run(stored)).reason).to.equal('INPUT_INVALID');
    });

    it('by the browser client', async () => {
      const files = createClient({
        url: 'http://localhost',
        fetch: () => Promise.reject(new Error('offline')),
      }).service(Files);
      for (const input of [wrapped('abc'), new Blob(['abc']).stream(), letters()]) {
        expect(await failureOf(files.store(input))).to.include({ reason: 'INPUT_CONSUMED', retryable: false });
        expect(await failureOf(files.store(input))).to.include({ reason: 'INPUT_INVALID' });
      }
      const unread = [...'abc'].values();
      await failureOf(files.store(unread, { signal: AbortSignal.abort() }));
      const restartable = Object.assign([...'abc'], { pipe: ignore });
      expect(await failureOf(files.store(unread))).to.include({ reason: 'INPUT_CONSUMED' });
      for (const input of [restartable, restartable]) {
        expect(await failureOf(files.store(input))).to.include({ reason: 'CONNECTION_LOST' });
      }
    });
  });

  it('is sent again if it is a collection or reopenable', async () => {
    serve();
    const restartable = { [Symbol.asyncIterator]: () => wrapped('abc') };
    for (const files of [connect(retry), connect(retry, wrap), connect(wrapAndRetry)]) {
      for (const input of [[...'abc'], reopenable(letters), reopenable(() => restartable)]) {
        failAfter = 9;
        expect(await outcomeOf(files.store(input))).to.equal('abc');
      }
    }
  });

  it('of a reopenable input may be smaller in the next call', async () => {
    serve();
    const versions = ['abc', 'a'];
    const input = reopenable(() => Readable.from(versions.shift()!).pipe(new PassThrough()));
    const { store } = connect();
    expect([await outcomeOf(store(input)), await outcomeOf(store(input))]).to.deep.equal(['abc', 'a']);
  });

  it('of an iterable that starts again reaches one successful call after another', async () => {
    serve();
    const [input, { store }] = [{ [Symbol.asyncIterator]: () => wrapped('abc') }, connect()];
    expect([await outcomeOf(store(input)), await outcomeOf(store(input))]).to.deep.equal(['abc', 'abc']);
  });
});
