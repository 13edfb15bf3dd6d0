/** Reads, compares and writes the contents of one object of a state. */
import { isSparse, makeSparse, shallowCopy, typeOf } from '../../base/index.js';
import { encodeMessage } from '../../rpc/index.js';

export type Fields = Record<string, unknown>;
/** A shallow copy of an object. A `Map` is a list of alternating keys and values. */
export type Contents = unknown[] | Fields | Uint8Array;

export function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

export function kindOf(object: object): string {
  if (Array.isArray(object)) return 'Array';
  const prototype = Object.getPrototypeOf(object);
  if (prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null) return 'plain';
  return ArrayBuffer.isView(object) ? 'bytes' : typeOf(object);
}

/** Whether an object has a class other than those that a message preserves. */
export function isInstance(object: object): boolean {
  const kind = kindOf(object);
  if (kind === 'plain' || kind === 'bytes') return false;
  return !BUILT_IN.has(kind) || object.constructor?.name !== kind;
}

export function contentsOf(object: object, kind = kindOf(object)): Contents {
  switch (kind) {
    case 'Array':
    case 'Set':
      return [...(object as unknown[])];
    case 'Map': {
      const items: unknown[] = [];
      for (const [key, value] of object as Map<unknown, unknown>) items.push(key, value);
      return items;
    }
    case 'Date':
      return [(object as Date).getTime()];
    case 'bytes':
      return bytesOf(object).slice();
    default:
      return shallowCopy(object);
  }
}

/** Whether an object is a class instance that cannot be saved, such as a timer or socket. Its fields must not be reset. */
export function isHandle(object: object, kind: string): boolean {
  if (kind === 'plain' || kind === 'bytes' || BUILT_IN.has(kind) || largeInstances.has(object)) return false;
  if (handles.has(object)) return true;
  if (kind === 'Object' && Object.values(object).every(isScalar)) return false;
  try {
    const { start, end } = encodeMessage(object);
    if (end - start >= LARGE_INSTANCE_BYTES) largeInstances.add(object);
    return false;
  } catch {
    handles.add(object);
    return true;
  }
}

/** Notes that an instance has been saved, although it may have held a function earlier. */
export function markAsData(instance: object): void {
  handles.delete(instance);
}

function isScalar(value: unknown): boolean {
  return !isObject(value) && typeof value !== 'function' && typeof value !== 'symbol';
}

/** Whether an object still has these contents. A getter without a setter is ignored, because it cannot be restored. */
export function hasContents(object: object, contents: Contents): boolean {
  if (contents instanceof Uint8Array) return Buffer.compare(bytesOf(object), contents) === 0;
  if (Array.isArray(contents)) return areSame(contentsOf(object) as unknown[], contents);
  const keys = Object.keys(contents);
  return areSame(Object.keys(object), keys) && keys.every((key) => hasField(object, key, contents[key]));
}

/** Gives an object its earlier contents, and returns whether it had changed. */
export function restoreContents(object: object, contents: Contents): boolean {
  if (hasContents(object, contents)) return false;
  fill(object, contents);
  return true;
}

function areSame(a: readonly unknown[], b: readonly unknown[]): boolean {
  return a.length === b.length && a.every((item, at) => Object.is(item, b[at]));
}

function hasField(object: object, key: string, value: unknown): boolean {
  const field = Object.getOwnPropertyDescriptor(object, key);
  if (field?.get === undefined) return field !== undefined && Object.is(field.value, value);
  try {
    return field.set === undefined || Object.is(Reflect.get(object, key), value);
  } catch {
    return false;
  }
}

export function mapContents(contents: Contents, map: (item: unknown, key: string | number) => unknown): Contents {
  if (contents instanceof Uint8Array) return contents;
  if (Array.isArray(contents)) return contents.map(map);
  const fields = shallowCopy(contents);
  for (const key in fields) fields[key] = map(fields[key], key);
  return fields;
}

export function blankOf(object: object): object | undefined {
  const kind = kindOf(object);
  if (kind === 'plain') return Object.create(Object.getPrototypeOf(object));
  if (kind === 'bytes') return Buffer.isBuffer(object) ? Buffer.from(object) : structuredClone(object);
  const type = BUILT_IN.get(kind);
  return object.constructor?.name === kind && type !== undefined ? new type() : undefined;
}

export function fill(object: object, contents: Contents): void {
  if (contents instanceof Uint8Array) {
    // A buffer that was transferred has no bytes left.
    if ((object as Uint8Array).byteLength === contents.length && contents.length > 0) bytesOf(object).set(contents);
  } else if (Array.isArray(contents)) fillItems(object, contents);
  else fillFields(object as Fields, contents);
}

