import protobuf, { type Reader } from 'protobufjs/minimal.js';
import { MalformedBytes, messageOf } from '../../base/index.js';
import { type Layout, layoutOf, type NamedField, WIRE } from './layout.js';
import { type Int64, int64Of, type Message, type Schema } from './schema.js';

/**
 * Decodes a message. Its bytes are views into `buffer`. Unknown fields are skipped.
 *
 * @throws MalformedBytes
 */
export function decodeMessage<S extends Schema>(schema: S, buffer: Buffer): Message<S> {
  const cursor = { reader: protobuf.Reader.create(buffer), fieldsLeft: FIELDS_MAX };
  try {
    return readMessage(cursor, layoutOf(schema), buffer.length, 0) as Message<S>;
  } catch (error) {
    // The reader's errors have no class of their own.
    throw new MalformedBytes(messageOf(error));
  }
}

/** Like {@link decodeMessage}, for a message that this director has encoded. It may have any number of fields. */
export function decodeTrusted(layout: Layout, buffer: Buffer): Record<string, unknown> {
  const cursor = { reader: protobuf.Reader.create(buffer), fieldsLeft: Number.POSITIVE_INFINITY };
  return readMessage(cursor, layout, buffer.length, 0);
}

interface Cursor {
  readonly reader: Reader;
  /** An empty message takes two bytes of the buffer and a hundred times as much memory, so their number is limited. */
  fieldsLeft: number;
}

function readMessage(cursor: Cursor, layout: Layout, end: number, depth: number): Record<string, unknown> {
  if (depth > DEPTH_MAX) throw new MalformedBytes('messages are nested too deeply');
  const { reader } = cursor;
  const decoded: Record<string, unknown> = { ...layout.defaults };
  for (const name of layout.lists) decoded[name] = [];
  while (reader.pos < end) {
    countField(cursor);
    const tag = reader.tag();
    const [field, wireType] = [layout.byNumber[tag >>> 3], tag & 7];
    // The fields within a group would not be counted. etcd's messages have no groups.
    if (wireType === WIRE.group) throw new MalformedBytes('groups are not supported');
    if (field === undefined) reader.skipType(wireType);
    else if (field.tag === tag) addValue(decoded, field, readValue(cursor, field, depth));
    else if (wireType === WIRE.delimited && field.isRepeated) readPacked(cursor, field, decoded, depth);
    else throw new MalformedBytes(`the field ${field.name} has the wrong type`);
  }
  if (reader.pos !== end) throw new MalformedBytes('a field goes beyond the end of its message');
  return decoded;
}

function addValue(decoded: Record<string, unknown>, { name, isRepeated }: NamedField, value: unknown): void {
  if (isRepeated) (decoded[name] as unknown[]).push(value);
  else decoded[name] = value;
}

/** Numbers in a list may come without their tags. */
function readPacked(cursor: Cursor, field: NamedField, decoded: Record<string, unknown>, depth: number): void {
  const end = readEnd(cursor.reader);
  while (cursor.reader.pos < end) {
    countField(cursor);
    addValue(decoded, field, readValue(cursor, field, depth));
  }
}

function countField(cursor: Cursor): void {
  cursor.fieldsLeft -= 1;
  if (cursor.fieldsLeft < 0) throw new MalformedBytes(`more than ${FIELDS_MAX} fields`);
}

function readValue(cursor: Cursor, field: NamedField, depth: number): unknown {
  const { reader } = cursor;
  switch (field.kind) {
    case 'integer':
    case 'enumeration':
      return Math.min(protobuf.util.LongBits.from(reader.int64()).toNumber(), INTEGER_MAX);
    case 'int64':
      return readInt64(reader);
    case 'flag':
      return reader.bool();
    case 'bytes':
      return reader.bytes();
    case 'message':
      return readMessage(cursor, field.layout(), readEnd(reader), depth + 1);
    case 'text':
      return reader.string();
    case 'key':
      return (reader.bytes() as Buffer).toString('latin1');
  }
}

function readInt64(reader: Reader): Int64 {
  const { low, high } = reader.int64();
  return int64Of((BigInt(high) << 32n) | BigInt(low >>> 0));
}

function readEnd(reader: Reader): number {
  const length = reader.size();
  return reader.pos + length;
}

/** The largest integer below 2^63 that a number can have. The largest ones of 64 bits would become 2^63, which is none of them. */
const INTEGER_MAX = 2 ** 63 - 1_024;
/** The largest transaction has a few thousand. Decoding this many takes a few milliseconds. */
export const FIELDS_MAX = 50_000;
/** A transaction within a transaction takes two levels. */
const DEPTH_MAX = 64;
