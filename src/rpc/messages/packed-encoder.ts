import { blocks, hiddenData, isDate, LIMITS, typeOf } from '../../base/index.js';
import type { EncodedMessage } from '../wire/captured-message.js';
import { EncoderBlock } from '../wire/encoder-block.js';
import { DIALECT, MARK } from '../wire/marks.js';
import {
  EXTENSION_TYPE,
  OFFSET,
  SHAPE_SLOTS,
  Shape,
  TIMESTAMP_TYPE,
  TOKEN,
  UNDEFINED_TYPE,
} from '../wire/packed-format.js';
import { isCopiedAsFields, isLiteral, isPlainString } from '../wire/sendable.js';
import { collectionWeight, numberKeyWeight, objectWeight, WEIGHT } from '../wire/weights.js';

/**
 * Encodes a message in the packed format. The result is valid until the next call or microtask.
 *
 * Returns `undefined` if the message has an unusual value or exceeds a limit. It must then be encoded as MessagePack, which
 * is also the source of all errors.
 *
 * @param accepts is asked before each object is read, and returns false for one that must not be packed
 */
export function encodePacked(value: unknown, accepts?: ObjectFilter): EncodedMessage | undefined {
  // A getter may send another message, which then finds no buffer and allocates its own.
  const borrowed = idleScratch ?? new Scratch(Buffer.allocUnsafeSlow(SCRATCH_BYTES));
  idleScratch = undefined;
  lastBlock.release();
  const encoder = new PackedEncoder(borrowed, accepts);
  try {
    return encoder.encode(value);
  } catch {
    // A getter or a proxy has thrown.
    return undefined;
  } finally {
    const isRetained = encoder.scratch.bytes.length <= SCRATCH_RETAIN_BYTES;
    idleScratch = isRetained ? encoder.scratch : borrowed;
    if (!isRetained) lastBlock.hold(encoder.scratch.bytes);
  }
}

class Scratch {
  readonly bytes: Buffer;
  readonly view: DataView;

  constructor(bytes: Buffer) {
    this.bytes = bytes;
    this.view = new DataView(bytes.buffer, bytes.byteOffset, bytes.length);
  }
}

let idleScratch: Scratch | undefined;
const lastBlock = new EncoderBlock();
const SCRATCH_BYTES = 16 * 1024;
/** A buffer that grew beyond this returns to the pool, so that one large message does not stay in memory. */
const SCRATCH_RETAIN_BYTES = 1024 * 1024;
/** Space for any scalar, or for a mark and a header. */
const HEAD_BYTES_MAX = 16;

type Fields = Readonly<Record<string, unknown>>;
type ObjectFilter = (value: object) => boolean;

/** Writes one message in one pass. A method that returns a boolean returns whether its value can be packed. */
class PackedEncoder {
  scratch: Scratch;
  /** Whether `scratch` is a block that this encoder has acquired. */
  private hasGrown = false;
  private at: number = OFFSET.VALUE;
  private text = '';
  private readonly shapes: Shape[] = [];
  private shapeCount = 0;
  private savedBytes = 0;
  /** A container adds 1 for each of its items, and an item adds the rest of its weight. */
  private weight = 1;
  private isPlain = true;
  private readonly literals: object[] = [];
  private readonly accepts: ObjectFilter | undefined;

  constructor(scratch: Scratch, accepts: ObjectFilter | undefined) {
    this.scratch = scratch;
    this.accepts = accepts;
  }

  encode(value: unknown): EncodedMessage | undefined {
    if (!this.value(value, 0) || this.weight > LIMITS.messageElementsMax) return undefined;
    // A translation would also honour a hidden `toJSON` of a literal.
    if (!isPlainString(this.text) || !(this.isPlain || this.literals.every(isCopiedAsFields))) return undefined;
    const textOffset = this.at;
    if (this.text !== '') this.utf8(this.text);
    const { bytes, view } = this.scratch;
    const end = this.at;
    const size = end + this.savedBytes;
    if (size > LIMITS.messageBytesMax) return undefined;
    bytes[0] = TOKEN.EXT_32;
    view.setUint32(OFFSET.LENGTH, end - OFFSET.SIZE);
    bytes[OFFSET.TYPE] = EXTENSION_TYPE;
    view.setUint32(OFFSET.SIZE, size);
    view.setUint32(OFFSET.TEXT, textOffset);
    return { bytes, start: 0, end, tail: undefined, needs: DIALECT.PACKED, isPlain: this.isPlain };
  }

  /** It handles only the most common values itself, so that V8 inlines it into the loops. */
  private value(value: unknown, depth: number): boolean {
    this.reserve(HEAD_BYTES_MAX);
    if (typeof value === 'string') return this.string(value);
    if (typeof value !== 'number') return this.otherValue(value, depth);
    if (value > 0 && (value & 0x7f) === value) this.byte(value);
    else this.number(value);
    return true;
  }

