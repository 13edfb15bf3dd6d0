import { bidiStream, clientStream, defineService, serverStream, unary } from 'flotilla-rpc/client';
import * as v from 'valibot';

// ANCHOR: service
/** An id becomes a file name. */
const Id = v.pipe(v.string(), v.uuid());

export const Media = defineService('media', {
  /** Stores a file, and returns its id. */
  upload: clientStream<Uint8Array, string>(),
  /** Returns the number of bytes of a file, or `undefined` if there is no such file. */
  size: unary({ idempotent: true, input: v.string(), output: v.optional(v.number()) }),
  download: serverStream({ idempotent: true, input: Id, output: v.instance(Uint8Array) }),
  /** Answers each phrase with one caption. */
  captions: bidiStream({ input: v.string(), output: v.string() }),
});
// ANCHOR_END: service

export function isId(id: string): boolean {
  return v.is(Id, id);
}
