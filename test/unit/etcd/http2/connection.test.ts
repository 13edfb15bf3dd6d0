import { expect } from 'chai';
import { type AcceptStream, WASTE_BURST } from '../../../../src/etcd/http2/connection.js';
import { ERROR, FLAG, FRAME, frameOf, settingsFrame, uint32 } from '../../../../src/etcd/http2/frame.js';
import { encodeHeaders } from '../../../../src/etcd/http2/header-encoder.js';
import type { ServerStream } from '../../../../src/etcd/http2/stream.js';
import { dataFrame, headersFrame, RawClient, REQUEST } from './raw-client.js';

const END = FLAG.endHeaders | FLAG.endStream;
const EMPTY = Buffer.alloc(0);
const OK = encodeHeaders([[':status', '200']]);

describe('etcd: an HTTP/2 connection (RFC 9113)', () => {
  let client: RawClient;
  let streams: ServerStream[];
  let read: string[];

  beforeEach(() => {
    streams = [];
    read = [];
    const accept: AcceptStream = (stream) => {
      streams.push(stream);
      return {
        data: (bytes) => read.push(String(bytes)),
        end: () => read.push('end'),
        reset: () => read.push('reset'),
      };
    };
    client = new RawClient(accept);
  });

  it('rejects frames in the wrong state of a stream (5.1)', async () => {
    expect(await client.errorOf(headersFrame(1, REQUEST, END), dataFrame(1, 'late'))).to.equal(
      `stream ${ERROR.streamClosed}`,
    );
    expect(read).to.deep.equal(['end', 'reset']);
    expect(await client.errorOf(headersFrame(3), frameOf(FRAME.reset, 0, 3, uint32(8)), dataFrame(3, 'late'))).to.equal(
      `stream ${ERROR.streamClosed}`,
    );
    expect(await client.errorOf(dataFrame(5, 'early'))).to.equal(`connection ${ERROR.protocol}`);
  });

  it('ignores what a client sends before it knows that the server has ended the stream (5.1)', async () => {
    await client.send(headersFrame(1));
    streams[0]!.finish(OK);
    expect(await client.send(dataFrame(1, 'on its way'), headersFrame(1, [['a', 'trailer']], END))).to.deep.equal([]);
  });

  it('ends the connection when the id of a new stream is reused, lower or even (5.1.1)', async () => {
    const accept: AcceptStream = (stream) => {
      stream.finish(OK);
      return stream.reader;
    };
    const errorOf = (first: number, second: number): Promise<string | undefined> => {
      const frames = [headersFrame(first, REQUEST, END), headersFrame(second, REQUEST, END)];
      return new RawClient(accept).errorOf(...frames);
    };
    expect(await errorOf(5, 5)).to.equal(`connection ${ERROR.streamClosed}`);
    expect(await errorOf(5, 3)).to.equal(`connection ${ERROR.protocol}`);
    expect(await errorOf(5, 6)).to.equal(`connection ${ERROR.protocol}`);
    expect(await errorOf(5, 7)).to.equal(undefined);
  });

  it('ends only the stream of a malformed request, and reads the following ones (8.1.1)', async () => {
    const malformed: (readonly [string, string])[][] = [
      [...REQUEST, ['Upper', 'case']],
      [...REQUEST, ['a', 'b'], [':authority', 'late']],
      [...REQUEST, [':path', '/twice']],
      [...REQUEST, [':status', '200']],
      [...REQUEST, ['connection', 'close']],
      [...REQUEST, ['te', 'gzip']],
      [...REQUEST, ['a', 'b\r\nc: d']],
      REQUEST.slice(1),
      [...REQUEST.slice(0, 2), [':path', '']],
    ];
    let stream = 1;
    for (const headers of malformed) {
      expect(await client.errorOf(headersFrame(stream, headers)), String(headers)).to.equal(`stream ${ERROR.protocol}`);
      stream += 2;
    }
    expect(streams).to.have.length(0);
    expect(await client.errorOf(headersFrame(stream, [...REQUEST, ['te', 'trailers']]))).to.equal(undefined);
    expect(streams).to.have.length(1);
  });

  it('compares the length of a request with its content-length (8.1.1)', async () => {
    const announced = [...REQUEST, ['content-length', '4']] as const;
    await client.send(headersFrame(1, announced), dataFrame(1, 'four', FLAG.endStream));
    expect(read.splice(0)).to.deep.equal(['four', 'end']);
    for (const [index, text] of ['three', 'one'].entries()) {
      const error = await client.errorOf(
        headersFrame(3 + index * 2, announced),
        dataFrame(3 + index * 2, text, FLAG.endStream),
      );
      expect(error).to.equal(`stream ${ERROR.protocol}`);
      expect(read.splice(0)).to.deep.equal(['reset']);
    }
  });

  it('accepts trailers only at the end and without pseudo-headers (8.1)', async () => {
    expect(await client.errorOf(headersFrame(1), headersFrame(1, [['a', 'b']], END))).to.equal(undefined);
    expect(await client.errorOf(headersFrame(3), headersFrame(3, [['a', 'b']]))).to.equal(`stream ${ERROR.protocol}`);
    expect(await client.errorOf(headersFrame(5), headersFrame(5, REQUEST, END))).to.equal(`stream ${ERROR.protocol}`);
  });

  it('lets a client change the windows of open streams, below zero too (6.9.2)', async () => {
    await client.send(settingsFrame([[4, 3]]), headersFrame(1, REQUEST, END));
    streams[0]!.respond(OK, Buffer.from('response'), OK);
    const [, , first] = await client.send(frameOf(FRAME.ping, 0, 0, Buffer.alloc(8)), settingsFrame([[4, 2]]));
    expect(first).to.equal(undefined);
    const answers = await client.send(frameOf(FRAME.windowUpdate, 0, 1, uint32(2)));
    expect(answers.map(({ payload }) => String(payload))).to.deep.equal(['p']);
  });

  it('rejects window updates that are zero or overflow (6.9)', async () => {
    const widen = (stream: number, bytes: number) => frameOf(FRAME.windowUpdate, 0, stream, uint32(bytes));
    expect(await client.errorOf(headersFrame(1), widen(1, 0))).to.equal(`stream ${ERROR.protocol}`);
    expect(await client.errorOf(headersFrame(3), widen(3, 2 ** 31 - 1))).to.equal(`stream ${ERROR.flowControl}`);
    expect(await client.errorOf(widen(0, 2 ** 31 - 1))).to.equal(`connection ${ERROR.flowControl}`);
  });

  it('rejects frames that are malformed, or that clients do not send (6)', async () => {
    const wrong: [Buffer, number][] = [
      [frameOf(FRAME.pushPromise, FLAG.endHeaders, 1, Buffer.alloc(4)), ERROR.protocol],
      [frameOf(FRAME.continuation, FLAG.endHeaders, 1, EMPTY), ERROR.protocol],
      [frameOf(FRAME.priority, 0, 1, Buffer.from([0, 0, 0, 1, 0])), ERROR.protocol],
      [frameOf(FRAME.ping, 0, 1, Buffer.alloc(8)), ERROR.protocol],
      [frameOf(FRAME.ping, 0, 0, Buffer.alloc(7)), ERROR.frameSize],
      [frameOf(FRAME.settings, FLAG.ack, 0, Buffer.alloc(6)), ERROR.frameSize],
      [settingsFrame([[2, 2]]), ERROR.protocol],
      [settingsFrame([[4, 2 ** 31]]), ERROR.flowControl],
      [settingsFrame([[5, 16_383]]), ERROR.protocol],
      [Buffer.concat([headersFrame(1, REQUEST, 0), dataFrame(1, 'between')]), ERROR.protocol],
    ];
    for (const [frame, code] of wrong) {
      const error = await new RawClient(() => expect.fail()).errorOf(frame);
      expect(error, frame.toString('hex')).to.equal(`connection ${code}`);
    }
  });

  it('reads hundreds of requests from one chunk in order, over several event-loop iterations', async () => {
    const frames = Array.from({ length: 500 }, (_, at) => [
      headersFrame(2 * at + 1),
      dataFrame(2 * at + 1, String(at)),
    ]);
    const { nowMs } = client;
    Object.defineProperty(client, 'nowMs', { get: () => nowMs + read.length / 5 });
    await client.send(...frames.flat());
    expect(read.length).to.be.within(10, 400);
    while (read.length < 500) await new Promise(setImmediate);
    expect(read).to.deep.equal(Array.from({ length: 500 }, (_, at) => String(at)));
  });
});

