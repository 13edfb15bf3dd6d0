import { decodeState, encodeState } from '../store.js';
import type { Checkpoint } from './checkpoint.js';
import { blankOf, contentsOf, type Fields, fieldOf, fill, isInstance, isObject, mapContents } from './contents.js';

/**
 * Makes the values that one call saves part of the state. During the call, the state consists of the saved objects, so that
 * the handler's references stay valid. Afterwards it must not share objects with other code, such as a constant that
 * many actors save.
 */
export class Adoption {
  /** The class of a saved instance, if there was one. */
  className: string | undefined;
  /** The stored form of each instance with `toJSON`. Later calls get that form, which they must expect after a reload. */
  readonly storedForms = new Map<object, unknown>();
  /** The same for a save that may still be rejected. */
  private readonly pendingForms = new Map<object, unknown>();
  /** The saved objects that were not part of the state before. */
  private readonly borrowed = new Set<object>();
  private readonly keepsInstances: boolean;

  constructor(keepsInstances: boolean) {
    this.keepsInstances = keepsInstances;
  }

  get hasBorrowed(): boolean {
    return this.borrowed.size > 0;
  }

  /**
   * Returns a value that equals `decoded`, the stored form of `saved`, except for class instances. It reuses each object
   * of `saved` once, but changes only the objects of `state`.
   */
  adopt(state: Checkpoint, saved: unknown, decoded: unknown, used = new Set<object>()): unknown {
    if (!isObject(saved) || used.has(saved)) return decoded;
    if (!isObject(decoded) || Object.getPrototypeOf(saved) !== Object.getPrototypeOf(decoded)) {
      return this.keepsInstances && isInstance(saved) ? this.keepInstance(saved, decoded) : decoded;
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
    const target = (isOwn || isSame) && Object.isExtensible(saved) ? saved : decoded;
    if (target === saved && !isOwn) this.borrowed.add(saved);
    else if (target === decoded || !isSame) fill(target, adopted);
    return target;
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

  /** Returns the state for later calls. Borrowed objects are replaced by copies, and all others keep their identity. */
  finish(state: unknown): unknown {
    if (!this.hasBorrowed && this.storedForms.size === 0) return state;
    const replacements = new Map<unknown, unknown>(this.storedForms);
    for (const object of this.borrowed) replacements.set(object, blankOf(object));
    let replacedCount = 0;
    const replace = (item: unknown): unknown => {
      if (!isObject(item) || !replacements.has(item)) return item;
      replacedCount += 1;
      return replacements.get(item);
    };
    const seen = new Set(isObject(state) ? [state] : []);
    for (const object of seen) {
      // The methods of an instance rely on its fields.
      if (isInstance(object)) continue;
      replacedCount = 0;
      const contents = mapContents(contentsOf(object), (item) => {
        if (isObject(item)) seen.add(item);
        return replace(item);
      });
      const target = replace(object) as object;
      if (replacedCount > 0) fill(target, contents);
    }
    return replace(state);
  }

  private keepInstance(instance: object, decoded: unknown): object {
    this.className ??= instance.constructor?.name;
    if (typeof (instance as Fields).toJSON === 'function') this.pendingForms.set(instance, decoded);
    return instance;
  }
}
