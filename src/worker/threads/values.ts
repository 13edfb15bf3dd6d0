/**
 * Prepares values for `postMessage`, and restores them in the other thread. Structured cloning alone would turn a
 * `Buffer` into a `Uint8Array`, copy its whole underlying `ArrayBuffer`, and drop prototypes.
 */
import { types } from 'node:util';
import {
  asOperationError,
  causesOf,
  describeThrown,
  type ErrorOrigin,
  FlotillaError,
  fieldOf,
  isError,
  isOperationError,
  isSparse,
  LIMITS,
  objectOf,
  originOf,
  ownMessage,
  RpcError,
  rejectedInputOf,
  setOrigin,
  setRejectedInput,
} from '../../base/index.js';
import { decodeMessage, encodeMessage, joinedMessage } from '../../rpc/index.js';

/** Marks a value whose large buffers are transferred. They are empty for the sender afterwards. */
export class Transferred {
  readonly value: unknown;

  constructor(value: unknown) {
    this.value = value;
  }

  static async *each(messages: AsyncIterable<unknown>): AsyncGenerator<Transferred> {
    for await (const message of messages) yield new Transferred(message);
  }
}

/**
 * Plain data, in which empty objects are placeholders for all other values. Cloning preserves their identity.
 * A string is the result of {@link smallJson}.
 */
export type Packed<Special> = string | readonly [data: unknown, specials?: ReadonlyMap<unknown, Special>];

/**
 * @param describe returns what is sent for a value that is not plain data; `undefined` for one that is
 * @param transfer receives the memory to be transferred; `undefined` if the receiver is another process
 * @throws RpcError `OUTPUT_INVALID` for a cycle, or for a buffer that an earlier message has transferred
 */
export function pack<Special>(
  root: unknown,
  describe: (value: object | symbol) => Special | undefined,
  transfer: Set<ArrayBuffer> | undefined,
): Packed<Special> {
  let specials: Map<unknown, Special> | undefined;
  const walk = (value: unknown, isTransferred: boolean, depth: number): unknown => {
    if (value === null || !['object', 'function', 'symbol'].includes(typeof value)) return value;
    if (value instanceof Transferred) return walk(value.value, true, depth);
    if (ArrayBuffer.isView(value)) return packView(value, isTransferred, transfer);
    const special = describe(value as object | symbol);
    if (special !== undefined) {
      const placeholder = {};
      specials ??= new Map();
      specials.set(placeholder, special);
      return placeholder;
    }
    if (depth > DEPTH_MAX) {
      throw RpcError.of(
        'OUTPUT_INVALID',
        `a value is nested deeper than ${LIMITS.messageDepthMax}; does it refer to itself?`,
      );
    }
    const copy = mapItems(value as object, (item) => walk(item, isTransferred, depth + 1));
    // Cloning would make a sparse object dense, so its entries are sent. No other copied array has a named property.
    const sendsEntries = isPlainObject(copy) && isSparse(Object.keys(copy));
    return sendsEntries ? Object.assign(Object.entries(copy), { isObject: true }) : copy;
  };
  const data = walk(root, false, 0);
  for (const buffer of transfer ?? []) transferred.add(buffer);
  return specials === undefined ? [data] : [data, specials];
}

export function unpack<Special>(packed: Packed<Special>, restore: (special: Special) => unknown): unknown {
  if (typeof packed === 'string') return JSON.parse(packed);
  const [data, specials] = packed;
  const walk = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value;
    if (types.isUint8Array(value)) return asBuffer(value);
    if (Array.isArray(value) && 'isObject' in value) return objectOf(value.map(([key, item]) => [key, walk(item)]));
    const special = specials?.get(value);
    return special === undefined ? mapItems(value, walk) : restore(special);
  };
  return walk(data);
}

/** Returns a small value as JSON, which is much faster to send, if JSON reproduces it exactly. */
export function smallJson(root: unknown): string | undefined {
  let leftChars = JSON_CHARS_MAX;
  const fits = (value: unknown): boolean => {
    leftChars -= ITEM_CHARS + (typeof value === 'string' ? value.length : 0);
    if (leftChars < 0) return false;
    if (typeof value === 'number') return Number.isFinite(value) && !Object.is(value, -0);
    if (typeof value === 'string' || typeof value === 'boolean' || value === null) return true;
    if (typeof value !== 'object' || 'toJSON' in value) return false;
    // Unlike `every`, this visits the holes of an array.
    if (Array.isArray(value)) return value.findIndex((item) => !fits(item)) === -1;
    return !types.isProxy(value) && isPlainObject(value) && Object.values(value).every(fits);
  };
  const value = root instanceof Transferred ? root.value : root;
  return fits(value) ? JSON.stringify(value) : undefined;
}

/** Whether structured cloning reproduces the object, if it reproduces the items. */
export function isData(value: object | symbol): boolean {
  if (typeof value !== 'object') return false;
  if (Array.isArray(value) || isPlainObject(value)) return true;
  return types.isMap(value) || types.isSet(value) || types.isDate(value) || types.isAnyArrayBuffer(value);
}

function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  // Jest has its own `Object.prototype`.
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return false;
  return !(Symbol.asyncIterator in value) && !('toJSON' in value && typeof value.toJSON === 'function');
}

