/**
 * Prepares values for `postMessage`, and restores them in the other thread. Structured cloning alone would turn a
 * `Buffer` into a `Uint8Array`, copy its whole underlying `ArrayBuffer`, and drop prototypes.
 */
import { types } from 'node:util';
import {
  asOperationError,
  calledMethodOf,
  causesOf,
  describeThrown,
  type ErrorOrigin,
  FlotillaError,
  fieldOf,
  hiddenData,
  isError,
  isOperationError,
  isSparse,
  LIMITS,
  messageOf,
  objectOf,
  originOf,
  ownMessage,
  type Path,
  RpcError,
  setCalledMethod,
  setOrigin,
} from '../../base/index.js';
import { decodeMessage, encodeMessage, joinedMessage } from '../../rpc/index.js';

/** Plain data, in which empty objects are placeholders for all other values. Cloning preserves their identity. */
export type Packed<Special> = readonly [data: unknown, specials?: ReadonlyMap<unknown, Special>];

/**
 * @param describe returns what is sent for a value that is not plain data; `undefined` for one that is
 * @param sharesMemory whether the receiver gets a view of shared memory, instead of a copy
 * @throws RpcError `OUTPUT_INVALID` for a cycle
 */
export function pack<Special>(
  root: unknown,
  describe: (value: object | symbol, path: Path) => Special | undefined,
  sharesMemory = false,
): Packed<Special> {
  let specials: Map<unknown, Special> | undefined;
  const path: Path = [];
  const walkItem = (item: unknown, key: string | number): unknown => {
    path.push(key);
    const copy = walk(item);
    path.pop();
    return copy;
  };
  const walk = (value: unknown): unknown => {
    if (value === null || !['object', 'function', 'symbol'].includes(typeof value)) return value;
    if (ArrayBuffer.isView(value)) return packView(value, sharesMemory);
    const special = describe(value as object | symbol, path);
    if (special !== undefined) {
      const placeholder = {};
      specials ??= new Map();
      specials.set(placeholder, special);
      return placeholder;
    }
    if (path.length > DEPTH_MAX) {
      throw RpcError.of(
        'OUTPUT_INVALID',
        `a value is nested deeper than ${LIMITS.messageDepthMax}; does it refer to itself?`,
      );
    }
    const copy = mapItems(value as object, walkItem);
    // Cloning would make a sparse object dense, so its entries are sent. No other copied array has a named property.
    const sendsEntries = isPlainObject(copy) && isSparse(Object.keys(copy));
    return sendsEntries ? Object.assign(Object.entries(copy), { isObject: true }) : copy;
  };
  const data = walk(root);
  return specials === undefined ? [data] : [data, specials];
}

export function unpack<Special>([data, specials]: Packed<Special>, restore: (special: Special) => unknown): unknown {
  const walk = (value: unknown): unknown => {
    if (typeof value !== 'object' || value === null) return value;
    if (types.isUint8Array(value)) return asBuffer(value);
    if (Array.isArray(value) && 'isObject' in value) return objectOf(value.map(([key, item]) => [key, walk(item)]));
    const special = specials?.get(value);
    return special === undefined ? mapItems(value, walk) : restore(special);
  };
  return walk(data);
}

/** Whether structured cloning reproduces the object, if it reproduces the items. */
export function isData(value: object | symbol): boolean {
  if (typeof value !== 'object') return false;
  if (Array.isArray(value) || isPlainObject(value) || types.isMap(value) || types.isSet(value)) {
    return hiddenData(value) === undefined;
  }
  return types.isDate(value) || types.isAnyArrayBuffer(value);
}

function isPlainObject(value: object): boolean {
  const prototype: unknown = Object.getPrototypeOf(value);
  // Jest has its own `Object.prototype`.
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return false;
  return !(Symbol.asyncIterator in value) && !('toJSON' in value && typeof value.toJSON === 'function');
}

function mapItems(value: object, map: (item: unknown, key: string | number) => unknown): object {
  if (Array.isArray(value)) return Array.from(value, map);
  if (isPlainObject(value)) return objectOf(Object.entries(value).map(([key, item]) => [key, map(item, key)]));
  if (types.isMap(value)) return new Map(Array.from(value, ([key, item], at) => [map(key, at), map(item, at)]));
  return types.isSet(value) ? new Set(Array.from(value, map)) : value;
}

/** Nothing is transferred, because the sender may still use its buffer. */
function packView(view: ArrayBufferView, sharesMemory: boolean): ArrayBufferView {
  const isClonable = types.isArrayBuffer(view.buffer) ? view.byteLength === view.buffer.byteLength : sharesMemory;
  if (isClonable || !types.isTypedArray(view)) return view;
  // The `slice` of a `Buffer` would not copy.
  return types.isUint8Array(view) ? new Uint8Array(view) : view.slice();
}

export function asBuffer({ buffer, byteOffset, byteLength }: Uint8Array): Buffer {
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
  readonly calledMethod: string | undefined;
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
    } catch (thrown) {
      // Library errors may reference sockets and requests. Skip those fields, except the one that is meant for the caller.
      if (key === 'details') fields.set(key, toWire({ omitted: messageOf(thrown) }, key));
    }
  }
  return {
    type: ERROR_CLASSES.findIndex((type) => error instanceof type),
    message: ownMessage(error),
    fields,
    causes,
    isOfOperation: isOperationError(error),
    origin: originOf(error),
    calledMethod: calledMethodOf(error),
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
  calledMethod,
}: PackedError): Error {
  const error = Reflect.construct(Error, [message], ERROR_CLASSES[type] ?? Error);
  for (const [key, packed] of causes) {
    const value = Array.isArray(packed) ? packed.map(unpackCause) : unpackCause(packed);
    Object.defineProperty(error, key, { value, writable: true, configurable: true, enumerable: fields.has(key) });
  }
  for (const [key, bytes] of fields) Reflect.set(error, key, fromWire(bytes));
  setOrigin(error, origin);
  setCalledMethod(error, calledMethod);
  return isOfOperation ? asOperationError(error) : error;
}

/** A message is wrapped in an argument list or an iterator result. */
const DEPTH_MAX = LIMITS.messageDepthMax + 4;
const ERROR_CLASSES = [RpcError, FlotillaError, TypeError, RangeError, SyntaxError] as const;
