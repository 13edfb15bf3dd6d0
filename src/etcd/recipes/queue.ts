import {
  type Comparison,
  type KeyRange,
  type KeyValue,
  type MetadataUser,
  type PutOp,
  prefixRange,
  type RangeOp,
  singleKey,
} from '../../metadata/index.js';
import type { Caller, EtcdContext } from '../context.js';
import { etcdError, isEtcdError } from '../errors.js';
import type { Call } from '../grpc/method.js';
import { GrpcError, STATUS } from '../grpc/status.js';
import { readPages } from '../kv/read-pages.js';
import { checkedLease, grantLease } from '../lease/service.js';
import type { Int64 } from '../protobuf/schema.js';

/** A key in the queue of a lock or an election. The one with the lowest create revision is the holder. */
export interface Place {
  readonly key: string;
  /** The revision that created the key. */
  readonly revision: number;
  readonly lease: number;
}

/**
 * Takes the place of a lease in a queue, which has the keys `NAME/LEASE` as in etcd's own recipes, so that both exclude each
 * other. A lease that has a place keeps it.
 *
 * @param lease 0 for a new one, which lives for a minute
 */
export function takePlace(context: EtcdContext, name: string, entrant: Entrant, call: Caller): Promise<Place> {
  return context.atQueue(call, () => enter(context, name, entrant, call));
}

interface Entrant {
  readonly lease: Int64;
  readonly value: Uint8Array;
}

async function enter(
  context: EtcdContext,
  name: string,
  { lease: given, value }: Entrant,
  call: Caller,
): Promise<Place> {
  if (call.signal?.aborted === true) throw GIVEN_UP;
  if (name === '') throw etcdError('emptyKey');
  const lease = given === 0 ? await grantLease(context, 0, NEW_LEASE_MS, call) : checkedLease(context, given);
  const key = `${name}/${context.leaseIds.outward(lease).toString(16)}`;
  const put: PutOp = { type: 'put', key, value, lease, returnPrevious: false };
  const { answer, revision } = await context.execute(
    { type: 'txn', compare: [createdAt(key, 0)], thenOps: [put], elseOps: [rangeOf(singleKey(key))] },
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

/** Waits until the place is the first one. When the client gives up, the place is given up as well. */
export async function waitForTurn(
  context: EtcdContext,
  name: string,
  { key, revision }: Place,
  call: Call<MetadataUser>,
): Promise<void> {
  try {
    for (;;) {
      await context.barrier(call.timeoutMs);
      const { hasPlace, before, readAt } = await readQueue(context, name, { key, revision }, call);
      if (!hasPlace) throw new GrpcError(STATUS.unknown, 'mutex: session is expired');
      if (before === undefined) return;
      // The holder may end before the one before us, or our own lease may end.
      await changeAfter(context, readAt, [singleKey(before.key), singleKey(key)], call.signal);
    }
  } catch (error) {
    await leave(context, { key, revision }, call).catch(() => undefined);
    throw error;
  }
}

export async function leave(context: EtcdContext, place: Omit<Place, 'lease'>, call: Caller): Promise<boolean> {
  const { key, revision } = place;
  const remove = { type: 'delete', range: singleKey(key), returnPrevious: false } as const;
  const command = { type: 'txn', compare: [createdAt(key, revision)], thenOps: [remove], elseOps: [] } as const;
  // A client that asks again with the same lease keeps its place, so this must not happen much later.
  const soon = { user: call.user, timeoutMs: Math.min(call.timeoutMs, LEAVE_WAIT_MS) };
  const { answer } = await context.atQueue(soon, () => context.execute(command, call));
  return answer.succeeded;
}

/** The holder, which has the first place, and the revision at which that was so. @throws GrpcError */
export async function holderOf(
  context: EtcdContext,
  name: string,
  call: Caller,
): Promise<{ readonly holder: KeyValue | undefined; readonly revision: number }> {
  const { first, readAt: revision } = await readQueue(context, name, undefined, call);
  if (first === undefined) return { holder: undefined, revision };
  const read = rangeOf(singleKey(first.key), revision);
  return { holder: (await context.inTurn(call, () => context.read(read, call.user))).items[0], revision };
}

/** What one of those who wait needs to know of a queue. */
interface QueueState {
  /** The holder, without its value. */
  readonly first: KeyValue | undefined;
  readonly hasPlace: boolean;
  /** The place before the own one, without its value. */
  readonly before: KeyValue | undefined;
  /** The revision at which all that was so. */
  readonly readAt: number;
}

/** Reads all places of a queue. It keeps no list of them, because thousands may do that at the same time. @throws GrpcError */
async function readQueue(
  context: EtcdContext,
  name: string,
  own: Omit<Place, 'lease'> | undefined,
  call: Caller,
): Promise<QueueState> {
  const range = prefixRange(`${name}/`);
  for (let tries = 1; ; tries += 1) {
    const { revision } = context.host.store.machine;
    let [first, before]: (KeyValue | undefined)[] = [];
    let hasPlace = false;
    const look = (place: KeyValue): void => {
      const { key, createRevision: since } = place;
      if (first === undefined || since < first.createRevision) first = place;
      if (own === undefined || since > own.revision) return;
      if (since === own.revision) hasPlace ||= key === own.key;
      else if (before === undefined || since > before.createRevision) before = place;
    };
    try {
      await readPages(context, { range, revision, keysOnly: true }, call, (places) => places.forEach(look));
      return { first, hasPlace, before, readAt: revision };
    } catch (error) {
      if (tries === TRIES_MAX || !isEtcdError(error, 'compacted')) throw error;
    }
  }
}

/**
 * Resolves when a key in one of the ranges has changed after a revision, or when the client may have lost a right. Check that
 * again.
 *
 * @throws GrpcError when `signal` is aborted
 */
export async function changeAfter(
  { host }: EtcdContext,
  revision: number,
  ranges: readonly KeyRange[],
  signal: AbortSignal,
): Promise<void> {
  const { store } = host;
  const fromRevision = revision + 1;
  await new Promise<void>((resolve, reject) => {
    const watches = ranges.map((range) => store.watch({ range, fromRevision }, () => end(resolve), 'user'));
    const onAbort = (): void => end(() => reject(GIVEN_UP));
    const stopListening = host.onAccessChange(() => end(resolve));
    const end = (settle: () => void): void => {
      for (const watch of watches) watch.cancel();
      stopListening();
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

function rangeOf(range: RangeOp['range'], revision = 0): RangeOp {
  return { type: 'range', range, limit: 0, revision, keysOnly: false, countOnly: false };
}

/** The same for all calls, because thousands may end with their connection. */
const GIVEN_UP = new GrpcError(STATUS.cancelled, 'etcdserver: request canceled');
const LEAVE_WAIT_MS = 2_000;
/** Compacting the history at the wrong moment makes it necessary to read again. */
const TRIES_MAX = 3;
/** etcd's default for sessions. */
const NEW_LEASE_MS = 60_000;
