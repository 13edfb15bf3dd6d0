import { assert, type ByteWriter, LIMITS } from '../../../base/index.js';
import type { RangeOp } from '../../protocol/command.js';
import { type KeyRange, type KeyValue, NO_VALUE } from '../../protocol/key-value.js';
import type { RangeReply } from '../../protocol/reply.js';
import { KeyTable } from './key-table.js';
import { NO_ROW } from './row-pages.js';
import { compareKeys } from './sorted-map.js';
import { KEYS_PER_STEP, type Steps, sortInSteps } from './steps.js';
import { VersionTable } from './version-table.js';

/**
 * The keys with their history since the last compaction.
 *
 * ```
 *   keys      name -> key (a number), by hash and in order     key -> its newest and its oldest version
 *   versions  version (a number) -> revisions, value, key, the key's previous and next version
 *   changes   versions in revision order, for watches and for reclaiming old ones
 * ```
 *
 * The first `put` or `remove` begins a revision, and `commit` ends it. Until then reads of the latest state see its
 * changes, but `revision` is still the one before. The numbers of keys and versions differ between members: no reply,
 * snapshot or hash may depend on them.
 */
export class VersionStore {
  /** The last committed revision. Every command that changes something increments it. */
  revision = 0;
  /** The oldest revision that can be read. */
  compactRevision = 0;
  /** Up to this revision the memory of compacted states is reclaimed. It follows `compactRevision` step by step. */
  reclaimedRevision = 0;
  /** Size of all keys and values in bytes, including their history. */
  bytes = 0;
  /** The part of `bytes` that belongs to the latest state. */
  liveBytes = 0;
  /** Number of keys in the latest state. */
  keyCount = 0;
  /** Set between the steps of a large command. Reads of the latest state then do not see the open revision. */
  isPaused = false;
  /** The changes of all revisions after `reclaimedRevision`. */
  readonly changes: ChangeLog;
  private keys = new KeyTable();
  private versions = new VersionTable();
  /** The changes of the open revision: the first one and, if there are several, the list of all. */
  private firstChange = NO_ROW;
  private allChanges: number[] | undefined;
  /** The value of `allChanges` if {@link sortChanges} has put it in key order. */
  private sortedChanges: number[] | undefined;

  constructor(changes = new ChangeLog()) {
    this.changes = changes;
  }

  /** A close estimate of the memory used by keys, values and history, on and off the JavaScript heap. */
  get memory(): { readonly heapBytes: number; readonly otherBytes: number } {
    return { heapBytes: this.keys.heapBytes, otherBytes: this.keys.bytes + this.versions.bytes };
  }

  /** Above this size, the memory of deleted values is freed more aggressively, which costs CPU time. */
  set pressureBytes(bytes: number) {
    this.versions.pressureBytes = bytes;
  }

  /** The latest state of a key; `undefined` when it does not exist. */
  get(name: string): KeyValue | undefined {
    const version = this.liveOf(this.keys.find(name));
    return version === NO_ROW ? undefined : this.item(name, version);
  }

  /** The lease that a key is attached to; 0 for none. */
  leaseOf(name: string): number {
    const version = this.liveOf(this.keys.find(name));
    return version === NO_ROW ? 0 : this.versions.leaseOf(version);
  }

  /**
   * Sets a key. The value is copied, because it may be part of a larger buffer. Returns the lease that the key was
   * previously attached to; 0 for none.
   */
  put(name: string, value: Uint8Array, lease: number): number {
    return this.putValue(this.findOrAddKey(name), value, 0, value.length, lease);
  }

  /** The number of a key. If the key is new, the caller has to give it a version. */
  findOrAddKey(name: string): number {
    const found = this.keys.find(name);
    return found === NO_ROW ? this.keys.add(name) : found;
  }

  /** Like {@link put}, for an encoded put without a lease. */
  putEncoded({ bytes, keyStart, keyEnd, keyHash, valueStart, valueEnd }: EncodedPut): number {
    const key = this.keys.findOrAdd(bytes, keyStart, keyEnd, keyHash);
    return this.putValue(key, bytes, valueStart, valueEnd, 0);
  }

