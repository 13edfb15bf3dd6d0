import {
  asOperationError,
  CONSENSUS_REASONS,
  isOperationError,
  isPublicReason,
  loggedFailureOf,
  originOfThrown,
  REASONS,
  RpcError,
  type RpcReason,
  setOrigin,
  withOrigin,
} from '../../base/index.js';
import { INTERNAL_PREFIX } from '../service.js';
import { withDeclaredDetails } from './declared-error.js';
import type { FailedCall, FailureLog } from './failure-log.js';
import { withoutValues } from './withheld-values.js';

/** Returns the error for the caller when the output or the headers of a handler cannot be sent. */
export function outputError(
  thrown: unknown,
  call: FailedCall & { readonly host: { failureLog: FailureLog } },
): RpcError {
  const { reason, message } = RpcError.from(thrown);
  const options = { maybeExecuted: true, cause: thrown };
  const error = RpcError.of(reason === 'INPUT_INVALID' ? 'OUTPUT_INVALID' : reason, message, options);
  // The server's own `OUTPUT_INVALID`, such as that for a late header, quotes nothing.
  if (reason === 'OUTPUT_INVALID' || call.method.startsWith(INTERNAL_PREFIX)) return error;
  return withoutValues(error, asOperationError(error.copy({ cause: undefined })), call, call.host.failureLog);
}

/**
 * Returns the error for the caller when a handler has failed. An `RpcError` is passed on, {@link withoutValues}. For any other
 * error the caller learns only that the handler failed, and the id under which the log has the details.
 * The origin of the result tells a gateway whether to show its text.
 *
 * Once a call has begun, the result has `maybeExecuted: false` only if a layer has rejected it before the handler (see
 * {@link asRejection}), or if the application has stated that in an error of its own. The default of a reason, as in the error of
 * `demand`, and the error of an operation say nothing about what the handler did before.
 */
export function handlerError(thrown: unknown, call: FailedCall, log: FailureLog): RpcError {
  if (!(thrown instanceof RpcError)) return logException(thrown, call, log);
  if (isRejection(thrown)) return (call.runs ?? 0) > 1 ? thrown.asMaybeExecuted() : thrown;
  // The framework's handlers forward requests, and track their own effects.
  if (call.method.startsWith(INTERNAL_PREFIX)) {
    const error = isOfDirector(thrown) ? thrown : withOuterReason(thrown);
    return error.reason === 'APPLICATION' ? withOrigin(error, originOfThrown(thrown)) : error;
  }
  // No handler has run, so a schema can ask the caller for a retry. A job would be retried without a limit.
  const isOwnReason = !isOperationError(thrown) && !isPublicReason(thrown.reason);
  if (call.hasBegun === false && call.jobCall === undefined && isOwnReason && thrown.retryable) return thrown;
  if (isOfDirector(thrown)) return withoutValues(thrown.asMaybeExecuted(), thrown, call, log);
  const origin = originOfThrown(thrown);
  // `RpcError.from` has wrapped the exception, in the handler or in an operation such as an upload.
  if (origin === 'exception') {
    const { message, failureId, failedNode } = logException(thrown, call, log);
    return setOrigin(thrown.copy({ maybeExecuted: true, failureId, failedNode }, message), origin);
  }
  const outer = withOuterReason(thrown);
  const isOfCall = !isOperationError(outer) && (outer.reason === 'APPLICATION' || call.hasBegun !== true);
  const error = isOfCall ? outer : outer.asMaybeExecuted();
  const marked = isPublicReason(error.reason) ? withOrigin(error, origin) : error;
  return withDeclaredDetails(withoutValues(marked, thrown, call, log), call.served?.definition);
}

/** Returns the error that the caller gets instead of the exception. */
function logException(thrown: unknown, call: FailedCall, log: FailureLog): RpcError {
  const detail = publicDetails.get(thrown as object);
  const message = `the handler of ${call.method} failed${detail === undefined ? '' : `: ${detail}`}`;
  return RpcError.of('HANDLER_FAILED', message, log.write(call, thrown, detail));
}

/** Only directors raise these reasons, so no application handler rejects a call with one. */
function isOfDirector({ reason }: RpcError): boolean {
  return Object.hasOwn(CONSENSUS_REASONS, reason);
}

/**
 * Replaces a reason that the caller would wrongly attribute to this node and this call with `APPLICATION`. No handler can reject a
 * call with such a reason, or with an ambiguous one.
 */
function withOuterReason(thrown: RpcError): RpcError {
  const { reason, code, message, details, retryable, retryAfterMs } = thrown;
  if (!isOfNestedCall(reason)) return thrown;
  if (AMBIGUOUS_REASONS.has(reason)) return thrown.asMaybeExecuted();
  const retryAfter = retryAfterMs === undefined ? {} : { retryAfterMs };
  return new RpcError(code, message, {
    reason: 'APPLICATION',
    details,
    retryable,
    maybeExecuted: true,
    ...retryAfter,
    ...loggedFailureOf(thrown),
  });
}

/**
 * Lets the caller learn `detail` if `error`, which is not an `RpcError`, fails a handler. The detail must not contain text
 * from the application.
 */
export function withPublicDetail(error: Error, detail: string): Error {
  publicDetails.set(error, detail);
  return error;
}

const publicDetails = new WeakMap<object, string>();

/**
 * Whether an exception has failed a handler, or one of its nested calls at any depth. Each handler that passes the error on
 * replaces its reason, so only the code and the message are left.
 */
export function isHandlerFailure({ reason, code, message }: RpcError): boolean {
  return reason === 'HANDLER_FAILED' || (code === 'INTERNAL' && /^the handler of \S+ failed/.test(message));
}

/**
 * Marks an error with which a layer around an application handler rejects a call without running it. The caller gets it
 * unchanged.
 */
export function asRejection(error: RpcError): RpcError {
  return Object.defineProperty(error, REJECTION, { value: true });
}

export function isRejection(thrown: unknown): boolean {
  return thrown instanceof RpcError && Object.hasOwn(thrown, REJECTION);
}

/** A registered symbol, because the layer and the server may come from different copies of the package. */
const REJECTION = Symbol.for('flotilla-rpc.rejection');

/**
 * Whether a reason concerns a connection, another node or the caller of another node. It then describes a call that the
 * handler made, not the call that it serves.
 */
function isOfNestedCall(reason: RpcReason): boolean {
  // It comes from a newer copy of the package.
  if (!Object.hasOwn(REASONS, reason)) return true;
  const { arrived, againstPeer } = REASONS[reason];
  return (arrived !== 'atHandler' || againstPeer) && !OWN_MESSAGE_REASONS.has(reason);
}

/** Errors about the messages of the call itself, which the server and its handlers throw too. */
const OWN_MESSAGE_REASONS: ReadonlySet<RpcReason> = new Set<RpcReason>(['INPUT_INVALID', 'OUTPUT_INVALID']);

/** Reasons that may describe the call that the handler serves as well as one that it made. */
const AMBIGUOUS_REASONS: ReadonlySet<RpcReason> = new Set<RpcReason>([
  'CANCELLED_BY_CALLER',
  'DEADLINE',
  'OVERLOADED',
  'MESSAGE_TOO_LARGE',
]);

/** The error that a handler receives when its caller stops waiting. */
export function endedByCaller(hasTimedOut: boolean): RpcError {
  return hasTimedOut
    ? RpcError.of('DEADLINE', 'the call timed out on the caller')
    : RpcError.of('CANCELLED_BY_CALLER', 'the caller has abandoned the call');
}
