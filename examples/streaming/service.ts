import { bidiStream, clientStream, defineService, serverStream } from 'flotilla-rpc';

export interface Page {
  readonly number: number;
  readonly text: string;
}

// ANCHOR: service
export const Archive = defineService('archive', {
  /** Sends the pages of an endless book, beginning with page `from`. */
  pages: serverStream<{ from: number }, Page>({ idempotent: true, resume: (_, last) => ({ from: last.number + 1 }) }),
  /** Returns the number of received bytes and their hash. */
  digest: clientStream<Uint8Array, { bytes: number; sha256: string }>(),
  /** Answers each chunk with its compressed form as soon as it arrives. */
  compress: bidiStream<Uint8Array, Uint8Array>(),
});
// ANCHOR_END: service
