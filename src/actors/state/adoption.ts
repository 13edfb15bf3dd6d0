import { decodeState, encodeState } from '../store.js';
import { type Checkpoint, copyOf } from './checkpoint.js';
import {
  contentsOf,
  type Fields,
  fieldOf,
  fill,
  isInstance,
  isObject,
  mapContents,
  markAsData,
  restoreContents,
} from './contents.js';

/**
 * Makes the values that one call saves part of the state. During the call, the state consists of the saved objects, so that
 * the handler's references stay valid. Afterwards it must not share objects with other code, such as a constant that
 * many actors save.
 */
export class Adoption {
  /** Whether a saved object was not part of the state before. */
  hasBorrowed = false;
  /** The classes of the saved instances. */
  readonly classNames = new Set<string>();
  /**
   * The stored form of each instance with `toJSON`, and the `Buffer` for each `Uint8Array`. Later calls get that form, which
   * they must expect after a reload.
   */
  readonly storedForms = new Map<object, unknown>();
  /** The same for a save that may still be rejected. */
  private readonly pendingForms = new Map<object, unknown>();
  private keptInstances: object[] | undefined = undefined;
  private readonly keepsInstances: boolean;

  constructor(keepsInstances: boolean) {
    this.keepsInstances = keepsInstances;
  }

  /**
   * Returns a value that equals `decoded`, the stored form of `saved`, except for class instances. It reuses each object
   * of `saved` once, but changes only the objects of `state`.
   */
  adopt(state: Checkpoint, saved: unknown, decoded: unknown, used = new Set<object>()): unknown {
    if (!isObject(saved) || used.has(saved)) return decoded;
    if (!isObject(decoded) || !this.isSameType(saved, decoded)) {
      return this.keepsInstances ? this.keep(saved, decoded) : decoded;
    }
    used.add(saved);
    const isOwn = state.contents.has(saved);
    const before = (state.contents.get(saved) ?? contentsOf(saved)) as Fields;
    // The fields of such an object do not correspond to those of its stored form.
    const hasOtherForm = Object.hasOwn(saved, 'toJSON');
    let isSame = !hasOtherForm;
    const adopted = mapContents(contentsOf(decoded), (item, key) => {
      const next = hasOtherForm ? item : this.adopt(state, before[key], item, used);
      isSame &&= Object.is(next, before[key]);
      // A getter is stored as its value.
      if (isOwn && typeof key === 'string' && Object.getOwnPropertyDescriptor(saved, key)?.get !== undefined) {
        Reflect.defineProperty(saved, key, fieldOf(next));
      }
      return next;
    });
    const isWritable = Object.isExtensible(saved) || (this.keepsInstances && isSame && !Object.isFrozen(saved));
    const target = (isOwn || isSame) && isWritable ? saved : decoded;
    if (target === saved && !isOwn) this.hasBorrowed = true;
    else if (target === decoded || !isSame) fill(target, adopted);
    return target;
  }

  /** Returns the outermost instances that stay in the state, of the values adopted since the last time. */
  takeInstances(): readonly object[] | undefined {
    const instances = this.keptInstances;
    this.keptInstances = undefined;
    return instances;
  }

  onSaved(): void {
    for (const [instance, form] of this.pendingForms) this.storedForms.set(instance, form);
  }

  /** Includes in the stored forms what a successful call has changed after its last save. */
  updateStoredForms(): void {
    for (const instance of this.storedForms.keys()) {
      try {
        this.storedForms.set(instance, decodeState(encodeState(instance)).state);
      } catch {
        // The instance stays, so that the next save reports why it cannot be stored.
        this.storedForms.delete(instance);
      }
    }
  }

  /** Replaces the objects in {@link storedForms}, in place, and returns the state. */
  applyStoredForms(state: unknown): unknown {
    const { storedForms } = this;
    if (storedForms.size === 0) return state;
    const reached = new Set<object>();
    const convert = (item: unknown): unknown => {
      if (!isObject(item)) return item;
      if (storedForms.has(item)) return copyOf(storedForms.get(item));
      // The methods of an instance rely on its fields.
      if (!isInstance(item)) reached.add(item);
      return item;
    };
    const root = convert(state);
    for (const object of reached) restoreContents(object, mapContents(contentsOf(object), convert));
    return root;
  }

  /** A dictionary without a prototype is stored as a plain object. */
  private isSameType(saved: object, decoded: object): boolean {
    const prototype = Object.getPrototypeOf(saved) ?? (this.keepsInstances ? Object.prototype : null);
    return prototype === Object.getPrototypeOf(decoded);
  }

  /** Returns what the state holds for an object whose stored form has another type. */
  private keep(saved: object, decoded: unknown): unknown {
    if (ArrayBuffer.isView(saved)) {
      this.pendingForms.set(saved, decoded);
      return saved;
    }
    if (!isInstance(saved)) return decoded;
    this.classNames.add(saved.constructor?.name);
    if (typeof (saved as Fields).toJSON === 'function') this.pendingForms.set(saved, decoded);
    else {
      markAsData(saved);
      this.keptInstances ??= [];
      this.keptInstances.push(saved);
    }
    return saved;
  }
}
