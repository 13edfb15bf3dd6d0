import { types } from 'node:util';
import { fieldOf } from './contents.js';

/** Reports the next read of a field with a large value. The field is an accessor property until it is assigned. */
export interface FieldBarrier {
  readonly value: object;
  /** Each listener is called once, and then removed. */
  readonly listeners: Set<(value: object) => void>;
}

/** Returns false for a field that cannot have a barrier, such as a getter or a frozen field. */
export function installFieldBarrier(owner: object, key: string): boolean {
  const field = types.isProxy(owner) ? undefined : Object.getOwnPropertyDescriptor(owner, key);
  if (field?.writable !== true || field.configurable !== true) return false;
  const barrier: FieldBarrier = { value: field.value, listeners: new Set() };
  let value: unknown = field.value;
  function get(): unknown {
    for (const listener of barrier.listeners) {
      barrier.listeners.delete(listener);
      listener(barrier.value);
    }
    return value;
  }
  function set(this: object, next: unknown): void {
    if (Object.isFrozen(this)) throw new TypeError(`Cannot assign to read only property '${key}' of a frozen object`);
    // The accessor stays if its object has been sealed.
    if (!Reflect.defineProperty(this, key, fieldOf(next))) value = next;
  }
  Object.defineProperty(owner, key, { get, set });
  barriersByGetter.set(get, barrier);
  guardedValues.add(barrier.value);
  return true;
}

export function fieldBarrierOf(owner: object, key: string, value: object): FieldBarrier | undefined {
  const getter = guardedValues.has(value) ? Object.getOwnPropertyDescriptor(owner, key)?.get : undefined;
  return getter && barriersByGetter.get(getter);
}

/** Whether an own field holds a value, possibly behind a barrier, and is not an accessor of the program. */
export function isDataField(owner: object, key: string): boolean {
  const field = Object.getOwnPropertyDescriptor(owner, key) ?? {};
  return field.get === undefined ? 'value' in field : barriersByGetter.has(field.get);
}

const barriersByGetter = new WeakMap<object, FieldBarrier>();
/** Saves reading the descriptors of all other fields. */
const guardedValues = new WeakSet<object>();