  /** Deletes a key. Returns false when it does not exist. */
  remove(name: string): boolean {
    const key = this.keys.find(name);
    const before = this.liveOf(key);
    if (before === NO_ROW) return false;
    this.keyCount -= 1;
    this.liveBytes -= this.keys.bytesOf(key) + this.versions.sizeOf(before);
    this.record(key, this.versions.add(key, before, this.revision + 1), 0);
    return true;
  }

  /** Ends the revision if anything has changed. Returns the number of changes, which are the last ones of `changes`. */
  commit(): number {
    const { firstChange, allChanges } = this;
    if (firstChange === NO_ROW) return 0;
    this.firstChange = NO_ROW;
    this.allChanges = undefined;
    this.revision += 1;
    if (allChanges === undefined) {
      this.changes.push(firstChange);
      return 1;
    }
    if (allChanges !== this.sortedChanges) allChanges.sort(this.byName);
    this.sortedChanges = undefined;
    for (const version of allChanges) this.changes.push(version);
    return allChanges.length;
  }

  /**
   * Sorts the changes incrementally, so that `commit` stays fast for a huge revision. No further change may precede
   * `commit`.
   */
  *sortChanges(): Steps {
    if (this.allChanges === undefined) return;
    this.sortedChanges = yield* sortInSteps(this.allChanges, this.byName);
    this.allChanges = this.sortedChanges;
  }

  private readonly byName = (a: number, b: number): number => compareKeys(this.nameOf(a), this.nameOf(b));

  /** The name of the key that a version belongs to. */
  nameOf(version: number): string {
    return this.keys.nameOf(this.versions.keyOf(version));
  }

  /** The first byte of the name of the key that a version belongs to. */
  firstByteOf(version: number): number {
    return this.keys.firstByteOf(this.versions.keyOf(version));
  }

  revisionOf(version: number): number {
    return this.versions.modRevisionOf(version);
  }

  /** Bytes that a version contributes to the size of the store. */
  bytesOf(version: number): number {
    return this.keys.bytesOf(this.versions.keyOf(version)) + this.versions.sizeOf(version);
  }

  /** A version in the form that readers get; `undefined` for a deletion. */
  itemOf(version: number): KeyValue | undefined {
    return this.versions.isLive(version) ? this.item(this.nameOf(version), version) : undefined;
  }

  /** The state of a version's key before that version, if it is still in the history. */
  itemBefore(version: number): KeyValue | undefined {
    if (this.keys.oldestOf(this.versions.keyOf(version)) === version) return undefined;
    return this.itemOf(this.versions.olderThan(version));
  }

  /** The position in `changes` of the first change at or after `revision` and key `name`. */
  changesFrom(revision: number, name = ''): number {
    let [low, high] = [0, this.changes.length];
    while (low < high) {
      const middle = (low + high) >>> 1;
      const change = this.changes.at(middle);
      const found = this.revisionOf(change);
      if (found < revision || (found === revision && this.nameOf(change) < name)) low = middle + 1;
      else high = middle;
    }
    return low;
  }

  /** The versions of one key from `revision` on; `undefined` if there are more than `countMax`. */
  versionsFrom(name: string, revision: number, countMax: number): VersionsFrom | undefined {
    return versionsFrom(this.keys, this.versions, name, { revision, countMax });
  }

  /** The next version of the same key; `NO_ROW` for the newest. */
  newerThan(version: number): number {
    return this.versions.newerThan(version);
  }

  /** All keys that have versions, in key order, each with its number. */
  entries(): IterableIterator<[string, number]> {
    return this.keys.entries();
  }

  /** The numbers of all keys are below this one. */
  get keyNumbersEnd(): number {
    return this.keys.numbersEnd;
  }

  keyOf(version: number): number {
    return this.versions.keyOf(version);
  }

  /** The version that a key had before the first of `changes`; `NO_ROW` when it did not exist. */
  baseOf(key: number): number {
    const oldest = this.keys.oldestOf(key);
    return this.revisionOf(oldest) <= this.reclaimedRevision ? oldest : NO_ROW;
  }

  writeVersion(version: number, writer: ByteWriter): void {
    this.versions.write(version, writer);
  }