  private otherValue(value: unknown, depth: number): boolean {
    if (value === null) this.byte(TOKEN.NIL);
    else if (typeof value === 'object') return depth < LIMITS.messageDepthMax && this.object(value, depth + 1);
    else if (typeof value === 'boolean') this.byte(value ? TOKEN.TRUE : TOKEN.FALSE);
    else if (value === undefined) this.undefined();
    else return typeof value === 'bigint' && this.bigint(value);
    return true;
  }

  private object(value: object, depth: number): boolean {
    if (this.accepts?.(value) === false) return false;
    if (Array.isArray(value)) return value.constructor === Array && this.array(value, depth);
    const isInstance = !isLiteral(value);
    if (isInstance && !isCopiedAsFields(value)) return this.builtIn(value, depth);
    const keys = Object.keys(value);
    if (!isInstance) this.literals.push(value);
    else if (hiddenData(value, keys) === undefined) this.isPlain = false;
    else return false;
    return this.fields(value as Fields, keys, depth);
  }

  private builtIn(value: object, depth: number): boolean {
    const type = value.constructor;
    if (type === Buffer || type === Uint8Array) return value instanceof Uint8Array && this.binary(value);
    if (type === Date) return isDate(value) && this.date(value.getTime());
    if (type === Set) return typeOf(value) === 'Set' && this.set(value as ReadonlySet<unknown>, depth);
    const isMap = type === Map && typeOf(value) === 'Map' && !('toJSON' in value);
    return isMap && this.map(value as ReadonlyMap<unknown, unknown>, depth);
  }

  private fields(object: Fields, keys: readonly string[], depth: number): boolean {
    if (!this.addWeight(objectWeight(keys.length) + 2 * keys.length) || !this.shape(keys)) return false;
    // This loop is the fastest way to read the values. Its keys differ if one is inherited, or if a getter deletes one.
    let count = 0;
    for (const key in object) {
      if (key !== keys[count++] || !this.value(object[key], depth)) return false;
    }
    return count === keys.length;
  }

  private shape(keys: readonly string[]): boolean {
    const { shapes } = this;
    for (let slot = shapes.length - 1; slot >= 0; slot--) {
      const shape = shapes[slot] as Shape;
      if (!areSameKeys(shape.keys, keys)) continue;
      this.head(TOKEN.SAME_SHAPE, slot, 1);
      this.savedBytes += shape.savedBytes;
      return true;
    }
    shapes[this.shapeCount++ % SHAPE_SLOTS] = new Shape(keys);
    // The limit on the weight keeps the count within 16 bits.
    this.head(TOKEN.NEW_SHAPE, keys.length, 2);
    for (const key of keys) {
      this.reserve(HEAD_BYTES_MAX);
      // The decoder assigns the keys, which fails for those of a frozen `Object.prototype`.
      if (key === '__proto__' || Object.hasOwn(Object.prototype, key) || !this.string(key)) return false;
    }
    return true;
  }

  private array(items: readonly unknown[], depth: number): boolean {
    const { length } = items;
    if (!this.addWeight(length)) return false;
    if (length < 0x10) this.byte(TOKEN.FIX_ARRAY + length);
    else if (length < 0x1_0000) this.head(TOKEN.ARRAY_16, length, 2);
    else this.head(TOKEN.ARRAY_32, length, 4);
    for (let i = 0; i < length; i++) if (!this.value(items[i], depth)) return false;
    return true;
  }

  private set(set: ReadonlySet<unknown>, depth: number): boolean {
    const items = [...set];
    return this.collection(MARK.SET, items, items, depth);
  }

  private map(map: ReadonlyMap<unknown, unknown>, depth: number): boolean {
    const items: unknown[] = [];
    for (const [key, item] of map) items.push(key, item);
    return this.collection(MARK.MAP, items, [...map.keys()], depth);
  }

  private collection(mark: number, items: readonly unknown[], keys: readonly unknown[], depth: number): boolean {
    this.isPlain = false;
    this.weight += WEIGHT.MARK + collectionWeight(items.length);
    for (const key of keys) {
      if (typeof key !== 'number' && typeof key !== 'bigint') continue;
      if (keys.length > LIMITS.messageNumberKeysMax) return false;
      this.weight += numberKeyWeight(keys.length);
    }
    this.mark(mark);
    return this.array(items, depth);
  }

  private string(value: string): boolean {
    const { length } = value;
    if (length > 0xff) return this.longString(value);
    if (length < 0x20) this.byte(TOKEN.FIX_TEXT + length);
    else this.head(TOKEN.TEXT_8, length, 1);
    this.text += value;
    return length === 0 || mayBeJoined(value.charCodeAt(0));
  }

  private longString(value: string): boolean {
    if (this.at + value.length > LIMITS.messageBytesMax || !isPlainString(value)) return false;
    this.head(TOKEN.STR_32, 0, 4);
    const start = this.at;
    this.utf8(value);
    this.scratch.view.setUint32(start - 4, this.at - start);
    return true;
  }

