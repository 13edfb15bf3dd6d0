import { getEventListeners } from 'node:events';
import { createReadStream } from 'node:fs';
import { IncomingMessage } from 'node:http';
import { Socket } from 'node:net';
import { PassThrough } from 'node:stream';
import { setImmediate } from 'node:timers/promises';
import { expect } from 'chai';
import {
  type BrowserCallOptions,
  clientStream,
  createClient,
  defineService,
  serverStream,
} from '../../../../src/entries/browser.js';
import { END_STREAM, encodeEnvelope } from '../../../../src/http/browser/envelope.js';
import { rejects } from '../../../support/rejects.js';

const Streams = defineService('streams', {
  upload: clientStream<unknown, unknown>(),
  plain: serverStream<number, number>(),
  resumed: serverStream<number, number>({ resume: (_, last) => last }),
});

function withoutIteration(stream: ReadableStream): ReadableStream {
  return Object.assign(stream, { [Symbol.asyncIterator]: undefined });
}

describe('the input of a client stream in the browser client', () => {
  const echo = async (_: string, { body }: RequestInit) =>
    new Response(new Blob([body as Blob, encodeEnvelope(END_STREAM, '{}')]));
  const { upload } = createClient({ fetch: echo }).service(Streams);
  const quietInputs: Record<string, (onClose: () => void) => AsyncIterable<unknown>> = {
    'web stream': (cancel) => new ReadableStream({ cancel }),
    'web stream of Safari': (cancel) => withoutIteration(new ReadableStream({ cancel })),
    'Node.js stream': (onClose) => new PassThrough().on('close', onClose),
    iterator: (onClose) => ({
      [Symbol.asyncIterator]: () => ({
        next: () => new Promise(() => undefined),
        return() {
          onClose();
          throw new Error('closing has failed');
        },
      }),
    }),
  };
  const endings: Record<string, () => BrowserCallOptions> = {
    'an earlier abort': () => ({ signal: AbortSignal.abort() }),
    'an abort': () => {
      const controller = new AbortController();
      void setImmediate().then(() => controller.abort());
      return { signal: controller.signal };
    },
    'the deadline': () => ({ timeoutMs: 0 }),
    'an invalid header': () => ({ headers: { 'a b': '' } }),
  };

  for (const [kind, create] of Object.entries(quietInputs)) {
    for (const [ending, options] of Object.entries(endings)) {
      it(`is closed after ${ending}, if it is a quiet ${kind}`, async () => {
        let closes = 0;
        const input = create(() => void closes++);
        await rejects(upload(input, options()), /cancelled|did not finish|header/);
        await setImmediate();
        expect(closes).to.equal(1);
      });
    }
  }

  it('may be a web stream without async iteration, or an array of promises', async () => {
    const stream = withoutIteration(new Blob(['a']).stream());
    expect(await upload(stream)).to.deep.equal(Uint8Array.of(97));
    expect(stream.locked).to.equal(false);
    expect(await upload([Promise.resolve(1)])).to.equal(1);
  });

  it('is closed if it is a generator that yields an invalid message', async () => {
    async function* messages() {
      yield () => 1;
      yield 2;
    }
    const input = messages();
    await rejects(upload(input), /upload/, 'INVALID_ARGUMENT');
    expect(await input.next()).to.include({ done: true });
  });

  it('causes no uncaught error if it is a missing file', async () => {
    await rejects(upload(createReadStream('no-such-file')), /ENOENT/);
    const file = createReadStream('no-such-file');
    await rejects(upload(file, { signal: AbortSignal.abort() }), /cancelled/);
    await new Promise<void>((resolve) => file.on('close', resolve));
  });

  it("keeps the socket open for the response if it is an HTTP server's request", async () => {
    const socket = new Socket();
    const request = Object.assign(new IncomingMessage(socket), { method: 'POST', httpVersionMajor: 1 });
    await rejects(upload(request, { signal: AbortSignal.abort() }), /cancelled/);
    expect([request.destroyed, socket.destroyed]).to.deep.equal([true, false]);
  });
});

describe('the replies of the browser client', () => {
  /** Starts a stream whose response has 2 messages and is then quiet. */
  function open(method: 'plain' | 'resumed', status = 200) {
    const requests: AbortSignal[] = [];
    const fetch = async (_: string, { signal }: RequestInit) => {
      requests.push(signal!);
      const start = (body: ReadableStreamDefaultController) => {
        body.enqueue(Buffer.concat([encodeEnvelope(0, '1'), encodeEnvelope(0, '2')]));
        signal!.addEventListener('abort', () => body.error(signal!.reason));
      };
      return new Response(status === 200 ? new ReadableStream({ start }) : '', { status });
    };
    const controller = new AbortController();
    const streams = createClient({ fetch, signal: controller.signal }).service(Streams);
    return { requests, controller, replies: streams[method](0)[Symbol.asyncIterator]() };
  }

  for (const method of ['plain', 'resumed'] as const) {
    it(`of a quiet ${method} stream end at return()`, async () => {
      const { requests, controller, replies } = open(method);
      await replies.next();
      await replies.next();
      const pending = replies.next();
      await replies.return!();
      expect(await pending).to.include({ done: true });
      expect(requests.map(({ aborted }) => aborted)).to.deep.equal([true]);
      expect(getEventListeners(controller.signal, 'abort')).to.have.length(0);
    });

    it(`of a ${method} stream are not delivered after an abort`, async () => {
      const { controller, replies } = open(method);
      await replies.next();
      controller.abort();
      await rejects(replies.next(), /cancelled/, 'CANCELLED');
    });
  }

  it('end at return() while a subscription waits to reconnect', async () => {
    const { requests, replies } = open('resumed', 503);
    const pending = replies.next();
    await setImmediate();
    await replies.return!();
    expect(await pending).to.include({ done: true });
    expect(requests).to.have.length(1);
  });
});
