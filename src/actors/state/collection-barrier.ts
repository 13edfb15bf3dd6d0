import { types } from 'node:util';
import { isObject, restoreContents } from './contents.js';

type Collection = Map<unknown, unknown> | Set<unknown>;

/** The part of a `Checkpoint` that its logs use. */
interface LogOwner {
  add(item: unknown): void;
  complete(): void;
}

/**
 * Records the changes of a `Map` or `Set` from now on, and reports each item that is read from it. The collection gets
 * non-enumerable methods that hide those of its prototype, and keeps its identity and class.
 */
export class CollectionLog {
  readonly collection: Collection;
  readonly owner: LogOwner;
  /** The earlier value of each key that was written, or `ABSENT`. */
  private readonly overwritten = new Map<unknown, unknown>();
  /** The earlier rank of each key that was removed, because a key that is added again comes last. */
  private readonly removed = new Map<unknown, number>();
  private writesLeft: number;

  /** Returns `undefined` for a collection that has to be copied instead. */
  static open(object: object, owner: LogOwner): CollectionLog | undefined {
    const logs = openLogs.get(object) ?? installBarrier(object);
    if (logs === undefined || setsOfObjects.has(object)) return undefined;
    const log = new CollectionLog(object as Collection, owner);
    logs.add(log);
    return log;
  }

  private constructor(collection: Collection, owner: LogOwner) {
    this.collection = collection;
    this.owner = owner;
    this.writesLeft = collection.size + EXTRA_WRITES_MAX;
  }

  close(): void {
    openLogs.get(this.collection)?.delete(this);
  }

  beforeWrite(key: unknown): void {
    if (!this.overwritten.has(key)) this.overwritten.set(key, this.presentValue(key));
    // A stream's log stays open while timers write. A complete checkpoint no longer grows.
    this.writesLeft -= 1;
    if (this.writesLeft === 0) this.owner.complete();
  }

  beforeRemoval(key: unknown): void {
    if (!this.removed.has(key)) this.removed.set(key, rankOf(this.collection, key));
    this.beforeWrite(key);
  }

  /** The contents of the collection when the log was opened. */
  contents(): unknown[] {
    const { collection, overwritten, removed } = this;
    const keys = [...keysOf(collection).filter((key) => !removed.has(key)), ...removed.keys()];
    const earlierRankOf = (key: unknown): number => removed.get(key) ?? rankOf(collection, key);
    if (removed.size > 0) keys.sort((a, b) => earlierRankOf(a) - earlierRankOf(b));
    const items: unknown[] = [];
    for (const key of keys) {
      const value = overwritten.has(key) ? overwritten.get(key) : this.presentValue(key);
      if (value === ABSENT) continue;
      if (types.isMap(collection)) items.push(key, value);
      else items.push(key);
    }
    return items;
  }

  /** Undoes the changes of a closed log, and returns whether there were any. */
  undo(): boolean {
    const { collection } = this;
    if (this.removed.size > 0) return restoreContents(collection, this.contents());
    const changes = [...this.overwritten].filter(([key, value]) => !Object.is(this.presentValue(key), value));
    for (const [key, value] of changes) {
      if (value === ABSENT) collection.delete(key);
      else if (types.isMap(collection)) collection.set(key, value);
    }
    return changes.length > 0;
  }

  private presentValue(key: unknown): unknown {
    const { collection } = this;
    if (!collection.has(key)) return ABSENT;
    return types.isMap(collection) ? Map.prototype.get.call(collection, key) : key;
  }
}

function installBarrier(object: object): Set<CollectionLog> | undefined {
  const methods = methodsFor(object);
  if (methods === undefined || !Object.isExtensible(object) || Reflect.ownKeys(object).length > 0) return undefined;
  for (const name of Reflect.ownKeys(methods)) {
    if (name in object)
      Object.defineProperty(object, name, { value: methods[name], writable: true, configurable: true });
  }
  const logs = new Set<CollectionLog>();
  openLogs.set(object, logs);
  return logs;
}

/** A small collection of primitives is cheaper to copy. A subclass could bypass the barrier through `super`. */
function methodsFor(object: object): Record<PropertyKey, unknown> | undefined {
  const prototype = Object.getPrototypeOf(object);
  if (prototype === Map.prototype && types.isMap(object)) {
    return object.size >= ENTRIES_MIN || [...object.values()].some(isObject) ? MAP_METHODS : undefined;
  }
  if (prototype === Set.prototype && types.isSet(object)) {
    return object.size >= ENTRIES_MIN && ![...object].some(isObject) ? SET_METHODS : undefined;
  }
  return undefined;
}

