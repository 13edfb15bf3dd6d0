import * as v from 'valibot';
import { LIMITS, type NodeId } from '../base/index.js';
import { checkReply } from '../rpc/index.js';
import { CHANGE_KIND, REMOVAL_CAUSES } from './compact-format.js';
import type { LapsedWorker, RegistryChange, WorkerRecord } from './worker-record.js';

/**
 * The messages of `flotilla.registry`. What peers send is decoded here, once. The limits keep a single worker from
 * filling the memory of every client. List validation stops at the first error: a compressed message of 500 bytes can
 * have half a million of them, which would take seconds to describe.
 */

export const nodeIdSchema = v.pipe(
  v.string(),
  v.regex(/^[A-Za-z0-9][A-Za-z0-9._-]{0,63}$/),
  v.transform((id) => id as NodeId),
);
const instanceSchema = v.pipe(v.string(), v.minLength(1), v.maxLength(64));
const hostSchema = v.pipe(v.string(), v.minLength(1), v.maxLength(255));
const portSchema = v.pipe(v.number(), v.integer(), v.minValue(1), v.maxValue(65_535));
const countSchema = v.pipe(v.number(), v.safeInteger(), v.minValue(0));
const durationSchema = v.pipe(v.number(), v.finite(), v.minValue(0));
const stateSchema = v.picklist(['active', 'draining']);
const ticketKeyIdSchema = v.pipe(v.string(), v.maxLength(64));

const TAGS_MAX = 64;
const UNHEALTHY_MAX = 100_000;
/** A message has about 500 rows, but it never splits the changes of one revision. */
const ROWS_MAX = 4_096;

export const tagsSchema = v.pipe(
  v.record(
    v.pipe(v.string(), v.minLength(1), v.maxLength(LIMITS.tagNameCharsMax)),
    v.pipe(v.string(), v.maxLength(LIMITS.tagValueCharsMax)),
  ),
  v.check((tags) => Object.keys(tags).length <= TAGS_MAX, `at most ${TAGS_MAX} tags`),
);

const methodSchema = v.object({
  name: v.pipe(v.string(), v.minLength(1), v.maxLength(255)),
  kind: v.picklist(['unary', 'serverStream', 'clientStream', 'bidiStream']),
  idempotent: v.boolean(),
  concurrency: v.exactOptional(v.pipe(countSchema, v.minValue(1))),
  loadShedding: v.exactOptional(v.boolean()),
  shared: v.exactOptional(v.boolean()),
  queueTimeoutMs: v.exactOptional(v.pipe(v.number(), v.minValue(0))),
  bufferBytesMax: v.exactOptional(v.pipe(countSchema, v.minValue(1))),
  currentName: v.exactOptional(v.pipe(v.string(), v.maxLength(255))),
  isActor: v.exactOptional(v.boolean()),
});

export const methodsSchema = v.pipe(v.array(methodSchema), v.maxLength(LIMITS.workerMethodsMax));

const keyEntries = { id: nodeIdSchema, instance: instanceSchema };

const conditionEntries = {
  version: v.optional(v.pipe(v.string(), v.maxLength(64))),
  unready: v.optional(v.pipe(v.string(), v.maxLength(LIMITS.unreadyReasonCharsMax))),
};

const registrationEntries = {
  ...keyEntries,
  address: v.object({ host: hostSchema, port: portSchema }),
  bulkPort: v.optional(portSchema),
  tags: tagsSchema,
  methods: methodsSchema,
  ...conditionEntries,
};

const renewalEntries = {
  /** The ticket key that the worker already has. */
  ticketKeyId: v.optional(ticketKeyIdSchema),
  /** How late the worker has recently been, in milliseconds. Its lease is extended accordingly. */
  lateMs: v.optional(durationSchema),
  /** The fraction of its lease after which the worker renews. It asks for `renewInMs`. */
  renewRatio: v.optional(v.pipe(v.number(), v.minValue(0.01), v.maxValue(1))),
};

