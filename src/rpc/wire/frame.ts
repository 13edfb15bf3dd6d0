import { isRecord, LIMITS, operationError, RpcError, type SendBuffer } from '../../base/index.js';
import { DIALECT } from './marks.js';
import { decodeMessage, MessageEncoder } from './message.js';

/**
 * Lanes and call streams consist of frames (book: wire protocol, "Frames"). All integers are big-endian.
 *
 * ```
 *  0        4     5      6          10
 *  | length | type | flags | call id | body ...
 * ```
 *
 * `length` counts everything after itself (so it is at least 6); `call id` is 0 in frames that belong to no call.
 */

/** Bytes before the body. */
export const FRAME_HEADER_BYTES = 10;
/** Bytes of the length field, which it does not count itself. */
export const LENGTH_FIELD_BYTES = 4;

export const FRAME = {
  /** A request that its client has withdrawn; skipped like frames of unknown types. */
  WITHDRAWN: 0x00,
  /** Client to server, first on the control lane. */
  HELLO: 0x01,
  /** The server's answer, first on the control lane. */
  HELLO_ACK: 0x02,
  /** The sender accepts no new calls on this connection, and finishes those in flight. */
  GOING_AWAY: 0x03,
  /** The server is alive and has nothing to send. Sent to clients with the feature `heartbeat`. */
  HEARTBEAT: 0x04,
  /** Measures the queueing delay of a transfer. Either side sends it to a peer with the feature `delay`. */
  PING: 0x05,
  /** Answers the oldest PING: microseconds on the sender's clock, and the bytes that it has read outside lanes. */
  PONG: 0x06,
  /** With the feature `clock`. The server sends it empty, and the client answers with the time on its clock. */
  CLOCK: 0x07,
  /** Replaces the `windowBytes` of the sender's hello. */
  WINDOW: 0x08,
  /** The client has replaced this outdated connection, so the server ends the streams that their callers reopen. */
  RETIRED: 0x09,
  /** How many streams of the method with this number are open at the server. Sent to clients with the feature `streams`. */
  STREAMS: 0x0a,
  /** The id of a director's cluster, as text. Sent to clients with the feature `cluster`. */
  CLUSTER: 0x0b,
  REQUEST: 0x10,
  REPLY: 0x11,
  ERROR: 0x12,
  CANCEL: 0x13,
  // 0x14 and 0x15 are reserved by the wire protocol.
  /** Stop and restart the replies of a call stream. Sent on the control lane to servers with the feature `pause` but no credit. */
  PAUSE: 0x16,
  CONTINUE: 0x17,
  /** The receiver may send more bytes of messages on a call stream. Sent on the control lane if both hellos have `windowBytes`. */
  CREDIT: 0x18,
  /** Head of a call stream: the same body as REQUEST without a payload. */
  OPEN: 0x20,
  /** One message on a call stream. */
  MESSAGE: 0x21,
  /** The call on this stream succeeded; nothing follows. */
  END: 0x22,
  /** Reply headers of a call stream, at most once and before its first message. */
  HEADERS: 0x23,
  /** The handler has begun to read the messages of a call stream. Sent to clients with the feature `accept`. */
  ACCEPTED: 0x24,
} as const;

export type FrameType = (typeof FRAME)[keyof typeof FRAME];

export const FLAG = {
  /** REQUEST, OPEN: the method is given by name instead of by number. */
  NAMED: 0x01,
  /** REQUEST, OPEN, REPLY: headers precede the payload. */
  HEADERS: 0x02,
  /** REQUEST, REPLY, MESSAGE: the payload is compressed. */
  COMPRESSED: 0x04,
  /** CANCEL: the caller's deadline has passed, so the handler receives `DEADLINE`. */
  LATE: 0x08,
  /** REQUEST, OPEN: the head begins with the time on the client's clock. Sent to servers with the feature `clock`. */
  TIMESTAMP: 0x10,
  /** REQUEST, OPEN: a handler makes the call. A worker sends it only to itself, so it needs no feature. */
  NESTED: 0x20,
  /** OPEN: the first message is a request. Like `NO_REQUEST`, it changes no layout, so it needs no feature. */
  HAS_REQUEST: 0x08,
  /** OPEN: no request precedes the messages. A caller that knows the method only by name sets neither flag. */
  NO_REQUEST: 0x40,
  // 0x80 is reserved by the wire protocol.
} as const;

/** Maximum number of lanes that a server accepts on one connection, including the control lane. */
export const LANES_MAX = 64;

