import * as v from 'valibot';
import { bidiStream, defineService, serverStream, unary } from '../rpc/index.js';

const watchStartSchema = v.object({
  from: v.string(),
  /** Omitted: the range has no upper bound. */
  to: v.optional(v.string()),
  /** Omitted: only future changes are sent. */
  fromRevision: v.optional(v.pipe(v.number(), v.safeInteger(), v.minValue(1))),
  withPrevious: v.boolean(),
});

export type WatchStart = v.InferOutput<typeof watchStartSchema>;

export interface LeaderRequest {
  /** How long the answer may wait for a leader other than `former`, in milliseconds; at most a second. Default 0. */
  readonly waitMs?: number;
  /** `HOST:PORT` of the leader that the client has lost. */
  readonly former?: string;
}

/** The leader, as known to one director. */
export interface LeaderReply {
  /** `HOST:PORT` of the leader; missing while it is not known. */
  readonly leader?: string | undefined;
  readonly term: number;
  /** `HOST:PORT` of all directors. */
  readonly directors: readonly string[];
  /**
   * Leaders ignore the late copy of a job request. Without this field, nodes of the previous release move no request to
   * another director.
   */
  readonly ignoresLateCopies: true;
}

/**
 * The metadata store as every director serves it, to every node of the cluster, with user permissions.
 *
 * - `execute` takes an encoded request (`encodeRequest`) and returns the bytes of its reply
 * - `executeAll` takes a list (`encodeByteList`) of puts (see `countPuts`) and returns the list of their replies. At
 *   the leader they share a log entry. After an error some of the puts may have been executed
 * - `range` takes one byte for the consistency (its index in `CONSISTENCIES`), then an encoded request for a range
 * - `watchMany` carries all watches of a client: messages of `encodeWatchRequests` in, and of `encodeWatchDeliveries`
 *   out
 * - `watch` streams the messages of one watch (`encodeWatchMessage`). It serves clients in other languages, and watches with
 *   a message that is too large for the shared stream
 * - `leader` returns the leader and all directors
 *
 * A director that needed the leader for a reply names it in the header `flotilla-leader: HOST:PORT`, so that clients
 * call the leader directly afterwards.
 */
export const MetadataService = defineService('flotilla.metadata', {
  execute: { ...unary<Uint8Array, Uint8Array>(), forUsers: true, keepsLane: true },
  executeAll: { ...unary<Uint8Array, Uint8Array>(), forUsers: true, keepsLane: true },
  range: { ...unary<Uint8Array, Uint8Array>({ idempotent: true }), forUsers: true },
  watch: {
    ...serverStream<WatchStart, Uint8Array>({ idempotent: true, input: watchStartSchema }),
    forUsers: true,
    isWatch: true,
  },
  leader: unary<LeaderRequest, LeaderReply>({ idempotent: true }),
  watchMany: { ...bidiStream<Uint8Array, Uint8Array>({ idempotent: true }), forUsers: true, isWatch: true },
});

export const CONSISTENCIES = ['linearizable', 'lease', 'eventual', 'default'] as const;
