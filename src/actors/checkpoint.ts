import { typeOf } from '../base/index.js';
import { encodeMessage } from '../rpc/index.js';

/**
 * The contents of all objects in a value at one moment. Restoring them in place keeps prototypes and references intact,
 * and works for a state that is never saved and holds functions or handles.
 */
export class Checkpoint {
  /** Whether {@link adopt} has reused an object from outside the checkpoint. */
  hasBorrowed = false;
  private readonly root: unknown;
  private readonly contents = new Map<object, Contents>();

  constructor(root: unknown) {
    this.root = root;
    const pending = isObject(root) ? [root] : [];
    const visit = (item: unknown): void => void (isObject(item) && pending.push(item));
    for (let object = pending.pop(); object !== undefined; object = pending.pop()) {
      const contents = this.contents.has(object) ? undefined : contentsOf(object);
      if (contents === undefined) continue;
      this.contents.set(object, contents);
      if (Array.isArray(contents)) for (const item of contents) visit(item);
      else if (!(contents instanceof Uint8Array)) for (const key in contents) visit(contents[key]);
    }
  }

  /** Undoes all changes since then, and returns the value. */
  restore(): unknown {
    for (const [object, contents] of this.contents) fill(object, contents);
    return this.root;
  }

  /** Returns a copy of the value as it was. Class instances are shared, because a copy would lack their private fields. */
  copy(): unknown {
    const copies = new Map<unknown, object | undefined>();
    for (const object of this.contents.keys()) copies.set(object, blankOf(object));
    const copyOf = (item: unknown): unknown => (isObject(item) ? (copies.get(item) ?? item) : item);
    for (const [object, contents] of this.contents) {
      const copy = copies.get(object);
      if (copy !== undefined) fill(copy, mapContents(contents, copyOf));
    }
    return copyOf(this.root);
  }

  /**
   * Returns a value that equals `decoded`, the stored form of `saved`. It reuses each object of `saved` once, so that a
   * handler's references stay valid across a save, but changes only the objects of this checkpoint.
   */
  adopt(saved: unknown, decoded: unknown, used = new Set<object>()): unknown {
    if (!isObject(saved) || !isObject(decoded) || !hasSameClass(saved, decoded) || used.has(saved)) return decoded;
    used.add(saved);
    const isOwn = this.contents.has(saved);
    const before = (this.contents.get(saved) ?? contentsOf(saved)) as Fields;
    let isSame = !Object.hasOwn(saved, 'toJSON');
    const adopted = mapContents(contentsOf(decoded) as Contents, (item, key) => {
      const next = this.adopt(before[key], item, used);
      isSame &&= Object.is(next, before[key]);
      // A getter is stored as its value.
      if (isOwn && typeof key === 'string' && Object.getOwnPropertyDescriptor(saved, key)?.get !== undefined) {
        Reflect.deleteProperty(saved, key);
      }
      return next;
    });
    const target = (isOwn || isSame) && Object.isExtensible(saved) ? saved : decoded;
    if (target === saved && !isOwn) this.hasBorrowed = true;
    else fill(target, adopted);
    return target;
  }
}

type Fields = Record<string, unknown>;
/** A shallow copy of an object. A `Map` is a list of alternating keys and values. */
type Contents = unknown[] | Fields | Uint8Array;

export function isObject(value: unknown): value is object {
  return typeof value === 'object' && value !== null;
}

function kindOf(object: object): string {
  if (Array.isArray(object)) return 'Array';
  const prototype = Object.getPrototypeOf(object);
  if (prototype === Object.prototype || prototype === null || Object.getPrototypeOf(prototype) === null) return 'plain';
  return ArrayBuffer.isView(object) ? 'bytes' : typeOf(object);
}

function hasSameClass(a: object, b: object): boolean {
  return Object.getPrototypeOf(a) === Object.getPrototypeOf(b);
}

function contentsOf(object: object): Contents | undefined {
  switch (kindOf(object)) {
    case 'plain':
      return { ...object };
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
      return isData(object) ? { ...object } : undefined;
  }
}

/** Whether a class instance could be saved. The fields of others, such as timers and sockets, must not be reset. */
function isData(instance: object): boolean {
  if (handles.has(instance)) return false;
  try {
    encodeMessage(instance);
    return true;
  } catch {
    handles.add(instance);
    return false;
  }
}

function mapContents(contents: Contents, map: (item: unknown, key: string | number) => unknown): Contents {
  if (contents instanceof Uint8Array) return contents;
  if (Array.isArray(contents)) return contents.map(map);
  const fields = { ...contents };
  for (const key in fields) fields[key] = map(fields[key], key);
  return fields;
}

function blankOf(object: object): object | undefined {
  const kind = kindOf(object);
  if (kind === 'plain') return Object.create(Object.getPrototypeOf(object));
  if (kind === 'bytes') return Buffer.isBuffer(object) ? Buffer.from(object) : structuredClone(object);
  const type = BUILT_IN.get(kind);
  return object.constructor?.name === kind && type !== undefined ? new type() : undefined;
}

function fill(object: object, contents: Contents): void {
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
    if (!keepsKeys(set, items, 1)) set.clear();
    for (const item of items) set.add(item);
  } else {
    const map = object as Map<unknown, unknown>;
    if (!keepsKeys(map.keys(), items, 2)) map.clear();
    for (let at = 0; at < items.length; at += 2) map.set(items[at], items[at + 1]);
  }
}

/** Whether `items` begins with the present keys. Clearing a collection needlessly would restart the loops over it. */
function keepsKeys(present: Iterable<unknown>, items: readonly unknown[], step: number): boolean {
  let at = 0;
  for (const key of present) {
    if (at >= items.length || !Object.is(key, items[at])) return false;
    at += step;
  }
  return true;
}

function fillFields(object: Fields, fields: Fields): void {
  const [present, keys] = [Object.keys(object), Object.keys(fields)];
  if (!keepsKeys(present, keys, 1)) for (const key of present) Reflect.deleteProperty(object, key);
  for (const key of keys) {
    const value = fields[key];
    if (Object.hasOwn(object, key) && Object.is(object[key], value)) continue;
    // An assignment to `__proto__` would change the prototype.
    if (!(key in object) && Object.isExtensible(object)) object[key] = value;
    else Reflect.defineProperty(object, key, { value, writable: true, enumerable: true, configurable: true });
  }
}

function bytesOf(view: object): Uint8Array {
  const { buffer, byteOffset, byteLength } = view as ArrayBufferView;
  return byteLength === 0 ? new Uint8Array() : new Uint8Array(buffer, byteOffset, byteLength);
}

const BUILT_IN = new Map<string, new () => object>(Object.entries({ Array, Map, Set, Date }));
const handles = new WeakSet<object>();