/** The first byte of every stream is its kind, and the second its traffic class. */
export const STREAM_KIND = {
  /** The control lane: exactly one, stream 0, opened by the client. */
  CONTROL_LANE: 0x01,
  /** A lane for requests and replies; the client chooses how many to open. */
  DATA_LANE: 0x02,
  /** One call: OPEN, then messages. */
  CALL: 0x03,
  /** Unidirectional, from the server: one REPLY that is too large for its lane. */
  REPLY: 0x04,
  // 0x05 is reserved by the wire protocol.
} as const;

export const PREAMBLE_BYTES = 2;

/**
 * Appends a frame header without its length, which {@link endFrame} fills in. Returns the offset of the header relative to
 * `out.start`, because the buffer may move while the body grows.
 */
export function beginFrame(out: SendBuffer, type: number, flags: number, callId: number): number {
  const at = out.reserve(FRAME_HEADER_BYTES);
  const bytes = out.bytes;
  bytes[at + 4] = type;
  bytes[at + 5] = flags;
  bytes.writeUInt32BE(callId, at + 6);
  out.commit(FRAME_HEADER_BYTES);
  return at - out.start;
}

/** Fills in the length of the frame that begins at `mark`. Call it after the body has been appended. */
export function endFrame(out: SendBuffer, mark: number): void {
  const at = out.start + mark;
  out.bytes.writeUInt32BE(out.end - at - LENGTH_FIELD_BYTES, at);
}

/** Removes the frame that begins at `mark`, and everything after it. */
export function abandonFrame(out: SendBuffer, mark: number): void {
  out.end = out.start + mark;
}

/**
 * Makes the receiver skip a complete frame that still waits in `out`. Its bytes are sent anyway, because the offsets of
 * later frames must not change.
 */
export function withdrawFrame(out: SendBuffer, mark: number): void {
  out.bytes[out.start + mark + LENGTH_FIELD_BYTES] = FRAME.WITHDRAWN;
}

/** Appends a frame without a body. */
export function writeEmptyFrame(out: SendBuffer, type: number, flags: number, callId: number): void {
  endFrame(out, beginFrame(out, type, flags, callId));
}

/**
 * The class in the preamble of a call without a priority. It is `data` until a side has sent so much that it is a transfer, and
 * `bulk` from then on.
 */
export const UNDECIDED_CLASS = 3;

export function writePreamble(out: SendBuffer, kind: number, trafficClass: number): void {
  const at = out.reserve(PREAMBLE_BYTES);
  out.bytes[at] = kind;
  out.bytes[at + 1] = trafficClass;
  out.commit(PREAMBLE_BYTES);
}

export const TIMESTAMP_BYTES = 8;
export const PARTITION_BYTES = 6;

/** Appends a time in milliseconds on this node's monotonic clock. */
export function writeTimestamp(out: SendBuffer, nowMs: number): void {
  const at = out.reserve(TIMESTAMP_BYTES);
  out.bytes.writeDoubleBE(nowMs, at);
  out.commit(TIMESTAMP_BYTES);
}

/** Largest `length` of a frame on a lane. */
export const LANE_LENGTH_MAX = LIMITS.laneFrameBytesMax - LENGTH_FIELD_BYTES;

/** Maximum payload size of a lane frame, allowing for the longest method name and headers. */
export const LANE_PAYLOAD_MAX =
  LIMITS.laneFrameBytesMax -
  (FRAME_HEADER_BYTES +
    TIMESTAMP_BYTES +
    4 +
    PARTITION_BYTES +
    1 +
    LIMITS.methodNameBytesMax +
    2 +
    LIMITS.headersBytesMax);

/** Returns the largest `length` of a frame on a call stream whose messages may have `messageBytesMax` bytes. */
export function streamLengthMax(messageBytesMax: number): number {
  return messageBytesMax + LIMITS.headersBytesMax + LIMITS.methodNameBytesMax + 64;
}

/**
 * The head of a call, the same in REQUEST (a payload follows) and OPEN (none does):
 *
 * ```
 * | with TIMESTAMP: sentMs f64 | timeoutMs u32 | for a partition: 0xffff, number u16, count u16 |
 * | method: u16 number, or with NAMED u8 length + UTF-8 | with HEADERS: u16 length + map |
 * ```
 *
 * `timeoutMs` is the time that the call has left, or 0 if it has no deadline. The number of a method is its position in
 * the list of the server's hello.
 */

/** The partition of a call, and how many the caller's definition has. */
export interface PartitionAddress {
  readonly number: number;
  readonly count: number;
}

/** No flag is left for the address. No method begins with these bytes, so a server that does not know them rejects the call. */
export const PARTITION_MARK = 0xffff;

