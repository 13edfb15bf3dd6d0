import type { DeleteOp, ExecutedCommand, MetadataUser, RangeOp } from '../../metadata/index.js';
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
 * Completes the results of an executed command that did not fit into the reply of the store. They are read from the history, in parts.
 */
export class LargeResults {
  private readonly context: EtcdContext;
  private readonly call: GrpcCall<MetadataUser>;
  private readonly executed: ExecutedCommand;
  private bytes = 0;

  constructor(context: EtcdContext, call: GrpcCall<MetadataUser>, executed: ExecutedCommand) {
    this.context = context;
    this.call = call;
    this.executed = executed;
  }

  /** The RangeResponse of a read. @throws GrpcError */
  range(op: RangeOp, request: pb.RangeRequestMessage, header: Header): Promise<LargeResponse> {
    const { context, call } = this;
    return this.read(async () => {
      const revision = op.revision || this.executed.revisionSeenBy(op);
      if (revision === undefined) throw etcdError('requestTooLarge');
      const past = { ...op, revision };
      const first = await context.schedule(call, () => context.read(past, call.user));
      const response = await new LargeRange(context, { request, op: past, header }, call).answer(first);
      this.count(response.bytes);
      return response;
    });
  }

  /** The DeleteRangeResponse of a deletion, with all previous values. @throws GrpcError */
  deletion(op: DeleteOp, deleted: number, header: Header): Promise<LargeResponse> {
    const { context, call } = this;
    const parts = [encodeMessage(pb.DeleteRangeResponse, { header, deleted })];
    return this.read(async () => {
      await readPages(context, { range: op.range, revision: this.executed.before }, call, (items) => {
        const own = this.executed.deletedBy(op, items);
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
      if (this.executed.before === this.executed.after || !(cause instanceof GrpcError)) throw cause;
      // Clients take most errors to mean that nothing was written.
      const message = `flotilla: the request was executed, but its results could not be returned: ${cause.message}`;
      throw new GrpcError(STATUS.unknown, message, { cause });
    }
  }

  private count(bytes: number): void {
    this.bytes += bytes;
    if (this.bytes > RESPONSE_BYTES_MAX) throw etcdError('requestTooLarge');
    if (this.context.memoryOf(this.call.user).isFull()) throw etcdError('tooManyRequests');
  }
}
