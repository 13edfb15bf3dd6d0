import { type Layout, layoutOf, type NamedField } from './layout.js';
import type { Draft, Int64, Schema } from './schema.js';

/**
 * Encodes a message, and leaves out fields that have their default.
 *
 * @param headBytes how many bytes to leave free before the message
 */
export function encodeMessage<S extends Schema>(schema: S, draft: Draft<S>, headBytes = 0): Buffer {
  const layout = layoutOf(schema);
  const encoder = new Encoder(headBytes + sizeOfMessage(layout, draft));
  encoder.at = headBytes;
  encoder.message(layout, draft);
  return encoder.buffer;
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

class Encoder {
  readonly buffer: Buffer;
  at = 0;

  constructor(size: number) {
    this.buffer = Buffer.allocUnsafe(size);
  }

  message(layout: Layout, values: Values): void {
    for (const field of layout.fields) {
      const value = values[field.name];
      if (value === undefined) continue;
      if (field.isRepeated) for (const item of value as unknown[]) this.field(field, item);
      else if (!isDefault(field, value)) this.field(field, value);
    }
  }

  private field(field: NamedField, value: unknown): void {
    this.varint(field.tag);
    switch (field.kind) {
      case 'integer':
      case 'int64':
      case 'enumeration':
        this.varint(value as Int64);
        return;
      case 'flag':
        this.varint(value === true ? 1 : 0);
        return;
      default:
        this.varint(lengthOf(field, value));
        if (value instanceof Uint8Array) this.bytes(value);
        else if (field.kind === 'message') this.message(field.layout(), value as Values);
        else this.at += this.buffer.write(value as string, this.at, field.kind === 'key' ? 'latin1' : 'utf8');
    }
  }

  private bytes(value: Uint8Array): void {
    this.buffer.set(value, this.at);
    this.at += value.length;
  }

  private varint(value: Int64): void {
    if (typeof value === 'bigint' || value < 0) {
      this.wide(value);
      return;
    }
    let rest = value;
    while (rest >= 0x80) {
      this.buffer[this.at] = (rest % 0x80) | 0x80;
      this.at += 1;
      rest = Math.floor(rest / 0x80);
    }
    this.buffer[this.at] = rest;
    this.at += 1;
  }

  /** Negative numbers are 64 bits in two's complement, which take ten bytes. */
  private wide(value: Int64): void {
    let rest = BigInt.asUintN(64, BigInt(value));
    for (let left = varintBytes(value); left > 0; left -= 1) {
      this.buffer[this.at] = Number(rest & 0x7fn) | (left > 1 ? 0x80 : 0);
      this.at += 1;
      rest >>= 7n;
    }
  }
}

function varintBytes(value: Int64): number {
  if (value < 0) return NEGATIVE_BYTES;
  if (typeof value === 'bigint') return Math.ceil(value.toString(2).length / 7);
  let size = 1;
  for (let rest = value; rest >= 0x80; rest = Math.floor(rest / 0x80)) size += 1;
  return size;
}

const NEGATIVE_BYTES = 10;
