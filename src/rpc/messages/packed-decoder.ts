import { isSparse, LIMITS, makeSparse, messageOf, RpcError } from '../../base/index.js';
import { FAULT_TEXT, undecodable } from '../wire/faults.js';
import { MARK, mapOf } from '../wire/marks.js';
import { OFFSET, SHAPE_SLOTS, Shape, TIMESTAMP_TYPE, TOKEN, UNDEFINED_TYPE } from '../wire/packed-format.js';
import { collectionWeight, heapBytesOf, lastDecoded, numberKeyWeight, objectWeight, WEIGHT } from '../wire/weights.js';

/**
 * Decodes the message in `bytes[start, end)`, for which `isPacked` holds, within the limits of `checkMessage`. No part of
 * the result refers to `bytes`, or to another part.
 *
 * @throws RpcError `MESSAGE_UNDECODABLE`
 */
export function decodePacked(bytes: Buffer, start: number, end: number): unknown {
  const declaredEnd = start + OFFSET.SIZE + bytes.readUInt32BE(start + OFFSET.LENGTH);
  const textStart = start + bytes.readUInt32BE(start + OFFSET.TEXT);
  if (declaredEnd > end || textStart > end) throw undecodable(FAULT_TEXT.truncated);
  if (declaredEnd < end) throw undecodable(FAULT_TEXT.trailing);
  const savedBytes = bytes.readUInt32BE(start + OFFSET.SIZE) - (end - start);
  const text = bytes.toString(undefined, textStart, end);
  try {
    return new PackedDecoder(bytes, start + OFFSET.VALUE, textStart, text, savedBytes).decode();
  } catch (error) {
    // Assigning a key such as `valueOf` throws if `Object.prototype` is frozen.
    throw error instanceof RpcError ? error : undecodable(messageOf(error));
  }
}

/** Reads one message in one pass. Every value is charged to the limits before it is allocated. */
class PackedDecoder {
  private readonly bytes: Buffer;
  private readonly view: DataView;
  private at = 0;
  private readonly end: number = 0;
  private readonly text: string;
  private textAt = 0;
  private readonly shapes: Shape[] = [];
  private shapeCount = 0;
  private savedBytesLeft = 0;
  /** A container adds 1 for each of its items, and an item adds the rest of its weight. */
  private weight = 1;
  private longTextBytes = 0;

