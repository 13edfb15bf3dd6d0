import { demandRange, type MetadataUser, prefixRange, singleKey } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdErrorOf } from '../errors.js';
import { type GrpcMethods, type MessageStream, streaming, unary } from '../grpc/method.js';
import { GrpcError, STATUS } from '../grpc/status.js';
import { fitsReplyBudget, replyOf, untilReplyBudget } from '../kv/large-reply.js';
import { keyValueOf } from '../kv/range-items.js';
import { checkedLease } from '../lease/service.js';
import * as pb from '../messages.js';
import { changeAfter, createdAt, enqueue, holderOf, leave, waitUntilFirst } from './queue.js';

/** etcd's Lock and Election services. */
export function recipeMethods(context: EtcdContext): GrpcMethods<MetadataUser> {
  return {
    '/v3lockpb.Lock/Lock': unary(pb.LockRequest, pb.LockResponse, async ({ name, lease }, call) => {
      const entry = await enqueue(context, name, { lease, value: NOTHING }, call);
      await waitUntilFirst(context, name, entry, call);
      return { header: context.header(), key: entry.key };
    }),
    '/v3lockpb.Lock/Unlock': unary(pb.UnlockRequest, pb.UnlockResponse, async ({ key }, call) => {
      const { revision } = await context.execute(
        { type: 'delete', range: singleKey(key), returnPrevious: false },
        call,
      );
      return { header: context.header(revision) };
    }),
    '/v3electionpb.Election/Campaign': unary(
      pb.CampaignRequest,
      pb.CampaignResponse,
      async ({ name, lease, value }, call) => {
        const entry = await enqueue(context, name, { lease, value: Buffer.from(value) }, call);
        await waitUntilFirst(context, name, entry, call);
        const leader = { name, key: entry.key, rev: entry.revision, lease: context.leaseIds.toExternal(entry.lease) };
        return { header: context.header(), leader };
      },
    ),
    '/v3electionpb.Election/Proclaim': unary(
      pb.ProclaimRequest,
      pb.ProclaimResponse,
      async ({ leader, value }, call) => {
        const { key, rev, lease: id } = requireLeaderKey(leader);
        const lease = id === 0 ? 0 : checkedLease(context, id);
        const put = { type: 'put', key, value, lease, returnPrevious: false } as const;
        const command = { type: 'txn', compare: [createdAt(key, rev)], thenOps: [put], elseOps: [] } as const;
        const { answer, revision } = await context.execute(command, call);
        if (!answer.succeeded) throw new GrpcError(STATUS.unknown, 'election: not leader');
        return { header: context.header(revision) };
      },
    ),
    '/v3electionpb.Election/Resign': unary(pb.ResignRequest, pb.ResignResponse, async ({ leader }, call) => {
      const { key, rev } = requireLeaderKey(leader);
      await leave(context, { key, revision: rev }, call);
      return { header: context.header() };
    }),
    '/v3electionpb.Election/Leader': unary(pb.LeaderRequest, pb.LeaderResponse, async ({ name }, call) => {
      await context.barrier(call.timeoutMs);
      const { holder } = await holderOf(context, name, call);
      if (holder === undefined) throw new GrpcError(STATUS.unknown, 'election: no leader');
      const reply = { header: context.header(), kv: keyValueOf(holder, context.leaseIds) };
      return await replyOf(context, call, holder.value.length, pb.LeaderResponse, reply);
    }),
    '/v3electionpb.Election/Observe': streaming(pb.LeaderRequest, pb.LeaderResponse, async (stream) => {
      stream.begin();
      context.drain.endOnStart(stream);
      for await (const { name } of stream.requests()) await observe(context, stream, name);
    }),
  };
}

/**
 * Sends the current leader of an election, and each later one.
 *
 * @throws GrpcError when the client's permission to watch is revoked
 */
async function observe(
  context: EtcdContext,
  stream: MessageStream<typeof pb.LeaderRequest, typeof pb.LeaderResponse, MetadataUser>,
  name: string,
): Promise<void> {
  const caller = { user: stream.user, timeoutMs: Number.POSITIVE_INFINITY };
  const range = prefixRange(`${name}/`);
  let sentRevision = 0;
  while (!stream.signal.aborted) {
    try {
      demandRange(stream.user, 'watch', range);
    } catch (error) {
      throw etcdErrorOf(error);
    }
    const { holder, revision } = await holderOf(context, name, caller);
    if (holder !== undefined && holder.modRevision !== sentRevision) {
      if (!fitsReplyBudget(context, stream.user, holder.value.length)) {
        await untilReplyBudget(context, stream.user, () => !stream.signal.aborted);
        continue;
      }
      sentRevision = holder.modRevision;
      stream.send({ header: context.header(), kv: keyValueOf(holder, context.leaseIds) });
      await stream.drained();
    }
    await changeAfter(context, revision, [range], stream);
  }
}

function requireLeaderKey(leader: pb.LeaderKeyMessage | undefined): pb.LeaderKeyMessage {
  if (leader !== undefined) return leader;
  throw new GrpcError(STATUS.unknown, '"leader" field must be provided');
}

const NOTHING = new Uint8Array(0);
