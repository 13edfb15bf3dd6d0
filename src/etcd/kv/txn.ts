import {
  type Comparison,
  type DeleteOp,
  ExecutedCommand,
  isChange,
  type MetadataUser,
  omitsResults,
  onlyReads,
  type PutOp,
  type RangeOp,
  type ReplyTo,
  type TxnCommand,
  type TxnOpReply,
  type TxnReply,
  type TxnStep,
} from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError, isEtcdError } from '../errors.js';
import type { GrpcCall, LargeResponse } from '../grpc/method.js';
import type { LeaseIds } from '../import/lease-ids.js';
import * as pb from '../messages.js';
import { encodedBytes } from '../protobuf/encode.js';
import type { Draft } from '../protobuf/schema.js';
import { checkWaiting, replyOf } from './large-reply.js';
import { LargeResults } from './large-results.js';
import { keyRangeOf, rangeOpOf, rangeResultOf } from './range.js';
import { bytesOf, keyValueOf } from './range-items.js';

/** Executes a TxnRequest. */
export async function txn(
  context: EtcdContext,
  request: pb.TxnRequestMessage,
  call: GrpcCall<MetadataUser>,
): Promise<Draft<typeof pb.TxnResponse> | LargeResponse> {
  const command = txnOf(request, context.host.settings.txnOpsMax, context.leaseIds);
  const isRead = onlyReads(command);
  if (!isRead) checkSize(context, encodedBytes(pb.TxnRequest, request));
  const { answer, revision } = await (isRead
    ? readingTxn(context, request, command, call)
    : context.execute(command, call, 'duplicateKey'));
  const executed = new ExecutedCommand(command, answer, revision);
  const progress: ResponseState = { revision: executed.before, after: revision, missing: [] };
  const reply = {
    header: context.header(revision),
    ...txnResultOf(request, command, answer, progress, context.leaseIds),
  };
  if (progress.missing.length > 0) {
    const results = new LargeResults(context, call, executed);
    for (const complete of progress.missing) await complete(results);
  }
  return isRead ? await replyOf(context, call, readBytesOf(answer), pb.TxnResponse, reply) : reply;
}

/** Executes a transaction without writes. As in etcd, it needs no log entry, and can be serializable. */
async function readingTxn(
  context: EtcdContext,
  request: pb.TxnRequestMessage,
  command: TxnCommand,
  call: GrpcCall<MetadataUser>,
): Promise<ReplyTo<TxnCommand>> {
  checkWaiting(call);
  if (!isSerializable(request)) await context.barrier(call.timeoutMs);
  try {
    return await context.answer(command, call);
  } catch (error) {
    if (!isEtcdError(error, 'requestTooLarge')) throw error;
    // Very many keys take several steps, between which the state must not change. Only a log entry has that guarantee.
    return await context.execute(command, call);
  }
}

/** Whether the caller accepts stale data. */
function isSerializable({ success, failure }: pb.TxnRequestMessage): boolean {
  const ops = [...success, ...failure];
  return (
    ops.length > 0 &&
    ops.every(
      ({ request_range: range, request_txn: inner }) =>
        range?.serializable === true || (inner !== undefined && isSerializable(inner)),
    )
  );
}

function readBytesOf({ replies }: TxnReply): number {
  return replies.reduce((sum, reply) => {
    if (reply.type === 'txn') return sum + readBytesOf(reply);
    return sum + (reply.type === 'range' ? bytesOf(reply.items) : 0);
  }, 0);
}

/** Rejects a write request that is too large. @throws GrpcError */
export function checkSize(context: EtcdContext, requestBytes: number): void {
  if (requestBytes + ENVELOPE_BYTES > context.host.settings.requestBytesMax) throw etcdError('requestTooLarge');
}

/** @throws GrpcError */
export function putOpOf(request: pb.PutRequestMessage, ids: LeaseIds): PutOp {
  const { key, value, prev_kv: returnPrevious, ignore_value: keepsValue, ignore_lease: keepsLease } = request;
  const lease = ids.toInternal(request.lease);
  if (key === '') throw etcdError('emptyKey');
  if (keepsValue && value.length > 0) throw etcdError('valueProvided');
  if (keepsLease && lease !== 0) throw etcdError('leaseProvided');
  if (!Number.isSafeInteger(lease) || lease < 0) throw etcdError('leaseNotFound');
  const put = { type: 'put', key, value, lease, returnPrevious } as const;
  return keepsValue || keepsLease ? { ...put, keepsValue, keepsLease } : put;
}

export function deleteOpOf(request: pb.DeleteRangeRequestMessage): DeleteOp {
  return { type: 'delete', range: keyRangeOf(request), returnPrevious: request.prev_kv };
}

export function putResultOf({ previous }: TxnOpReply & { type: 'put' }, ids: LeaseIds): Draft<typeof pb.PutResponse> {
  return previous === undefined ? {} : { prev_kv: keyValueOf(previous, ids) };
}

