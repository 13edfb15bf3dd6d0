import { REASONS, type RpcCode, RpcError, type RpcReason, rowOf } from '../base/index.js';
import type { ErrorJson } from './browser/gateway-error.js';
import { toJsonForm } from './browser/json-form.js';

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
  if (!(thrown instanceof RpcError) || isWrapped(thrown)) return new RpcError('INTERNAL', 'the gateway failed');
  if (PUBLIC_REASONS.has(thrown.reason)) return thrown;
  const { reason, maybeExecuted } = thrown;
  if (reason !== 'CLOSED') return thrown.copy({ details: undefined }, rowOf(reason).meaning);
  return new RpcError('UNAVAILABLE', 'the gateway is shutting down', { reason, retryable: true, maybeExecuted });
}

export function errorJson(error: RpcError): ErrorJson {
  const { code, message, reason, retryable, maybeExecuted, retryAfterMs } = error;
  return {
    code: code === 'CANCELLED' ? 'canceled' : code.toLowerCase(),
    message,
    flotilla: { reason, retryable, maybeExecuted, retryAfterMs, details: detailsJson(error.details) },
  };
}

export function errorResponse(error: RpcError, headers: Headers): Response {
  const status = (error instanceof Rejection ? error.status : undefined) ?? STATUS[error.code];
  if (error.retryAfterMs !== undefined) headers.set('retry-after', String(Math.ceil(error.retryAfterMs / 1_000)));
  if (status === 405) headers.set('allow', 'POST');
  headers.set('content-type', 'application/json');
  return new Response(JSON.stringify(errorJson(error)), { status, headers });
}

/** Whether `RpcError.from` created the error by wrapping another, such as a client interceptor's. */
function isWrapped({ code, cause }: RpcError): boolean {
  return code === 'UNKNOWN' && cause !== undefined && (!(cause instanceof RpcError) || isWrapped(cause));
}

function detailsJson(details: unknown): unknown {
  try {
    return details === undefined ? undefined : toJsonForm(details);
  } catch {
    return { omitted: 'the details cannot be sent' };
  }
}

const PUBLIC_REASONS: ReadonlySet<RpcReason> = new Set(['APPLICATION', 'INPUT_INVALID']);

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
