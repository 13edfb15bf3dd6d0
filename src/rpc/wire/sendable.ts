/**
 * The message model (book: services, "Message types"). msgpackr writes plain data unchanged. Any other message
 * is first translated by {@link Translation}, which rejects what cannot be sent, with its path.
 *
 * A `Date` or typed array arrives without added fields, and its `toJSON()` is ignored, as is that of an array or `Set` without fields.
 */

import {
  formatPath,
  hiddenData,
  isDate,
  isError,
  LIMITS,
  operationError,
  type Path,
  type RpcError,
  typeOf,
  unsendableKind,
  withArticle,
} from '../../base/index.js';
import {
  DIALECT,
  type Dialect,
  markBigint,
  markMap,
  markObject,
  markSet,
  markString,
  typedArrayMarks,
} from './marks.js';
import { addExtension } from './msgpackr.js';

/** Whether msgpackr writes a value so that every peer decodes it unchanged. It runs for each message, so it does not allocate. */
export function isPlain(value: unknown, depth = 0): boolean {
  if (typeof value === 'string') return isPlainString(value);
  if (typeof value === 'number') return !Object.is(value, -0);
  if (typeof value !== 'object') return typeof value === 'boolean' || value === undefined;
  return value === null || (depth < LIMITS.messageDepthMax && isPlainObject(value, depth + 1));
}

function isPlainObject(value: object, depth: number): boolean {
  if (isLiteral(value)) return hasPlainFields(value, depth);
  if (Array.isArray(value) && value.constructor === Array) {
    for (let i = 0; i < value.length; i++) if (!isPlain(value[i], depth)) return false;
    return true;
  }
  return value instanceof Uint8Array || (isDate(value) && isOfThisRealm(value) && !Number.isNaN(value.getTime()));
}

function hasPlainFields(value: object, depth: number): boolean {
  let count = 0;
  for (const key in value) {
    // biome-ignore lint/suspicious/noPrototypeBuiltins: in this loop, V8 removes the call, but not one of `Object.hasOwn`
    if (!Object.prototype.hasOwnProperty.call(value, key)) return false;
    if (key === '__proto__' || !isPlainString(key) || ++count > MAP_16_KEYS_MAX) return false;
    if (!isPlain((value as Readonly<Record<string, unknown>>)[key], depth)) return false;
  }
  return true;
}

/** Whether msgpackr treats an object as if it came from an object literal. */
export function isLiteral(value: object): boolean {
  // msgpackr chooses by `constructor`, even if that is a key of the data. Iterators inherit the same one, but have a tag.
  return value.constructor === Object && (value as { [Symbol.toStringTag]?: string })[Symbol.toStringTag] === undefined;
}

/** Whether a {@link Translation} is certain to copy the fields of an object that has no hidden data. */
export function isCopiedAsFields(value: object): boolean {
  // An error of any realm has another type, but an object may also inherit from `Error.prototype`.
  if (Object.prototype.toString.call(value) !== '[object Object]' || ('message' in value && isError(value)))
    return false;
  return !('toJSON' in value || Symbol.iterator in value || Symbol.asyncIterator in value);
}

export function isPlainString(text: string): boolean {
  return text === '' || (text.charCodeAt(0) !== 0xfeff && text.isWellFormed());
}

/** msgpackr writes an object as a map 16. */
const MAP_16_KEYS_MAX = 0xffff;

/** Makes the copy of one message that msgpackr can write. Each object becomes a `Map`, which it writes as a map of any size. */
export class Translation {
  /** The lowest dialect in which the message is sent without loss. */
  needs: Dialect = DIALECT.PLAIN;
  /** The path of the value that is being copied: keys and indices. */
  private readonly path: Path = [];
  private readonly name: string;
  private readonly dialect: Dialect;
  /** The largest container, for the error of a message that exceeds a limit. */
  largest = { size: 0, text: '' };
  /** The total size of the buffers and typed arrays. */
  binaryBytes = 0;

  /** @param name what the message is called in errors, such as `input` */
  constructor(name: string, dialect: Dialect) {
    this.name = name;
    this.dialect = dialect;
  }