/** A worker describes itself. */
export const registerRequestSchema = v.config(v.object({ ...registrationEntries, ...renewalEntries }), {
  abortEarly: true,
});
export const renewRequestSchema = v.object({
  ...keyEntries,
  ...renewalEntries,
  /** How long the lease lasts, as the worker knows it. */
  leaseMs: v.optional(durationSchema),
});
export const setStateRequestSchema = v.object({ ...keyEntries, state: stateSchema });
export const workerKeySchema = v.object(keyEntries);

const queueSchema = v.object({
  method: v.pipe(v.string(), v.minLength(1), v.maxLength(255)),
  waiting: countSchema,
  oldestWaitMs: durationSchema,
  busySlots: countSchema,
  /** Sent by the leader, and ignored unless it comes from a director. */
  jobsPerWorker: v.optional(countSchema),
});
const tagQueueSchema = v.object({
  ...queueSchema.entries,
  tag: v.pipe(v.string(), v.maxLength(LIMITS.workerTagsBytesMax)),
});

/** The failures that a client has seen since its last report. */
const reportEntries = {
  /** Methods that no worker serves, with the number of calls. */
  missing: v.pipe(
    v.array(v.object({ method: v.pipe(v.string(), v.minLength(1), v.maxLength(255)), calls: countSchema })),
    v.maxLength(64),
    v.readonly(),
  ),
  /** Workers that get no calls from this client for a while. */
  ejected: v.pipe(v.array(nodeIdSchema), v.maxLength(64), v.readonly()),
  /** The sender's calls that wait for a slot or have one, now. A director sends the sums of its clients to the other directors. */
  queues: v.optional(v.pipe(v.array(queueSchema), v.maxLength(256), v.readonly())),
  /** The same for the calls whose filter requires a tag. */
  tagQueues: v.optional(v.pipe(v.array(tagQueueSchema), v.maxLength(256), v.readonly())),
};
export const clientReportSchema = v.config(v.object(reportEntries), { abortEarly: true });

/** The position to continue from. If it is missing or too old, the watch begins with a snapshot. */
export const watchRequestSchema = v.object({
  epoch: v.optional(v.pipe(v.string(), v.maxLength(64))),
  revision: v.optional(countSchema),
  /** Asks for compact messages. A client in another language may omit it, and gets plain ones. */
  compact: v.optional(v.boolean()),
  /** The client needs a live director and the list of directors, but no workers. */
  directorsOnly: v.optional(v.boolean()),
  /** Asks for a `denied` message. */
  denyList: v.optional(v.boolean()),
});

const ticketKeySchema = v.custom<Uint8Array>((key) => key instanceof Uint8Array && key.length === 48, '48 bytes');

/** `HOST:PORT` of every director of the cluster, so that a node that was started with one of them learns the others. */
const directorsSchema = v.pipe(v.array(v.pipe(v.string(), v.maxLength(300))), v.maxLength(64), v.readonly());

/** The answer to `register` and `renew` with a `renewRatio`, which Flotilla's workers always send. */
const leaseReplySchema = v.object({
  /** How long the lease lasts without a renewal, in milliseconds. */
  leaseMs: v.pipe(v.number(), v.finite(), v.minValue(1)),
  /** The time until the worker's next round of renewals. */
  renewInMs: durationSchema,
  /** The 48-byte key that encrypts session tickets. Missing when the worker already has the current key. */
  ticketKey: v.optional(v.object({ id: ticketKeyIdSchema, key: ticketKeySchema })),
  /** Missing while the director does not know them. */
  directors: v.optional(directorsSchema),
  /** Version of the gossip keys. A worker that has another version asks for the keys. Missing before the first one. */
  gossipKeysVersion: v.optional(countSchema),
});

const setStateReplySchema = v.object({
  /** How long clients may take to learn of the changes so far. Missing if that is immediate. */
  lagMs: v.optional(durationSchema),
});

