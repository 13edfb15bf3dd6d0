/** A service with uploads. Pools load this module too. */
import { Readable } from 'node:stream';
import * as v from 'valibot';
import {
  bidiStream,
  clientStream,
  defineService,
  implement,
  RpcError,
  reopenable,
  unary,
  unchecked,
  withRequest,
} from '../../../src/index.js';

const target = v.object({ album: v.pipe(v.string(), v.minLength(1)), copies: v.optional(v.number(), 1) });
const knownAlbum = v.pipeAsync(
  v.string(),
  v.checkAsync(async (album) => album !== 'unknown'),
);

export const Albums = defineService('albums', {
  store: withRequest(clientStream<Uint8Array, string>(), target),
  sum: withRequest(clientStream<number, string>({ input: v.number() }), knownAlbum),
  scale: withRequest(bidiStream<number, number>(), unchecked<{ factor: number }>()),
  /** Passes its input on to `store`. */
  forward: withRequest(clientStream<Uint8Array, string>(), target),
  /** Uploads a new stream to `store`. */
  create: unary<string, string>(),
  /** Fails after the first chunk if that is `!`. */
  fragile: clientStream<Uint8Array, string>({ idempotent: true }),
  /** Uploads to `fragile`, which fails once. */
  retry: unary<null, { reply: string; areClosed: boolean[] }>(),
  buffered: clientStream<Uint8Array, string>({ bufferBytesMax: 8 }),
  /** Passes its input on to `buffered`. */
  relay: clientStream<Uint8Array, string>(),
  /** Passes inputs to a buffered call that fails, and then to another. Returns the outcomes of the latter. */
  reuse: clientStream<Uint8Array, unknown[]>(),
  plain: clientStream<Uint8Array, string>(),
});

export const albums = implement(Albums, {
  store: async ({ request, messages }) => `${request.album}: ${(await textOf(messages)).repeat(request.copies)}`,
  async sum({ request, messages }) {
    let sum = 0;
    for await (const number of messages) sum += number;
    return `${request}: ${sum}`;
  },
  async *scale({ request, messages }) {
    for await (const number of messages) yield number * request.factor;
  },
  forward: (input, { client }) => client.service(Albums).store(input),
  create: (album, { client }) => client.service(Albums).store({ request: { album }, messages: photo() }),
  async fragile(chunks) {
    let text = '';
    for await (const chunk of chunks) {
      text += Buffer.from(chunk).toString();
      if (text === '!') throw new RpcError('UNAVAILABLE', 'as requested', { retryable: true });
    }
    return text;
  },
  async retry(_, { client }) {
    const stalled = new Readable({ read: () => undefined });
    stalled.push('!');
    const streams = [stalled, photo()];
    const unopened = [...streams];
    const reply = await client.service(Albums).fragile(reopenable(async () => unopened.shift()!));
    return { reply, areClosed: streams.map(({ destroyed }) => destroyed) };
  },
  buffered: textOf,
  relay: (chunks, { client }) => client.service(Albums).buffered(chunks),
  async reuse(chunks, { client }) {
    const byName = { name: 'albums.buffered', definition: clientStream() };
    const tooLarge = Buffer.alloc(9);
    const outcomes: unknown[] = [];
    for (const input of [chunks, [tooLarge].values(), new Blob([tooLarge]).stream()]) {
      const upload = () => client.clientStream(byName, input).catch(({ reason }: RpcError) => reason);
      await upload();
      outcomes.push(await upload());
    }
    return outcomes;
  },
  plain: textOf,
});

export function photo(): Readable {
  return Readable.from([Buffer.from('ab'), Buffer.from('c')]);
}

async function textOf(chunks: AsyncIterable<Uint8Array>): Promise<string> {
  let text = '';
  for await (const chunk of chunks) text += Buffer.from(chunk).toString();
  return text;
}