  /** @throws RpcError `INPUT_INVALID` with the path to the first value that cannot be sent */
  copy(value: unknown): unknown {
    switch (typeof value) {
      case 'string':
        return this.copyString(value);
      case 'number':
        return Object.is(value, -0) ? NEGATIVE_ZERO : value;
      case 'bigint':
        return this.copyBigint(value);
      case 'function':
        throw this.unsendable(/^class\b/.test(Function.prototype.toString.call(value)) ? 'a class' : 'a function');
      case 'symbol':
        throw this.unsendable('a symbol');
      case 'object':
        return value === null ? value : this.copyObject(value);
      default:
        return value;
    }
  }

  private copyString(text: string): unknown {
    if (isPlainString(text)) return text;
    if (!this.uses(DIALECT.EXACT)) return text.toWellFormed();
    // The odd parts are what the pattern has matched.
    const parts = text.split(/(^\ufeff+|\p{Surrogate}\ufeff*)/u);
    const unitsOf = (part: string): number[] => part.split('').map((unit) => unit.charCodeAt(0));
    return markString(parts.flatMap<string | number>((part, at) => (at % 2 === 1 ? unitsOf(part) : part || [])));
  }

  private copyBigint(value: bigint): unknown {
    if (value >= 2n ** 64n || value < -(2n ** 63n)) throw this.unsendable('a bigint of more than 64 bits');
    const wouldBeNumber = value <= 2n ** 53n && value >= -(2n ** 53n);
    return wouldBeNumber && this.uses(DIALECT.EXACT) ? markBigint(value) : value;
  }

  private copyObject(value: object): unknown {
    if (Array.isArray(value) && hiddenData(value) === undefined) return this.copyList(value);
    if (ArrayBuffer.isView(value)) this.binaryBytes += value.byteLength;
    if (isBytes(value)) return new Uint8Array(value.buffer, value.byteOffset, value.length);
    if (isDate(value)) return this.copyDate(value);
    const type = typeOf(value);
    if (type === 'Set' && hiddenData(value) === undefined) return this.copySet(value as ReadonlySet<unknown>);
    if (ArrayBuffer.isView(value)) return this.copyView(value, type);
    const unsendable = type === 'Map' && hiddenData(value) === undefined ? undefined : unsendableKind(value, type);
    if (unsendable !== undefined) throw this.unsendable(unsendable);
    if ('toJSON' in value && typeof value.toJSON === 'function') {
      const json: unknown = value.toJSON();
      if (json !== value) return this.copy(json);
    }
    if (Array.isArray(value)) return this.copyList(value);
    if (type === 'Set') return this.copySet(value as ReadonlySet<unknown>);
    if (type === 'Map') return this.copyMap(value as ReadonlyMap<unknown, unknown>);
    return this.copyFields(value as Readonly<Record<string, unknown>>);
  }

  private copyView({ buffer, byteOffset, byteLength }: ArrayBufferView, type: string): unknown {
    const mark = typedArrayMarks.get(type);
    if (mark === undefined) throw this.unsendable(withArticle(type));
    if (!this.uses(DIALECT.TYPED_ARRAYS))
      throw this.error(`is ${withArticle(type)}, which a peer without the feature typed-arrays cannot decode`);
    return mark(new Uint8Array(buffer, byteOffset, byteLength));
  }

  private copyDate(date: { getTime(): number }): unknown {
    if (Number.isNaN(date.getTime())) throw this.unsendable('an invalid Date');
    return isOfThisRealm(date) ? date : timestampOf(date.getTime());
  }

  private copyFields(object: Readonly<Record<string, unknown>>): unknown {
    const keys = Object.keys(object);
    this.noteSize(keys.length, 'keys');
    const copy = new Map<unknown, unknown>();
    for (const key of keys) copy.set(this.copyString(key), this.copyAt(key, object[key]));
    return copy.has('__proto__') && this.uses(DIALECT.EXACT) ? markObject([...copy].flat(1)) : copy;
  }

  private copySet(set: ReadonlySet<unknown>): unknown {
    const values = this.copyList([...set]);
    return this.uses(DIALECT.COLLECTIONS) ? markSet(values) : values;
  }

