/** Chooses the format of a call's inputs and outputs, and keeps them encoded until they are sent. */
import { INTERNAL_PREFIX } from '../service.js';
import { CapturedMessage, type EncodedMessage, type MessageMemory } from '../wire/captured-message.js';
import { DIALECT, type Dialect } from '../wire/marks.js';
import { countedBytes, decodeMessage, encodeMessage, encodeTranslated } from '../wire/message.js';
import { packedSizeMax } from '../wire/packed-format.js';
import { decodePacked } from './packed-decoder.js';
import { encodePacked } from './packed-encoder.js';

/** The method to which a message belongs. Flotilla's own methods use MessagePack only. */
export interface NamedMethod {
  readonly name: string;
}

export interface MessageReceiver {
  /** The maximum size of a message that it accepts. */
  readonly messageBytesMax: number;
  /** What it decodes. `undefined` for a server before its hello: it decodes all marks, but packing needs its size limit. */
  readonly dialect: Dialect | undefined;
}

/**
 * Encodes a value, or a result of {@link captureMessage}, for a receiver. The result is valid until the next encoding or
 * microtask.
 *
 * The size limit applies to a message as MessagePack, so that it does not depend on the receiver's features. A message is
 * therefore packed only if it is certain to be within the limit.
 *
 * @throws RpcError as {@link encodeMessage}
 */
export function encodeFor(
  receiver: MessageReceiver,
  value: unknown,
  method: NamedMethod,
  name: string,
): EncodedMessage {
  const { dialect } = receiver;
  const packed = dialect !== undefined && dialect >= DIALECT.PACKED ? tryPacking(value, method) : undefined;
  const fits = packed !== undefined && countedBytes(packed) <= packedSizeMax(receiver.messageBytesMax);
  if (fits) return packed;
  return encodeMessage(value instanceof CapturedMessage ? asMessagePack(value, name) : value, name, dialect);
}

/** Returns the bytes that a captured message would have had without packing. */
export function asMessagePack(message: CapturedMessage, name: string): CapturedMessage {
  if (message.needs !== DIALECT.PACKED) return message;
  if (message.unpacked === undefined) {
    const value = decodePacked(message.bytes, message.start, message.end);
    message.unpacked = new CapturedMessage(
      message.isPlain ? encodeMessage(value, name) : encodeTranslated(value, name),
    );
  }
  return message.unpacked;
}

function tryPacking(value: unknown, method: NamedMethod): EncodedMessage | undefined {
  // These have neither keys nor several strings.
  if (typeof value !== 'object' || value === null || ArrayBuffer.isView(value)) return undefined;
  if (value instanceof CapturedMessage) return value.needs === DIALECT.PACKED ? value : undefined;
  return method.name.startsWith(INTERNAL_PREFIX) ? undefined : encodePacked(value);
}

/**
 * Snapshots a message until it is sent. Returns its encoding, or the value itself if that cannot change.
 *
 * @throws RpcError as {@link encodeMessage}
 */
export function captureMessage(value: unknown, method: NamedMethod, name = 'input'): unknown {
  const message = capture(value, method, name, 'collected');
  // A message that was already captured is ended by whoever began its capture.
  if (message !== value) endCapture(message);
  return message;
}

function capture(value: unknown, method: NamedMethod, name: string, memory: MessageMemory): unknown {
  if (typeof value !== 'object' || value === null || value instanceof CapturedMessage) return value;
  return new CapturedMessage(tryPacking(value, method) ?? encodeMessage(value, name), memory);
}

/** Returns the value of a result of {@link captureMessage}, or a value that was never captured. */
export function restoreMessage(message: unknown): unknown {
  if (!(message instanceof CapturedMessage)) return message;
  const { bytes, start, end } = asMessagePack(message, 'input');
  return decodeMessage(bytes, start, end);
}

/** Like {@link captureMessage}, for many messages that arrive slowly. Each small one would otherwise keep another slab alive. */
export function captureUnshared(value: unknown, method: NamedMethod): unknown {
  const message = capture(value, method, 'input', 'unshared');
  if (message !== value) endCapture(message);
  return message;
}

/** The approximate size of a result of {@link captureMessage}. A string counts by its length, and other primitives as 0. */
export function capturedBytes(message: unknown): number {
  if (message instanceof CapturedMessage) return countedBytes(message);
  return typeof message === 'string' ? message.length : 0;
}

/** The size of binary data without its encoding, whether or not it has been captured. `undefined` for other messages. */
export function contentBytes(message: unknown): number | undefined {
  if (ArrayBuffer.isView(message)) return message.byteLength;
  if (!(message instanceof CapturedMessage) || message.needs === DIALECT.PACKED) return undefined;
  const headerBytes = BINARY_HEADER_BYTES.get(message.bytes.readUInt8(message.start));
  return headerBytes === undefined ? undefined : countedBytes(message) - headerBytes;
}

/** By the first byte of MessagePack's bin 8, bin 16 and bin 32. */
const BINARY_HEADER_BYTES: ReadonlyMap<number, number> = new Map([
  [0xc4, 2],
  [0xc5, 3],
  [0xc6, 5],
]);

/** Whether a result of {@link captureMessage} has at most about `bytesMax` bytes. */
export function isSmallMessage(message: unknown, bytesMax: number): boolean {
  return capturedBytes(message) <= bytesMax;
}

/**
 * The first half of {@link captureMessage}, for the input of one unary call. The message may be sent before {@link endCapture}.
 * The call owns it: it passes it only to its attempts, and calls {@link releaseCapture} when they have all ended.
 */
export function beginCapture(value: unknown, method: NamedMethod): unknown {
  return capture(value, method, 'input', 'pooled');
}

/** Must follow {@link beginCapture} synchronously. */
export function endCapture(message: unknown): void {
  if (message instanceof CapturedMessage) message.detach();
}

/** Frees the memory of a result of {@link beginCapture}, which must not be sent again. */
export function releaseCapture(message: unknown): void {
  if (message instanceof CapturedMessage) message.release();
}
