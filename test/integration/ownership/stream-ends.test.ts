import { AsyncLocalStorage } from 'node:async_hooks';
import { once } from 'node:events';
import { createReadStream } from 'node:fs';
import { createServer, request as httpRequest } from 'node:http';
import type { AddressInfo } from 'node:net';
import { createInterface } from 'node:readline';
import { PassThrough, Readable } from 'node:stream';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect } from 'chai';
import { LIMITS } from '../../../src/base/index.js';
import {
  bidiStream,
  clientStream,
  defineService,
  implement,
  RpcError,
  serverStream,
  silentLogger,
} from '../../../src/index.js';
import { type Handlers, type ServerInterceptor, serviceClient } from '../../../src/rpc/index.js';
import { tracing } from '../../../src/tracing/index.js';
import { errorOf } from '../cluster/support.js';
import { collect, Gate, MemoryWorld } from '../rpc/world.js';
import { QUIET_SOURCES, SOURCE_FORMS } from './sources.js';

const Streams = defineService('streams', {
  upload: clientStream<unknown, unknown>(),
  echo: bidiStream<unknown, unknown>(),
  feed: serverStream<void, unknown>(),
  exclusive: serverStream<void, unknown>({ concurrency: 1 }),
});
const ABORTED = { signal: AbortSignal.abort() };