  private copyMap(map: ReadonlyMap<unknown, unknown>): unknown {
    this.noteSize(map.size, 'entries');
    if (!this.uses(DIALECT.COLLECTIONS)) return this.copyUnmarked(map);
    return markMap([...map].flat(1).map((item, index) => this.copyAt(index, item)));
  }

  private copyUnmarked(map: ReadonlyMap<unknown, unknown>): Map<unknown, unknown> {
    const copy = new Map<unknown, unknown>();
    for (const [key, item] of map) {
      if (typeof key !== 'string' && typeof key !== 'number' && typeof key !== 'bigint') {
        throw this.error(
          'is a Map with a key that is neither a string nor a number, which the peer cannot decode: it lacks the feature `collections`',
        );
      }
      // Other numbers would be encoded as floats, which are not valid keys.
      const isFloat = typeof key === 'number' && key >>> 0 !== key && key >> 0 !== key;
      copy.set(isFloat ? String(key) : this.copy(key), this.copyAt(String(key), item));
    }
    return copy;
  }

  private copyList(list: readonly unknown[]): unknown[] {
    this.noteSize(list.length, 'items');
    const copy: unknown[] = [];
    for (let index = 0; index < list.length; index++) copy.push(this.copyAt(index, list[index]));
    return copy;
  }

  private copyAt(key: string | number, item: unknown): unknown {
    if (this.path.push(key) > LIMITS.messageDepthMax) {
      throw this.error(`is nested deeper than ${LIMITS.messageDepthMax}; does it refer to itself?`);
    }
    const copy = this.copy(item);
    this.path.pop();
    return copy;
  }

  /** Records that the message needs a dialect, and returns whether the peer has it. */
  private uses(dialect: Dialect): boolean {
    if (dialect > this.needs) this.needs = dialect;
    return dialect <= this.dialect;
  }

  private noteSize(size: number, unit: string): void {
    if (size > this.largest.size)
      this.largest = { size, text: `${formatPath(this.name, this.path)} has ${formatCount(size)} ${unit}` };
  }

  private unsendable(kind: string): RpcError {
    return this.error(`is ${kind}, which cannot be sent`);
  }

  private error(what: string): RpcError {
    return operationError('INPUT_INVALID', `${formatPath(this.name, this.path)} ${what}`);
  }
}

/** Whether a value is a `Uint8Array` or a `Buffer`, of this or another realm. */
export function isBytes(value: unknown): value is Uint8Array {
  return value instanceof Uint8Array || (ArrayBuffer.isView(value) && typeOf(value) === 'Uint8Array');
}

function isOfThisRealm(value: object): boolean {
  return value instanceof Object;
}

export function formatCount(count: number): string {
  return String(count).replace(/\B(?=(\d{3})+$)/g, ',');
}

/** The function with which an extension of msgpackr reserves `size` bytes. They begin at `position` in `target`. */
type Allocate = (size: number) => { readonly target: Buffer; readonly position: number };

/** A value that is encoded already. The type number of its extension is required by msgpackr, but never written. */
class Verbatim {
  readonly bytes: Uint8Array;

  constructor(bytes: Uint8Array) {
    this.bytes = bytes;
  }
}

addExtension({
  Class: Verbatim,
  type: 0x7d,
  pack: (({ bytes }: Verbatim, allocate: Allocate): void => {
    const { target, position } = allocate(bytes.length);
    target.set(bytes, position);
  }) as never,
});

/** As a float 64. msgpackr would write the integer 0. */
const NEGATIVE_ZERO = new Verbatim(Buffer.from('cb8000000000000000', 'hex'));

/** A timestamp 96, for a `Date` of another realm, which msgpackr does not recognise. */
function timestampOf(timeMs: number): Verbatim {
  const seconds = Math.floor(timeMs / 1_000);
  const bytes = Buffer.alloc(15);
  bytes.set([0xc7, 12, 0xff]);
  bytes.writeUInt32BE((timeMs - seconds * 1_000) * 1e6, 3);
  bytes.writeBigInt64BE(BigInt(seconds), 7);
  return new Verbatim(bytes);
}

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