const PING = frameOf(FRAME.ping, 0, 0, Buffer.alloc(8));
const CALM = `connection ${ERROR.enhanceYourCalm}`;

describe('etcd: an abusive HTTP/2 client', () => {
  let client: RawClient;
  let streams: ServerStream[];

  beforeEach(() => {
    streams = [];
    client = new RawClient((stream) => {
      streams.push(stream);
      return { data: () => undefined, end: () => undefined, reset: () => undefined };
    });
  });

  /** The error after the largest allowed burst of frames, and after one more. The opening SETTINGS frame counts. */
  async function errorsOf(frameAt: (index: number) => Buffer): Promise<(string | undefined)[]> {
    const allowed = Array.from({ length: WASTE_BURST - 1 }, (_, index) => frameAt(index));
    const isReset = (error: string | undefined) => (error?.startsWith('stream') ? undefined : error);
    return [isReset(await client.errorOf(...allowed)), isReset(await client.errorOf(frameAt(WASTE_BURST)))];
  }

  it('may not open and reset streams without limit (CVE-2023-44487)', async () => {
    const rapid = (index: number) =>
      Buffer.concat([headersFrame(index * 2 + 1), frameOf(FRAME.reset, 0, index * 2 + 1, uint32(ERROR.cancel))]);
    expect(await errorsOf(rapid)).to.deep.equal([undefined, CALM]);
    expect(streams).to.have.length(WASTE_BURST);
  });

  it('may not send PING frames without limit (CVE-2019-9512)', async () => {
    expect(await errorsOf(() => PING)).to.deep.equal([undefined, CALM]);
  });

  it('may not send SETTINGS frames without limit (CVE-2019-9515)', async () => {
    expect(await errorsOf(() => settingsFrame([]))).to.deep.equal([undefined, CALM]);
  });

  it('may not send empty frames without limit (CVE-2019-9518)', async () => {
    await client.send(headersFrame(1));
    expect(await errorsOf(() => dataFrame(1, ''))).to.deep.equal([undefined, CALM]);
    const continued = Array.from({ length: WASTE_BURST }, () => frameOf(FRAME.continuation, 0, 1, Buffer.alloc(0)));
    const other = new RawClient(() => expect.fail());
    expect(await other.errorOf(headersFrame(1, [], 0), ...continued)).to.equal(CALM);
  });

  it('may continue after a while, or when it consumes data', async () => {
    await client.send(headersFrame(1), ...Array.from({ length: WASTE_BURST - 1 }, () => PING));
    streams[0]?.send(Buffer.from('data'));
    expect(await client.errorOf(PING)).to.equal(undefined);
    client.nowMs += 10;
    expect(await client.errorOf(PING)).to.equal(undefined);
    expect(await client.errorOf(PING)).to.equal(CALM);
  });
});