  /** Adds a key from a snapshot, which must not exist yet. Returns its number. The caller has to give it a version. */
  loadKey(name: string): number {
    return this.keys.add(name);
  }

  /** Adds a version from a snapshot; those of one key have to come in order. `item` is `undefined` for a deletion. */
  load(key: number, modRevision: number, item: Omit<KeyValue, 'key' | 'modRevision'> | undefined): number {
    const before = this.liveOf(key);
    if (before !== NO_ROW) {
      this.keyCount -= 1;
      this.liveBytes -= this.keys.bytesOf(key) + this.versions.sizeOf(before);
    }
    const version = this.versions.add(key, this.keys.newestOf(key), modRevision);
    if (item !== undefined) {
      this.versions.setNumbers(version, item.createRevision, item.version, item.lease);
      this.versions.setBytes(version, item.value, 0, item.value.length);
      this.keyCount += 1;
      this.liveBytes += this.keys.bytesOf(key) + item.value.length;
    }
    this.link(key, version, item?.value.length ?? 0);
    return version;
  }

  /** Reads a range, whose revision was checked. Beyond `countedMax` keys, a count replies with the last counted one. */
  range(op: RangeOp, countedMax = Number.POSITIVE_INFINITY): RangeReply {
    const { range, revision, skippedMax } = op;
    const items: KeyValue[] = [];
    if (op.countOnly) {
      const { found, last, next } = this.count(range, countedMax, revision, skippedMax);
      if (next !== undefined) return { type: 'range', items, count: found, more: true, next };
      if (found === countedMax) items.push(this.item(this.nameOf(last), last, NO_VALUE));
      return { type: 'range', items, count: found, more: found === countedMax };
    }
    let bytes = 0;
    let more = false;
    const add = (version: number): boolean => {
      const name = this.nameOf(version);
      bytes += ITEM_BYTES + name.length * 3 + (op.keysOnly ? 0 : this.versions.sizeOf(version));
      more = items.length > 0 && (bytes > LIMITS.kvReplyBytesMax || items.length === op.limit);
      if (!more) items.push(this.item(name, version, op.keysOnly ? NO_VALUE : undefined));
      return !more;
    };
    const { next } = this.visit(range, revision, add, skippedMax);
    if (next !== undefined) return { type: 'range', items, count: items.length, more: true, next };
    const all = more && op.countsAll === true ? this.count(range, Number.POSITIVE_INFINITY, revision) : undefined;
    return { type: 'range', items, count: all?.found ?? items.length, more };
  }

  /** Counts up to `max` keys of a range, and what is skipped on the way. `last` is the version of the last one found. */
  count(
    range: KeyRange,
    max: number,
    revision: number,
    skippedMax?: number,
  ): RangeScan & { found: number; last: number } {
    let [found, last] = [0, NO_ROW];
    const add = (version: number): boolean => {
      found += 1;
      last = version;
      return found < max;
    };
    const { skipped, next } = this.visit(range, revision, add, skippedMax);
    return { found, skipped, last, next };
  }

  /** The keys of a range. Stops after `max + 1` of them, so the caller can detect that there are too many. */
  keyNames(range: KeyRange, max: number): string[] {
    const names: string[] = [];
    this.visit(range, 0, (version) => names.push(this.nameOf(version)) <= max);
    return names;
  }

  /**
   * Calls `visit` for the values of a range as they were after a revision (0: the latest), for {@link KEYS_PER_STEP} keys at most,
   * deleted ones included. `visit` may remove the key.
   *
   * @returns the number of keys and old versions that were visited, and the rest of the range
   */
  visitSome(
    range: KeyRange,
    revision: number,
    visit: (version: number) => void,
  ): { readonly visited: number; readonly rest: KeyRange | undefined } {
    const { keys, versions } = this;
    const search = { skipped: 0 };
    let rest: KeyRange | undefined;
    keys.visit(range, (key) => {
      if (search.skipped >= KEYS_PER_STEP) {
        rest = { from: keys.nameOf(key), to: range.to };
        return false;
      }
      search.skipped += 1;
      const version = revision === 0 ? this.liveOf(key) : versionAt(keys, versions, key, revision, search);
      if (version !== NO_ROW) visit(version);
      return true;
    });
    return { visited: search.skipped, rest };
  }

