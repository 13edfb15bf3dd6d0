import { LIMITS, loggedFailureOf, originOf, RPC_CODES, RpcError, type SendBuffer } from '../../base/index.js';
import { type Headers, wireOrigin } from './error-body.js';
import { isStringMap } from './frame.js';
import { DIALECT, type Dialect } from './marks.js';
import { type EncodedMessage, encodeMessage } from './message.js';

/** @param dialect which MessagePack type marks the receiver can decode */
export function writeErrorBody(
  out: SendBuffer,
  load: number,
  error: RpcError,
  dialect: Dialect = DIALECT.NUMBER_KEYS,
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

/**
 * Details that cannot be sent, or would make the frame too large for a lane, are replaced by `{ omitted }`, which gives
 * the reason.
 */
function encodeError(error: RpcError, dialect: Dialect, headers: Headers | undefined): EncodedMessage {
  const { message, details } = error;
  // A handler's rejection has an origin already, so this one is the server's own.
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
    ...loggedFailureOf(error),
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

/** Invalid headers may be the cause of the error. */
function canSend(headers: Headers): boolean {
  try {
    const { start, end } = encodeMessage(headers, 'headers', DIALECT.PLAIN);
    return isStringMap(headers) && end - start <= LIMITS.headersBytesMax;
  } catch {
    return false;
  }
}
