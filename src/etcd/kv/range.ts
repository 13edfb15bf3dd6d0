import {
  type KeyRange,
  type MetadataUser,
  type RangeOp,
  type RangeReply,
  SKIPPED_PER_STEP,
  singleKey,
} from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError, isEtcdError } from '../errors.js';
import type { GrpcCall, LargeResponse } from '../grpc/method.js';
import type { LeaseIds } from '../import/lease-ids.js';
import { type RangeRequestMessage, RangeResponse } from '../messages.js';
import type { Draft } from '../protobuf/schema.js';
import { LargeRange } from './large-range.js';
import { checkReplyBudget, checkWaiting, replyOf } from './large-reply.js';
import { bytesOf, filterOf, itemOf, orderOf, SORT_ORDER, SORT_TARGET } from './range-items.js';

/** Executes a RangeRequest outside of a transaction. */
export async function range(
  context: EtcdContext,
  request: RangeRequestMessage,
  call: GrpcCall<MetadataUser>,
): Promise<Draft<typeof RangeResponse> | LargeResponse> {
  const { largeReads, host } = context;
  const op = Object.assign(rangeOpOf(request), { skippedMax: SKIPPED_PER_STEP });
  const user = context.nameOf(call.user);
  const endMs = host.clock.nowMs() + call.timeoutMs;
  let hasSlot = false;
  const tryAcquireSlot = (): boolean => {
    hasSlot ||= largeReads.tryAcquire(user);
    return hasSlot;
  };
  checkWaiting(call);
  if (!request.serializable) await context.barrier(call.timeoutMs);
  try {
    for (;;) {
      const reply = await read(context, { request, op }, call, tryAcquireSlot);
      if (reply !== undefined) return reply;
      // The first page is discarded, because thousands of calls may wait here.
      await largeReads.acquire(user);
      hasSlot = true;
      if (call.signal.aborted || host.clock.nowMs() >= endMs) throw etcdError('timeout');
    }
  } finally {
    if (hasSlot) largeReads.release(user);
  }
}

/** Returns nothing when the reply takes more than one slice, and `tryAcquireSlot` finds no free slot for it. */
async function read(
  context: EtcdContext,
  { request, op }: { readonly request: RangeRequestMessage; readonly op: RangeOp },
  call: GrpcCall<MetadataUser>,
  tryAcquireSlot: () => boolean,
): Promise<Draft<typeof RangeResponse> | LargeResponse | undefined> {
  for (let tries = 1; ; tries += 1) {
    const { first, header } = await context.schedule(call, () => ({
      first: context.read(op, call.user),
      header: context.header(),
    }));
    const bytes = bytesOf(first.items);
    if (!first.more) {
      return await replyOf(context, call, bytes, RangeResponse, {
        header,
        ...rangeResultOf(request, first, context.leaseIds),
      });
    }
    checkReplyBudget(context, call.user, bytes);
    if (!tryAcquireSlot()) return undefined;
    const revision = op.revision === 0 ? (header?.revision ?? 0) : op.revision;
    try {
      return await new LargeRange(context, { request, op: { ...op, revision }, header }, call).answer(first);
    } catch (error) {
      // The revision may be compacted before all parts are read. A read of the latest state is then retried.
      if (op.revision !== 0 || tries === TRIES_MAX || !isEtcdError(error, 'compacted')) throw error;
    }
  }
}

/** The operation whose result {@link rangeResultOf} filters and sorts. @throws GrpcError */
export function rangeOpOf(request: RangeRequestMessage): RangeOp {
  const { sort_order: order, sort_target: target, keys_only: keysOnly, count_only: countOnly } = request;
  const keyRange = keyRangeOf(request);
  if (order > SORT_ORDER.descend || target > SORT_TARGET.value) throw etcdError('invalidSortOption');
  // The limit applies after filtering and sorting. One extra item shows whether there are more.
  const needsAllItems = filterOf(request) !== undefined || !isInKeyOrder(request) || request.limit <= 0;
  return {
    type: 'range',
    range: keyRange,
    limit: needsAllItems ? 0 : request.limit + 1,
    revision: Math.max(0, request.revision),
    keysOnly: keysOnly && target !== SORT_TARGET.value,
    countOnly,
    countsAll: true,
  };
}

/** The response for the result of {@link rangeOpOf}, with the filters, the order and the limit of the request. */
export function rangeResultOf(
  request: RangeRequestMessage,
  reply: RangeReply,
  ids: LeaseIds,
): Draft<typeof RangeResponse> {
  if (request.count_only) return { count: reply.count };
  const { limit } = request;
  const [isWanted, order] = [filterOf(request), orderOf(request)];
  let items = isWanted === undefined ? reply.items : reply.items.filter(isWanted);
  if (order !== undefined) items = [...items].sort(order);
  const more = limit > 0 && items.length > limit;
  if (more) items = items.slice(0, limit);
  return { kvs: items.map((item) => itemOf(request, item, ids)), more, count: reply.count };
}

/** As in etcd, an order without a direction counts as the order of the keys here, and is applied after the limit. */
function isInKeyOrder({ sort_order: order, sort_target: target }: RangeRequestMessage): boolean {
  return order === SORT_ORDER.none || (target === SORT_TARGET.key && order === SORT_ORDER.ascend);
}

/**
 * The range for etcd's fields `key` and `range_end`: the key alone if the end is empty, and all keys from it on if the end is a
 * zero byte.
 *
 * @throws GrpcError when there is no key
 */
export function keyRangeOf({ key, range_end: end }: { readonly key: string; readonly range_end: string }): KeyRange {
  if (key === '') throw etcdError('emptyKey');
  if (end === '') return singleKey(key);
  if (end === '\u0000') return { from: key, to: undefined };
  return { from: key, to: end < key ? key : end };
}

const TRIES_MAX = 3;
