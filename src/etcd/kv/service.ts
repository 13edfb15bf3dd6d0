import type { MetadataUser } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError } from '../errors.js';
import { type Methods, unary } from '../grpc/method.js';
import {
  CompactionRequest,
  CompactionResponse,
  DeleteRangeRequest,
  DeleteRangeResponse,
  PutRequest,
  PutResponse,
  RangeRequest,
  RangeResponse,
  TxnRequest,
  TxnResponse,
} from '../messages.js';
import { range } from './range.js';
import { deleteOpOf, deleteResultOf, putOpOf, putResultOf, txn } from './txn.js';

/** etcd's service KV. */
export function kvMethods(context: EtcdContext): Methods<MetadataUser> {
  return {
    '/etcdserverpb.KV/Range': unary(RangeRequest, RangeResponse, (request, call) => range(context, request, call)),
    '/etcdserverpb.KV/Put': unary(PutRequest, PutResponse, async (request, call) => {
      const { answer, revision } = await context.execute(putOpOf(request), call);
      return { header: context.header(revision), ...putResultOf(answer) };
    }),
    '/etcdserverpb.KV/DeleteRange': unary(DeleteRangeRequest, DeleteRangeResponse, async (request, call) => {
      const { answer, revision } = await context.execute(deleteOpOf(request), call);
      return { header: context.header(revision), ...deleteResultOf(answer) };
    }),
    '/etcdserverpb.KV/Txn': unary(TxnRequest, TxnResponse, (request, call) => txn(context, request, call)),
    '/etcdserverpb.KV/Compact': unary(CompactionRequest, CompactionResponse, async ({ revision }, call) => {
      // etcd refuses to compact to the same revision twice.
      if (revision <= context.host.store.machine.compactRevision) throw etcdError('compacted');
      await context.execute({ type: 'compact', revision }, call);
      return { header: context.header() };
    }),
  };
}
