/** The errors of calls whose connection has ended, or could not be made. */
import {
  CLOSE_CODES,
  deniedIn,
  RPC_REASONS,
  RpcError,
  type RpcReason,
  setOrigin,
  showsConnectionLimit,
} from '../../base/index.js';
import type { CloseReason } from '../../transport/index.js';

/**
 * The error of a call that was in flight when its connection ended. A call sent as 0-RTT data may have been executed
 * even if the handshake did not complete, unless the peer rejected this node's certificate. In TLS 1.3 the peer does
 * that after this side's handshake is complete, and before it reads any call. The same holds for a peer that is at a
 * connection limit, or that refuses this node's version.
 *
 * @param hasHelloAck whether the peer has answered the hello
 */
export function lostCallError(
  reason: CloseReason,
  target: string,
  maybeExecuted: boolean,
  hasHelloAck: boolean,
): RpcError {
  const error = errorOf(reason, target, maybeExecuted, hasHelloAck);
  losses.set(error, reason);
  return error;
}

/** The loss of a connection that has caused this error, if any. All calls of one connection share it. */
export function lossBehind(error: RpcError): CloseReason | undefined {
  return losses.get(error);
}

function errorOf(reason: CloseReason, target: string, maybeExecuted: boolean, hasHelloAck: boolean): RpcError {
  const isAtLimit = reason.reason === 'OVERLOADED' && showsConnectionLimit(reason.message);
  // This node may learn that the peer is denied after it has sent calls.
  const isRevoked = maybeExecuted && reason.by === 'local' && deniedIn(reason.message) !== undefined;
  const isRejected = (reason.reason === 'UNAUTHENTICATED' || isAtLimit) && !hasHelloAck && !isRevoked;
  // If this node rejects the peer's hello, the peer may already have read the calls that were sent ahead of it.
  if (isRejected && reason.by === 'local' && reason.wasOpen && maybeExecuted)
    return connectError(reason, target).asMaybeExecuted();
  const isUnused = !reason.wasOpen || reason.code === CLOSE_CODES.OTHER_CLUSTER;
  if (isRejected || (isUnused && !maybeExecuted)) return connectError(reason, target);
  const how = CLOSE_DESCRIPTIONS[reason.by];
  return RpcError.of(
    'CONNECTION_LOST',
    `the connection to ${target} ${how} (${reason.message}); the call ${maybeExecuted ? 'may have been executed' : 'was not sent'}`,
    {
      maybeExecuted,
      details: { by: reason.by, closeCode: reason.code },
    },
  );
}

/** The error of a call for which no connection could be made. */
export function connectError(reason: CloseReason, target: string): RpcError {
  const known = Object.hasOwn(RPC_REASONS, reason.reason) ? (reason.reason as RpcReason) : 'CONNECT_FAILED';
  const row = known === 'UNAUTHENTICATED' ? known : 'CONNECT_FAILED';
  // Applications use the reason `UNAUTHENTICATED` too.
  return setOrigin(
    RpcError.of(row, `cannot connect to ${target}: ${reason.message}`, { maybeExecuted: false }),
    'cluster',
  );
}

const losses = new WeakMap<RpcError, CloseReason>();

const CLOSE_DESCRIPTIONS: Readonly<Record<CloseReason['by'], string>> = {
  local: 'was closed locally',
  peer: 'was closed by the peer',
  timeout: 'timed out',
  transport: 'broke',
};