  /** Makes the states before `revision` unreadable. {@link reclaimSome} frees the memory that only they need. */
  compact(revision: number): void {
    assert(revision >= this.compactRevision && revision <= this.revision, 'a compaction of what there is');
    this.compactRevision = revision;
  }

  /**
   * Reclaims memory of compacted states: that of `changesMax` changes, and of the others in the last one's revision.
   * The work is spread over commands, so that none is slow and all members have the same history.
   */
  reclaimSome(changesMax: number): void {
    if (this.reclaimedRevision >= this.compactRevision) return;
    const { changes } = this;
    for (let left = changesMax; left > 0;) {
      const revision = changes.length === 0 ? Number.POSITIVE_INFINITY : this.revisionOf(changes.at(0));
      if (revision > this.compactRevision) {
        this.reclaimedRevision = this.compactRevision;
        return;
      }
      do {
        this.reclaimReplaced(changes.shift());
        left -= 1;
      } while (changes.length > 0 && this.revisionOf(changes.at(0)) === revision);
      this.reclaimedRevision = revision;
      if (revision === this.compactRevision) return;
    }
  }

  /**
   * Like {@link reclaimSome}, but leaves to {@link reclaimInSteps} the revisions with very many changes, and the last
   * two: the compacted one, whose events stay, and the one before it, which signals to all members that work is left.
   */
  reclaimSmall(changesMax: number): void {
    const { changes } = this;
    for (let left = changesMax; left > 0 && this.reclaimedRevision < this.compactRevision - 2;) {
      const revision = this.reclaimedRevision + 1;
      if (this.isChangeOf(revision, KEYS_PER_STEP)) return;
      for (; this.isChangeOf(revision, 0); left -= 1) this.reclaimReplaced(changes.shift());
      this.reclaimedRevision = revision;
    }
  }

  /**
   * Like {@link reclaimSome}, but keeps the changes of the compacted revision, deletions included, for watches that begin there. The
   * versions that they have replaced are freed together with the revision before.
   */
  *reclaimInSteps(changesMax: number): Steps {
    const { changes, compactRevision } = this;
    let done = 0;
    while (done < changesMax && this.reclaimedRevision < compactRevision - 1) {
      const revision = this.reclaimedRevision + 1;
      while (this.isChangeOf(revision, 0)) {
        this.reclaimReplaced(changes.shift());
        done += 1;
        if (done % RECLAIMED_PER_STEP === 0) yield;
      }
      this.reclaimedRevision = revision;
    }
    for (let at = 0; this.isChangeOf(compactRevision, at); at += 1) {
      this.reclaimBefore(changes.at(at));
      if ((at + 1) % RECLAIMED_PER_STEP === 0) yield;
    }
  }

  /** Whether `changes` has a change of `revision` at this position. */
  isChangeOf(revision: number, at: number): boolean {
    return at < this.changes.length && this.revisionOf(this.changes.at(at)) === revision;
  }

  /** A point-in-time copy for writing a snapshot: entries, changes, versions and counters. */
  copy(): VersionStore {
    assert(this.firstChange === NO_ROW || this.isPaused, 'a copy between two revisions or two steps');
    const copy = new VersionStore(this.changes.copy());
    copy.isPaused = this.isPaused;
    copy.revision = this.revision;
    copy.compactRevision = this.compactRevision;
    copy.reclaimedRevision = this.reclaimedRevision;
    copy.bytes = this.bytes;
    copy.liveBytes = this.liveBytes;
    copy.keyCount = this.keyCount;
    copy.keys = this.keys.copy();
    copy.versions = this.versions.copy();
    return copy;
  }

  private putValue(key: number, bytes: Uint8Array, from: number, to: number, lease: number): number {
    const { versions } = this;
    const before = this.keys.newestOf(key);
    const modRevision = this.revision + 1;
    const put = versions.add(key, before, modRevision);
    const size = to - from;
    let leaseBefore = 0;
    if (before !== NO_ROW && versions.isLive(before)) {
      leaseBefore = versions.leaseOf(before);
      versions.setNumbers(put, versions.createRevisionOf(before), versions.versionOf(before) + 1, lease);
      this.liveBytes += size - versions.sizeOf(before);
    } else {
      versions.setNumbers(put, modRevision, 1, lease);
      this.keyCount += 1;
      this.liveBytes += this.keys.bytesOf(key) + size;
    }
    versions.setBytes(put, bytes, from, to);
    this.record(key, put, size);
    return leaseBefore;
  }