function mapItems(value: object, map: (item: unknown) => unknown): object {
  if (Array.isArray(value)) return Array.from(value, (item) => map(item));
  if (isPlainObject(value)) return objectOf(Object.entries(value).map(([key, item]) => [key, map(item)]));
  if (types.isMap(value)) return new Map(Array.from(value, ([key, item]) => [map(key), map(item)]));
  return types.isSet(value) ? new Set(Array.from(value, (item) => map(item))) : value;
}

function packView(
  view: ArrayBufferView,
  isTransferred: boolean,
  transfer: Set<ArrayBuffer> | undefined,
): ArrayBufferView {
  const { buffer } = view;
  const isShared = !types.isArrayBuffer(buffer);
  if (isShared && transfer !== undefined) return view;
  if (!isShared && transferred.has(buffer) && buffer.byteLength === 0) {
    throw RpcError.of(
      'OUTPUT_INVALID',
      'a large buffer is empty because an earlier message has transferred it to another thread: send a copy, Buffer.from(buffer), of one that you keep',
    );
  }
  if (!isShared && view.byteLength === buffer.byteLength) {
    if (isTransferred && view.byteLength >= TRANSFER_BYTES_MIN) transfer?.add(buffer);
    return view;
  }
  if (!types.isTypedArray(view)) return view;
  // The rest of the memory belongs to other views. The `slice` of a `Buffer` would not copy.
  const copy = types.isUint8Array(view) ? new Uint8Array(view) : view.slice();
  transfer?.add(copy.buffer);
  return copy;
}

function asBuffer({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
  return Buffer.from(buffer, byteOffset, byteLength);
}

/** Encodes a value as a message. @throws RpcError `INPUT_INVALID` */
export function toWire(value: unknown, name: string): Uint8Array {
  return new Uint8Array(joinedMessage(encodeMessage(value, name)));
}

export function fromWire(bytes: Uint8Array): unknown {
  return decodeMessage(asBuffer(bytes), 0, bytes.length);
}

/** A cause that is not an error is sent as its description. */
type PackedCause = PackedError | string;

export interface PackedError {
  /** The index of its class in `ERROR_CLASSES`; -1 for other classes. */
  readonly type: number;
  readonly message: string;
  /** The name, the stack, and those properties that can be sent. */
  readonly fields: ReadonlyMap<string, Uint8Array>;
  /** By property, such as `cause` or the `errors` of an `AggregateError`. */
  readonly causes: ReadonlyMap<string, PackedCause | PackedCause[]>;
  readonly isOfOperation: boolean;
  readonly origin: ErrorOrigin | undefined;
  readonly rejectedInput: string | undefined;
}

/** @param pending the causes that are still to be packed, which ends cycles and limits the size */
export function packError(error: Error, pending = new Set(causesOf(error))): PackedError {
  const causes = new Map<string, PackedCause | PackedCause[]>();
  for (const key of ['cause', 'error', 'suppressed']) {
    const [cause] = packCauses([fieldOf(error, key)], pending);
    if (cause !== undefined) causes.set(key, cause);
  }
  const errors = fieldOf(error, 'errors');
  const members = Array.isArray(errors) ? packCauses(errors, pending) : [];
  if (members.length > 0) causes.set('errors', members);

  const fields = new Map<string, Uint8Array>();
  for (const key of new Set([...Object.keys(error), 'name', 'stack'])) {
    try {
      fields.set(key, toWire(Reflect.get(error, key), key));
    } catch {
      // Library errors may reference sockets and requests. Skip those fields and keep the rest.
    }
  }
  return {
    type: ERROR_CLASSES.findIndex((type) => error instanceof type),
    message: ownMessage(error),
    fields,
    causes,
    isOfOperation: isOperationError(error),
    origin: originOf(error),
    rejectedInput: rejectedInputOf(error),
  };
}

function packCauses(values: readonly unknown[], pending: Set<unknown>): PackedCause[] {
  const packed: PackedCause[] = [];
  for (const value of values) {
    if (pending.delete(value)) packed.push(isError(value) ? packError(value, pending) : describeThrown(value));
  }
  return packed;
}

function unpackCause(cause: PackedCause): unknown {
  return typeof cause === 'string' ? cause : unpackError(cause);
}

export function unpackError({
  type,
  message,
  fields,
  causes,
  isOfOperation,
  origin,
  rejectedInput,
}: PackedError): Error {
  const error = Reflect.construct(Error, [message], ERROR_CLASSES[type] ?? Error);
  for (const [key, packed] of causes) {
    const value = Array.isArray(packed) ? packed.map(unpackCause) : unpackCause(packed);
    Object.defineProperty(error, key, { value, writable: true, configurable: true, enumerable: fields.has(key) });
  }
  for (const [key, bytes] of fields) Reflect.set(error, key, fromWire(bytes));
  setOrigin(error, origin);
  setRejectedInput(error, rejectedInput);
  return isOfOperation ? asOperationError(error) : error;
}

/** Smaller buffers are copied: that is cheap, and a handler can keep them. */
const TRANSFER_BYTES_MIN = 1024 * 1024;
/** A message is wrapped in an argument list or an iterator result. */
const DEPTH_MAX = LIMITS.messageDepthMax + 4;
const ERROR_CLASSES = [RpcError, FlotillaError, TypeError, RangeError, SyntaxError] as const;
const JSON_CHARS_MAX = 2_048;
const ITEM_CHARS = 32;
const transferred = new WeakSet<ArrayBuffer>();
