import { createHash } from 'node:crypto';
import { OWN_PREFIX } from '../../base/index.js';
import { ALL_KEYS, type KeyRange, type MetadataUser, prefixRange } from '../../metadata/index.js';
import { nextIteration } from '../../system/index.js';
import type { EtcdContext, RequestOrigin } from '../context.js';
import { etcdError } from '../errors.js';
import type { MessageStream } from '../grpc/method.js';
import { GrpcError, STATUS } from '../grpc/status.js';
import { mergeSorted } from '../kv/merge-sorted.js';
import { keyValueOf } from '../kv/range-items.js';
import { readPages } from '../kv/read-pages.js';
import { KeyValue as KeyValueSchema, type SnapshotRequest, type SnapshotResponse } from '../messages.js';
import { encodeMessage } from '../protobuf/encode.js';
import { type Int64, int64, integer } from '../protobuf/schema.js';
import { type BoltEntry, BoltFile } from './bolt-file.js';

/** Sends the current keys and leases as an etcd database file, followed by its SHA-256, as etcd does. */
export async function sendSnapshot(
  context: EtcdContext,
  stream: MessageStream<typeof SnapshotRequest, typeof SnapshotResponse, MetadataUser>,
  version: string,
): Promise<void> {
  if (!stream.user.may('read:*')) throw etcdError('permissionDenied');
  const { machine } = context.host.store;
  const bytes = machine.bytes - machine.historyBytes;
  if (bytes > BYTES_MAX) {
    throw new GrpcError(
      STATUS.resourceExhausted,
      'flotilla: the data is too large for an etcd snapshot; use `flotilla backup`',
    );
  }
  const memory = context.memoryOf(stream.user);
  if (memory.isFull()) throw etcdError('tooManyRequests');
  memory.prepare(bytes);
  try {
    await context.barrier(TIMEOUT_MS);
    const caller = { user: stream.user, timeoutMs: WAIT_MS };
    await send(context, stream, await context.queueLargeRead(caller, () => databaseOf(context, caller)), version);
  } finally {
    memory.prepare(-bytes);
  }
}

async function send(
  context: EtcdContext,
  stream: MessageStream<typeof SnapshotRequest, typeof SnapshotResponse, MetadataUser>,
  parts: readonly Buffer[],
  version: string,
): Promise<void> {
  const hash = createHash('sha256');
  let left = parts.reduce((sum, part) => sum + part.length, 0);
  for (const part of joined(parts)) {
    hash.update(part);
    left -= part.length;
    stream.send({ header: context.header(), remaining_bytes: left, blob: part, version });
    await stream.drained();
    // With a fast client nothing else would yield to the event loop.
    await nextIteration();
    if (stream.signal.aborted) return;
  }
  stream.send({ header: context.header(), blob: hash.digest(), version });
}

/** The buckets of etcd's schema (`server/storage/schema`), with the history compacted up to the current revision. */
async function databaseOf(context: EtcdContext, caller: RequestOrigin): Promise<readonly Buffer[]> {
  const { store } = context.host;
  const { revision } = store.machine;
  const leases = store.machine.leases();
  const items = await entriesAt(context, revision, caller);
  const file = new BoltFile(context.host.clock);
  for (const name of ['alarm', 'auth', 'authRoles', 'authUsers', 'cluster']) await file.add(name, []);
  await file.add('key', items);
  await file.add(
    'lease',
    leases
      .map(({ id, ttlMs }) => {
        const ID = context.leaseIds.toExternal(id);
        return { key: bigEndian(ID), value: encodeMessage(LEASE, { ID, TTL: Math.ceil(ttlMs / 1_000) }) };
      })
      .sort((a, b) => a.key.compare(b.key)),
  );
  for (const name of ['members', 'members_removed']) await file.add(name, []);
  await file.add('meta', [
    { key: Buffer.from('consistent_index'), value: bigEndian(store.group.appliedIndex) },
    { key: Buffer.from('finishedCompactRev'), value: revisionKey(revision, 0) },
    { key: Buffer.from('scheduledCompactRev'), value: revisionKey(revision, 0) },
    { key: Buffer.from('term'), value: bigEndian(store.group.leadership.term) },
  ]);
  return await file.finish();
}

/** etcd identifies an item by its revision and its index among the changes of that revision. */
async function entriesAt(context: EtcdContext, revision: number, caller: RequestOrigin): Promise<readonly BoltEntry[]> {
  const pages: (readonly EncodedChange[])[] = [];
  for (const range of rangesFor(context, caller.user)) {
    await readPages(context, { range, revision }, caller, (items) => {
      const changes = items.map((item) => ({
        revision: item.modRevision,
        value: encodeMessage(KeyValueSchema, keyValueOf(item, context.leaseIds)),
      }));
      pages.push(changes.sort(byRevision));
    });
  }
  const changes = await mergeSorted(pages, byRevision, (merge) => context.schedule(caller, merge));
  const entries: BoltEntry[] = [];
  let [last, number] = [0, 0];
  const addSome = (): void => {
    for (const change of changes.slice(entries.length, entries.length + ENTRIES_PER_STEP)) {
      number = change.revision === last ? number + 1 : 0;
      last = change.revision;
      entries.push({ key: revisionKey(last, number), value: change.value });
    }
  };
  while (entries.length < changes.length) await context.schedule(caller, addSome);
  return entries;
}

/** A snapshot may serve as a backup, so it must have Flotilla's own keys, if there are any. */
function rangesFor({ host }: EtcdContext, user: MetadataUser): readonly KeyRange[] {
  const own = prefixRange(OWN_PREFIX);
  const permission = `read:${OWN_PREFIX}*`;
  if (user.may(permission)) return [ALL_KEYS, own];
  if (host.store.machine.countKeys(own, 0, 0).found > 0) {
    const message = `flotilla: the snapshot would omit actors, partitions, schedules or locks; grant the permission ${permission}`;
    throw new GrpcError(STATUS.permissionDenied, message);
  }
  return [ALL_KEYS];
}

interface EncodedChange {
  readonly revision: number;
  /** The encoded item. */
  readonly value: Buffer;
}

function byRevision(a: EncodedChange, b: EncodedChange): number {
  return a.revision - b.revision;
}

function revisionKey(revision: number, number: number): Buffer {
  return Buffer.concat([bigEndian(revision), Buffer.from('_'), bigEndian(number)]);
}

function bigEndian(value: Int64): Buffer {
  const bytes = Buffer.alloc(8);
  bytes.writeBigInt64BE(BigInt(value));
  return bytes;
}

/** Joins small parts into messages of at least `BLOB_BYTES`. */
function* joined(parts: readonly Buffer[]): Generator<Buffer> {
  let waiting: Buffer[] = [];
  let bytes = 0;
  for (const part of parts) {
    waiting.push(part);
    bytes += part.length;
    if (bytes < BLOB_BYTES) continue;
    yield Buffer.concat(waiting);
    waiting = [];
    bytes = 0;
  }
  if (bytes > 0) yield Buffer.concat(waiting);
}

/** From `server/lease/leasepb/lease.proto`. */
export const LEASE = { ID: int64(1), TTL: integer(2), RemainingTTL: integer(3) } as const;
const TIMEOUT_MS = 10_000;
/** How long a part may wait behind other reads. */
const WAIT_MS = 60_000;
const ENTRIES_PER_STEP = 2_000;
const BLOB_BYTES = 32 * 1024;
/** The file is built in memory. */
const BYTES_MAX = 256 * 1024 * 1024;
