import { ExecutedCommand, type MetadataUser, omitsResults } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError } from '../errors.js';
import { type GrpcMethods, unary } from '../grpc/method.js';
import * as pb from '../messages.js';
import { encodedBytes } from '../protobuf/encode.js';
import { LargeResults } from './large-results.js';
import { range } from './range.js';
import { checkSize, deleteOpOf, deleteResultOf, putOpOf, putResultOf, txn } from './txn.js';

/** etcd's KV service. */
export function kvMethods(context: EtcdContext): GrpcMethods<MetadataUser> {
  return {
    '/etcdserverpb.KV/Range': unary(pb.RangeRequest, pb.RangeResponse, (request, call) =>
      range(context, request, call),
    ),
    '/etcdserverpb.KV/Put': unary(pb.PutRequest, pb.PutResponse, async (request, call) => {
      const put = putOpOf(request, context.leaseIds);
      checkSize(context, encodedBytes(pb.PutRequest, request));
      const { answer, revision } = await context.execute(put, call);
      return { header: context.header(revision), ...putResultOf(answer, context.leaseIds) };
    }),
    '/etcdserverpb.KV/DeleteRange': unary(pb.DeleteRangeRequest, pb.DeleteRangeResponse, async (request, call) => {
      const deletion = deleteOpOf(request);
      checkSize(context, encodedBytes(pb.DeleteRangeRequest, request));
      const { answer, revision } = await context.execute(deletion, call);
      if (omitsResults(deletion, answer)) {
        const results = new LargeResults(context, call, new ExecutedCommand(deletion, answer, revision));
        return await results.deletion(deletion, answer.deleted, context.header(revision));
      }
      return { header: context.header(revision), ...deleteResultOf(answer, context.leaseIds) };
    }),
    '/etcdserverpb.KV/Txn': unary(pb.TxnRequest, pb.TxnResponse, (request, call) => txn(context, request, call)),
    '/etcdserverpb.KV/Compact': unary(pb.CompactionRequest, pb.CompactionResponse, async ({ revision }, call) => {
      // etcd rejects a second compaction to the same revision. A follower may not have applied the first one yet.
      await context.barrier(call.timeoutMs);
      if (revision <= context.host.store.machine.compactRevision) throw etcdError('compacted');
      await context.execute({ type: 'compact', revision }, call);
      if (context.host.store.machine.compactRevision < revision) await context.untilApplied(call.timeoutMs);
      return { header: context.header() };
    }),
  };
}
