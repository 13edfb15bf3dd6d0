import {
  contains,
  type DeleteOp,
  type MetadataUser,
  overlap,
  singleKey,
  type TxnCommand,
  type TxnOp,
  type TxnOpReply,
  type TxnReply,
} from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError } from '../errors.js';
import { type GrpcCall, LargeResponse } from '../grpc/method.js';
import { GrpcError, STATUS } from '../grpc/status.js';
import * as pb from '../messages.js';
import { encodeMessage } from '../protobuf/encode.js';
import type { Draft } from '../protobuf/schema.js';
import { LargeRange, RESPONSE_BYTES_MAX } from './large-range.js';
import { keyValueOf } from './range-items.js';
import { readPages } from './read-pages.js';

type Header = Draft<typeof pb.ResponseHeader>;

/**
 * Completes the results of an executed command that did not fit into the reply of the store. They are read from the history, in parts:
 * from the state before the command, or from the state after it.
 */
export class LargeResults {
  private readonly context: EtcdContext;
  private readonly call: GrpcCall<MetadataUser>;
  /** The operations that were executed, in order. */
  private readonly ops: readonly TxnOp[];
  private readonly before: number;
  private readonly after: number;
  private bytes = 0;

  /** @param revisions those before and after the command, which are equal if it has changed nothing */
  constructor(
    context: EtcdContext,
    call: GrpcCall<MetadataUser>,
    ops: readonly TxnOp[],
    revisions: { readonly before: number; readonly after: number },
  ) {
    this.context = context;
    this.call = call;
    this.ops = ops;
    this.before = revisions.before;
    this.after = revisions.after;
  }

  /** The RangeResponse of a read. @throws GrpcError */
  range(op: TxnOp & { type: 'range' }, request: pb.RangeRequestMessage, header: Header): Promise<LargeResponse> {
    const { context, call } = this;
    return this.read(async () => {
      const past = { ...op, revision: op.revision === 0 ? this.revisionSeenBy(op) : op.revision };
      const first = await context.schedule(call, () => context.read(past, call.user));
      const response = await new LargeRange(context, { request, op: past, header }, call).answer(first);
      this.count(response.bytes);
      return response;
    });
  }

  /** The DeleteRangeResponse of a deletion, with all previous values. @throws GrpcError */
  deletion(op: DeleteOp, deleted: number, header: Header): Promise<LargeResponse> {
    const { context, call } = this;
    const earlier = this.ops.slice(0, this.ops.indexOf(op)).flatMap((one) => (one.type === 'delete' ? one.range : []));
    const parts = [encodeMessage(pb.DeleteRangeResponse, { header, deleted })];
    return this.read(async () => {
      await readPages(context, { range: op.range, revision: this.before }, call, (items) => {
        const own = items.filter(({ key }) => !earlier.some((range) => contains(range, key)));
        const part = encodeMessage(pb.DeleteRangeResponse, {
          prev_kvs: own.map((item) => keyValueOf(item, this.context.leaseIds)),
        });
        this.count(part.length);
        parts.push(part);
      });
      return new LargeResponse(parts);
    });
  }

  private async read(read: () => Promise<LargeResponse>): Promise<LargeResponse> {
    const { context, call } = this;
    try {
      return await context.queueLargeRead(call, read);
    } catch (cause) {
      if (this.before === this.after || !(cause instanceof GrpcError)) throw cause;
      // Clients take most errors to mean that nothing was written.
      const message = `flotilla: the request was executed, but its results could not be returned: ${cause.message}`;
      throw new GrpcError(STATUS.unknown, message, { cause });
    }
  }

  /** @throws GrpcError when the range was written both before and after the read, so that no revision has what it has seen */
  private revisionSeenBy(op: TxnOp & { type: 'range' }): number {
    const at = this.ops.indexOf(op);
    const writesRange = (other: TxnOp): boolean =>
      other.type !== 'range' && overlap(op.range, other.type === 'put' ? singleKey(other.key) : other.range);
    if (this.before === this.after || !this.ops.slice(0, at).some(writesRange)) return this.before;
    if (!this.ops.slice(at).some(writesRange)) return this.after;
    throw etcdError('requestTooLarge');
  }

  private count(bytes: number): void {
    this.bytes += bytes;
    if (this.bytes > RESPONSE_BYTES_MAX) throw etcdError('requestTooLarge');
    if (this.context.memoryOf(this.call.user).isFull()) throw etcdError('tooManyRequests');
  }
}

/** The operations of the branches that were taken, in order. */
export function executedOps(txn: TxnCommand, { succeeded, replies }: TxnReply): readonly TxnOp[] {
  const steps = succeeded ? txn.thenOps : txn.elseOps;
  return steps.flatMap((step, at) => (step.type === 'txn' ? executedOps(step, replies[at] as TxnReply) : step));
}

/** Whether a deletion was asked for previous values, of which some did not fit into the reply. */
export function lacksPrevious(op: DeleteOp, reply: TxnOpReply & { type: 'delete' }): boolean {
  return op.returnPrevious && reply.previous.length < reply.deleted;
}