function logsOf(collection: Collection): Iterable<CollectionLog> {
  return openLogs.get(collection) ?? [];
}

/** A program may set another prototype later, to restore a class after a reload. */
function prototypeOf<T extends Collection>(collection: T): T {
  return Object.getPrototypeOf(collection);
}

function keysOf(collection: Collection): unknown[] {
  return [...prototypeOf(collection as Set<unknown>).keys.call(collection)];
}

/** A number that grows with a key's position. A collection's ranks are kept from its first removal on. */
function rankOf(collection: Collection, key: unknown): number {
  let ranks = keyRanks.get(collection);
  if (ranks === undefined) {
    ranks = new Map(keysOf(collection).map((each) => [each, nextRank++]));
    keyRanks.set(collection, ranks);
  }
  return ranks.get(key) ?? nextRank;
}

function reportWrite(collection: Collection, key: unknown): void {
  for (const log of logsOf(collection)) log.beforeWrite(key);
  if (!collection.has(key)) keyRanks.get(collection)?.set(key, nextRank++);
}

function reportRead(map: Collection, item: unknown): void {
  if (isObject(item)) for (const log of logsOf(map)) log.owner.add(item);
}

function reportEntry(map: Collection, [key, value]: [unknown, unknown]): void {
  reportRead(map, key);
  reportRead(map, value);
}

/** Not a generator, which would end when a loop over it is left. */
function reporting<T>(map: Collection, items: Iterator<T>, report: (map: Collection, item: T) => void): Iterator<T> {
  if (openLogs.get(map)?.size === 0) return items;
  const iterator: Iterator<T> = Object.create(ITERATOR_PROTOTYPE);
  iterator.next = () => {
    const step = items.next();
    if (step.done !== true) report(map, step.value);
    return step;
  };
  return iterator;
}

const REMOVAL_METHODS = {
  delete(this: Collection, key: unknown): boolean {
    if (this.has(key)) for (const log of logsOf(this)) log.beforeRemoval(key);
    keyRanks.get(this)?.delete(key);
    return prototypeOf(this).delete.call(this, key);
  },
  clear(this: Collection): void {
    for (const log of logsOf(this)) for (const key of keysOf(this)) log.beforeRemoval(key);
    keyRanks.get(this)?.clear();
    prototypeOf(this).clear.call(this);
  },
};

/** Reads are not reported: one `Set` with a custom iterator would disable V8's fast iteration for all others. */
const SET_METHODS = {
  ...REMOVAL_METHODS,
  add(this: Set<unknown>, item: unknown): Set<unknown> {
    if (isObject(item)) setsOfObjects.add(this);
    reportWrite(this, item);
    return prototypeOf(this).add.call(this, item);
  },
};

const MAP_METHODS: Record<PropertyKey, unknown> & ThisType<Map<unknown, unknown>> = {
  ...REMOVAL_METHODS,
  get(key: unknown): unknown {
    const value: unknown = prototypeOf(this).get.call(this, key);
    reportRead(this, value);
    return value;
  },
  set(key: unknown, value: unknown): Map<unknown, unknown> {
    reportWrite(this, key);
    return prototypeOf(this).set.call(this, key, value);
  },
  getOrInsert(key: unknown, value: unknown): unknown {
    if (!this.has(key)) this.set(key, value);
    return this.get(key);
  },
  getOrInsertComputed(key: unknown, compute: (key: unknown) => unknown): unknown {
    if (!this.has(key)) this.set(key, compute(key));
    return this.get(key);
  },
  forEach(visit: (value: unknown, key: unknown, map: unknown) => void, thisArg?: unknown): void {
    for (const [key, value] of this.entries()) visit.call(thisArg, value, key, this);
  },
  keys(): Iterator<unknown> {
    return reporting(this, prototypeOf(this).keys.call(this), reportRead);
  },
  values(): Iterator<unknown> {
    return reporting(this, prototypeOf(this).values.call(this), reportRead);
  },
  entries(): Iterator<[unknown, unknown]> {
    return reporting(this, prototypeOf(this).entries.call(this), reportEntry);
  },
  [Symbol.iterator](): Iterator<[unknown, unknown]> {
    return this.entries();
  },
};

/** Has an entry for each collection with a barrier. Several actors may share a collection. */
const openLogs = new WeakMap<object, Set<CollectionLog>>();
const keyRanks = new WeakMap<object, Map<unknown, number>>();
let nextRank = 0;
const setsOfObjects = new WeakSet<object>();
const ITERATOR_PROTOTYPE: object = Object.getPrototypeOf(Object.getPrototypeOf([].values()));
const ABSENT = Symbol('absent');
const ENTRIES_MIN = 32;
const EXTRA_WRITES_MAX = 1_000;
