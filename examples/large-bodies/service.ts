import { clientStream, defineService, serverStream, unary } from 'flotilla-rpc';

/** A body on a worker. Its name is the hash of its content, so identical content is stored once. */
export interface Body {
  readonly sha256: string;
  readonly bytes: number;
}

// ANCHOR: service
export const Bodies = defineService('bodies', {
  write: clientStream<Uint8Array, Body>(),
  /** Sends the body, starting at byte offset `from`. */
  read: serverStream<{ sha256: string; from: number }, Uint8Array>({ idempotent: true }),
  /** Returns the hashes of all bodies that are older than `ageMs`. */
  list: unary<{ ageMs: number }, string[]>({ idempotent: true }),
  remove: unary<string, void>({ idempotent: true }),
});
// ANCHOR_END: service
