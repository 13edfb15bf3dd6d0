/**
 * Messages are encoded as MessagePack, by msgpackr without its own extensions. A `Uint8Array` becomes a bin, a `Date` a
 * timestamp, `undefined` the extension type 0, a safe integer an integer, and a `bigint` a 64-bit integer. A `Set` and a `Map`
 * become arrays with a mark before them, or a plain array and a plain map for a peer that does not decode the marks.
 */
import { addExtension, type Options, Packr, RESET_BUFFER_MODE, REUSE_BUFFER_MODE, Unpackr } from 'msgpackr';
import { copyBytes, LIMITS, RpcError } from '../../base/index.js';
import { checkMessage, type MessageFault } from './message-guard.js';
import { gate, NOT_PLAIN, sendable } from './sendable.js';

/**
 * An encoded message: `bytes[start, end)` in the buffer of the encoder, then `tail`. Copy it before the next message is
 * encoded.
 */
export interface EncodedMessage {
  readonly bytes: Buffer;
  readonly start: number;
  readonly end: number;
  /** The bytes of a message that is a `Uint8Array`. They are the caller's, so that a long one is copied only once. */
  readonly tail: Uint8Array | undefined;
  /** Whether the message has a `Set` or a `Map`, so that its encoding depends on the peer. */
  readonly hasCollections: boolean;
}

/** An encoded message in one piece. It may be a view of the encoder's buffer. */
export function joinedMessage({ bytes, start, end, tail }: EncodedMessage): Buffer {
  const head = bytes.subarray(start, end);
  return tail === undefined ? head : Buffer.concat([head, tail]);
}

/** The length of an encoded message. */
export function encodedBytes({ start, end, tail }: EncodedMessage): number {
  return end - start + (tail === undefined ? 0 : tail.length);
}

/** The cast is needed because the type declarations of msgpackr lack `auto`. */
const OPTIONS = { useRecords: false, mapsAsObjects: true, int64AsType: 'auto' } as unknown as Options;
const SCRATCH_BYTES = 64 * 1024;
/** A scratch buffer that grew beyond this is replaced, so that one large message does not stay in memory. */
const SCRATCH_RETAIN_BYTES = 1024 * 1024;
const IN_PLACE = REUSE_BUFFER_MODE | RESET_BUFFER_MODE;

/** The function with which an extension of msgpackr reserves `size` bytes. They begin at `position` in `target`. */
type Allocate = (size: number) => { readonly target: Buffer; readonly position: number };

// With `moreTypes`, msgpackr writes a `Buffer` as bin, but a plain `Uint8Array` as an extension type. This extension writes
// both as bin. Its type number is required by msgpackr, but never written.
addExtension({
  Class: Uint8Array,
  type: 0x7e,
  pack: ((bytes: Uint8Array, allocate: Allocate): void => {
    const { length } = bytes;
    if (length < 0x100) {
      const { target, position } = allocate(2 + length);
      target[position] = 0xc4;
      target[position + 1] = length;
      target.set(bytes, position + 2);
    } else if (length < 0x1_0000) {
      const { target, position } = allocate(3 + length);
      target[position] = 0xc5;
      target.writeUInt16BE(length, position + 1);
      target.set(bytes, position + 3);
    } else {
      const { target, position } = allocate(5 + length);
      target[position] = 0xc6;
      target.writeUInt32BE(length, position + 1);
      target.set(bytes, position + 5);
    }
  }) as never,
});

/**
 * Given to msgpackr after every encoding. All packers of a process share one target buffer. If that were our scratch
 * buffer, a packer of the application would return slices of it, which our next encoding overwrites. This buffer is too
 * small for any message (msgpackr wants slightly more than 2,048 bytes), so the next packer allocates its own.
 */
const NO_ROOM = Buffer.allocUnsafeSlow(1_024);

/** Each encoder has its own buffer, so the result of one stays valid while another one encodes. */
export class MessageEncoder {
  private readonly packr = newPackr();
  /** Writes the copies that `sendable` makes. A `Map` in them is meant to become a plain map. */
  private readonly copyPackr = new Packr(OPTIONS);
  private readonly result: { -readonly [Key in keyof EncodedMessage]: EncodedMessage[Key] } = {
    bytes: Buffer.alloc(0),
    start: 0,
    end: 0,
    tail: undefined,
    hasCollections: false,
  };
  private scratch: Buffer = Buffer.allocUnsafeSlow(SCRATCH_BYTES);