  /** The newest version of a key, unless that is a deletion; `NO_ROW` then. */
  liveOf(key: number): number {
    let newest = key === NO_ROW ? NO_ROW : this.keys.newestOf(key);
    if (this.isPaused && newest !== NO_ROW && this.revisionOf(newest) > this.revision) {
      newest = newest === this.keys.oldestOf(key) ? NO_ROW : this.versions.olderThan(newest);
    }
    return newest !== NO_ROW && this.versions.isLive(newest) ? newest : NO_ROW;
  }

  private record(key: number, version: number, size: number): void {
    this.link(key, version, size);
    if (this.firstChange === NO_ROW) this.firstChange = version;
    else if (this.allChanges === undefined) this.allChanges = [this.firstChange, version];
    else this.allChanges.push(version);
  }

  private link(key: number, version: number, size: number): void {
    this.keys.setNewest(key, version);
    if (this.keys.oldestOf(key) === NO_ROW) this.keys.setOldest(key, version);
    this.bytes += this.keys.bytesOf(key) + size;
  }

  /**
   * Removes the version before `change`, which only older revisions can see. If `change` is a deletion, it is removed
   * as well, because it is then equivalent to having no version.
   */
  private reclaimReplaced(change: number): void {
    const key = this.versions.keyOf(change);
    this.reclaimBefore(change);
    if (!this.versions.isLive(change)) this.reclaimOldest(key, change);
    if (this.keys.oldestOf(key) === NO_ROW) this.keys.delete(key);
  }

  private reclaimBefore(change: number): void {
    const key = this.versions.keyOf(change);
    const before = this.keys.oldestOf(key);
    if (before !== change) this.reclaimOldest(key, before);
  }

  private reclaimOldest(key: number, version: number): void {
    assert(this.keys.oldestOf(key) === version, 'versions that are reclaimed in order');
    const oldest = this.versions.newerThan(version);
    this.keys.setOldest(key, oldest);
    if (oldest === NO_ROW) this.keys.setNewest(key, NO_ROW);
    this.bytes -= this.keys.bytesOf(key) + this.versions.sizeOf(version);
    this.versions.release(version);
  }

  /**
   * Calls `visit` for the values in a range while it returns true: in key order, as they were after a revision (0 for the latest
   * state). Stops after it has skipped `skippedMax` keys without a value and other versions.
   */
  private visit(
    range: KeyRange,
    revision: number,
    visit: (version: number) => boolean,
    skippedMax = Number.POSITIVE_INFINITY,
  ): RangeScan {
    const { keys, versions } = this;
    const search: RangeScan = { skipped: 0, next: undefined };
    keys.visit(range, (key) => {
      if (search.skipped >= skippedMax) {
        search.next = keys.nameOf(key);
        return false;
      }
      const version = revision === 0 ? this.liveOf(key) : versionAt(keys, versions, key, revision, search);
      if (version !== NO_ROW) return visit(version);
      search.skipped += 1;
      return true;
    });
    return search;
  }

  private item(key: string, version: number, value = this.versions.valueOf(version)): KeyValue {
    const { versions } = this;
    return {
      key,
      value,
      createRevision: versions.createRevisionOf(version),
      modRevision: versions.modRevisionOf(version),
      version: versions.versionOf(version),
      lease: versions.leaseOf(version),
    };
  }
}

/** How a search of a range has ended. */
interface RangeScan {
  /** The number of keys without a value, and of other versions, that were skipped. */
  skipped: number;
  /** The key at which the search has stopped because it had skipped too many. */
  next?: string | undefined;
}

/**
 * The version that a key had after a revision, if that is a value and still known; otherwise `NO_ROW`.
 *
 * @param search counts the versions that were skipped
 */
