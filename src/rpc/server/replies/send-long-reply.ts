import { LIMITS, SendBuffer } from '../../../base/index.js';
import { FRAME_HEADER_BYTES } from '../../wire/frame.js';
import type { EncodedMessage } from '../../wire/message.js';
import type { ServerCall } from '../call.js';
import type { CallHost } from '../host.js';
import { bodyBytes, type ServerLane, writeReplyFrame } from '../lane.js';
import { HeldReply } from './held-reply.js';
import { noReplyStream, openReplyStream } from './reply-stream.js';

/**
 * Answers a call with a reply that is too long for its lane. It is held for a caller that can fetch it over the bulk connection.
 * Otherwise, and without memory to hold it, it gets a stream on the connection of the call.
 *
 * @throws RpcError `STREAM_LIMIT`, `INPUT_INVALID` (headers)
 */
export function sendLongReply(
  host: CallHost,
  lane: ServerLane,
  call: ServerCall,
  body: EncodedMessage | Buffer,
  isCompressed: boolean,
): void {
  const { heldReplies, load } = host.server;
  const { callId, replyHeaders } = call;
  const sizeBytes =
    FRAME_HEADER_BYTES + 2 + (replyHeaders === undefined ? 0 : 2 + LIMITS.headersBytesMax) + bodyBytes(body);
  const write = (out: SendBuffer): void => writeReplyFrame(out, callId, load, body, isCompressed, replyHeaders);
  let frame: Buffer | undefined;
  if (heldReplies.isWanted(host)) {
    const out = new SendBuffer(sizeBytes);
    write(out);
    frame = out.view(out.length);
    if (heldReplies.reserve(host, frame.length)) {
      new HeldReply(host, lane, call, frame).announce();
      return;
    }
  }
  const stream = openReplyStream(host.connection);
  if (stream === undefined) throw noReplyStream();
  try {
    if (frame === undefined) write(stream.out);
    else stream.out.append(frame);
  } finally {
    stream.end();
  }
}
