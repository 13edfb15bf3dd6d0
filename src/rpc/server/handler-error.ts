import {
  asOperationError,
  CONSENSUS_REASONS,
  calledMethodOf,
  isInternalError,
  isInternalOrigin,
  isOperationError,
  isPublicReason,
  loggedFailureOf,
  originOf,
  originOfThrown,
  REASONS,
  RpcError,
  type RpcReason,
  setOrigin,
  withOrigin,
} from '../../base/index.js';
import { withoutInputConsumed } from '../messages/consumed-input.js';
import { isShed } from '../overload/errors.js';
import { INTERNAL_PREFIX } from '../service.js';
import { declares, withDeclaredDetails } from './declared-error.js';
import type { FailedCall, FailureLog } from './failure-log.js';

/**
 * Returns the error for the caller when a handler has failed. It has the thrown text and details only if a handler has written
 * them, or if they describe this call. Otherwise it has a fixed sentence, and the id under which the log has the original.
 * The origin of the result tells a gateway whether to show its text.
 *
 * Once a call has begun, the result has `maybeExecuted: false` only if a layer has rejected it before the handler (see
 * {@link asRejection}), or if the application has stated that in an error of its own. The default of a reason, as in the error of
 * `demand`, and the error of an operation say nothing about what the handler did before.
 */
export function handlerError(given: unknown, call: FailedCall, log: FailureLog): RpcError {
  // The input of a nested call is the handler's, and a retry of the handler opens it again.
  const thrown = withoutInputConsumed(given);
  if (!(thrown instanceof RpcError)) return handlerFailed(thrown, call, log, publicDetails.get(thrown as object));
  const definition = call.served?.definition;
  if (isRejection(thrown)) {
    return withDeclaredDetails((call.runs ?? 0) > 1 ? thrown.asMaybeExecuted() : thrown, definition);
  }
  const origin = originOfThrown(thrown);
  // The framework's handlers forward requests, and track their own effects.
  if (call.method.startsWith(INTERNAL_PREFIX)) {
    const error = withOuterReason(thrown);
    return error.reason === 'APPLICATION' ? withOrigin(error, origin) : error;
  }
  if (isRejectedRequest(thrown, call)) return handlerFailed(thrown, call, log, rejectedRequest(thrown));
  if (isForeign(thrown)) return withheld(thrown, call, log);
  // No handler has run, so a schema can ask the caller for a retry. A job would be retried without a limit.
  const isOwnReason = !isOperationError(thrown) && !isPublicReason(thrown.reason);
  if (call.hasBegun === false && call.jobCall === undefined && isOwnReason && thrown.retryable) return thrown;
  const outer = withOuterReason(thrown);
  const isOfCall = !isOperationError(outer) && (outer.reason === 'APPLICATION' || call.hasBegun !== true);
  const error = isOfCall ? outer : outer.asMaybeExecuted();
  return withDeclaredDetails(isPublicReason(error.reason) ? withOrigin(error, origin) : error, definition);
}

/** Returns the error for the caller when the output or the headers of a handler cannot be sent. */
export function outputError(
  thrown: unknown,
  call: FailedCall & { readonly host: { failureLog: FailureLog } },
): RpcError {
  const { reason, message } = RpcError.from(thrown);
  const error = RpcError.of(reason === 'INPUT_INVALID' ? 'OUTPUT_INVALID' : reason, message, { maybeExecuted: true });
  // The server's own `OUTPUT_INVALID`, such as that for a late header, quotes nothing.
  if (reason === 'OUTPUT_INVALID' || call.method.startsWith(INTERNAL_PREFIX)) return error.copy({ cause: thrown });
  return withheld(error, call, call.host.failureLog);
}

/** @param detail what the caller learns about the cause, if anything */
function handlerFailed(thrown: unknown, call: FailedCall, log: FailureLog, detail: string | undefined): RpcError {
  const message = `the handler of ${call.method} failed${detail === undefined ? '' : `: ${detail}`}`;
  return RpcError.of('HANDLER_FAILED', message, log.write(call, thrown, detail));
}

/**
 * Whether a request of the handler was invalid or denied. The same error would blame the caller, whose own call may be right.
 * A method that declares the code states that such an error of another handler is meant for its callers too.
 */
function isRejectedRequest(thrown: RpcError, { served }: FailedCall): boolean {
  if (thrown.reason !== 'INPUT_INVALID' && thrown.code !== 'PERMISSION_DENIED') return false;
  return isForeign(thrown) || (calledMethodOf(thrown) !== undefined && !declares(served?.definition, thrown));
}

function rejectedRequest({ reason, code }: RpcError): string {
  const rejection = reason === 'INPUT_INVALID' ? reason : code;
  return `one of its requests was rejected with ${rejection}; to reject the caller instead, it must throw a new RpcError`;
}

/** Whether the text is neither a handler's, nor that of the server about this call, such as the reason of the call's signal. */
function isForeign(thrown: RpcError): boolean {
  return isOfDirector(thrown) || isInternalOrigin(isOperationError(thrown) ? originOfThrown(thrown) : originOf(thrown));
}

/** Replaces the text and details of an error, and logs it unless a log has its cause already. */
function withheld(thrown: RpcError, call: FailedCall, log: FailureLog): RpcError {
  const { code, reason, retryable, retryAfterMs } = withOuterReason(thrown);
  const maybeExecuted = thrown.maybeExecuted || isOperationError(thrown) || thrown.reason !== 'APPLICATION';
  const isNamed = thrown.reason !== 'APPLICATION' && thrown.reason !== 'HANDLER_FAILED';
  const replacement = new RpcError(
    code,
    `the handler of ${call.method} failed${isNamed ? ` with ${thrown.reason}` : ''}`,
    {
      reason,
      retryable,
      maybeExecuted,
      // They have only the kind of limit, which keeps callers from retrying.
      details: isShed(thrown) ? thrown.details : undefined,
      ...(retryAfterMs === undefined ? {} : { retryAfterMs }),
      ...(thrown.failureId === undefined ? log.write(call, thrown, undefined) : loggedFailureOf(thrown)),
    },
  );
  return setOrigin(maybeExecuted ? asOperationError(replacement) : replacement, 'cluster');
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
  if (isOfDirector(thrown) || !isOfNestedCall(reason)) return thrown;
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
 * replaces its reason, so only the code and the id of the log entry are left.
 */
export function isHandlerFailure(error: RpcError): boolean {
  const isPassedOn = error.code === 'INTERNAL' && error.failureId !== undefined && isInternalError(error);
  return error.reason === 'HANDLER_FAILED' || isPassedOn;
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
