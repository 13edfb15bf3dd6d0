/** A call that has consumed its input never fails with a retryable error, because a retry would send only the rest of that input. */
import { RpcError } from '../../base/index.js';

/** Returns the error of such a call. Only a retryable one changes, so the others keep their reason and identity. */
export function asInputConsumed(thrown: unknown): unknown {
  if (!(thrown instanceof RpcError) || !thrown.retryable) return thrown;
  const message = `${thrown.message}; the call has consumed its input: open it again for a retry, or pass reopenable(() => ...)`;
  return thrown.copy({ reason: 'INPUT_CONSUMED', retryable: false, cause: thrown }, message);
}

/** Returns the original error, for someone who has not provided the input, such as the caller of a handler or of a gateway. */
export function withoutInputConsumed(thrown: unknown): unknown {
  return thrown instanceof RpcError && thrown.reason === 'INPUT_CONSUMED' ? (thrown.cause ?? thrown) : thrown;
}