function versionAt(
  keys: KeyTable,
  versions: VersionTable,
  key: number,
  revision: number,
  search: { skipped: number },
): number {
  const [oldest, newest] = [keys.oldestOf(key), keys.newestOf(key)];
  const [first, last] = [versions.modRevisionOf(oldest), versions.modRevisionOf(newest)];
  if (first > revision) return NO_ROW;
  // A key may have one version per revision, so search from the end that is probably closer.
  let version = newest;
  if (revision < last && revision - first < last - revision) {
    for (version = oldest; versions.modRevisionOf(versions.newerThan(version)) <= revision; search.skipped += 1) {
      version = versions.newerThan(version);
    }
  } else for (; versions.modRevisionOf(version) > revision; search.skipped += 1) version = versions.olderThan(version);
  return versions.isLive(version) ? version : NO_ROW;
}

/** The versions of a key at or after a revision, including deletions. */
export interface VersionsFrom {
  /** The oldest of them; `NO_ROW` when there are none. */
  readonly first: number;
  readonly count: number;
}

/** Searches a key's versions backwards from the newest one. Returns `undefined` if there are more than `countMax` from `revision` on. */
function versionsFrom(
  keys: KeyTable,
  versions: VersionTable,
  name: string,
  { revision, countMax }: { readonly revision: number; readonly countMax: number },
): VersionsFrom | undefined {
  const key = keys.find(name);
  let [first, count] = [NO_ROW, 0];
  if (key === NO_ROW) return { first, count };
  const oldest = keys.oldestOf(key);
  for (let version = keys.newestOf(key); versions.modRevisionOf(version) >= revision;) {
    if (count === countMax) return undefined;
    first = version;
    count += 1;
    if (version === oldest) break;
    version = versions.olderThan(version);
  }
  return { first, count };
}

/** An encoded put of an ASCII key without a lease, by the positions of its parts in `bytes`. */
export interface EncodedPut {
  readonly bytes: Buffer;
  readonly keyStart: number;
  readonly keyEnd: number;
  /** A hash of the key's bytes. */
  readonly keyHash: number;
  readonly valueStart: number;
  readonly valueEnd: number;
}

/**
 * The changes since the last compaction, each as the number of a version: in revision order, and within
 * one revision in key order. A queue that can be read at any position. Slots are written once, so copies share pages.
 */
export class ChangeLog {
  private pages: Int32Array[] = [];
  /** How many slots of the first page are no longer part of the queue. */
  private start = 0;
  length = 0;

  /** The version at a position, the oldest at 0; `NO_ROW` beyond the end. */
  at(address: number): number {
    if (address >= this.length) return NO_ROW;
    const at = this.start + address;
    return (this.pages[at >>> PAGE_BITS] as Int32Array)[at & (PAGE_SLOTS - 1)] as number;
  }

  push(version: number): void {
    const at = this.start + this.length;
    if (at >>> PAGE_BITS === this.pages.length) this.pages.push(new Int32Array(PAGE_SLOTS));
    (this.pages[at >>> PAGE_BITS] as Int32Array)[at & (PAGE_SLOTS - 1)] = version;
    this.length += 1;
  }

  /** Removes and returns the oldest version; `NO_ROW` when there is none. */
  shift(): number {
    const oldest = this.at(0);
    if (oldest === NO_ROW) return oldest;
    this.start += 1;
    this.length -= 1;
    if (this.start === PAGE_SLOTS) {
      this.pages.shift();
      this.start = 0;
    }
    return oldest;
  }

  /** A read-only point-in-time copy. */
  copy(): ChangeLog {
    const copy = new ChangeLog();
    copy.pages = this.pages.slice();
    copy.start = this.start;
    copy.length = this.length;
    return copy;
  }
}

/** Upper bound for the numbers and lengths of an encoded item. */
export const ITEM_BYTES = 48;
/** No reply to a range has more items. */
export const REPLY_ITEMS_MAX = Math.ceil(LIMITS.kvReplyBytesMax / ITEM_BYTES);

/** Reclaiming a change takes several times as long as making it. */
const RECLAIMED_PER_STEP = 2_500;

const PAGE_BITS = 12;
const PAGE_SLOTS = 1 << PAGE_BITS;