/** The fields of a record that have no place of their own in a row. */
export const statusSchema = v.object({ ...conditionEntries, state: stateSchema, leaseMs: durationSchema });

/** A value or its index in a table. `WatchDecoder` has the tables, and validates it. */
const sharedSchema = v.unknown();

/** `[revision, id, instance, host, port, bulkPort, methods, tags, status]` */
const rowSchema = v.tuple([
  countSchema,
  nodeIdSchema,
  instanceSchema,
  hostSchema,
  portSchema,
  v.nullable(portSchema),
  sharedSchema,
  sharedSchema,
  sharedSchema,
]);

const causeIndexSchema = v.pipe(countSchema, v.maxValue(REMOVAL_CAUSES.length - 1));

/** `[kind, row]` or `[kind, revision, id, age, value]`, which changes the record of revision `revision - age`. */
const compactChangeSchema = v.union([
  v.tuple([v.literal(CHANGE_KIND.put), rowSchema]),
  v.tuple([v.literal(CHANGE_KIND.status), countSchema, nodeIdSchema, countSchema, sharedSchema]),
  v.tuple([v.literal(CHANGE_KIND.removed), countSchema, nodeIdSchema, countSchema, causeIndexSchema]),
]);

const compactChangesSchema = rowsOf(compactChangeSchema);

/** Checks the number of rows first, because they are small and a message could have 100,000 of them. */
function rowsOf<Schema extends v.GenericSchema>(row: Schema) {
  const isShortList = (rows: unknown): boolean => Array.isArray(rows) && rows.length <= ROWS_MAX;
  return v.pipe(v.unknown(), v.check(isShortList, `at most ${ROWS_MAX} rows`), v.array(row));
}

const watchStartEntries = {
  epoch: v.string(),
  revision: countSchema,
  /** How long live workers may still be missing, in milliseconds, because the director has not been up for a lease. */
  settledInMs: durationSchema,
  /**
   * A message comes at least this often, in milliseconds. After a much longer silence the director is presumed dead.
   */
  heartbeatMs: v.pipe(v.number(), v.finite(), v.minValue(1)),
  directors: v.optional(directorsSchema),
};

const busyWorkerSchema = v.object({
  id: nodeIdSchema,
  methods: v.pipe(v.array(countSchema), v.maxLength(LIMITS.workerMethodsMax), v.readonly()),
});

const idsSchema = v.pipe(v.array(nodeIdSchema), v.maxLength(UNHEALTHY_MAX), v.readonly());

const livenessEntries = {
  suspected: idsSchema,
  failed: idsSchema,
  /**
   * The workers whose event loop is blocked by a handler, each with the methods that have a running handler there, as
   * indexes into its record. They are in `suspected` too, for clients in other languages, which need not read this field.
   */
  busy: v.exactOptional(v.pipe(v.array(busyWorkerSchema), v.maxLength(UNHEALTHY_MAX), v.readonly())),
};

/** The messages of a compact watch, except changes. Flotilla's client asks for no other kind of watch. */
const watchMessageSchema = v.variant('type', [
  /** The deny list, unless it is empty. It comes first, so that the client cannot call a worker before it has the list. */
  v.object({ type: v.literal('denied'), fingerprints: v.pipe(v.array(v.string()), v.readonly()) }),
  /** The whole registry at `revision`, in one or more messages. All but the last have `more`. */
  v.object({
    type: v.literal('compactSnapshot'),
    ...watchStartEntries,
    workers: rowsOf(rowSchema),
    /** Workers whose leases have expired recently, and that have not registered again. */
    lapsed: rowsOf(v.object({ worker: rowSchema, agoMs: durationSchema })),
    more: v.boolean(),
  }),
  /** The director continues from the requested position: the changes after it follow. */
  v.object({ type: v.literal('resumed'), ...watchStartEntries }),
  /** All changes up to `revision` have been sent. */
  v.object({ type: v.literal('heartbeat'), revision: countSchema }),
  /** The directors of the cluster have changed. */
  v.object({ type: v.literal('directors'), directors: directorsSchema }),
  /** All workers that the failure detector currently considers suspected or failed. Any other worker is alive. */
  v.object({ type: v.literal('liveness'), ...livenessEntries }),
  /** The workers whose liveness has changed. Any other worker keeps its state. */
  v.object({ type: v.literal('livenessChanges'), alive: idsSchema, ...livenessEntries }),
]);

