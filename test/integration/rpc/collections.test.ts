import { expect } from 'chai';
import { RpcError } from '../../../src/base/index.js';
import {
  bidiStream,
  clientStream,
  defineService,
  implement,
  serverStream,
  serviceClient,
  unary,
} from '../../../src/rpc/index.js';
import { readErrorBody } from '../../../src/rpc/wire/error-body.js';
import { FRAME, STREAM_KIND } from '../../../src/rpc/wire/frame.js';
import { dialectOf } from '../../../src/rpc/wire/hello.js';
import { decodeMessage, encodeMessage } from '../../../src/rpc/wire/message.js';
import { LateServer } from './late-server.js';
import { frame, framesOf, hello, message, open, preamble, RawClient, type RawStream, request } from './raw-peer.js';
import { collect, onBothTransports } from './world.js';

const Shelf = defineService('shelf', {
  ask: unary<unknown, unknown>({ idempotent: true }),
  fail: unary<unknown, unknown>(),
  feed: serverStream<unknown, unknown>({ idempotent: true }),
  take: clientStream<unknown, unknown>(),
  talk: bidiStream<unknown, unknown>(),
});

const SENT = {
  map: new Map<unknown, unknown>([
    ['a', new Set([1, 2])],
    [7, 'b'],
    [1.5, 'c'],
    [2 ** 40, 'd'],
  ]),
  cents: 5n,
  cut: 'a\ud83d',
  words: { ['__proto__']: 1 },
};
/** The test decodes a plain map without marks, which renames the key. */
const INEXACT = { ...SENT, cents: 5, cut: 'a\ufffd', words: { __proto_: 1 } };
const UNMARKED = { ...INEXACT, map: { a: [1, 2], 7: 'b', 1.5: 'c', [2 ** 40]: 'd' } };

/** The features in the hellos of each kind of peer, and what it receives. */
const PEERS = [
  ['a peer that only decompresses', ['deflate-raw', 'gzip'], UNMARKED],
  ['a peer without features', [], UNMARKED],
  ['a peer that names `heartbeat`', ['deflate-raw', 'gzip', 'heartbeat'], INEXACT],
  ['a peer that names only `collections`', ['collections'], INEXACT],
  ['a peer that names only `exact`', ['exact'], SENT],
] as const;

onBothTransports('values with marks from a client', (world) => {
  it('are sent whole in each kind of call, without a wait for the hello', async () => {
    const server = new LateServer(world());
    const shelf = serviceClient(Shelf, world().channel());
    void Promise.allSettled([
      shelf.ask(SENT),
      collect(shelf.feed(SENT)),
      shelf.take([SENT]),
      collect(shelf.talk([SENT])),
    ]);
    await world().until('the calls', () => server.messages().length === 4);
    expect(server.messages()).to.deep.equal(Array(4).fill(SENT));
  });
});

onBothTransports('values with marks from a server', (world) => {
  for (const [peer, features, expected] of PEERS) {
    it(`reach ${peer} in a form that it decodes, in replies, stream messages and error details`, async () => {
      const fail = (): never => {
        throw new RpcError('NOT_FOUND', 'missing', { details: SENT });
      };
      const feed = function* () {
        yield SENT;
        fail();
      };
      world().serve(implement(Shelf, { ask: () => SENT, fail, feed, take: fail, talk: fail }));
      const client = await RawClient.connect(world());
      client.send(client.control, preamble(STREAM_KIND.CONTROL_LANE, 0), hello({ features }));
      const [lane, stream] = [client.lane(), client.open()];
      client.send(lane, request('shelf.ask', 1, null), request('shelf.fail', 2, null));
      client.send(stream, open('shelf.feed', 3), frame(FRAME.MESSAGE, 0, 3, message(null)));
      await world().until('all answers', () => answers(lane).length + answers(stream).length === 4);
      expect([...answers(lane), ...answers(stream)]).to.deep.equal(Array(4).fill(expected));
    });
  }
});

/** The values of replies and messages, and the details of errors. */
function answers({ data }: RawStream): unknown[] {
  return framesOf(data).map(({ type, body }) =>
    type === FRAME.ERROR
      ? readErrorBody(body, 0, body.length).details
      : decodeMessage(body, type === FRAME.REPLY ? 2 : 0, body.length),
  );
}

describe('a Map whose keys a client without features cannot decode', () => {
  it('is rejected with its path', () => {
    const output = { byDay: new Map([[new Date(0), 1]]) };
    expect(() => encodeMessage(output, 'output', dialectOf({ features: [] }))).to.throw(
      /^output\.byDay is a Map .* `collections`/,
    );
  });
});
