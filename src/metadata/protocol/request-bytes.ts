import { BYTE_LIST_HEAD_BYTES, byteListCount, LIST_LENGTH_BYTES, listItemEnd, OWN_PREFIX } from '../../base/index.js';
import { CLUSTER_FLAG, COMMAND_CODES, REQUEST_VERSION, SESSION_FLAG } from './command-codec.js';

/**
 * Inspects and patches encoded requests without decoding them, before a director proposes them. Malformed bytes are
 * left unchanged, because the state machine rejects them.
 */

export function isUserRequest(request: Uint8Array): boolean {
  return ((request[FLAGS_AT] ?? 0) & CLUSTER_FLAG) === 0;
}

/** Sets the request's origin to `user`, whatever it claims. Returns the same array when nothing has to change. */
export function asUserRequest(request: Uint8Array): Uint8Array {
  if (isUserRequest(request)) return request;
  const changed = Uint8Array.prototype.slice.call(request);
  changed[FLAGS_AT] = (request[FLAGS_AT] as number) & ~CLUSTER_FLAG;
  return changed;
}

/** Whether the request's command has a field `nowMs`. */
export function hasTime(request: Uint8Array): boolean {
  return TIME_FIELDS.has(request[codeAt(request)] ?? NO_CODE);
}

/**
 * Sets `nowMs` of a lease command. Returns the same array for every other command.
 *
 * @param nowMs a non-negative integer; see `ClusterTime`
 */
export function withTime(request: Uint8Array, nowMs: number): Uint8Array {
  const at = codeAt(request);
  const fieldsBefore = TIME_FIELDS.get(request[at] ?? NO_CODE);
  if (fieldsBefore === undefined) return request;
  const timeAt = skipNumbers(request, at + 1, fieldsBefore);
  const end = skipNumbers(request, timeAt, 1);
  // The request does not end with exactly one number, so the state machine will reject it.
  if (end !== request.length || end === timeAt) return request;
  const changed = new Uint8Array(timeAt + NUMBER_BYTES_MAX);
  changed.set(request.subarray(0, timeAt));
  let length = timeAt;
  let rest = nowMs;
  while (rest >= 0x80) {
    changed[length] = (rest % 0x80) | 0x80;
    length += 1;
    rest = Math.floor(rest / 0x80);
  }
  changed[length] = rest;
  return changed.subarray(0, length + 1);
}

/** A view of the same bytes. */
export function asBuffer(bytes: Uint8Array): Buffer {
  return Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

function codeAt(request: Uint8Array): number {
  const isStamped = ((request[FLAGS_AT] ?? 0) & SESSION_FLAG) !== 0;
  return isStamped ? skipNumbers(request, FLAGS_AT + 1, 3) : FLAGS_AT + 1;
}

function skipNumbers(bytes: Uint8Array, from: number, count: number): number {
  let at = from;
  for (let left = count; left > 0 && at < bytes.length; at += 1) if ((bytes[at] ?? 0) < 0x80) left -= 1;
  return at;
}

/**
 * Counts the requests of a list (`encodeByteList`) whose commands may share a log entry: user puts, each in a session
 * and without `returnPrevious`. Such commands are fast, have small replies, and are safe to retry. Returns `undefined`
 * when the list holds anything else, is empty or is not a list.
 *
 * Only the beginning and the end of each request are checked. The state machine rejects anything malformed in between.
 */
export function countPuts(list: Uint8Array): number | undefined {
  const count = byteListCount(list);
  if (count === undefined || count === 0) return undefined;
  let at = BYTE_LIST_HEAD_BYTES;
  for (let left = count; left > 0; left -= 1) {
    const end = listItemEnd(list, at);
    if (!isStampedPut(list, at + LIST_LENGTH_BYTES, end)) return undefined;
    at = end;
  }
  return count;
}

function isStampedPut(list: Uint8Array, start: number, end: number): boolean {
  if (end - start < 3 || list[start] !== REQUEST_VERSION || list[start + 1] !== SESSION_FLAG) return false;
  let at = start + 2;
  for (let numbers = 3; numbers > 0 && at < end; at += 1) if ((list[at] as number) < 0x80) numbers -= 1;
  return at < end - 1 && list[at] === PUT_CODE && list[end - 1] === 0;
}

/**
 * The session of a put without a lease to an ordinary key, which most requests are; -1 for any other request. Reads as
 * little as possible, because directors call it for every request.
 */
export function sessionOfPut(request: Uint8Array, start: number, end: number): number {
  // A number ends with the byte 0 only if it is 0, and the lease is the second-to-last number.
  if (request[end - 2] !== 0 || !isStampedPut(request, start, end)) return -1;
  // The key follows the session's three numbers, the code and its length.
  const keyAt = skipNumbers(request, start + 2, 5);
  if (request[keyAt] === OWN_BYTES[0] && OWN_BYTES.every((byte, at) => request[keyAt + at] === byte)) return -1;
  let session = 0;
  let scale = 1;
  for (let at = start + 2; at < end; at += 1) {
    const byte = request[at] as number;
    session += (byte & 0x7f) * scale;
    if (byte < 0x80) return session;
    scale *= 0x80;
  }
  return -1;
}

const OWN_BYTES = Buffer.from(OWN_PREFIX);
const FLAGS_AT = 1;
const NO_CODE = -1;
const NUMBER_BYTES_MAX = 8;
/** Commands with a field `nowMs`, which is always the last one, and how many numbers precede it. */
const TIME_FIELDS: ReadonlyMap<number, number> = new Map([
  [COMMAND_CODES.indexOf('grantLease'), 1],
  [COMMAND_CODES.indexOf('openLease'), 2],
  [COMMAND_CODES.indexOf('createLease'), 2],
  [COMMAND_CODES.indexOf('keepAlive'), 1],
  [COMMAND_CODES.indexOf('expireLeases'), 0],
]);

const PUT_CODE = COMMAND_CODES.indexOf('put');
