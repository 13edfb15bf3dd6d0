import { MalformedBytes } from '../../base/index.js';
import { type Layout, layoutOf, type NamedField, WIRE } from './layout.js';
import type { Int64, Message, Schema } from './schema.js';

/**
 * Decodes a message. Its bytes are views into `buffer`. Unknown fields are skipped.
 *
 * @throws MalformedBytes
 */
export function decodeMessage<S extends Schema>(schema: S, buffer: Buffer): Message<S> {
  return readMessage({ buffer, at: 0, fieldsLeft: FIELDS_MAX }, layoutOf(schema), buffer.length, 0) as Message<S>;
}

/** Like {@link decodeMessage}, for a message that this director has encoded. It may have any number of fields. */
export function decodeTrusted(layout: Layout, buffer: Buffer): Record<string, unknown> {
  return readMessage({ buffer, at: 0, fieldsLeft: Number.POSITIVE_INFINITY }, layout, buffer.length, 0);
}

interface Cursor {
  readonly buffer: Buffer;
  at: number;
  /** An empty message takes two bytes of the buffer and a hundred times as much memory, so their number is limited. */
  fieldsLeft: number;
}

function readMessage(cursor: Cursor, layout: Layout, end: number, depth: number): Record<string, unknown> {
  if (depth > DEPTH_MAX) throw new MalformedBytes('messages are nested too deeply');
  const decoded: Record<string, unknown> = { ...layout.defaults };
  for (const name of layout.lists) decoded[name] = [];
  while (cursor.at < end) {
    countField(cursor);
    const tag = readVarint(cursor);
    const field = layout.byNumber[Math.floor(tag / 8)];
    if (field === undefined) skip(cursor, tag & 7);
    else if (field.tag === tag) addValue(decoded, field, readValue(cursor, field, depth));
    else if (tag === field.tag + WIRE.delimited && field.isRepeated) readPacked(cursor, field, decoded, depth);
    else throw new MalformedBytes(`the field ${field.name} has the wrong type`);
  }
  if (cursor.at !== end) throw new MalformedBytes('a field goes beyond the end of its message');
  return decoded;
}

function addValue(decoded: Record<string, unknown>, { name, isRepeated }: NamedField, value: unknown): void {
  if (isRepeated) (decoded[name] as unknown[]).push(value);
  else decoded[name] = value;
}

/** Numbers in a list may come without their tags. */
function readPacked(cursor: Cursor, field: NamedField, decoded: Record<string, unknown>, depth: number): void {
  const end = readEnd(cursor);
  while (cursor.at < end) {
    countField(cursor);
    addValue(decoded, field, readValue(cursor, field, depth));
  }
}

function countField(cursor: Cursor): void {
  cursor.fieldsLeft -= 1;
  if (cursor.fieldsLeft < 0) throw new MalformedBytes(`more than ${FIELDS_MAX} fields`);
}

function readValue(cursor: Cursor, field: NamedField, depth: number): unknown {
  switch (field.kind) {
    case 'integer':
    case 'enumeration':
      return readVarint(cursor);
    case 'int64':
      return readInt64(cursor);
    case 'flag':
      return readVarint(cursor) !== 0;
    default: {
      const end = readEnd(cursor);
      const start = cursor.at;
      if (field.kind === 'message') return readMessage(cursor, field.layout(), end, depth + 1);
      cursor.at = end;
      if (field.kind === 'bytes') return cursor.buffer.subarray(start, end);
      return cursor.buffer.toString(field.kind === 'key' ? 'latin1' : 'utf8', start, end);
    }
  }
}

function readEnd(cursor: Cursor): number {
  const length = readVarint(cursor);
  if (length < 0 || length > cursor.buffer.length - cursor.at) throw new MalformedBytes('the bytes end early');
  return cursor.at + length;
}

/** Reads up to 64 bits as a signed number. */
function readVarint(cursor: Cursor): number {
  const { buffer } = cursor;
  const first = buffer[cursor.at];
  if (first !== undefined && first < 0x80) {
    cursor.at += 1;
    return first;
  }
  let [low, high] = [0, 0];
  for (let shift = 0; shift < 70; shift += 7) {
    const byte = buffer[cursor.at];
    if (byte === undefined) throw new MalformedBytes('the bytes end early');
    cursor.at += 1;
    const bits = byte & 0x7f;
    if (shift < 28) low |= bits << shift;
    else if (shift === 28) {
      low |= bits << 28;
      high = bits >>> 4;
    } else high |= bits << (shift - 32);
    if (byte < 0x80) return Math.min(high * 0x1_0000_0000 + (low >>> 0), INTEGER_MAX);
  }
  throw new MalformedBytes('a number is too long');
}

function readInt64(cursor: Cursor): Int64 {
  const start = cursor.at;
  const rounded = readVarint(cursor);
  if (Number.isSafeInteger(rounded)) return rounded;
  const bytes = cursor.buffer.subarray(start, cursor.at);
  return BigInt.asIntN(
    64,
    bytes.reduceRight((value, byte) => (value << 7n) | BigInt(byte & 0x7f), 0n),
  );
}

function skip(cursor: Cursor, type: number): void {
  if (type === WIRE.varint) readVarint(cursor);
  else if (type === WIRE.delimited) cursor.at = readEnd(cursor);
  else if (type === WIRE.fixed64) cursor.at += 8;
  else if (type === WIRE.fixed32) cursor.at += 4;
  else throw new MalformedBytes('the type of a field is unknown');
  if (cursor.at > cursor.buffer.length) throw new MalformedBytes('the bytes end early');
}

/** The largest integer below 2^63 that a number can have. The largest ones of 64 bits would become 2^63, which is none of them. */
const INTEGER_MAX = 2 ** 63 - 1_024;
/** The largest transaction has a few thousand. Decoding this many takes a few milliseconds. */
export const FIELDS_MAX = 50_000;
/** A transaction within a transaction takes two levels. */
const DEPTH_MAX = 64;