/** `Reflect` ignores what a handler has frozen, where an assignment would throw. */
function fillItems(object: object, items: readonly unknown[]): void {
  const kind = kindOf(object);
  if (Array.isArray(object)) {
    for (let at = 0; at < items.length; at += 1) {
      if (items[at] === undefined || !Object.is(object[at], items[at])) Reflect.set(object, at, items[at]);
    }
    if (object.length !== items.length) Reflect.set(object, 'length', items.length);
  } else if (kind === 'Date') (object as Date).setTime(items[0] as number);
  else if (kind === 'Set') {
    const set = object as Set<unknown>;
    if (!keepsKeys(set, items, 1)) removeMisplaced(set, items);
    for (const item of items) if (!set.has(item)) set.add(item);
  } else fillMap(object as Map<unknown, unknown>, items);
}

function fillMap(map: Map<unknown, unknown>, items: readonly unknown[]): void {
  if (!keepsKeys(map.keys(), items, 2)) {
    const keys = items.filter((_, at) => at % 2 === 0);
    removeMisplaced(map, keys);
  }
  for (let at = 0; at < items.length; at += 2) {
    const [key, value] = [items[at], items[at + 1]];
    // The `set` of a subclass may have side effects, such as adding to a total.
    if (!map.has(key) || !Object.is(Map.prototype.get.call(map, key), value)) map.set(key, value);
  }
}

/** Leaves the longest possible prefix of `keys`. A running loop over the collection visits each re-added key again. */
function removeMisplaced(collection: Map<unknown, unknown> | Set<unknown>, keys: readonly unknown[]): void {
  let kept = 0;
  for (const key of collection.keys()) {
    if (kept < keys.length && Object.is(key, keys[kept])) kept += 1;
    else collection.delete(key);
  }
}

/** Whether `items` begins with the present keys. */
function keepsKeys(present: Iterable<unknown>, items: readonly unknown[], step: number): boolean {
  let at = 0;
  for (const key of present) {
    if (at >= items.length || !Object.is(key, items[at])) return false;
    at += step;
  }
  return true;
}

function fillFields(object: Fields, fields: Fields): void {
  const keys = Object.keys(fields);
  const present = Object.keys(object);
  if (present.length === 0 && isSparse(keys) && Object.isExtensible(object)) makeSparse(object);
  if (!keepsKeys(present, keys, 1)) recreateKeys(object, present, fields);
  const accessors: string[] = [];
  for (const key of keys) {
    const value = fields[key];
    // An assignment to `__proto__` would change the prototype.
    if (!(key in object) && Object.isExtensible(object)) object[key] = value;
    else if (!Object.hasOwn(object, key)) Reflect.defineProperty(object, key, fieldOf(value));
    else if (Object.getOwnPropertyDescriptor(object, key)?.get !== undefined) accessors.push(key);
    else if (!hasField(object, key, value)) Reflect.defineProperty(object, key, { value });
  }
  // Last, because most accessors depend only on the other fields.
  for (const key of accessors) restoreAccessor(object, key, fields[key]);
}

/** The order of keys is that of their creation. */
function recreateKeys(object: Fields, present: readonly string[], fields: Fields): void {
  const descriptors = new Map(present.map((key) => [key, Object.getOwnPropertyDescriptor(object, key)]));
  const isExtensible = Object.isExtensible(object);
  for (const key of present) if (isExtensible || !Object.hasOwn(fields, key)) Reflect.deleteProperty(object, key);
  for (const key of Object.keys(fields)) {
    Reflect.defineProperty(object, key, descriptors.get(key) ?? fieldOf(fields[key]));
  }
}

function restoreAccessor(object: Fields, key: string, value: unknown): void {
  try {
    if (!hasField(object, key, value)) object[key] = value;
  } catch {
    // A setter that rejects the earlier value must not stop the rest of the undo.
  }
}

/** The descriptor of a field that an assignment has created. */
export function fieldOf(value: unknown): PropertyDescriptor {
  return { value, writable: true, enumerable: true, configurable: true };
}

function bytesOf(view: object): Uint8Array {
  const { buffer, byteOffset, byteLength } = view as ArrayBufferView;
  return byteLength === 0 ? new Uint8Array() : new Uint8Array(buffer, byteOffset, byteLength);
}

const BUILT_IN = new Map<string, new () => object>(Object.entries({ Array, Map, Set, Date }));
const handles = new WeakSet<object>();
/** Instances that could be saved, and are too large to encode again for each call. */
const largeInstances = new WeakSet<object>();
const LARGE_INSTANCE_BYTES = 1_024;
