import { CollectionLog } from './collection-barrier.js';
import {
  blankOf,
  type Contents,
  contentsOf,
  type Fields,
  fill,
  hasContents,
  isHandle,
  isObject,
  kindOf,
  mapContents,
  restoreContents,
} from './contents.js';
import { type FieldBarrier, fieldBarrierOf, installFieldBarrier } from './field-barrier.js';

/**
 * The contents of all objects in a value at one moment. Restoring them in place keeps prototypes and references intact,
 * and works for a state that is never saved and holds functions or handles.
 *
 * A lazy checkpoint stops at read barriers, and records what is behind one only when it is read, which precedes any
 * change. It must be closed. Proxies would also cover single items of arrays, but `structuredClone` rejects them.
 */
export class Checkpoint {
  /** The number of recorded values, without those that this checkpoint has put behind a barrier. */
  cost = 0;
  readonly root: unknown;
  readonly contents = new Map<object, Contents>();
  private isLazy: boolean;
  private logs: Map<object, CollectionLog> | undefined;
  private readonly barriers: FieldBarrier[] = [];
  private readonly pending: object[] = [];
  /** The objects that were already frozen or sealed. */
  private locked: Set<object> | undefined;
  private isRecording = false;

  constructor(root: unknown, mode: 'eager' | 'lazy' = 'eager') {
    this.root = root;
    this.isLazy = mode === 'lazy';
    this.add(root);
  }

  close(): void {
    this.isLazy = false;
    for (const log of this.logs?.values() ?? []) log.close();
    for (const { listeners } of this.barriers) listeners.delete(this.add);
  }

  /** False if an object has been frozen or sealed since then, which cannot be undone. */
  canRestoreInPlace(): boolean {
    const objects = [...this.contents.keys(), ...(this.logs?.keys() ?? [])];
    return !objects.some((object) => this.isNewlyLocked(object));
  }

  /** Undoes all changes since then, and closes the checkpoint. Returns whether there were any. */
  restore(): boolean {
    this.close();
    let hasChanged = false;
    for (const log of this.logs?.values() ?? []) if (log.undo()) hasChanged = true;
    for (const [object, contents] of this.contents) {
      if (!this.isNewlyLocked(object) && restoreContents(object, contents)) hasChanged = true;
    }
    return hasChanged;
  }

  /** Whether nothing has changed since then. */
  isCurrent(): boolean {
    this.complete();
    for (const [object, contents] of this.contents) if (!hasContents(object, contents)) return false;
    return true;
  }

  /** Returns a copy of the value as it was. Class instances are shared, because a copy would lack their private fields. */
  copy(replacements?: ReadonlyMap<object, unknown>): unknown {
    this.complete();
    const copies = new Map<object, object | undefined>();
    for (const object of this.contents.keys()) copies.set(object, blankOf(object));
    const translate = (item: unknown): unknown => {
      if (!isObject(item)) return item;
      return replacements?.has(item) ? copyOf(replacements.get(item)) : (copies.get(item) ?? item);
    };
    for (const [object, contents] of this.contents) {
      const copy = copies.get(object);
      if (copy !== undefined) fill(copy, mapContents(contents, translate));
    }
    return translate(this.root);
  }

  /** Records what is still behind barriers, and so unchanged. */
  complete(): void {
    if (!this.isLazy) return;
    this.close();
    for (const [collection, log] of this.logs ?? []) {
      const items = log.contents();
      this.contents.set(collection, items);
      for (const item of items) this.add(item);
    }
    this.logs = undefined;
    for (const { value } of this.barriers) this.add(value);
  }

  /** Records a value that is about to be read. */
  readonly add = (value: unknown): void => {
    if (!isObject(value)) return;
    this.pending.push(value);
    // Recording runs getters, which may read through a barrier.
    if (this.isRecording) return;
    this.isRecording = true;
    try {
      for (let next = this.pending.pop(); next !== undefined; next = this.pending.pop()) this.record(next, 0);
    } finally {
      this.isRecording = false;
    }
  };

  private isNewlyLocked(object: object): boolean {
    return !Object.isExtensible(object) && this.locked?.has(object) !== true;
  }

  private record(object: object, depth: number): void {
    if (this.contents.has(object) || this.logs?.has(object)) return;
    if (depth > DEPTH_MAX) {
      this.pending.push(object);
      return;
    }
    const kind = kindOf(object);
    if (isHandle(object, kind)) return;
    if (!Object.isExtensible(object)) {
      this.locked ??= new Set();
      this.locked.add(object);
    }
    const log = this.isLazy && (kind === 'Map' || kind === 'Set') ? CollectionLog.open(object, this) : undefined;
    if (log !== undefined) {
      this.logs ??= new Map();
      this.logs.set(object, log);
      return;
    }
    const contents = contentsOf(object, kind);
    this.contents.set(object, contents);
    if (contents instanceof Uint8Array) this.cost += Math.ceil(contents.length / BYTES_PER_VALUE);
    else if (Array.isArray(contents)) {
      this.cost += contents.length;
      for (const item of contents) if (isObject(item)) this.record(item, depth + 1);
    } else this.recordFields(object, contents, depth);
  }

  private recordFields(owner: object, fields: Fields, depth: number): void {
    for (const key in fields) {
      const value = fields[key];
      this.cost += 1;
      if (!isObject(value)) continue;
      const barrier = this.isLazy ? fieldBarrierOf(owner, key, value) : undefined;
      if (barrier !== undefined) {
        barrier.listeners.add(this.add);
        this.barriers.push(barrier);
        continue;
      }
      const before = this.cost;
      this.record(value, depth + 1);
      if (this.isLazy && this.cost - before >= LARGE_FIELD_VALUES && installFieldBarrier(owner, key))
        this.cost = before;
    }
  }
}

/** Returns a deep copy that shares only class instances. */
export function copyOf(value: unknown): unknown {
  return isObject(value) ? new Checkpoint(value).copy() : value;
}

const DEPTH_MAX = 200;
/** A field with this many values gets a read barrier, so that only the calls that read it pay for recording it. */
const LARGE_FIELD_VALUES = 1_000;
/** Copying this many bytes takes about as long as recording one value. */
const BYTES_PER_VALUE = 128;
