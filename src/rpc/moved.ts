/**
 * How a server ends a stream that its caller reopens, once the client has replaced the stream's connection. The reason is
 * `DRAINING`, as when such a stream leaves a worker that shuts down. A detail tells the client that the node itself stays.
 */
import { isRecord, RpcError } from '../base/index.js';

export function movedError(): RpcError {
  const message = 'the stream continues on a newer connection';
  return RpcError.of('DRAINING', message, { maybeExecuted: true, details: { moved: true } });
}

export function isMoved(error: unknown): boolean {
  if (!(error instanceof RpcError) || error.reason !== 'DRAINING') return false;
  return isRecord(error.details) && error.details.moved === true;
}
