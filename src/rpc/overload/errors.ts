import { isRecord, RpcError, type RpcErrorOptions, type RpcReason, withoutStackTraces } from '../../base/index.js';

/** The error of a call that finds no free slot. */
export function overloaded(message: string, retryAfterMs: number, details?: unknown): RpcError {
  return withoutStack('OVERLOADED', message, { retryAfterMs, details });
}

/**
 * The error of a call that is rejected because it cannot meet its deadline.
 *
 * @param subject what is overloaded, with its verb, such as `the workers are`
 */
export function shedError(subject: string, method: string): RpcError {
  const message = `${subject} overloaded: the call of ${method} could not finish before its deadline`;
  return overloaded(message, SHED_RETRY_AFTER_MS, { limit: 'deadline' });
}

/**
 * Whether an error is a {@link shedError} or a `queueTimeoutError`. With `maybeExecuted`, it may be that of a call that the
 * handler has made.
 */
export function isShed(error: RpcError): boolean {
  return limitOf(error) === 'deadline' || isQueueTimeout(error);
}

export function isQueueTimeout(error: RpcError): boolean {
  return limitOf(error) === 'queueTimeout';
}

function limitOf({ reason, details }: RpcError): unknown {
  return reason === 'OVERLOADED' && isRecord(details) ? details.limit : undefined;
}

/**
 * The error of a call whose deadline has passed before its handler could start. Normally the caller has already given up. If
 * it still has time, its clock has jumped, and a retry succeeds.
 */
export function expiredError(): RpcError {
  const options = { maybeExecuted: false, retryable: true };
  return withoutStack('DEADLINE', 'the call timed out before its handler could start', options);
}

/**
 * The caller would not receive the stack trace anyway. Omitting it makes rejecting calls 3 times as fast, when the server
 * has the least time to spare.
 */
function withoutStack(reason: RpcReason, message: string, options: RpcErrorOptions): RpcError {
  return withoutStackTraces(() => RpcError.of(reason, message, options));
}

const SHED_RETRY_AFTER_MS = 1_000;
