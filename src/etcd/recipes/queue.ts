import {
  type Comparison,
  type KeyRange,
  type KeyValue,
  type MetadataUser,
  type PutOp,
  prefixRange,
  rangeOp,
  singleKey,
} from '../../metadata/index.js';
import type { EtcdContext, RequestOrigin } from '../context.js';
import { etcdError, isEtcdError } from '../errors.js';
import type { GrpcCall } from '../grpc/method.js';
import { GrpcError, STATUS } from '../grpc/status.js';
import { readPages } from '../kv/read-pages.js';
import { checkedLease, grantLease } from '../lease/service.js';
import type { Int64 } from '../protobuf/schema.js';

/** A key in the queue of a lock or an election. The one with the lowest create revision is the holder. */
export interface QueueEntry {
  readonly key: string;
  /** The revision that created the key. */
  readonly revision: number;
  readonly lease: number;
}

/**
 * Enqueues a lease. The keys are `NAME/LEASE`, as in etcd's client-side recipes, so that both exclude each other. A lease that is
 * already queued keeps its position.
 *
 * @param lease 0 for a new one, which lives for a minute
 */
export function enqueue(
  context: EtcdContext,
  name: string,
  contender: Contender,
  call: RequestOrigin,
): Promise<QueueEntry> {
  return context.limitQueueWrite(call, () => enter(context, name, contender, call));
}

interface Contender {
  readonly lease: Int64;
  readonly value: Uint8Array;
}

async function enter(
  context: EtcdContext,
  name: string,
  { lease: given, value }: Contender,
  call: RequestOrigin,
): Promise<QueueEntry> {
  if (call.signal?.aborted === true) throw REQUEST_CANCELLED;
  if (name === '') throw etcdError('emptyKey');
  const lease = given === 0 ? await grantLease(context, 0, NEW_LEASE_MS, call) : checkedLease(context, given);
  const key = `${name}/${context.leaseIds.toExternal(lease).toString(16)}`;
  const put: PutOp = { type: 'put', key, value, lease, returnPrevious: false };
  const { answer, revision } = await context.execute(
    { type: 'txn', compare: [createdAt(key, 0)], thenOps: [put], elseOps: [rangeOp(singleKey(key))] },
    call,
  );
  const [reply] = answer.replies;
  const present = reply?.type === 'range' ? reply.items[0] : undefined;
  if (present === undefined) return { key, revision, lease };
  if (Buffer.compare(present.value, value) !== 0) {
    await context.execute(
      { type: 'txn', compare: [createdAt(key, present.createRevision)], thenOps: [put], elseOps: [] },
      call,
    );
  }
  return { key, revision: present.createRevision, lease };
}

/** Waits until the entry is the first. If the client cancels, the entry is removed. */
export async function waitUntilFirst(
  context: EtcdContext,
  name: string,
  { key, revision }: QueueEntry,
  call: GrpcCall<MetadataUser>,
): Promise<void> {
  try {
    for (;;) {
      await context.barrier(call.timeoutMs);
      const { isQueued, before, readAt } = await readQueue(context, name, { key, revision }, call);
      if (!isQueued) throw new GrpcError(STATUS.unknown, 'mutex: session is expired');
      if (before === undefined) return;
      // The holder may end before the one before us, or our own lease may end.
      await changeAfter(context, readAt, [singleKey(before.key), singleKey(key)], call);
    }
  } catch (error) {
    await leave(context, { key, revision }, call).catch(() => undefined);
    throw error;
  }
}

export async function leave(
  context: EtcdContext,
  entry: Omit<QueueEntry, 'lease'>,
  call: RequestOrigin,
): Promise<boolean> {
  const { key, revision } = entry;
  const remove = { type: 'delete', range: singleKey(key), returnPrevious: false } as const;
  const command = { type: 'txn', compare: [createdAt(key, revision)], thenOps: [remove], elseOps: [] } as const;
  // A client that retries with the same lease keeps its position, so this must not happen much later.
  const soon = { user: call.user, timeoutMs: Math.min(call.timeoutMs, LEAVE_WAIT_MS) };
  const { answer } = await context.limitQueueWrite(soon, () => context.execute(command, call));
  return answer.succeeded;
}

