import { deepCopy, lock } from './plain-data.js';

/** An actor's state at one moment. It never changes, because the application gets only copies of it. */
export class Snapshot {
  private readonly value: unknown;
  private sharedView: unknown = undefined;
  private privateViews: WeakMap<object, unknown> | undefined = undefined;

  /** @throws RpcError `OUTPUT_INVALID` with the path to a value that no message can hold */
  constructor(value: unknown) {
    this.value = deepCopy(value);
  }

  /** Returns a writable copy, and passes each of its objects to `onCopy`. */
  copy(onCopy: (copy: object) => void): unknown {
    return deepCopy(this.value, { onCopy });
  }

  /** Returns a read-only copy. All readers share it, unless it has typed arrays, which cannot be locked. */
  view(reader: object): unknown {
    const known = this.sharedView ?? this.privateViews?.get(reader);
    if (known !== undefined) return known;
    const view = this.copy((object) => {
      if (ArrayBuffer.isView(object)) this.privateViews ??= new WeakMap();
      lock(object);
    });
    if (this.privateViews === undefined) this.sharedView = view;
    else this.privateViews.set(reader, view);
    return view;
  }
}
