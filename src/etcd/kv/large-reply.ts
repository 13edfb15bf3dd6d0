import type { MetadataUser } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError } from '../errors.js';
import { type GrpcCall, LargeResponse } from '../grpc/method.js';
import { encodeMessage } from '../protobuf/encode.js';
import type { Draft, Schema } from '../protobuf/schema.js';

/** Rejects a read by a client that does not read its replies. @throws GrpcError */
export function checkWaiting(call: GrpcCall<MetadataUser>): void {
  if (call.waitingBytes > WAITING_BYTES_MAX) throw etcdError('tooManyRequests');
}

/** Rejects a large reply while the reply budget is exhausted. @throws GrpcError */
export function checkReplyBudget(context: EtcdContext, user: MetadataUser, bytes: number): void {
  if (!fitsReplyBudget(context, user, bytes)) throw etcdError('tooManyRequests');
}

/** Whether a reply may be sent now. The answer holds only until the next `await`, because others share the budget. */
export function fitsReplyBudget(context: EtcdContext, user: MetadataUser, bytes: number): boolean {
  // Only large replies matter, and the check visits all clients.
  return bytes <= LARGE_BYTES || !context.memoryOf(user).isFull();
}

/** Waits until the reply budget has room, or the reply is no longer wanted. It reserves nothing. */
export function untilReplyBudget(context: EtcdContext, user: MetadataUser, isWanted: () => boolean): Promise<void> {
  return context.replyWaiters.wait(context.nameOf(user), context.memoryOf(user), isWanted);
}

/**
 * Returns the reply to a read. The encoding of a large reply is scheduled, and since thousands may be queued, they count against
 * the reply budget meanwhile.
 *
 * @param bytes the approximate size of the reply
 * @throws GrpcError
 */
export async function replyOf<Response extends Schema>(
  context: EtcdContext,
  call: GrpcCall<MetadataUser>,
  bytes: number,
  response: Response,
  reply: Draft<Response>,
): Promise<Draft<Response> | LargeResponse> {
  if (bytes <= LARGE_BYTES) return reply;
  checkReplyBudget(context, call.user, bytes);
  context.memoryOf(call.user).prepare(bytes);
  try {
    return new LargeResponse([await context.schedule(call, () => encodeMessage(response, reply))]);
  } finally {
    context.memoryOf(call.user).prepare(-bytes);
  }
}

const LARGE_BYTES = 64 * 1024;
/** Reads are rejected while a client has more unsent bytes than this. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;