const WATCH_TYPES = new Set<string>(watchMessageSchema.options.map(({ entries }) => entries.type.literal));

export type RegisterRequest = v.InferOutput<typeof registerRequestSchema>;
export type RenewRequest = v.InferOutput<typeof renewRequestSchema>;
export type SetStateRequest = v.InferOutput<typeof setStateRequestSchema>;
export type WorkerKeyRequest = v.InferOutput<typeof workerKeySchema>;
export type ClientReport = v.InferOutput<typeof clientReportSchema>;
export type WatchRequest = v.InferOutput<typeof watchRequestSchema>;
/** A request without `renewRatio` gets no `renewInMs`. */
export type LeaseReply = Omit<v.InferOutput<typeof leaseReplySchema>, 'renewInMs'> & { readonly renewInMs?: number };
export type SetStateReply = v.InferOutput<typeof setStateReplySchema>;
export type WorkerRow = v.InferOutput<typeof rowSchema>;
export type CompactChange = v.InferOutput<typeof compactChangeSchema>;
/** Changes are a bare list, because most messages have only one. */
type CompactMessage = v.InferOutput<typeof watchMessageSchema> | CompactChange[];
type CompactSnapshot = Extract<CompactMessage, { type: 'compactSnapshot' }>;

export interface SnapshotMessage extends Omit<CompactSnapshot, 'type' | 'workers' | 'lapsed'> {
  readonly type: 'snapshot';
  readonly workers: readonly WorkerRecord[];
  readonly lapsed?: readonly LapsedWorker[];
}

/** A message with complete records: as a plain watch sends it, and as `WatchDecoder` expands a compact one. */
export type WatchMessage =
  | Exclude<CompactMessage, CompactChange[] | CompactSnapshot>
  | SnapshotMessage
  /** Changes in revision order. All changes of one revision are in the same message. */
  | { readonly type: 'changes'; readonly changes: readonly RegistryChange[] };

/** A message of a watch as it is sent. */
export type EncodedWatchMessage = CompactMessage | WatchMessage;

/** @throws RpcError `PEER_VIOLATION` */
export function decodeWatchMessage(message: unknown): CompactMessage {
  if (Array.isArray(message)) return checkWatchValue(compactChangesSchema, message);
  // A newer director may send types that this version does not know. They still show that it is alive.
  const type = (message as { readonly type?: unknown } | null | undefined)?.type;
  if (typeof type === 'string' && !WATCH_TYPES.has(type)) return { type: 'heartbeat', revision: 0 };
  return checkWatchValue(watchMessageSchema, message);
}

/** Validates a watch message or a part of one. @throws RpcError `PEER_VIOLATION` */
export function checkWatchValue<Schema extends v.GenericSchema>(schema: Schema, value: unknown): v.InferOutput<Schema> {
  return checkReply(schema, value, 'the director sent a malformed registry watch message');
}

/** @throws RpcError `PEER_VIOLATION` */
export function decodeSetStateReply(message: unknown): SetStateReply {
  return checkReply(setStateReplySchema, message, 'the director sent a malformed reply to a change of state');
}

/** @throws RpcError `PEER_VIOLATION` */
export function decodeLeaseReply(message: unknown): v.InferOutput<typeof leaseReplySchema> {
  return checkReply(leaseReplySchema, message, 'the director sent a malformed registration reply');
}
