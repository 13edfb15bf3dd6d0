import { expect } from 'chai';
import { bidiStream, defineService, implement, serverStream, serviceClient, unary } from '../../../src/rpc/index.js';
import { FRAME, STREAM_KIND } from '../../../src/rpc/wire/frame.js';
import { isPackedMessage, packed, received } from '../../unit/rpc/messages/packed/codec.js';
import { LateServer } from './late-server.js';
import { frame, framesOf, hello, message, open, preamble, RawClient, request } from './raw-peer.js';
import { collect, failureOf, onBothTransports } from './world.js';

const METHODS = {
  ask: unary<unknown, unknown>(),
  feed: serverStream<unknown, unknown>(),
  talk: bidiStream<unknown, unknown>(),
};
const ECHO = {
  ask: (input: unknown) => input,
  feed: (input: unknown) => [input],
  talk: (inputs: AsyncIterable<unknown>) => inputs,
};
const Shelf = defineService('shelf', METHODS);
const Internal = defineService('flotilla.shelf', METHODS);

const rows = (length: number) => Array.from({ length }, () => ({ title: 'a book', copies: 1 }));
const VALUE = rows(3);
const OLD = ['typed-arrays'];
const NEW = ['typed-arrays', 'packed'];

const CASES = [
  ['are packed for a peer with the feature', Shelf, NEW, true],
  ['are not packed for a peer without the feature', Shelf, OLD, false],
  ['are not packed for Flotilla’s own methods', Internal, NEW, false],
] as const;

function expectPayloads(payloads: readonly Buffer[], isPacked: boolean): void {
  for (const payload of payloads) {
    expect(isPackedMessage(payload)).to.equal(isPacked);
    expect(received(payload)).to.deep.equal(VALUE);
  }
}

onBothTransports('the format of messages', (world) => {
  for (const [title, service, features, isPacked] of CASES) {
    it(`inputs ${title}, and do not wait for the hello`, async () => {
      const server = new LateServer(world());
      const channel = world().channel();
      const shelf = serviceClient(service, channel);
      void shelf.ask(VALUE).catch(() => undefined);
      await world().until('the early request', () => server.payloads().length === 1);
      expectPayloads(server.payloads(), false);

      server.greet(features);
      await world().until('the hello', () => channel.hello !== undefined);
      void Promise.allSettled([
        shelf.ask(VALUE),
        shelf.ask(VALUE, { priority: 'bulk' }),
        collect(shelf.feed(VALUE)),
        collect(shelf.talk([VALUE])),
        collect(shelf.talk([VALUE].values())),
      ]);
      await world().until('the later calls', () => server.payloads().length === 6);
      const expected = isPacked ? packed(VALUE) : message(VALUE);
      expect(server.payloads().filter((payload) => payload.equals(expected))).to.have.length(isPacked ? 5 : 6);
    });

    it(`outputs ${title}`, async () => {
      world().serve(implement(service, ECHO));
      const client = await RawClient.connect(world());
      client.send(client.control, preamble(STREAM_KIND.CONTROL_LANE, 0), hello({ features }));
      const [lane, stream] = [client.lane(), client.open()];
      client.send(lane, request(`${service.name}.ask`, 1, VALUE));
      client.send(stream, open(`${service.name}.feed`, 3), frame(FRAME.MESSAGE, 0, 3, message(VALUE)));
      const payloads = () =>
        [...framesOf(lane.data), ...framesOf(stream.data)]
          .filter(({ type }) => type === FRAME.REPLY || type === FRAME.MESSAGE)
          .map(({ type, body }) => body.subarray(type === FRAME.REPLY ? 2 : 0));
      await world().until('both answers', () => payloads().length === 2);
      expectPayloads(payloads(), isPacked);
    });
  }

  for (const length of [200, 4_000, 20_000]) {
    it(`does not change the size limit for ${length} rows, in either direction`, async () => {
      const value = rows(length);
      const size = message(value).length;
      const larger = [...value.slice(1), { title: 'a book!', copies: 1 }];
      world().serve(implement(Shelf, ECHO), { limits: { messageBytesMax: size } });
      const shelf = serviceClient(Shelf, world().channel());
      const limited = serviceClient(Shelf, world().channel({ messageBytesMax: size - 1 }));
      await world().run(Promise.all([shelf.ask(null), limited.ask(null)]));

      expect(await world().run(shelf.ask(value))).to.deep.equal(value);
      const errors = await world().run(Promise.all([shelf.ask(larger), limited.ask(value)].map(failureOf)));
      expect(errors[0]?.message).to.include(`a message of ${size + 1} bytes is larger than the ${size} bytes`);
      // The same reply has passed a limit of one byte more. Only the worker's log has its size.
      expect(errors[1]).to.include({ reason: 'MESSAGE_TOO_LARGE', maybeExecuted: true });
    });
  }
});
