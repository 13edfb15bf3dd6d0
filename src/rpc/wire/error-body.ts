/**
 * The body of an ERROR frame: `| load u16 | code u8 | map |` with the gRPC number of the code (1-16) and a MessagePack
 * map `{ reason?, message?, details?, retryable?, maybeExecuted?, retryAfterMs? }`. The receiver trusts
 * none of it: an unknown code becomes UNKNOWN, and an unknown reason APPLICATION.
 */
import {
  isRecord,
  LIMITS,
  RPC_CODES,
  RPC_REASONS,
  RpcError,
  type RpcReason,
  type SendBuffer,
} from '../../base/index.js';
import { decodeMessage, type EncodedMessage, encodeMessage } from './message.js';

/** Longest wait that a peer can ask for: an hour. */
const RETRY_AFTER_MS_MAX = 3_600_000;

/** Longest message text that is sent; the rest is cut. */
const MESSAGE_CHARS_MAX = 1_024;

/** @param marksCollections whether the receiver decodes the marks of a `Set` and a `Map` in the details */
export function writeErrorBody(out: SendBuffer, load: number, error: RpcError, marksCollections = true): void {
  const encoded = encodeError(error, marksCollections);
  const size = encoded.end - encoded.start;
  const at = out.reserve(3 + size);
  out.bytes.writeUInt16BE(load, at);
  out.bytes[at + 2] = RPC_CODES.indexOf(error.code) + 1;
  encoded.bytes.copy(out.bytes, at + 3, encoded.start, encoded.end);
  out.commit(3 + size);
}

/** Reads an error. Never throws; for an invalid body it returns an error with the reason `PEER_VIOLATION`. */
export function readErrorBody(bytes: Buffer, start: number, end: number): RpcError {
  // The bytes after `end` belong to another frame.
  const number = start + 2 < end ? bytes[start + 2] : undefined;
  const code = RPC_CODES[(number ?? 0) - 1] ?? 'UNKNOWN';
  try {
    const fields = decodeMessage(bytes, start + 3, end);
    if (!isRecord(fields)) throw RpcError.of('MESSAGE_UNDECODABLE', 'not a map');
    const { reason, message, details, retryable, maybeExecuted, retryAfterMs } = fields;
    return new RpcError(code, typeof message === 'string' ? message : '', {
      reason: typeof reason === 'string' && Object.hasOwn(RPC_REASONS, reason) ? (reason as RpcReason) : 'APPLICATION',
      ...(details === undefined ? {} : { details }),
      ...(typeof retryable === 'boolean' ? { retryable } : {}),
      ...(typeof maybeExecuted === 'boolean' ? { maybeExecuted } : {}),
      ...(typeof retryAfterMs === 'number' && retryAfterMs >= 0
        ? { retryAfterMs: Math.min(retryAfterMs, RETRY_AFTER_MS_MAX) }
        : {}),
    });
  } catch {
    return new RpcError(code, 'the peer’s error message cannot be decoded', { reason: 'PEER_VIOLATION' });
  }
}

/** Drops the details when they have no encoding or would make the frame too long for a lane. */
function encodeError(error: RpcError, marksCollections: boolean): EncodedMessage {
  const fields = {
    reason: error.reason,
    message: error.message.slice(0, MESSAGE_CHARS_MAX),
    retryable: error.retryable,
    maybeExecuted: error.maybeExecuted,
    ...(error.retryAfterMs === undefined ? {} : { retryAfterMs: error.retryAfterMs }),
  };
  if (error.details === undefined) return encodeMessage(fields);
  try {
    const encoded = encodeMessage({ ...fields, details: error.details }, 'details', marksCollections);
    if (encoded.end - encoded.start < LIMITS.laneFrameBytesMax / 2) return encoded;
  } catch {
    // the error is sent without its details
  }
  return encodeMessage(fields);
}