  /** The value is in `bytes[start, end)`. */
  constructor(bytes: Buffer, start: number, end: number, text: string, savedBytes: number) {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, end);
    this.at = start;
    this.end = end;
    this.text = text;
    this.savedBytesLeft = savedBytes;
  }

  decode(): unknown {
    const value = this.value(0);
    lastDecoded.heapBytes = heapBytesOf(this.text.length + this.longTextBytes, this.weight);
    if (this.at < this.end || this.textAt < this.text.length) throw undecodable(FAULT_TEXT.trailing);
    if (this.savedBytesLeft !== 0) throw undecodable(WRONG_SIZE);
    return value;
  }

  /** It handles only the most common values itself, so that V8 inlines it into the loops. */
  private value(depth: number): unknown {
    const token = this.uint8();
    if (token < 0x80) return token;
    if (isTextToken(token)) return this.copyOfText(this.textLength(token));
    if (token === TOKEN.FLOAT_64) return this.view.getFloat64(this.take(8));
    if (token === TOKEN.SAME_SHAPE) return this.fields(this.earlierShape(), depth + 1);
    return this.otherValue(token, depth);
  }

  private otherValue(token: number, depth: number): unknown {
    if (token >= TOKEN.NEGATIVE_FIX_INT) return token - 0x100;
    switch (token) {
      case TOKEN.NEW_SHAPE:
        return this.fields(this.newShape(), depth + 1);
      case TOKEN.STR_32:
        return this.longString();
      case TOKEN.NIL:
        return null;
      case TOKEN.FALSE:
        return false;
      case TOKEN.TRUE:
        return true;
      case TOKEN.UINT_8:
        return this.uint8();
      case TOKEN.UINT_16:
        return this.uint16();
      case TOKEN.UINT_32:
        return this.uint32();
      case TOKEN.INT_8:
        return this.view.getInt8(this.take(1));
      case TOKEN.INT_16:
        return this.view.getInt16(this.take(2));
      case TOKEN.INT_32:
        return this.int32();
      case TOKEN.BIN_8:
        return this.binary(this.uint8());
      case TOKEN.BIN_16:
        return this.binary(this.uint16());
      case TOKEN.BIN_32:
        return this.binary(this.uint32());
      case TOKEN.FIX_EXT_1:
        return this.marked(depth);
      case TOKEN.FIX_EXT_4:
        return this.date(4);
      case TOKEN.FIX_EXT_8:
        return this.date(8);
      case TOKEN.EXT_8:
        return this.date(this.uint8());
      default:
        return this.array(this.arrayLength(token), depth + 1);
    }
  }

  private fields({ keys, hasSparseKeys }: Shape, depth: number): object {
    if (depth > LIMITS.messageDepthMax) throw undecodable(FAULT_TEXT.tooDeep);
    const object: Record<string, unknown> = hasSparseKeys ? makeSparse({}) : {};
    for (let i = 0; i < keys.length; i++) object[keys[i] as string] = this.value(depth);
    return object;
  }

  private earlierShape(): Shape {
    const shape = this.shapes[this.uint8()];
    if (shape === undefined) throw undecodable('an object refers to an undefined shape');
    this.savedBytesLeft -= shape.savedBytes;
    if (this.savedBytesLeft < 0) throw undecodable(WRONG_SIZE);
    this.addWeight(objectWeight(shape.keys.length) + 2 * shape.keys.length);
    return shape;
  }

  private newShape(): Shape {
    const count = this.uint16();
    this.addWeight(objectWeight(count) + 2 * count);
    const keys: string[] = [];
    for (let i = 0; i < count; i++) {
      const key = this.key();
      if (key === '__proto__') throw undecodable('a packed object has the key __proto__');
      keys.push(key);
    }
    const shape = new Shape(keys, isSparse(keys));
    this.shapes[this.shapeCount++ % SHAPE_SLOTS] = shape;
    return shape;
  }

  /** A key may refer to the text, because V8 copies the name of a property. */
  private key(): string {
    const token = this.uint8();
    if (token === TOKEN.STR_32) return this.longString();
    if (!isTextToken(token)) throw undecodable('a key of a packed object is not a string');
    const start = this.takeText(this.textLength(token));
    return this.text.substring(start, this.textAt);
  }

  private textLength(token: number): number {
    return token === TOKEN.TEXT_8 ? this.uint8() : token - TOKEN.FIX_TEXT;
  }

  private arrayLength(token: number): number {
    if ((token & 0xf0) === TOKEN.FIX_ARRAY) return token - TOKEN.FIX_ARRAY;
    if (token === TOKEN.ARRAY_16) return this.uint16();
    if (token === TOKEN.ARRAY_32) return this.uint32();
    throw undecodable(`a packed value begins with the unexpected byte 0x${token.toString(16)}`);
  }

  private array(length: number, depth: number): unknown[] {
    if (depth > LIMITS.messageDepthMax) throw undecodable(FAULT_TEXT.tooDeep);
    // Each item takes at least one byte.
    if (length > this.end - this.at) throw undecodable(FAULT_TEXT.truncated);
    this.addWeight(length);
    const items: unknown[] = new Array(length);
    for (let i = 0; i < length; i++) items[i] = this.value(depth);
    return items;
  }

  private marked(depth: number): unknown {
    const type = this.uint8();
    if (this.uint8() !== 0) throw undecodable(FAULT_TEXT.extension);
    if (type === UNDEFINED_TYPE) {
      this.addWeight(WEIGHT.EXTENSION);
      return undefined;
    }
    this.addWeight(WEIGHT.MARK);
    if (type === MARK.SET) return new Set(this.collectionItems(1, depth + 1));
    if (type === MARK.MAP) return mapOf(this.collectionItems(2, depth + 1));
    if (type === MARK.BIGINT && this.uint8() === TOKEN.INT_64) return this.view.getBigInt64(this.take(8));
    throw undecodable(FAULT_TEXT.extension);
  }

  private collectionItems(itemsPerEntry: 1 | 2, depth: number): unknown[] {
    const length = this.arrayLength(this.uint8());
    if (length % itemsPerEntry !== 0) throw undecodable(FAULT_TEXT.extension);
    this.addWeight(collectionWeight(length));
    const items = this.array(length, depth);
    const entries = length / itemsPerEntry;
    for (let i = 0; i < length; i += itemsPerEntry) {
      if (typeof items[i] !== 'number' && typeof items[i] !== 'bigint') continue;
      if (entries > LIMITS.messageNumberKeysMax) throw undecodable(`${entries} entries exceed messageNumberKeysMax`);
      this.addWeight(numberKeyWeight(entries));
    }
    return items;
  }

  /** Reads a timestamp with `size` bytes of data. */
  private date(size: number): Date {
    if (this.uint8() !== TIMESTAMP_TYPE) throw undecodable(FAULT_TEXT.extension);
    this.addWeight(WEIGHT.EXTENSION);
    const first = this.uint32();
    if (size === 4) return dateOf(first, 0);
    if (size === 8) return dateOf((first & 3) * 2 ** 32 + this.uint32(), first >>> 2);
    if (size === 12) return dateOf(this.int32() * 2 ** 32 + this.uint32(), first);
    throw undecodable(FAULT_TEXT.extension);
  }

  private binary(size: number): Uint8Array {
    this.addWeight(WEIGHT.BINARY);
    const start = this.take(size);
    // Unlike the method of a `Buffer`, this one copies.
    return Uint8Array.prototype.slice.call(this.bytes, start, this.at);
  }

  private longString(): string {
    const start = this.take(this.uint32());
    this.longTextBytes += this.at - start;
    return this.bytes.toString(undefined, start, this.at);
  }

  /** A long substring would keep the whole text alive for as long as the application keeps it. Joining two parts copies. */
  private copyOfText(length: number): string {
    const { text } = this;
    const start = this.takeText(length);
    if (length < SLICED_STRING_LENGTH_MIN) return text.substring(start, this.textAt);
    return [text[start], text.substring(start + 1, this.textAt)].join('');
  }

  private addWeight(weight: number): void {
    this.weight += weight;
    if (this.weight > LIMITS.messageElementsMax) throw undecodable(FAULT_TEXT.tooMany);
  }

  private uint8(): number {
    return this.view.getUint8(this.take(1));
  }

  private uint16(): number {
    return this.view.getUint16(this.take(2));
  }

  private int32(): number {
    return this.view.getInt32(this.take(4));
  }

  private uint32(): number {
    return this.view.getUint32(this.take(4));
  }

  /** Returns the position of the next `size` bytes, and moves past them. */
  private take(size: number): number {
    const { at } = this;
    if (size > this.end - at) throw undecodable(FAULT_TEXT.truncated);
    this.at = at + size;
    return at;
  }

  /** Like {@link take}, for code units of the text. */
  private takeText(length: number): number {
    const { textAt } = this;
    if (length > this.text.length - textAt) throw undecodable(FAULT_TEXT.truncated);
    this.textAt = textAt + length;
    return textAt;
  }
}

function isTextToken(token: number): boolean {
  return (token & 0xe0) === TOKEN.FIX_TEXT || token === TOKEN.TEXT_8;
}

function dateOf(seconds: number, nanoseconds: number): Date {
  return new Date(seconds * 1_000 + nanoseconds / 1e6);
}

const WRONG_SIZE = 'its declared size is wrong';
/** V8 copies shorter substrings (`SlicedString::kMinLength`). */
const SLICED_STRING_LENGTH_MIN = 13;
