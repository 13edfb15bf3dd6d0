/**
 * Warns of a saved class instance that several actors of this process have in their states. Copying it would keep them apart,
 * but would lose its private fields and its identity, on which programs rely.
 */
import { types } from 'node:util';
import { type Fields, isInstance, isObject } from './contents.js';
import { isDataField } from './field-barrier.js';
import type { StateWarnings } from './warnings.js';

/** Records the instances that an actor saves, with the objects inside them. */
export function trackSaved(instances: readonly object[], actorId: string, warnings: StateWarnings): void {
  for (const [object, instance] of mutablePartsOf(instances)) {
    if (savers.hasOther(object, actorId) || initialHolders.hasOther(object, actorId))
      warnings.onInstanceShared(instance);
    savers.add(object, actorId);
  }
}

/** Records the instances in a result of `state()`. Actors may share one on purpose, such as a cache, if none saves it. */
export function trackInitial(state: object, actorId: string, warnings: StateWarnings): void {
  for (const [object, instance] of mutablePartsOf(state, INITIAL_VALUES_MAX)) {
    if (savers.hasOther(object, actorId)) warnings.onInstanceShared(instance);
    initialHolders.add(object, actorId);
  }
}

/**
 * Yields the instances that `root` reaches and the objects inside them, each with the innermost instance that it is or belongs to.
 *
 * @param valuesMax the number of values after which the search goes no further
 */
function* mutablePartsOf(root: object, valuesMax = Number.POSITIVE_INFINITY): Iterable<[object, object]> {
  const found = new Map<object, object | undefined>();
  const add = (value: unknown, outer: object | undefined): void => {
    if (isObject(value) && !types.isProxy(value) && !found.has(value))
      found.set(value, isInstance(value) ? value : outer);
  };
  let values = 0;
  try {
    add(root, undefined);
    // The map grows during the loop.
    for (const [object, instance] of found) {
      if (instance !== undefined && isMutable(object)) yield [object, instance];
      if (values >= valuesMax) continue;
      for (const value of valuesOf(object)) {
        add(value, instance);
        values += 1;
        if (values >= valuesMax) break;
      }
    }
  } catch {
    // An exotic object can throw when its class is examined. A missed warning is better than a failed actor.
  }
}

/** The contents of a frozen `Map`, `Set` or `Date` can still change. */
function isMutable(object: object): boolean {
  return !Object.isFrozen(object) || types.isMap(object) || types.isSet(object) || types.isDate(object);
}

/** Runs no getter or iterator of the program. What is behind a `toJSON` method may never be saved. */
function* valuesOf(object: object): Iterable<unknown> {
  if (ArrayBuffer.isView(object) || 'toJSON' in object) return;
  if (Array.isArray(object)) yield* Array.prototype.values.call(object);
  else if (types.isSet(object)) yield* Set.prototype.values.call(object);
  else if (types.isMap(object)) {
    for (const entry of Map.prototype.entries.call(object)) yield* entry;
  } else {
    for (const key of Object.keys(object)) if (isDataField(object, key)) yield (object as Fields)[key];
  }
}

/** Which actors have each object. */
class Holders {
  private readonly byObject = new WeakMap<object, string | typeof SEVERAL>();

  add(object: object, actorId: string): void {
    this.byObject.set(object, this.hasOther(object, actorId) ? SEVERAL : actorId);
  }

  hasOther(object: object, actorId: string): boolean {
    const holder = this.byObject.get(object);
    return holder !== undefined && holder !== actorId;
  }
}

const SEVERAL = Symbol('several actors');
const savers = new Holders();
const initialHolders = new Holders();
/** Keeps a large initial state from slowing the activation. */
const INITIAL_VALUES_MAX = 100;
