import { RpcError } from '../../../base/index.js';
import { type Connection, SILENT_STREAM_HANDLER, type Stream } from '../../../transport/index.js';
import { STREAM_KIND, writePreamble } from '../../wire/frame.js';

/** Opens a stream for one REPLY frame that is too long for a lane. Returns `undefined` when the caller allows no further one. */
export function openReplyStream(connection: Connection): Stream | undefined {
  const stream = connection.openStream('bulk', SILENT_STREAM_HANDLER, { unidirectional: true });
  if (stream !== undefined) writePreamble(stream.out, STREAM_KIND.REPLY, 2);
  return stream;
}

/** The error of a call whose reply got no stream. */
export function noReplyStream(): RpcError {
  const message = 'the reply needs a stream of its own and the caller allows no further one';
  return RpcError.of('STREAM_LIMIT', message, { maybeExecuted: true });
}
