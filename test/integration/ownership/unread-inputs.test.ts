import { PassThrough, Readable, Writable } from 'node:stream';
import { pipeline } from 'node:stream/promises';
import { setImmediate as nextIteration } from 'node:timers/promises';
import { expect } from 'chai';
import { LIMITS } from '../../../src/base/index.js';
import { bidiStream, clientStream, defineService, implement } from '../../../src/index.js';
import { type ClientInterceptor, serviceClient } from '../../../src/rpc/index.js';
import { tracing } from '../../../src/tracing/index.js';
import { errorOf } from '../cluster/support.js';
import { collect, failureOf, MemoryWorld } from '../rpc/world.js';
import { QUIET_SOURCES, SOURCE_FORMS, type SourceForm } from './sources.js';

const Streams = defineService('streams', {
  upload: clientStream<unknown, unknown>(),
  echo: bidiStream<unknown, unknown>(),
});
const GRACE_MS = LIMITS.unreadInputGraceMs;
const BRIEFLY = { waitForReady: true, timeoutMs: 10 };
/** A file is not read in virtual time. */
const FORMS = SOURCE_FORMS.filter((form) => form !== 'a file');

describe('the unread input of a failed call', () => {
  let world: MemoryWorld;
  let closed: number;
  beforeEach(() => {
    world = new MemoryWorld();
    closed = 0;
  });
  afterEach(async () => {
    await world.close();
    await nextIteration();
  });

  const open = (form: SourceForm = 'a Node.js stream') => QUIET_SOURCES[form](() => closed++).messages;
  const connect = (...interceptors: ClientInterceptor[]) => serviceClient(Streams, world.channel({ interceptors }));

  async function fail(call: Promise<unknown>) {
    await errorOf(world.run(call));
    await nextIteration();
  }

  async function closedAfter(ms: number) {
    await nextIteration();
    await world.pass(ms);
    await nextIteration();
    return closed;
  }

  for (const form of FORMS) {
    it(`that is ${form} survives an exponential backoff, and is sent through another channel`, async () => {
      const [input, { upload, echo }] = [open(form), connect(tracing())];
      for (const pauseMs of [10_000, 30_000, 90_000]) {
        await fail(upload(input, BRIEFLY));
        await fail(collect(echo(input, BRIEFLY)));
        expect(await closedAfter(pauseMs)).to.equal(0);
      }
      world.serve(implement(Streams, { upload: (inputs) => collect(inputs, 1), echo: (inputs) => inputs }));
      expect(String(await world.run(connect().upload(input)))).to.equal('first');
      expect(await closedAfter(0)).to.equal(1);
    });

    it(`that is ${form} is closed if no retry comes`, async () => {
      await fail(connect().upload(open(form), BRIEFLY));
      expect([await closedAfter(GRACE_MS - 100), await closedAfter(100)]).to.deep.equal([0, 1]);
    });

    it(`that is ${form} stays open if the program reads it`, async () => {
      const input = open(form);
      await fail(connect().upload(input, BRIEFLY));
      await input[Symbol.asyncIterator]().next();
      expect(await closedAfter(GRACE_MS)).to.equal(0);
    });
  }

  it('stays open for a stalled pipe, and for a reader that holds no lock', async () => {
    const [piped, web] = [open() as Readable, open('a web stream') as ReadableStream];
    piped.unshift(piped.read());
    for (const input of [piped, web]) await fail(connect().upload(input, BRIEFLY));
    piped.pipe(new Writable({ objectMode: true, highWaterMark: 1, write() {} }));
    await collect(web.values({ preventCancel: true }), 1);
    expect(await closedAfter(GRACE_MS)).to.equal(0);
  });

  it('stays open while its retry waits, and is closed at the maximum after a long outage', async () => {
    const [input, { upload }] = [open(), connect()];
    await fail(upload(input, BRIEFLY));
    for (const timeoutMs of [100_000, 100_000]) await fail(upload(input, { waitForReady: true, timeoutMs }));
    expect([await closedAfter(LIMITS.unreadInputGraceMsMax - 100), await closedAfter(100)]).to.deep.equal([0, 1]);
  });

  it('stays open if a signal times out, but not if it cancels the call, also during an interceptor', async () => {
    const slow: ClientInterceptor = (next) => (request) => nextIteration().then(() => next(request));
    for (const { upload } of [connect(), connect(slow)]) {
      for (const reason of [new DOMException('', 'TimeoutError'), undefined]) {
        const abort = new AbortController();
        const call = errorOf(upload(open(), { waitForReady: true, signal: abort.signal }));
        abort.abort(reason);
        await call;
      }
    }
    expect([await closedAfter(100), await closedAfter(GRACE_MS)]).to.deep.equal([2, 4]);
  });

  it('is rejected by a retry if the pipe of an interceptor has taken a part', async () => {
    const input = Readable.from(Array.from({ length: 200 }, (_, at) => at));
    const piping: ClientInterceptor = (next) => (request) =>
      next({ ...request, input: input.pipe(new PassThrough({ objectMode: true })) });
    await fail(serviceClient(Streams, world.channel({ interceptors: [piping] })).upload(input, BRIEFLY));
    expect((await errorOf(world.run(connect().upload(input, BRIEFLY)))).reason).to.equal('INPUT_INVALID');
  });

  it('stays open for an immediate fallback after the program has peeked at it', async () => {
    const input = open() as Readable;
    input.unshift(input.read());
    input.on('data', () => undefined).pause();
    await world.run(
      connect()
        .upload(input, BRIEFLY)
        .catch(() => input[Symbol.asyncIterator]().next()),
    );
    expect(await closedAfter(GRACE_MS)).to.equal(0);
  });

  it('is closed without a wait if the reader leaves, or an interceptor provides the reply', async () => {
    const replies = connect(tracing()).echo(open(), { waitForReady: true })[Symbol.asyncIterator]();
    await Promise.all([replies.next(), replies.return?.()]);
    const fallback: ClientInterceptor = (next) => (request) => Promise.resolve(next(request)).catch(() => 'cached');
    await world.run(connect(fallback).upload(open(), BRIEFLY));
    expect(await closedAfter(0)).to.equal(2);
  });

  it('is closed with the channel of its last call, which ends its producer', async () => {
    const [first, last, input] = [world.channel(), world.channel(), new PassThrough()];
    const produced = failureOf(pipeline(open(), input));
    for (const channel of [first, last]) await fail(serviceClient(Streams, channel).upload(input, BRIEFLY));
    await first.close();
    expect(input.destroyed).to.equal(false);
    await last.close();
    expect(await produced).to.include({ code: 'ERR_STREAM_PREMATURE_CLOSE' });
  });

  it('reports an error that occurs during the backoff to the retry', async () => {
    const [input, { upload }] = [new PassThrough(), connect()];
    await fail(upload(input, BRIEFLY));
    input.destroy(new Error('the disk has failed'));
    await nextIteration();
    expect((await errorOf(upload(input))).message).to.equal('the disk has failed');
  });

  it('is displaced by a new input at the limit, but not by calls that fail with it', async () => {
    const { upload } = connect();
    const inputs = Array.from({ length: 2 * LIMITS.unreadInputsMax }, () => Readable.from([1]));
    await world.run(Promise.all(inputs.map((input) => errorOf(upload(input, BRIEFLY)))));
    await nextIteration();
    for (const input of [open(), open()]) await fail(upload(input, BRIEFLY));
    expect(inputs.filter(({ destroyed }) => destroyed)).to.have.length(2);
  });
});
