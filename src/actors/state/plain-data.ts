/** Copies and locks the objects of a state. Plain data is what a message preserves, so copying it needs no encoding. */
import { types } from 'node:util';
import { hiddenData, isDate, LIMITS, shallowCopy } from '../../base/index.js';
import { decodeState, encodeState } from '../store.js';

interface CopyHooks {
  /** Whether an object is used as it is, with its contents. */
  readonly keeps?: (original: object) => boolean;
  readonly onCopy?: (copy: object, original: object) => void;
}

/**
 * Returns a deep copy in the form that a reload gives: without classes, getters and objects that occur twice.
 *
 * @throws RpcError `OUTPUT_INVALID` with the path to a value that no message can hold
 */
export function deepCopy(state: unknown, { keeps, onCopy }: CopyHooks = {}): unknown {
  let depth = 0;
  const copy = (value: unknown): unknown => {
    if (typeof value === 'function' || typeof value === 'symbol') return storedFormOf(value, state);
    if (!isObject(value) || keeps?.(value) === true) return value;
    // A state that refers to itself reaches this depth.
    if (depth > LIMITS.messageDepthMax) encodeState(state);
    depth += 1;
    const result = copyObject(value, copy) ?? copy(storedFormOf(value, state));
    depth -= 1;
    if (isObject(result)) onCopy?.(result, value);
    return result;
  };
  return copy(state);
}

/** Copies one object, and passes its contents through `copy`. Returns `undefined` if the object is not plain data. */
export function copyObject(object: object, copy: (item: unknown) => unknown): object | undefined {
  if (Array.isArray(object)) {
    if (hiddenData(object) !== undefined) return undefined;
    const items: unknown[] = [];
    for (let index = 0; index < object.length; index++) items.push(copy(object[index]));
    return items;
  }
  const prototype: object | null = Object.getPrototypeOf(object);
  if (prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null) {
    return copyFields(object, copy);
  }
  if (prototype === Map.prototype) {
    const map = new Map<unknown, unknown>();
    for (const [key, item] of object as Map<unknown, unknown>) map.set(copy(key), copy(item));
    return map;
  }
  if (prototype === Set.prototype) return new Set(Array.from(object as Set<unknown>, copy));
  if (isDate(object)) return new Date(object.getTime());
  if (types.isUint8Array(object)) return Buffer.from(object);
  return types.isTypedArray(object) ? Uint8Array.prototype.slice.call(object) : undefined;
}

function copyFields(object: object, copy: (item: unknown) => unknown): object | undefined {
  const fields = shallowCopy(object);
  if (typeof fields.toJSON === 'function' || hiddenData(object) !== undefined) return undefined;
  for (const key in fields) {
    const field = fields[key];
    if (typeof field !== 'string' && typeof field !== 'number') fields[key] = copy(field);
  }
  return fields;
}

function storedFormOf(part: unknown, state: unknown): unknown {
  try {
    return decodeState(encodeState(part)).state;
  } catch (error) {
    // This error has the whole path.
    encodeState(state);
    throw error;
  }
}

/** Makes changes to one copied object throw a `TypeError`. That is impossible for a typed array, which stays as it is. */
export function lock(object: object): void {
  if (ArrayBuffer.isView(object) || !Object.isExtensible(object)) return;
  const prototype: object | null = Object.getPrototypeOf(object);
  if (prototype === Map.prototype) Object.defineProperties(object, LOCKED_MAP);
  else if (prototype === Set.prototype) Object.defineProperties(object, LOCKED_SET);
  else if (isDate(object)) Object.defineProperties(object, LOCKED_DATE);
  Object.freeze(object);
}

export function rejectChange(): never {
  throw new TypeError("an actor's state can change only during a call that is not readOnly, or in a stream's update");
}

export function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

function rejecting(methods: readonly string[]): PropertyDescriptorMap {
  return Object.fromEntries(methods.map((name) => [name, { value: rejectChange }]));
}

const LOCKED_MAP = rejecting(['set', 'delete', 'clear']);
const LOCKED_SET = rejecting(['add', 'delete', 'clear']);
const LOCKED_DATE = rejecting(Object.getOwnPropertyNames(Date.prototype).filter((name) => name.startsWith('set')));
