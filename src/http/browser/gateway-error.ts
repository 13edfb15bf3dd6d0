import { brandClass } from '../../base/brand-class.js';
import type { RpcCode, RpcReason } from '../../base/index.js';
import { fromJsonForm } from './json-form.js';

/** An error as JSON. `code` and `message` are those of Connect, whose clients ignore the other field. */
export interface ErrorJson {
  readonly code: string;
  readonly message: string;
  readonly flotilla?: ErrorFields;
}

export interface ErrorFields {
  readonly reason: RpcReason;
  readonly retryable: boolean;
  readonly maybeExecuted: boolean;
  readonly retryAfterMs?: number | undefined;
  readonly details?: unknown;
  readonly failureId?: string | undefined;
}

/** The error with which the calls of a browser fail. Its fields mean the same as those of `RpcError`. */
export class GatewayError extends Error {
  static {
    brandClass(GatewayError, 'GatewayError');
  }

  override readonly name = 'GatewayError';
  readonly code: RpcCode;
  declare readonly reason: RpcReason;
  declare readonly retryable: boolean;
  declare readonly maybeExecuted: boolean;
  declare readonly retryAfterMs?: number | undefined;
  declare readonly details?: unknown;
  /** The field `failureId` of the log entry, of a worker or of the gateway, that has the cause. */
  declare readonly failureId?: string | undefined;

  constructor(code: RpcCode, message: string, fields: ErrorFields, options?: ErrorOptions) {
    super(message, options);
    this.code = code;
    Object.assign(this, fields);
  }
}

export function errorFromJson({ code, message, flotilla }: ErrorJson): GatewayError {
  const fields = flotilla ?? { reason: 'APPLICATION', retryable: false, maybeExecuted: true };
  const rpcCode = code === 'canceled' ? 'CANCELLED' : (code.toUpperCase() as RpcCode);
  return new GatewayError(rpcCode, message, { ...fields, details: fromJsonForm(fields.details) });
}

/** Whether a subscription reconnects after an error. The search for an actor's owner times out even without a deadline. */
export function isTransient({ code, reason, retryable, maybeExecuted }: ErrorFields & { code: RpcCode }): boolean {
  // The cluster marks a stream that seems to crash its workers as not retryable.
  if (reason === 'CONNECTION_LOST') return retryable;
  return retryable || code === 'UNAVAILABLE' || (reason === 'DEADLINE' && !maybeExecuted);
}
