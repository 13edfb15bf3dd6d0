import { deepStrictEqual, ok } from 'node:assert';
import { inspect } from 'node:util';
import { LIMITS } from '../../../../../src/base/index.js';
import { encodeFor } from '../../../../../src/rpc/messages/encoding.js';
import { readPayload } from '../../../../../src/rpc/messages/payload.js';
import { DIALECT, type Dialect } from '../../../../../src/rpc/wire/marks.js';
import { joinedMessage } from '../../../../../src/rpc/wire/message.js';
import { isPacked } from '../../../../../src/rpc/wire/packed-format.js';

/** The bytes that a receiver gets for an input of an application's method. */
export function sent(
  value: unknown,
  dialect: Dialect = DIALECT.PACKED,
  messageBytesMax = LIMITS.messageBytesMax,
): Buffer {
  return Buffer.from(joinedMessage(encodeFor({ dialect, messageBytesMax }, value, { name: 'shop.order' }, 'input')));
}

export function isPackedMessage(bytes: Buffer): boolean {
  return isPacked(bytes, 0, bytes.length);
}

export function packed(value: unknown): Buffer {
  const bytes = sent(value);
  ok(isPackedMessage(bytes), 'the message is not packed');
  return bytes;
}

/** Decodes a message between other bytes, which are overwritten afterwards, as in a receive buffer. */
export function received(message: Buffer, bytesMax: number = LIMITS.messageBytesMax): unknown {
  const bytes = Buffer.concat([Buffer.alloc(3), message, Buffer.alloc(16)]);
  const value = readPayload(0, bytes, 3, 3 + message.length, bytesMax);
  bytes.fill(0);
  return value;
}

/** Puts a value in hexadecimal and a text into the envelope of a packed message. */
export function envelope(hex: string, text = '', savedBytes = 0): Buffer {
  const value = Buffer.from(hex.replaceAll(' ', ''), 'hex');
  const bytes = Buffer.concat([Buffer.alloc(14), value, Buffer.from(text)]);
  bytes[0] = 0xc9;
  bytes.writeUInt32BE(bytes.length - 6, 1);
  bytes[5] = 0x70;
  bytes.writeUInt32BE(bytes.length + savedBytes, 6);
  bytes.writeUInt32BE(14 + value.length, 10);
  return bytes;
}

/** Also compares the order of keys and entries. */
export function assertIdentical(actual: unknown, expected: unknown): void {
  deepStrictEqual(actual, expected);
  const whole = { depth: null, maxArrayLength: null, breakLength: Number.POSITIVE_INFINITY };
  deepStrictEqual(inspect(actual, whole), inspect(expected, whole));
}
