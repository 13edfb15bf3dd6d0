/**
 * The head of a call, the same in REQUEST (a payload follows) and OPEN (none does):
 *
 * ```
 * | timeoutMs u32 | method: u16 number, or with NAMED u8 length + UTF-8 | with HEADERS: u16 length + map |
 * ```
 *
 * `timeoutMs` is the time that the call has left, or 0 if it has no deadline. The number of a method is its position in
 * the list of the server's hello.
 */
import { isRecord, LIMITS, RpcError, type SendBuffer } from '../../base/index.js';
import { FLAG } from './frame.js';
import { decodeMessage, MessageEncoder } from './message.js';

/** The reused result of {@link readCallHead}. */
export interface CallHead {
  timeoutMs: number;
  /** `undefined` when the frame contains the number of the method. */
  methodName: string | undefined;
  methodNumber: number;
  headers: Readonly<Record<string, string>> | undefined;
  /** The offset at which the payload begins. */
  payloadStart: number;
}

const head: CallHead = { timeoutMs: 0, methodName: undefined, methodNumber: -1, headers: undefined, payloadStart: 0 };

/** Appends a head. `method` is the number of the method, or its name in UTF-8 if the frame has the flag NAMED. */
export function writeCallHead(
  out: SendBuffer,
  timeoutMs: number,
  method: number | Buffer,
  headers: Readonly<Record<string, string>> | undefined,
): void {
  if (typeof method === 'number') {
    const at = out.reserve(6);
    out.bytes.writeUInt32BE(timeoutMs, at);
    out.bytes.writeUInt16BE(method, at + 4);
    out.commit(6);
  } else {
    const at = out.reserve(5 + method.length);
    out.bytes.writeUInt32BE(timeoutMs, at);
    out.bytes[at + 4] = method.length;
    method.copy(out.bytes, at + 5);
    out.commit(5 + method.length);
  }
  if (headers !== undefined) writeHeaders(out, headers);
}

/**
 * Reads a head into one reused object, valid until the next call.
 *
 * @throws RpcError `MESSAGE_UNDECODABLE`
 */
export function readCallHead(flags: number, bytes: Buffer, start: number, end: number): CallHead {
  if (end - start < 5) throw short();
  head.timeoutMs = bytes.readUInt32BE(start);
  let at: number;
  if ((flags & FLAG.NAMED) === 0) {
    at = start + 6;
    if (at > end) throw short();
    head.methodNumber = bytes.readUInt16BE(start + 4);
    head.methodName = undefined;
  } else {
    const length = bytes[start + 4] as number;
    at = start + 5 + length;
    if (at > end) throw short();
    head.methodName = bytes.toString('utf8', start + 5, at);
    head.methodNumber = -1;
  }
  head.headers = undefined;
  head.payloadStart = at;
  if ((flags & FLAG.HEADERS) !== 0) readHeaders(bytes, at, end, head);
  return head;
}

/**
 * Encodes the name of a method.
 *
 * @throws RpcError `INPUT_INVALID` when it is longer than `LIMITS.methodNameBytesMax`
 */
export function encodeMethodName(name: string): Buffer {
  const encoded = Buffer.from(name, 'utf8');
  if (encoded.length > LIMITS.methodNameBytesMax) {
    throw RpcError.of(
      'INPUT_INVALID',
      `a method name may have ${LIMITS.methodNameBytesMax} bytes, not ${encoded.length}`,
    );
  }
  return encoded;
}

function short(): RpcError {
  return RpcError.of('MESSAGE_UNDECODABLE', 'the head of the call ends early');
}

/** The remaining time of a call as it is sent: whole milliseconds, at least 1; 0 when there is no deadline. */
export function wireTimeout(deadlineMs: number, nowMs: number): number {
  if (deadlineMs === Number.POSITIVE_INFINITY) return 0;
  return Math.min(0xffff_ffff, Math.max(1, Math.ceil(deadlineMs - nowMs)));
}

/** Headers need an encoder of their own, because they are written while the result of the payload's encoder is in use. */
const encoder = new MessageEncoder();

/**
 * Appends headers, with their names in lower case: `| length u16 | MessagePack map of strings to strings |`. Replies have
 * them in the same form.
 *
 * @throws RpcError `INPUT_INVALID` when they are longer than `LIMITS.headersBytesMax` or not all strings
 */
export function writeHeaders(out: SendBuffer, headers: Readonly<Record<string, string>>): void {
  const lowered = Object.entries(headers).map(([name, value]) => {
    if (typeof value !== 'string') throw RpcError.of('INPUT_INVALID', `header ${JSON.stringify(name)} is not a string`);
    return [name.toLowerCase(), value] as const;
  });
  const encoded = encoder.encode(Object.fromEntries(lowered));
  const size = encoded.end - encoded.start;
  if (size > LIMITS.headersBytesMax) {
    throw RpcError.of('INPUT_INVALID', `headers take ${size} bytes encoded; allowed: ${LIMITS.headersBytesMax}`);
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
  if (at + 2 > end) throw invalid('end early');
  const size = bytes.readUInt16BE(at);
  const next = at + 2 + size;
  if (next > end) throw invalid('end early');
  if (size > LIMITS.headersBytesMax) throw invalid(`take more than ${LIMITS.headersBytesMax} bytes`);
  const decoded = decodeMessage(bytes, at + 2, next);
  if (!isStringMap(decoded)) throw invalid('are not a map of strings');
  target.headers = decoded;
  target.payloadStart = next;
}

function isStringMap(value: unknown): value is Readonly<Record<string, string>> {
  if (!isRecord(value)) return false;
  for (const entry of Object.values(value)) if (typeof entry !== 'string') return false;
  return true;
}

function invalid(what: string): RpcError {
  return RpcError.of('MESSAGE_UNDECODABLE', `the headers of the call ${what}`);
}
