import { isDeepStrictEqual } from 'node:util';
import { clusterError, isDate, type RpcError, typeOf } from '../../base/index.js';
import { copyObject, deepCopy, isObject } from './plain-data.js';

/** An original or its copy, and what it contained when the copy was made. */
interface Twin {
  readonly object: object;
  readonly contents: unknown;
}

/**
 * The objects that a call's saves have copied, and their copies. A handler can reach both, and may take them for one object. So a
 * later save of one must not lack a change to the other.
 */
export class Twins {
  private readonly originals = new Map<unknown, Twin>();
  /** The latest copy of each original. It has replaced the earlier ones in the state. */
  private readonly copies = new Map<object, Twin>();

  add(copy: object, original: object): void {
    // The parts of plain data have their own twins. A class instance is converted as a whole, so it is compared as a whole.
    const plain = ownContentsOf(original);
    const contents = plain ?? deepCopy(original);
    this.originals.set(copy, { object: original, contents });
    // A frozen object is a constant, which a handler saves again to reset the state.
    if (Object.isFrozen(original)) return;
    this.copies.set(original, { object: copy, contents: plain === undefined ? contents : ownContentsOf(copy) });
  }

  /** @throws RpcError `FAILED_PRECONDITION` if a part of `state` lacks a change to its original or its copy */
  checkParts(state: unknown): void {
    const parts = new Set<object>();
    deepCopy(state, { onCopy: (_, part) => parts.add(part) });
    for (const part of parts) {
      this.checkSuccessor(part, part);
      const copy = this.copies.get(part);
      if (copy !== undefined && !parts.has(copy.object) && lacksChange(part, copy)) throw changedCopy();
    }
  }

  /** @throws RpcError `FAILED_PRECONDITION` if `next`, which replaces `copy`, lacks a change to the original of that */
  checkSuccessor(copy: unknown, next: unknown): void {
    const original = this.originals.get(copy);
    if (original !== undefined && isObject(next) && lacksChange(next, original)) throw changedOriginal();
  }
}

function lacksChange(saved: object, { object, contents }: Twin): boolean {
  const current = contentsOf(object);
  if (isDeepStrictEqual(current, contents)) return false;
  const [before, after, next] = [entriesOf(contents), entriesOf(current), entriesOf(contentsOf(saved))];
  const differs = (key: unknown, entries: Entries): boolean =>
    entries.has(key) !== after.has(key) || !isDeepStrictEqual(entries.get(key), after.get(key));
  return [...before.keys(), ...after.keys()].some((key) => differs(key, before) && differs(key, next));
}

/** A shallow copy, or `undefined` if the object is not plain data. */
function ownContentsOf(object: object): object | undefined {
  return copyObject(object, (item) => item);
}

function contentsOf(object: object): unknown {
  return ownContentsOf(object) ?? deepCopy(object);
}

type Entries = ReadonlyMap<unknown, unknown>;

/** The entries that can change separately. A value without any, such as a `Date`, is its only entry. */
function entriesOf(value: unknown): Entries {
  if (['Map', 'Set'].includes(typeOf(value))) return new Map((value as Entries | Set<unknown>).entries());
  if (!isObject(value) || isDate(value) || ArrayBuffer.isView(value)) return new Map([[undefined, value]]);
  return new Map(Object.entries(value));
}

function changedOriginal(): RpcError {
  const problem = 'an object was changed after its save, but the state has only a copy of it';
  return clusterError('FAILED_PRECONDITION', `${problem}; change it through actor.state`);
}

function changedCopy(): RpcError {
  const problem = 'an object is saved again, but lacks a change to its copy in the state';
  return clusterError(
    'FAILED_PRECONDITION',
    `${problem}; save actor.state, or a structuredClone to discard the change`,
  );
}
