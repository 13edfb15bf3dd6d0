import { isDeepStrictEqual } from 'node:util';
import { clusterError, isDate } from '../../base/index.js';
import { copyObject, deepCopy, lock } from './plain-data.js';
import type { Snapshot } from './snapshot.js';

/** One call's copy of the state, which its handler may change in place. */
export class Draft {
  value: unknown;
  /** The objects that were created for this call. The application may use all others elsewhere too. */
  private readonly own: object[] = [];
  /** For each copy that {@link include} has made, its original and what that contained. */
  private origins: Map<object, { readonly original: object; readonly contents: unknown }> | undefined = undefined;

  constructor(snapshot: Snapshot) {
    this.value = snapshot.copy((object) => this.own.push(object));
  }

  get objectCount(): number {
    return this.own.length;
  }

  /**
   * Returns the value with which the call continues after it has saved `state`. Objects of the draft are kept, so that the
   * handler's references stay valid. Others are copied, so that the handler cannot change a constant that it has saved.
   */
  include(state: unknown): unknown {
    if (state === this.value) return state;
    const own = new Set(this.own);
    return deepCopy(state, {
      keeps: (object) => own.has(object),
      onCopy: (copy, original) => {
        this.own.push(copy);
        this.origins ??= new Map();
        this.origins.set(copy, { original, contents: contentsOf(original) });
      },
    });
  }

  /**
   * After `save({ entry })`, a handler that changes `entry` and saves `actor.state` would lose that change.
   *
   * @throws RpcError `FAILED_PRECONDITION` if `state` has the copy of an object that has changed since
   */
  rejectOutdatedCopies(state: unknown): void {
    const { origins } = this;
    if (origins === undefined) return;
    deepCopy(state, {
      onCopy: (_, part) => {
        const origin = origins.get(part);
        if (origin === undefined || isDeepStrictEqual(contentsOf(origin.original), origin.contents)) return;
        const problem = 'an object was changed after its save, but the state has only a copy of it';
        throw clusterError('FAILED_PRECONDITION', `${problem}; change it through actor.state`);
      },
    });
  }

  /** Makes later changes fail, which would otherwise be lost unnoticed. Locking a `Date` is too slow for every call. */
  close(): void {
    for (const object of this.own) if (!isDate(object)) lock(object);
  }
}

/** The parts of plain data are compared separately. A class instance is converted as a whole, so it is compared as a whole. */
function contentsOf(object: object): unknown {
  return copyObject(object, (item) => item) ?? deepCopy(object);
}