/** The holder, which is the first entry, and the revision at which it was read. @throws GrpcError */
export async function holderOf(
  context: EtcdContext,
  name: string,
  call: RequestOrigin,
): Promise<{ readonly holder: KeyValue | undefined; readonly revision: number }> {
  const { first, readAt: revision } = await readQueue(context, name, undefined, call);
  if (first === undefined) return { holder: undefined, revision };
  const read = rangeOp(singleKey(first.key), { revision });
  return { holder: (await context.schedule(call, () => context.read(read, call.user))).items[0], revision };
}

/** What a waiter needs to know about a queue. */
interface QueueState {
  /** The holder, without its value. */
  readonly first: KeyValue | undefined;
  readonly isQueued: boolean;
  /** The entry before the waiter's own, without its value. */
  readonly before: KeyValue | undefined;
  /** The revision at which the queue was read. */
  readonly readAt: number;
}

/** Reads all entries of a queue. It keeps no list of them, because thousands may do that at the same time. @throws GrpcError */
async function readQueue(
  context: EtcdContext,
  name: string,
  own: Omit<QueueEntry, 'lease'> | undefined,
  call: RequestOrigin,
): Promise<QueueState> {
  const range = prefixRange(`${name}/`);
  for (let tries = 1; ; tries += 1) {
    const { revision } = context.host.store.machine;
    let [first, before]: (KeyValue | undefined)[] = [];
    let isQueued = false;
    const visit = (entry: KeyValue): void => {
      const { key, createRevision: since } = entry;
      if (first === undefined || since < first.createRevision) first = entry;
      if (own === undefined || since > own.revision) return;
      if (since === own.revision) isQueued ||= key === own.key;
      else if (before === undefined || since > before.createRevision) before = entry;
    };
    try {
      await readPages(context, { range, revision, keysOnly: true }, call, (entries) => entries.forEach(visit));
      return { first, isQueued, before, readAt: revision };
    } catch (error) {
      if (tries === TRIES_MAX || !isEtcdError(error, 'compacted')) throw error;
    }
  }
}

/**
 * Resolves when a key in one of the ranges has changed after a revision, or when the client may have lost a permission, which the
 * caller must check again.
 *
 * @throws GrpcError when `signal` is aborted, the director drains, or the user has its share of the watches
 */
export async function changeAfter(
  context: EtcdContext,
  revision: number,
  ranges: readonly KeyRange[],
  { user, signal }: Pick<GrpcCall<MetadataUser>, 'user' | 'signal'>,
): Promise<void> {
  const name = context.nameOf(user);
  const taken = ranges.filter((range) => context.watchSlots.take(name, range));
  try {
    if (taken.length < ranges.length) throw etcdError('tooManyRequests');
    await watchOnce(context, revision + 1, ranges, signal);
  } finally {
    for (const range of taken) context.watchSlots.give(name, range);
  }
}

function watchOnce(
  { host, drain }: EtcdContext,
  fromRevision: number,
  ranges: readonly KeyRange[],
  signal: AbortSignal,
): Promise<void> {
  const { store } = host;
  return new Promise<void>((resolve, reject) => {
    const watches = ranges.map((range) => store.watch({ range, fromRevision }, () => end(resolve), 'user'));
    const onAbort = (): void => end(() => reject(REQUEST_CANCELLED));
    const stopListening = host.onAccessChange(() => end(resolve));
    const forgetDrain = drain.onStart((error) => end(() => reject(error)));
    const end = (settle: () => void): void => {
      for (const watch of watches) watch.cancel();
      stopListening();
      forgetDrain();
      signal.removeEventListener('abort', onAbort);
      settle();
    };
    signal.addEventListener('abort', onAbort);
    if (signal.aborted) onAbort();
    else if (store.machine.revision >= fromRevision) end(resolve); // It may have changed already.
  });
}

export function createdAt(key: string, operand: number): Comparison {
  return { target: 'createRevision', key, operator: '=', operand };
}

/** Shared by all calls, because thousands may end when a connection closes. */
const REQUEST_CANCELLED = new GrpcError(STATUS.cancelled, 'etcdserver: request canceled');
const LEAVE_WAIT_MS = 2_000;
/** A concurrent compaction forces another read. */
const TRIES_MAX = 3;
/** etcd's default for sessions. */
const NEW_LEASE_MS = 60_000;
