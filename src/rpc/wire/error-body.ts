/**
 * The body of an ERROR frame: `| load u16 | code u8 | map |` with the gRPC number of the code (1-16) and a MessagePack
 * map `{ reason?, message?, details?, retryable?, maybeExecuted?, retryAfterMs?, headers?, origin?, failureId?, failedNode? }`.
 * The receiver trusts none of it: an unknown code becomes UNKNOWN, and an unknown reason APPLICATION.
 */
import {
  asOperationError,
  type ErrorOrigin,
  isRecord,
  LIMITS,
  loggedFailureOf,
  RPC_CODES,
  RPC_REASONS,
  RpcError,
  type RpcReason,
  setOrigin,
} from '../../base/index.js';
import { isStringMap } from './frame.js';
import { decodeMessage } from './message.js';

export type Headers = Readonly<Record<string, string>>;

/** Reads an error. Never throws; for an invalid body it returns an error with the reason `PEER_VIOLATION`. */
export function readErrorBody(
  bytes: Buffer,
  start: number,
  end: number,
  onHeaders?: (headers: Headers) => void,
): RpcError {
  // The bytes after `end` belong to another frame.
  const number = start + 2 < end ? bytes[start + 2] : undefined;
  const code = RPC_CODES[(number ?? 0) - 1] ?? 'UNKNOWN';
  try {
    const fields = decodeMessage(bytes, start + 3, end);
    if (!isRecord(fields)) throw RpcError.of('MESSAGE_UNDECODABLE', 'not a map');
    const { reason, message, details, retryable, maybeExecuted, retryAfterMs, headers, origin } = fields;
    if (isStringMap(headers)) onHeaders?.(headers);
    const error = new RpcError(code, typeof message === 'string' ? message : '', {
      reason: typeof reason === 'string' && Object.hasOwn(RPC_REASONS, reason) ? (reason as RpcReason) : 'APPLICATION',
      ...(details === undefined ? {} : { details }),
      ...(typeof retryable === 'boolean' ? { retryable } : {}),
      ...(typeof maybeExecuted === 'boolean' ? { maybeExecuted } : {}),
      ...(typeof retryAfterMs === 'number' && retryAfterMs >= 0
        ? { retryAfterMs: Math.min(retryAfterMs, LIMITS.retryAfterMsMax) }
        : {}),
      ...loggedFailureOf(fields),
    });
    return asOperationError(setOrigin(error, wireOrigin(origin)));
  } catch {
    return new RpcError(code, 'the peer’s error message cannot be decoded', { reason: 'PEER_VIOLATION' });
  }
}

/** Only the node of an exception logs it, so for other nodes it is an error of the cluster, like one of an unknown origin. */
export function wireOrigin(origin: unknown): ErrorOrigin | undefined {
  return origin === undefined || origin === 'handler' || origin === 'schema' ? origin : 'cluster';
}
