import { isDate } from '../../base/index.js';
import { deepCopy, lock } from './plain-data.js';
import type { Snapshot } from './snapshot.js';
import { Twins } from './twins.js';

/** One call's copy of the state, which its handler may change in place. */
export class Draft {
  value: unknown;
  /** The last value that the handler has read. */
  private lastRead: unknown = undefined;
  /** The objects that were created for this call. The application may use all others elsewhere too. */
  private readonly own: object[] = [];
  /** Exists once {@link include} has made a copy. */
  private twins: Twins | undefined = undefined;

  constructor(snapshot: Snapshot) {
    this.value = snapshot.copy((object) => this.own.push(object));
  }

  get objectCount(): number {
    return this.own.length;
  }

  /** Returns the value for the handler. */
  read(): unknown {
    this.lastRead = this.value;
    return this.value;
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
        this.twins ??= new Twins();
        this.twins.add(copy, original);
      },
    });
  }

  /**
   * After `save(next)`, a handler that changes `next` and saves `actor.state`, or the reverse, would lose that change.
   *
   * @throws RpcError `FAILED_PRECONDITION` if `state` lacks such a change
   */
  rejectLostChanges(state: unknown): void {
    this.twins?.checkParts(state);
    // A spread leaves no trace of its source, so any state may be a spread of the value that the handler has read.
    if (this.lastRead === this.value) this.twins?.checkSuccessor(this.value, state);
  }

  /** Makes later changes fail, which would otherwise be lost unnoticed. Locking a `Date` is too slow for every call. */
  close(): void {
    for (const object of this.own) if (!isDate(object)) lock(object);
  }
}