export function deleteResultOf(
  reply: TxnOpReply & { type: 'delete' },
  ids: LeaseIds,
): Draft<typeof pb.DeleteRangeResponse> {
  return { deleted: reply.deleted, prev_kvs: reply.previous.map((item) => keyValueOf(item, ids)) };
}

/** @param opsMax maximum number of operations in each list; a nested transaction gets what its parent leaves */
function txnOf({ compare, success, failure }: pb.TxnRequestMessage, opsMax: number, ids: LeaseIds): TxnCommand {
  const ops = Math.max(compare.length, success.length, failure.length);
  if (ops > opsMax) throw etcdError('tooManyOps');
  const steps = (requests: readonly pb.RequestOpMessage[]): TxnStep[] =>
    requests.map((request) => stepOf(request, opsMax - ops, ids));
  const comparisons = compare.map((one) => comparisonOf(one, ids));
  return { type: 'txn', compare: comparisons, thenOps: steps(success), elseOps: steps(failure) };
}

function stepOf(request: pb.RequestOpMessage, opsMax: number, ids: LeaseIds): TxnStep {
  const { request_range: range, request_put: put, request_delete_range: deletion, request_txn: inner } = request;
  if (range !== undefined) return rangeOpOf(range);
  if (put !== undefined) return putOpOf(put, ids);
  if (deletion !== undefined) return deleteOpOf(deletion);
  if (inner !== undefined) return txnOf(inner, opsMax, ids);
  throw etcdError('keyNotFound');
}

function comparisonOf(compare: pb.CompareMessage, ids: LeaseIds): Comparison {
  const { key, result, range_end: end } = compare;
  if (key === '') throw etcdError('emptyKey');
  const operator = OPERATORS[result];
  const target = TARGETS[compare.target];
  if (operator === undefined || target === undefined) throw etcdError('notCapable');
  const more = end === '' ? {} : { range: keyRangeOf(compare) };
  if (target === 'value') return { target, key, operator, operand: compare.value, ...more };
  // No key has a negative number, so the result is the same for all keys.
  const operand = target === 'lease' ? ids.toInternal(compare.lease) : compare[FIELDS[target]];
  if (operand >= 0) return { target, key, operator, operand: Math.min(operand, Number.MAX_SAFE_INTEGER), ...more };
  const isTrue = operator === '>' || operator === '!=';
  return { target: 'version', key, operator: isTrue ? '!=' : '=', operand: Number.MAX_SAFE_INTEGER, ...more };
}

/** The state while the responses of a transaction are built in order. */
interface ResponseState {
  /** The revision of the next response: the one before the transaction until something has changed. */
  revision: number;
  readonly after: number;
  /** Functions that fill in the responses which did not fit into the reply of the store. */
  readonly missing: ((results: LargeResults) => Promise<void>)[];
}

function txnResultOf(
  request: pb.TxnRequestMessage,
  command: TxnCommand,
  { succeeded, replies }: TxnReply,
  progress: ResponseState,
  ids: LeaseIds,
): Draft<typeof pb.TxnResponse> {
  const [requests, steps] = succeeded ? [request.success, command.thenOps] : [request.failure, command.elseOps];
  const responses = replies.map((reply, at): Draft<typeof pb.ResponseOp> => {
    const [asked, step] = [requests[at] as pb.RequestOpMessage, steps[at] as TxnStep];
    if (reply.type === 'txn') {
      const inner = txnResultOf(asked.request_txn as pb.TxnRequestMessage, step as TxnCommand, reply, progress, ids);
      return { response_txn: { header: {}, ...inner } };
    }
    if (isChange(reply)) progress.revision = progress.after;
    const header = { revision: progress.revision };
    if (reply.type === 'put') return { response_put: { header, ...putResultOf(reply, ids) } };
    const later = (field: string, read: (results: LargeResults) => Promise<LargeResponse>): object => {
      const response: Record<string, Buffer> = {};
      progress.missing.push(async (results) => {
        response[field] = Buffer.concat((await read(results)).parts);
      });
      return response;
    };
    if (reply.type === 'delete') {
      const op = step as DeleteOp;
      if (!omitsResults(op, reply)) return { response_delete_range: { header, ...deleteResultOf(reply, ids) } };
      return later('response_delete_range', (results) => results.deletion(op, reply.deleted, header));
    }
    const range = asked.request_range as pb.RangeRequestMessage;
    const op = step as RangeOp;
    if (!omitsResults(op, reply)) return { response_range: { header, ...rangeResultOf(range, reply, ids) } };
    return later('response_range', (results) => results.range(op, range, header));
  });
  return { succeeded, responses };
}

/** What etcd adds to a request before it checks the size: a header with a request id, and the tag and length of the request. */
const ENVELOPE_BYTES = 17;
const OPERATORS = ['=', '>', '<', '!='] as const;
const TARGETS = ['version', 'createRevision', 'modRevision', 'value', 'lease'] as const;
const FIELDS = {
  version: 'version',
  createRevision: 'create_revision',
  modRevision: 'mod_revision',
} as const;
