/** A value as the bytes of a message, which cross to another thread or process much faster than its structured clone. */
import { types } from 'node:util';
import { CapturedMessage, DIALECT, encodePacked, isBytes, readPayload, UnreadPayload } from '../../rpc/index.js';
import { asBuffer } from './values.js';

/** `| flags of the payload u8 | isPlain u8 | payload |`, in an `ArrayBuffer` that the link may transfer. */
export type ValueBytes = Uint8Array;

/**
 * Returns `undefined` for a value that has to be cloned.
 *
 * @param isCopied whether the receiver may get a copy of an object in the value
 */
export function encodeValue(value: unknown, isCopied: (object: object) => boolean): ValueBytes | undefined {
  if (value instanceof UnreadPayload) return withHead(value.bytes, value.flags, false);
  // As for an ordinary handler, a message that is only binary data is sent as MessagePack.
  if (ArrayBuffer.isView(value)) return undefined;
  const encoded = encodePacked(value, (object) => (ArrayBuffer.isView(object) ? isEncoded(object) : isCopied(object)));
  return encoded && withHead(encoded.bytes.subarray(encoded.start, encoded.end), 0, encoded.isPlain);
}

/** @throws RpcError `MESSAGE_UNDECODABLE`, only for the bytes of an `UnreadPayload` */
export function decodeValue(received: ValueBytes): unknown {
  const bytes = asBuffer(received);
  const value = readPayload(bytes.readUInt8(FLAGS_OFFSET), bytes, HEAD_BYTES, bytes.length, Number.POSITIVE_INFINITY);
  // As after a clone, a handler may view or transfer the whole `buffer`, so that must not be Node's shared pool.
  return isBytes(value) && value.length < value.buffer.byteLength ? asBuffer(new Uint8Array(value)) : value;
}

/** Returns a value of a runner as a message that the worker sends on without decoding it. */
export function capturedValue(received: ValueBytes): CapturedMessage {
  const bytes = asBuffer(received);
  const isPlain = bytes.readUInt8(IS_PLAIN_OFFSET) === 1;
  const end = bytes.length;
  return new CapturedMessage({ bytes, start: HEAD_BYTES, end, tail: undefined, needs: DIALECT.PACKED, isPlain });
}

/** Cloning copies large binary data less often than encoding does, and can keep shared memory shared. */
function isEncoded(view: ArrayBufferView): boolean {
  return view.byteLength <= BINARY_BYTES_MAX && !types.isSharedArrayBuffer(view.buffer);
}

function withHead(payload: Buffer, flags: number, isPlain: boolean): ValueBytes {
  const bytes = Buffer.allocUnsafeSlow(HEAD_BYTES + payload.length);
  bytes[FLAGS_OFFSET] = flags;
  bytes[IS_PLAIN_OFFSET] = Number(isPlain);
  bytes.set(payload, HEAD_BYTES);
  return bytes;
}

const FLAGS_OFFSET = 0;
const IS_PLAIN_OFFSET = 1;
const HEAD_BYTES = 2;
const BINARY_BYTES_MAX = 16 * 1024;