describe('the ends of a stream', () => {
  let world: MemoryWorld;
  let warnings: object[];
  beforeEach(() => {
    world = new MemoryWorld();
    warnings = [];
  });
  afterEach(() => world.close());

  const connect = () => serviceClient(Streams, world.channel());

  function serve(handlers: Partial<Handlers<typeof Streams.methods>> = {}, interceptors: ServerInterceptor[] = []) {
    const error = (fields: object) => void world.errors.push(fields);
    const logger = { ...silentLogger, warn: (fields: object) => void warnings.push(fields), error };
    const service = implement(Streams, {
      upload: (inputs) => collect(inputs),
      echo: (inputs) => inputs,
      feed: () => [],
      exclusive: () => [],
      ...handlers,
    });
    world.serve(service, { interceptors, logger });
    return connect();
  }

  /** Waits for a message that does not come, and leaves. */
  async function visit(replies: AsyncIterable<unknown>) {
    const iterator = replies[Symbol.asyncIterator]();
    const reads = collect({ [Symbol.asyncIterator]: () => iterator });
    await world.pass(100);
    await iterator.return?.();
    await reads;
    await world.pass(100);
  }

  describe('an input', () => {
    it('that cannot be opened fails a call that is waiting for its connection, or is made later', async () => {
      const [file, failed] = [createReadStream('/no/such/file'), createReadStream('/no/such/file')];
      const { upload, echo } = connect();
      const [error] = await Promise.all([errorOf(upload(file, { waitForReady: true })), once(failed, 'error')]);
      expect(error).to.include({ code: 'UNKNOWN', maybeExecuted: false, cause: file.errored });
      const later = await errorOf(collect(echo(failed)));
      expect(later).to.include({ code: 'UNKNOWN', maybeExecuted: false, cause: failed.errored });
    });

    it('that is a web stream fails a waiting call with its error', async () => {
      const { messages, fail } = QUIET_SOURCES['a web stream'](() => undefined);
      const call = errorOf(connect().upload(messages, { waitForReady: true }));
      fail(new Error('reset'));
      expect((await call).message).to.equal('reset');
    });

    for (const form of SOURCE_FORMS) {
      it(`that is ${form} is closed once if the options are invalid, or if the replies are never read`, async () => {
        const { upload, echo } = serve();
        let closed = 0;
        const all = new Gate();
        const open = () => QUIET_SOURCES[form](() => ++closed === 3 && all.open()).messages;
        const abort = new AbortController();
        await errorOf(upload(open(), { timeoutMs: 'soon' as never }));
        await echo(open())[Symbol.asyncIterator]().return?.();
        echo(open(), { signal: abort.signal });
        abort.abort();
        await all.promise;
        await nextIteration();
        expect(closed).to.equal(3);
      });
    }

    it('that is a generator ends at its next yield', async () => {
      const { upload } = serve({ upload: (inputs) => collect(inputs, 1) });
      const [resumed, ended] = [new Gate(), new Gate()];
      async function* inputs() {
        try {
          yield 1;
          for (;;) yield await resumed.promise;
        } finally {
          ended.open();
        }
      }
      expect(await world.run(upload(inputs()))).to.deep.equal([1]);
      resumed.open();
      await ended.promise;
    });

    for (const form of SOURCE_FORMS) {
      it(`that is ${form} is closed if the call finds no worker, or its channel closes before the replies are read`, async () => {
        const channel = world.channel();
        const { upload, echo } = serviceClient(Streams, channel);
        const [first, second] = [new Gate(), new Gate()];
        await errorOf(world.run(upload(QUIET_SOURCES[form](first.open).messages, { waitForReady: true })));
        await first.promise;
        echo(QUIET_SOURCES[form](second.open).messages);
        await channel.close();
        await second.promise;
      });
    }

    it('that is a synchronous cursor is closed if the call finds no worker', async () => {
      let closed = 0;
      const cursor: IterableIterator<number> = {
        next: () => ({ done: false, value: 1 }),
        return: () => ({ done: true, value: ++closed }),
        [Symbol.iterator]: () => cursor,
      };
      await errorOf(world.run(connect().upload(cursor, { waitForReady: true })));
      await nextIteration();
      expect(closed).to.equal(1);
    });

    it('that starts again for each call can be reused after the reader has left the replies', async () => {
      const { echo } = serve();
      const rows = { [Symbol.asyncIterator]: () => Readable.from([1, 2])[Symbol.asyncIterator]() };
      expect(await world.run(collect(echo(rows), 1))).to.deep.equal([1]);
      expect(await world.run(collect(echo(rows)))).to.deep.equal([1, 2]);
    });

    it('that is a readline interface is closed with its file', async () => {
      const { upload } = serve({ upload: (inputs) => collect(inputs, 1) });
      for (const options of [{}, ABORTED]) {
        const file = new PassThrough();
        const lines = createInterface(file);
        const closed = once(lines, 'close');
        const reply = upload(lines, options);
        file.write('a\nb\n');
        await world.run(Promise.allSettled([reply, closed]));
        expect(file.destroyed).to.equal(true);
      }
    });

    it('that wraps a stream is closed with it, although the call has read nothing', async () => {
      for (const wrap of [(inner: Readable) => Readable.from(inner), (inner: Readable) => inner.map(String)]) {
        const inner = Readable.from(Array(1_000).fill('x'));
        const closed = new Promise((resolve) => inner.on('close', resolve));
        await errorOf(connect().upload(wrap(inner), ABORTED));
        await closed;
        expect(inner.readableEnded).to.equal(false);
      }
    });

    it('that an earlier call has closed is rejected, and not sent as an empty stream', async () => {
      const { upload } = serve();
      const { messages } = QUIET_SOURCES['a web stream'](() => undefined);
      await errorOf(upload(messages, ABORTED));
      await nextIteration();
      expect((await errorOf(world.run(upload(messages)))).reason).to.equal('INPUT_INVALID');
    });

    it('that was cut off is not sent again as an empty stream', async () => {
      const { upload } = serve();
      const { messages } = QUIET_SOURCES['a web stream'](() => undefined);
      expect((await errorOf(world.run(upload(messages, { timeoutMs: 100 })))).reason).to.equal('DEADLINE');
      expect((await errorOf(world.run(upload(messages)))).reason).to.equal('INPUT_INVALID');
    });

    it('that is an HTTP request can still be answered', async () => {
      const { upload } = serve();
      await using server = createServer(async (request, response) => {
        const { code } = await errorOf(upload(request, ABORTED));
        await nextIteration();
        response.setHeader('connection', 'close').end(code);
      }).listen(0, '127.0.0.1');
      await once(server, 'listening');
      const { port } = server.address() as AddressInfo;
      const response = await fetch(`http://127.0.0.1:${port}`, { method: 'POST', body: 'frames' });
      expect(await response.text()).to.equal('CANCELLED');
    });

    it('that is a partly read HTTP request is read to its end, which frees its connection', async () => {
      const { upload } = serve({ upload: async (inputs) => (await collect(inputs, 1)).length });
      await using server = createServer().listen(0, '127.0.0.1');
      await once(server, 'listening');
      const { port } = server.address() as AddressInfo;
      const sent = httpRequest({ host: '127.0.0.1', port, method: 'POST', agent: false }, (reply) => reply.resume());
      sent.write('first');
      const [request, response] = await once(server, 'request');
      await once(request, 'readable');
      expect(await world.run(upload(request))).to.equal(1);
      sent.end(Buffer.alloc(1_000_000));
      await once(request, 'end');
      response.end();
    });
  });

  describe('after an abort', () => {
    it('the caller gets none of the replies that have arrived', async () => {
      const abort = new AbortController();
      const replies = serve({ feed: () => [1, 2, 3] })
        .feed(undefined, { signal: abort.signal })
        [Symbol.asyncIterator]();
      await world.run(replies.next());
      await world.pass(100);
      abort.abort();
      expect((await errorOf(replies.next())).reason).to.equal('CANCELLED_BY_CALLER');
    });

    it('the handler gets none of the inputs that have arrived', async () => {
      const [resumed, read] = [new Gate(), new Gate<unknown>()];
      const { upload } = serve({
        upload: (inputs) => resumed.promise.then(() => collect(inputs, 1)).then(read.open, read.open),
      });
      const abort = new AbortController();
      const call = errorOf(upload([1, 2, 3], { signal: abort.signal }));
      await world.pass(100);
      abort.abort();
      await Promise.all([call, world.pass(100)]);
      resumed.open();
      expect(await read.promise).to.include({ reason: 'CANCELLED_BY_CALLER' });
    });
  });

  describe("a handler's stream", () => {
    for (const form of SOURCE_FORMS.filter((name) => name !== 'a file')) {
      it(`that is ${form} is closed inside the generator of an interceptor, which does not see it complete`, async () => {
        const events: string[] = [];
        const wrap: ServerInterceptor = (next) =>
          async function* (input, context) {
            for await (const message of next(input, context) as AsyncIterable<unknown>) yield message;
            events.push('complete');
          };
        const feed = () => QUIET_SOURCES[form](() => events.push('closed')).messages;
        await visit(serve({ feed }, [wrap, tracing(), wrap]).feed());
        await nextIteration();
        expect([events, world.rpc.inFlight]).to.deep.equal([['closed'], 0]);
      });
    }

    it('can be transformed by an interceptor', async () => {
      const decode: ServerInterceptor = (next) => (input, context) =>
        ReadableStream.from(next(input, context) as AsyncIterable<Buffer<ArrayBuffer>>).pipeThrough(
          new TextDecoderStream(),
        );
      const { feed } = serve({ feed: () => ReadableStream.from([Buffer.from('text')]) }, [decode]);
      expect(await world.run(collect(feed()))).to.deep.equal(['text']);
    });

    it('is not sent as an empty one if an earlier call has read it', async () => {
      const cached = [1, 2].values();
      const { feed } = serve({ feed: () => cached });
      expect(await world.run(collect(feed()))).to.deep.equal([1, 2]);
      await errorOf(world.run(collect(feed())));
      expect(world.errors.pop()).to.have.nested.property('err.message').that.includes('an earlier call has used');
    });

    it('is closed if an interceptor fails afterwards', async () => {
      const stream = Readable.from([1]);
      const deny: ServerInterceptor = (next) => async (input, context) => {
        await next(input, context);
        throw new RpcError('PERMISSION_DENIED', 'no');
      };
      await errorOf(world.run(collect(serve({ feed: () => stream }, [deny]).feed())));
      expect(stream.destroyed).to.equal(true);
    });

    it('is read in the async context that an interceptor sets for each message', async () => {
      const storage = new AsyncLocalStorage<number>();
      const count: ServerInterceptor = (next) =>
        async function* (input, context) {
          const messages = next(input, context) as AsyncGenerator<unknown>;
          for (const number of [1, 2]) yield (await storage.run(number, () => messages.next())).value;
        };
      async function* feed() {
        for (;;) yield storage.getStore();
      }
      const replies = await world.run(collect(serve({ feed }, [count]).feed()));
      storage.disable();
      expect(replies).to.deep.equal([1, 2]);
    });

    it('that waits without its signal stops delaying a drain, and is named once', async () => {
      const event = new Gate();
      async function* feed() {
        yield await event.promise;
      }
      const client = serve({ feed });
      await visit(client.feed());
      await visit(client.feed());
      expect(world.rpc.inFlight).to.equal(2);
      expect(await world.run(world.rpc.drain({ timeoutMs: LIMITS.streamHandlerGraceMs }))).to.equal(true);
      expect(warnings).to.deep.equal([{ method: 'streams.feed', abandoned: 1 }]);
      event.open();
      await world.pass(100);
      expect(world.rpc.inFlight).to.equal(0);
    });

    it("keeps its slot of the method's concurrency for as long as it runs", async () => {
      const event = new Gate<number>();
      async function* exclusive() {
        yield await event.promise;
      }
      const client = serve({ exclusive });
      await visit(client.exclusive());
      await world.pass(LIMITS.streamHandlerGraceMs);
      expect(world.rpc).to.have.property('inFlight', 0);
      expect((await errorOf(world.run(collect(client.exclusive())))).reason).to.equal('OVERLOADED');
      event.open(1);
      expect(await world.run(collect(client.exclusive()))).to.deep.equal([1]);
    });
  });
});
