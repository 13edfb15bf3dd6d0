/** A service with uploads. Pools load this module too. */
import { Readable } from 'node:stream';
import * as v from 'valibot';
import {
  bidiStream,
  clientStream,
  defineService,
  implement,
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
  /** Uploads a stream of its own to `store`. */
  create: unary<string, string>(),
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
