import {
  isInternalError,
  isPublicReason,
  isRecord,
  loggedFailureOf,
  originOf,
  REASONS,
  type RpcCode,
  RpcError,
  type RpcReason,
  rowOf,
} from '../base/index.js';
import { isShed } from '../rpc/index.js';
import type { ErrorJson } from './browser/gateway-error.js';
import { toJsonForm } from './browser/json-form.js';
import type { HttpResponse, ResponseHeaders } from './http-message.js';

/** An error that the gateway itself raises. Its message is written for the HTTP client. */
export class Rejection extends RpcError {
  /** Replaces the HTTP status of the code. */
  readonly status: number | undefined;

  constructor(reason: RpcReason, message: string, status?: number, maybeExecuted = REASONS[reason].maybeExecuted) {
    // Connect reports a message that is too large with this code.
    super(reason === 'MESSAGE_TOO_LARGE' ? 'RESOURCE_EXHAUSTED' : REASONS[reason].code, message, {
      reason,
      maybeExecuted,
    });
    this.status = status;
  }
}

/**
 * Returns what an HTTP client may learn about a failure. The messages of the cluster name its nodes, addresses and certificates,
 * and those of other errors may contain anything, so both are replaced.
 *
 * @returns `thrown` itself if nothing is withheld
 */
export function publicError(thrown: unknown): RpcError {
  if (thrown instanceof Rejection) return thrown;
  const isException = !(thrown instanceof RpcError) || originOf(thrown) === 'exception';
  if (isException) return new RpcError('INTERNAL', 'the gateway failed');
  // With 401 or 403, a page would sign its user out for the operator's mistake. A retry fails until the operator acts.
  if (isDenial(thrown)) {
    const reason = thrown.reason === 'FORBIDDEN' ? thrown.reason : 'CONNECT_FAILED';
    const options = {
      reason,
      retryable: false,
      maybeExecuted: thrown.maybeExecuted,
      ...loggedFailureOf(thrown),
    } as const;
    return new RpcError('UNAVAILABLE', 'the cluster has denied access; see the log of the gateway', options);
  }
  if (isInternalError(thrown)) {
    const message = 'the service could not complete the call';
    // The invalid input is not that of the HTTP client, but for example that of a call by `authenticate`.
    if (thrown.reason === 'INPUT_INVALID') return RpcError.of('HANDLER_FAILED', message, loggedFailureOf(thrown));
    return thrown.copy({ details: undefined }, message);
  }
  if (isPublicReason(thrown.reason)) return thrown;
  const { reason, maybeExecuted, retryAfterMs = 0 } = thrown;
  // 429 would tell the user that their own requests are too many.
  if (isShed(thrown)) {
    return new RpcError('UNAVAILABLE', 'the service is overloaded', { reason, maybeExecuted, retryAfterMs });
  }
  // Before a handler has run, the message is the request. A list of attempts would name nodes.
  if (reason === 'MESSAGE_TOO_LARGE' && !maybeExecuted && thrown.attempts === undefined) {
    return thrown.copy({ details: undefined });
  }
  if (lacksPermission(thrown)) {
    const message = 'a node of the cluster was denied access; see the log of the gateway';
    return RpcError.of('HANDLER_FAILED', message, loggedFailureOf(thrown));
  }
  if (reason !== 'CLOSED') return thrown.copy({ details: undefined }, rowOf(reason).meaning);
  return new RpcError('UNAVAILABLE', 'the gateway is shutting down', { reason, retryable: true, maybeExecuted });
}

/** Whether the cluster has rejected a certificate, or the gateway's own lacks a permission. */
function isDenial(error: RpcError): boolean {
  if (error.code === 'UNAUTHENTICATED') return !isPublicReason(error.reason) || isInternalError(error);
  // A worker that lacks the permissions for its actors or partitions rejects calls with another code.
  return error.code === 'PERMISSION_DENIED' && lacksPermission(error);
}

function lacksPermission({ reason, details }: RpcError): boolean {
  return reason === 'FORBIDDEN' && isRecord(details) && details.right !== undefined;
}

export type Limited = 'message' | 'upload';

/** The error for a request above one of the gateway's limits, which names the option. */
export function tooLarge(bytesMax: number, what: Limited, subject = `the ${what}`): Rejection {
  return new Rejection('MESSAGE_TOO_LARGE', `${subject} exceeds the gateway's ${what}BytesMax of ${bytesMax}`, 413);
}

/** Gives an upload that is too large to buffer the status 413, and rethrows any other error. */
export function rejectLargeUpload(error: unknown): never {
  // If a handler has run, the limit is that of a nested call.
  if (!(error instanceof RpcError) || error.reason !== 'MESSAGE_TOO_LARGE' || error.maybeExecuted) throw error;
  if (!isRecord(error.details) || error.details.bufferBytesMax === undefined) throw error;
  throw new Rejection('MESSAGE_TOO_LARGE', error.message, 413);
}

export function errorJson(error: RpcError): ErrorJson {
  const { code, message, reason, retryable, maybeExecuted, retryAfterMs } = error;
  // An application's subclass may have its own field with this name.
  const { failureId } = loggedFailureOf(error);
  return {
    code: code === 'CANCELLED' ? 'canceled' : code.toLowerCase(),
    message,
    flotilla: { reason, retryable, maybeExecuted, retryAfterMs, details: detailsJson(error.details), failureId },
  };
}

export function statusOf(error: RpcError): number {
  return (error instanceof Rejection ? error.status : undefined) ?? STATUS[error.code];
}

export function errorResponse(error: RpcError, headers: ResponseHeaders): HttpResponse {
  const status = statusOf(error);
  if (error.retryAfterMs !== undefined) headers.set('retry-after', String(Math.ceil(error.retryAfterMs / 1_000)));
  if (status === 405 && !headers.has('allow')) headers.set('allow', 'POST');
  headers.set('cache-control', 'no-store');
  headers.set('content-type', 'application/json');
  return { status, headers, body: Buffer.from(JSON.stringify(errorJson(error))) };
}

function detailsJson(details: unknown): unknown {
  try {
    return details === undefined ? undefined : toJsonForm(details);
  } catch {
    return { omitted: 'the details cannot be sent' };
  }
}

/** As the Connect protocol defines them. */
const STATUS: Readonly<Record<RpcCode, number>> = {
  CANCELLED: 499,
  UNKNOWN: 500,
  INVALID_ARGUMENT: 400,
  DEADLINE_EXCEEDED: 504,
  NOT_FOUND: 404,
  ALREADY_EXISTS: 409,
  PERMISSION_DENIED: 403,
  RESOURCE_EXHAUSTED: 429,
  FAILED_PRECONDITION: 400,
  ABORTED: 409,
  OUT_OF_RANGE: 400,
  UNIMPLEMENTED: 501,
  INTERNAL: 500,
  UNAVAILABLE: 503,
  DATA_LOSS: 500,
  UNAUTHENTICATED: 401,
};
