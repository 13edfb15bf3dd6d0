import type { MetadataUser } from '../../metadata/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError } from '../errors.js';
import { type Call, LongResponse } from '../grpc/method.js';
import { encodeMessage } from '../protobuf/encode.js';
import type { Draft, Schema } from '../protobuf/schema.js';

/** Refuses a read by a client that does not take its replies. @throws GrpcError */
export function checkWaiting(call: Call<MetadataUser>): void {
  if (call.waitingBytes > WAITING_BYTES_MAX) throw etcdError('tooManyRequests');
}

/** Refuses a long reply while too many bytes wait for clients. @throws GrpcError */
export function checkRoom(context: EtcdContext, bytes: number): void {
  // Only long replies matter, and looking at all clients takes time.
  if (bytes > LONG_BYTES && context.memory.isFull) throw etcdError('tooManyRequests');
}

/**
 * Returns the reply to a read, and encodes a long one when it is the caller's turn. Thousands of them may wait for that, so
 * they count as memory meanwhile.
 *
 * @param bytes about the length of the reply
 * @throws GrpcError
 */
export async function replyOf<Response extends Schema>(
  context: EtcdContext,
  call: Call<MetadataUser>,
  bytes: number,
  response: Response,
  reply: Draft<Response>,
): Promise<Draft<Response> | LongResponse> {
  if (bytes <= LONG_BYTES) return reply;
  checkRoom(context, bytes);
  context.memory.prepare(bytes);
  try {
    return new LongResponse([await context.inTurn(call, () => encodeMessage(response, reply))]);
  } finally {
    context.memory.prepare(-bytes);
  }
}

const LONG_BYTES = 64 * 1024;
/** With more bytes waiting for a client, its further reads are refused. */
const WAITING_BYTES_MAX = 64 * 1024 * 1024;