  /**
   * Returns a reused object that refers to the encoder's buffer. It is valid until the next call.
   *
   * @param name what the value is called in errors
   * @param marksCollections whether the receiver decodes the marks of a `Set` and a `Map`
   * @throws RpcError `INPUT_INVALID` with the path to a value that cannot be sent, such as a function
   */
  encode(value: unknown, name = 'input', marksCollections = true): EncodedMessage {
    if (value instanceof Uint8Array) return this.encodeBytes(value);
    let target: PackedBuffer;
    let hasCollections = false;
    try {
      target = this.pack(this.packr, value);
    } catch (error) {
      // This names the path of what cannot be sent.
      const copy = sendable(value, name, marksCollections);
      if (error !== NOT_PLAIN) {
        throw RpcError.of('INPUT_INVALID', `the ${name} cannot be encoded: ${describe(error)}`, { cause: error });
      }
      target = this.pack(this.copyPackr, copy);
      hasCollections = true;
    }
    this.result.bytes = target;
    this.result.start = target.start;
    this.result.end = target.end;
    this.result.hasCollections = hasCollections;
    if (target !== this.scratch && target.length <= SCRATCH_RETAIN_BYTES) this.scratch = target;
    return this.result;
  }

  private pack(packr: Packr, value: unknown): PackedBuffer {
    packr.useBuffer(this.scratch);
    gate.isClosed = true;
    try {
      return packr.pack(value, IN_PLACE) as PackedBuffer;
    } finally {
      gate.isClosed = false;
      packr.useBuffer(NO_ROOM);
    }
  }

  /** Encodes a message that consists of bytes only, which is common in applications with an encoding of their own. */
  private encodeBytes(value: Uint8Array): EncodedMessage {
    const size = value.length;
    const target = this.scratch;
    let at = 1;
    if (size <= 0xff) {
      target[0] = 0xc4;
      at = target.writeUInt8(size, 1);
    } else if (size <= 0xffff) {
      target[0] = 0xc5;
      at = target.writeUInt16BE(size, 1);
    } else {
      target[0] = 0xc6;
      at = target.writeUInt32BE(size, 1);
    }
    // Not the reused object, so that a long message does not stay in memory.
    return { bytes: target, start: 0, end: at, tail: value, hasCollections: false };
  }
}

/** What msgpackr returns with {@link IN_PLACE}. */
type PackedBuffer = Buffer & { readonly start: number; readonly end: number };

function newPackr(): Packr {
  const packr = new Packr(OPTIONS);
  // msgpackr reads this option, which we do not use, at each Map, and would write it as a plain object.
  Object.defineProperty(packr, 'mapAsEmptyObject', {
    get: () => {
      throw NOT_PLAIN;
    },
  });
  return packr;
}

const messages = new MessageEncoder();
const unpackr = new Unpackr({ ...OPTIONS, copyBuffers: true });
const range = { start: 0, end: 0 };

/** Encodes a payload as {@link MessageEncoder.encode} does, with an encoder that all payloads share. */
export function encodeMessage(value: unknown, name?: string, marksCollections?: boolean): EncodedMessage {
  return messages.encode(value, name, marksCollections);
}

/**
 * Decodes the message in `bytes[start, end)`. The result does not refer to `bytes`.
 *
 * @throws RpcError `MESSAGE_UNDECODABLE`
 */
export function decodeMessage(bytes: Buffer, start: number, end: number): unknown {
  const dataStart = start + binHeaderBytes(bytes, start, end);
  if (dataStart > start) {
    const data = Buffer.allocUnsafe(end - dataStart);
    copyBytes(bytes, dataStart, end, data, 0);
    return data;
  }
  const fault = checkMessage(bytes, start, end);
  if (fault !== undefined)
    throw RpcError.of('MESSAGE_UNDECODABLE', `the message cannot be decoded: ${FAULT_TEXT[fault]}`);
  range.start = start;
  range.end = end;
  try {
    return unpackr.unpack(bytes, range);
  } catch (error) {
    throw RpcError.of('MESSAGE_UNDECODABLE', `the message cannot be decoded: ${describe(error)}`);
  }
}

/** Returns the length of the header if the message is a single bin that fills it exactly, otherwise 0. */
function binHeaderBytes(bytes: Buffer, start: number, end: number): number {
  const size = end - start;
  switch (bytes[start]) {
    case 0xc4:
      return size >= 2 && bytes[start + 1] === size - 2 ? 2 : 0;
    case 0xc5:
      return size >= 3 && bytes.readUInt16BE(start + 1) === size - 3 ? 3 : 0;
    case 0xc6:
      return size >= 5 && bytes.readUInt32BE(start + 1) === size - 5 ? 5 : 0;
    default:
      return 0;
  }
}

const FAULT_TEXT: Readonly<Record<MessageFault, string>> = {
  truncated: 'it ends early',
  trailing: 'bytes follow its end',
  tooDeep: `it is nested deeper than ${LIMITS.messageDepthMax}`,
  tooMany: `it has more than ${LIMITS.messageElementsMax} values`,
  extension: 'it has an extension type other than those of dates, undefined, Set and Map',
  numbers: `a Set or the keys of a Map have more than ${LIMITS.messageNumberKeysMax} numbers`,
  reserved: 'it has the reserved byte 0xc1',
  key: 'a map key is neither a string nor an integer',
};

function describe(error: unknown): string {
  return error instanceof Error ? (error.message.split('\n', 1)[0] ?? '') : String(error);
}
