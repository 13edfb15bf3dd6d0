/**
 * The protocol of sharded methods, whose calls only one worker accepts: the owner of the input's shard. Any other worker
 * that serves the method redirects the call. Actors are built on this.
 */
import { isRecord, type NodeId, RpcError } from '../base/index.js';

/** Whether a worker has rejected a call because it does not own the shard. */
export function isRedirect({ reason }: RpcError): boolean {
  return reason === 'ACTOR_MOVED';
}

/** The owner that a redirect names, if any. */
export function redirectTarget({ details }: RpcError): NodeId | undefined {
  return isRecord(details) && typeof details.worker === 'string' ? (details.worker as NodeId) : undefined;
}

/** The error of a call that was still being redirected at its deadline. */
export function redirectTimeout(last: RpcError): RpcError {
  const message = `the call timed out waiting for the owner of its actor: ${last.message}`;
  return RpcError.of('DEADLINE', message, { maybeExecuted: false });
}

/** Whether a stream has ended because its shard has moved or its owner was lost. */
export function isOwnerLost({ reason, retryable }: RpcError): boolean {
  return retryable && (reason === 'ACTOR_LOST' || reason === 'CONNECTION_LOST');
}
