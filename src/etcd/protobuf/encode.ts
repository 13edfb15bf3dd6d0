import protobuf, { type Writer } from 'protobufjs/minimal.js';
import { type Layout, layoutOf, type NamedField } from './layout.js';
import type { Draft, Int64, Schema } from './schema.js';

/**
 * Encodes a message, and leaves out fields that have their default.
 *
 * @param headBytes how many bytes to leave free before the message
 */
export function encodeMessage<S extends Schema>(schema: S, draft: Draft<S>, headBytes = 0): Buffer {
  const layout = layoutOf(schema);
  const writer: Writer = protobuf.Writer.create();
  // Sizes are computed first, so that values are copied once. Otherwise the writer copies them whenever its buffer grows, and
  // `fork()` moves them at each level of nesting, which stalls the event loop for large replies.
  writer.buf = Buffer.allocUnsafe(headBytes + sizeOfMessage(layout, draft) + SPARE_BYTES);
  writer.pos = headBytes;
  return writeMessage(writer, layout, draft).finish(true) as Buffer;
}

/** The length of what {@link encodeMessage} returns. */
export function encodedBytes<S extends Schema>(schema: S, draft: Draft<S>): number {
  return sizeOfMessage(layoutOf(schema), draft);
}

type Values = Readonly<Record<string, unknown>>;

function sizeOfMessage(layout: Layout, values: Values): number {
  let size = 0;
  for (const field of layout.fields) {
    const value = values[field.name];
    if (value === undefined) continue;
    if (field.isRepeated) for (const item of value as unknown[]) size += field.tagBytes + sizeOf(field, item);
    else if (!isDefault(field, value)) size += field.tagBytes + sizeOf(field, value);
  }
  return size;
}

function sizeOf(field: NamedField, value: unknown): number {
  switch (field.kind) {
    case 'integer':
    case 'int64':
    case 'enumeration':
      return varintBytes(value as Int64);
    case 'flag':
      return 1;
    default: {
      const length = lengthOf(field, value);
      return varintBytes(length) + length;
    }
  }
}

function lengthOf(field: NamedField, value: unknown): number {
  if (field.kind === 'message' && !(value instanceof Uint8Array)) return sizeOfMessage(field.layout(), value as Values);
  return field.kind === 'text' ? Buffer.byteLength(value as string) : (value as string | Uint8Array).length;
}

function isDefault({ kind }: NamedField, value: unknown): boolean {
  if (kind === 'message') return false;
  return value === 0 || value === false || (value as string | Uint8Array).length === 0;
}

function writeMessage(writer: Writer, layout: Layout, values: Values): Writer {
  for (const field of layout.fields) {
    const value = values[field.name];
    if (value === undefined) continue;
    if (field.isRepeated) for (const item of value as unknown[]) writeField(writer, field, item);
    else if (!isDefault(field, value)) writeField(writer, field, value);
  }
  return writer;
}

function writeField(writer: Writer, field: NamedField, value: unknown): Writer {
  writer.uint32(field.tag);
  switch (field.kind) {
    case 'integer':
    case 'int64':
    case 'enumeration':
      return writer.int64(longOf(value as Int64));
    case 'flag':
      return writer.bool(value as boolean);
    case 'text':
    case 'key':
      return writer.bytes(Buffer.from(value as string, field.kind === 'key' ? 'latin1' : 'utf8'));
    default:
      if (value instanceof Uint8Array) return writer.bytes(value);
      return writeMessage(writer.uint32(lengthOf(field, value)), field.layout(), value as Values);
  }
}

function varintBytes(value: Int64): number {
  return protobuf.util.LongBits.from(longOf(value)).length();
}

/** protobufjs would encode a bigint as 0. */
function longOf(value: Int64): number | string {
  return typeof value === 'bigint' ? String(value) : value;
}

/** The writer enlarges its buffer unless the largest varint fits. */
const SPARE_BYTES = 10;
