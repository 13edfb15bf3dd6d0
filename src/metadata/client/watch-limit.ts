import { RpcError } from '../../base/index.js';

/** Whether a director has refused a watch because of a limit for watches, streams or calls. */
export function isRefusedForRoom({ reason }: RpcError): boolean {
  return reason === 'STREAM_LIMIT' || reason === 'OVERLOADED';
}

/** The error of a watch that cannot begin, with the last refusal as its cause. */
export function watchLimitError(refusal: RpcError): RpcError {
  const remedy = `close watches, or watch one prefix instead of many keys${otherRemedy(refusal)}`;
  return RpcError.of('KV_WATCH_LIMIT', `cannot open another watch (${refusal.message}): ${remedy}`, { cause: refusal });
}

/** The places for watches are fixed, but a stream of watches also counts as a call. */
function otherRemedy({ reason, message }: RpcError): string {
  if (message.includes('places for watches')) return '';
  const limit =
    reason === 'STREAM_LIMIT'
      ? 'transport.streamsMax (or network.data.streamsMax)'
      : 'rpc.callsPerPeerMax and rpc.concurrentCallsMax';
  return `, or raise ${limit} of the directors`;
}

/** A new watch fails when it was refused for so long. Watches that have just ended make room sooner, and so does a short overload. */
export const WATCH_REFUSED_MS_MAX = 5_000;