/** Appends a head, after its timestamp. `method` is the method's number, or with the flag NAMED its name in UTF-8. */
export function writeCallHead(
  out: SendBuffer,
  timeoutMs: number,
  method: number | Buffer,
  headers: Readonly<Record<string, string>> | undefined,
  partition?: PartitionAddress,
): void {
  const start = out.reserve(4 + PARTITION_BYTES + (typeof method === 'number' ? 2 : 1 + method.length));
  const { bytes } = out;
  let at = bytes.writeUInt32BE(timeoutMs, start);
  if (partition !== undefined) {
    at = bytes.writeUInt16BE(PARTITION_MARK, at);
    at = bytes.writeUInt16BE(partition.number, at);
    at = bytes.writeUInt16BE(partition.count, at);
  }
  if (typeof method === 'number') at = bytes.writeUInt16BE(method, at);
  else {
    at = bytes.writeUInt8(method.length, at);
    at += method.copy(bytes, at);
  }
  out.commit(at - start);
  if (headers !== undefined) writeHeaders(out, headers);
}

/**
 * Encodes the name of a method.
 *
 * @throws RpcError `INPUT_INVALID` when it is longer than `LIMITS.methodNameBytesMax`
 */
export function encodeMethodName(name: string): Buffer {
  const encoded = Buffer.from(name, 'utf8');
  if (encoded.length > LIMITS.methodNameBytesMax) {
    throw operationError(
      'INPUT_INVALID',
      `a method name may have ${LIMITS.methodNameBytesMax} bytes, not ${encoded.length}`,
    );
  }
  return encoded;
}

/** The remaining time of a call as it is sent: whole milliseconds, at least 1; 0 when there is no deadline. */
export function wireTimeout(deadlineMs: number, nowMs: number): number {
  if (deadlineMs === Number.POSITIVE_INFINITY) return 0;
  return Math.min(0xffff_ffff, Math.max(1, Math.ceil(deadlineMs - nowMs)));
}

/** Headers need a dedicated encoder, because they are written while the result of the payload's encoder is in use. */
const encoder = new MessageEncoder();

/**
 * Appends headers, with their names in lower case: `| length u16 | MessagePack map of strings to strings |`. Replies have
 * them in the same form.
 *
 * @throws RpcError `INPUT_INVALID` when they are longer than `LIMITS.headersBytesMax` or not all strings
 */
export function writeHeaders(out: SendBuffer, headers: Readonly<Record<string, string>>): void {
  const lowered = Object.entries(headers).map(([name, value]) => {
    if (typeof value !== 'string')
      throw operationError('INPUT_INVALID', `header ${JSON.stringify(name)} is not a string`);
    if (name.toLowerCase() === '__proto__') throw operationError('INPUT_INVALID', 'a header cannot be named __proto__');
    return [name.toLowerCase(), value] as const;
  });
  const encoded = encoder.encode(Object.fromEntries(lowered), 'headers', DIALECT.PLAIN);
  const size = encoded.end - encoded.start;
  if (size > LIMITS.headersBytesMax) {
    throw operationError('INPUT_INVALID', `headers take ${size} bytes encoded; allowed: ${LIMITS.headersBytesMax}`);
  }
  const at = out.reserve(2 + size);
  out.bytes.writeUInt16BE(size, at);
  encoded.bytes.copy(out.bytes, at + 2, encoded.start, encoded.end);
  out.commit(2 + size);
}

/**
 * Reads headers at `at` into `target` and moves its `payloadStart` past them.
 *
 * @throws RpcError `MESSAGE_UNDECODABLE`
 */
export function readHeaders(
  bytes: Buffer,
  at: number,
  end: number,
  target: { headers: Readonly<Record<string, string>> | undefined; payloadStart: number },
): void {
  if (at + 2 > end) throw invalidHeaders('are truncated');
  const size = bytes.readUInt16BE(at);
  const next = at + 2 + size;
  if (next > end) throw invalidHeaders('are truncated');
  if (size > LIMITS.headersBytesMax) throw invalidHeaders(`take more than ${LIMITS.headersBytesMax} bytes`);
  const decoded = decodeMessage(bytes, at + 2, next);
  if (!isStringMap(decoded)) throw invalidHeaders('are not a map of strings');
  target.headers = decoded;
  target.payloadStart = next;
}

export function isStringMap(value: unknown): value is Readonly<Record<string, string>> {
  if (!isRecord(value)) return false;
  for (const entry of Object.values(value)) if (typeof entry !== 'string') return false;
  return true;
}

function invalidHeaders(what: string): RpcError {
  return RpcError.of('MESSAGE_UNDECODABLE', `the headers of the call ${what}`);
}