  private binary(data: Uint8Array): boolean {
    const { length } = data;
    if (this.at + length > LIMITS.messageBytesMax) return false;
    this.weight += WEIGHT.BINARY;
    this.unsigned(TOKEN.BIN_8, length);
    this.reserve(length);
    this.scratch.bytes.set(data, this.at);
    this.at += length;
    return true;
  }

  private number(value: number): void {
    if (Object.is(value, -0)) {
      this.isPlain = false;
      this.float(value);
    } else if (value >>> 0 === value) {
      if (value < 0x80) this.byte(value);
      else this.unsigned(TOKEN.UINT_8, value);
    } else if (value >> 0 !== value) this.float(value);
    else if (value >= -0x20) this.byte(0x100 + value);
    else if (value >= -0x80) this.head(TOKEN.INT_8, value, 1);
    else if (value >= -0x8000) this.head(TOKEN.INT_16, value, 2);
    else this.head(TOKEN.INT_32, value, 4);
  }

  private float(value: number): void {
    this.byte(TOKEN.FLOAT_64);
    this.scratch.view.setFloat64(this.at, value);
    this.at += 8;
  }

  private bigint(value: bigint): boolean {
    if (BigInt.asIntN(64, value) !== value) return false;
    this.isPlain = false;
    this.weight += WEIGHT.MARK;
    this.mark(MARK.BIGINT);
    this.byte(TOKEN.INT_64);
    this.scratch.view.setBigInt64(this.at, value);
    this.at += 8;
    return true;
  }

  private undefined(): void {
    this.weight += WEIGHT.EXTENSION;
    this.mark(UNDEFINED_TYPE);
  }

  /** Writes a timestamp 32, 64 or 96, as msgpackr would. */
  private date(timeMs: number): boolean {
    if (Number.isNaN(timeMs)) return false;
    this.weight += WEIGHT.EXTENSION;
    const seconds = Math.floor(timeMs / 1_000);
    const nanoseconds = (timeMs - seconds * 1_000) * 1e6;
    if (seconds >>> 0 !== seconds) {
      this.head(TOKEN.EXT_8, 12, 1);
      this.byte(TIMESTAMP_TYPE);
      this.integer(nanoseconds, 4);
      this.integer(Math.floor(seconds / 2 ** 32), 4);
    } else if (nanoseconds > 0) {
      this.head(TOKEN.FIX_EXT_8, TIMESTAMP_TYPE, 1);
      this.integer(nanoseconds << 2, 4);
    } else {
      this.head(TOKEN.FIX_EXT_4, TIMESTAMP_TYPE, 1);
    }
    this.integer(seconds, 4);
    return true;
  }

  /** Returns whether the message is still within the limit. */
  private addWeight(weight: number): boolean {
    this.weight += weight;
    return this.weight <= LIMITS.messageElementsMax;
  }

  private mark(type: number): void {
    this.head(TOKEN.FIX_EXT_1, type << 8, 2);
  }

  /** @param token that of the form with 8 bits, which those with 16 and 32 bits follow */
  private unsigned(token: number, value: number): void {
    if (value < 0x100) this.head(token, value, 1);
    else if (value < 0x1_0000) this.head(token + 1, value, 2);
    else this.head(token + 2, value, 4);
  }

  private head(token: number, value: number, width: 1 | 2 | 4): void {
    this.byte(token);
    this.integer(value, width);
  }

  /** Writes the low `width` bytes of an integer. */
  private integer(value: number, width: 1 | 2 | 4): void {
    this.scratch.view.setInt32(this.at, value << (32 - 8 * width));
    this.at += width;
  }

  private byte(value: number): void {
    this.scratch.bytes[this.at++] = value;
  }

  private utf8(text: string): void {
    this.reserve(3 * text.length);
    this.at += this.scratch.bytes.write(text, this.at);
  }

  private reserve(size: number): void {
    if (this.at + size > this.scratch.bytes.length) this.grow(this.at + size);
  }

  private grow(sizeMin: number): void {
    const grown = blocks.acquire(Math.ceil(1.5 * sizeMin));
    this.scratch.bytes.copy(grown, 0, 0, this.at);
    if (this.hasGrown) blocks.release(this.scratch.bytes);
    this.scratch = new Scratch(grown);
    this.hasGrown = true;
  }
}

/**
 * Whether a check of the text covers a string with this first code unit. It would overlook a byte order mark, and a low
 * surrogate that completes a lone one at the end of the previous string.
 */
function mayBeJoined(unit: number): boolean {
  return unit < 0xdc00 || (unit > 0xdfff && unit !== 0xfeff);
}

/** Compares from the end, because many objects begin with the same keys. */
function areSameKeys(a: readonly string[], b: readonly string[]): boolean {
  if (a.length !== b.length) return false;
  for (let i = a.length - 1; i >= 0; i--) if (a[i] !== b[i]) return false;
  return true;
}
