import { RpcError } from '../../base/index.js';

/** Whether a director rejected a watch because it reached its limit of watches, streams or calls. */
export function isAtWatchLimit({ reason }: RpcError): boolean {
  return reason === 'STREAM_LIMIT' || reason === 'OVERLOADED';
}

/** The error for a watch that cannot start, with the last rejection as its cause. */
export function watchLimitError(rejection: RpcError): RpcError {
  const remedy = `close watches, or watch one prefix instead of many keys${callLimitAdvice(rejection)}`;
  return RpcError.of('KV_WATCH_LIMIT', `cannot open another watch (${rejection.message}): ${remedy}`, {
    cause: rejection,
  });
}

/** The number of watch slots is fixed, but a watch stream also counts as a call, and those limits are configurable. */
function callLimitAdvice({ reason, message }: RpcError): string {
  if (message.includes('places for watches')) return '';
  if (message.includes('rpc.serverStreamsMax')) return ', or raise rpc.serverStreamsMax of the directors';
  const limit =
    reason === 'STREAM_LIMIT'
      ? 'transport.streamsMax (or network.data.streamsMax)'
      : 'rpc.callsPerPeerMax and rpc.concurrentCallsMax';
  return `, or raise ${limit} of the directors`;
}

/**
 * A new watch fails after being rejected for this long. That is enough for closed watches to free their slots and for a
 * brief overload to pass.
 */
export const WATCH_REJECTED_MS_MAX = 5_000;
