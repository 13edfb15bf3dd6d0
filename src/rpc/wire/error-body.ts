/**
 * The body of an ERROR frame: `| load u16 | code u8 | map |` with the gRPC number of the code (1-16) and a MessagePack
 * map `{ reason?, message?, details?, retryable?, maybeExecuted?, retryAfterMs?, headers?, origin? }`. The receiver
 * trusts none of it: an unknown code becomes UNKNOWN, and an unknown reason APPLICATION.
 */
import {
  asOperationError,
  type ErrorOrigin,
  isRecord,
  LIMITS,
  originOf,
  originOfUnmarked,
  RPC_CODES,
  RPC_REASONS,
  RpcError,
  type RpcReason,
  type SendBuffer,
  setOrigin,
} from '../../base/index.js';
import { isStringMap } from './frame.js';
import { DIALECT, type Dialect } from './marks.js';
import { decodeMessage, type EncodedMessage, encodeMessage } from './message.js';

type Headers = Readonly<Record<string, string>>;

/** @param dialect which MessagePack type marks the receiver can decode */
export function writeErrorBody(
  out: SendBuffer,
  load: number,
  error: RpcError,
  dialect: Dialect = DIALECT.TYPED_ARRAYS,
  headers?: Headers,
): void {
  const encoded = encodeError(error, dialect, headers);
  const size = encoded.end - encoded.start;
  const at = out.reserve(3 + size);
  out.bytes.writeUInt16BE(load, at);
  out.bytes[at + 2] = RPC_CODES.indexOf(error.code) + 1;
  encoded.bytes.copy(out.bytes, at + 3, encoded.start, encoded.end);
  out.commit(3 + size);
}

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
    });
    return asOperationError(setOrigin(error, wireOrigin(origin) ?? originOfUnmarked(error)));
  } catch {
    return new RpcError(code, 'the peer’s error message cannot be decoded', { reason: 'PEER_VIOLATION' });
  }
}

/**
 * Details that cannot be sent, or would make the frame too large for a lane, are replaced by `{ omitted }`, which gives
 * the reason.
 */
function encodeError(error: RpcError, dialect: Dialect, headers: Headers | undefined): EncodedMessage {
  const { message, details } = error;
  // Without an origin, the server's own rejection of an input would pass for that of a handler before 0.6.0.
  const origin = wireOrigin(originOf(error)) ?? (error.reason === 'INPUT_INVALID' ? 'schema' : undefined);
  const fields = {
    reason: error.reason,
    message:
      message.length > LIMITS.errorMessageCharsMax ? `${message.slice(0, LIMITS.errorMessageCharsMax - 1)}…` : message,
    retryable: error.retryable,
    maybeExecuted: error.maybeExecuted,
    ...(error.retryAfterMs === undefined ? {} : { retryAfterMs: error.retryAfterMs }),
    ...(headers !== undefined && canSend(headers) ? { headers } : {}),
    ...(origin === undefined ? {} : { origin }),
  };
  if (details === undefined) return encodeMessage(fields, 'error', dialect);
  let why: string;
  try {
    const encoded = encodeMessage({ ...fields, details }, 'error', dialect);
    const size = encoded.end - encoded.start;
    if (size < LIMITS.errorBytesMax) return encoded;
    why = `the error has ${size} bytes; allowed: less than ${LIMITS.errorBytesMax}`;
  } catch (thrown) {
    why = RpcError.from(thrown).message.slice(0, LIMITS.errorMessageCharsMax);
  }
  return encodeMessage({ ...fields, details: { omitted: why } }, 'error', dialect);
}

/** Only the node of an exception logs it, so for other nodes it is an error of the cluster, like one of an unknown origin. */
function wireOrigin(origin: unknown): ErrorOrigin | undefined {
  return origin === undefined || origin === 'handler' || origin === 'reworded' || origin === 'schema'
    ? origin
    : 'cluster';
}

/** Invalid headers may be the cause of the error. */
function canSend(headers: Headers): boolean {
  try {
    const { start, end } = encodeMessage(headers, 'headers', DIALECT.PLAIN);
    return isStringMap(headers) && end - start <= LIMITS.headersBytesMax;
  } catch {
    return false;
  }
}
