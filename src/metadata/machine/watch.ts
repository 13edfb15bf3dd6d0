import { contains, isSingleKey, type KeyRange } from '../protocol/key-value.js';
import type { WatchEvent } from '../protocol/watch-event.js';
import { NO_ROW } from './versions/row-pages.js';
import type { VersionStore, VersionsFrom } from './versions/version-store.js';

export interface WatchOptions {
  readonly range: KeyRange;
  /** First revision whose events are wanted. After a read, the revision after the one that was read misses nothing. */
  readonly fromRevision: number;
  /** Adds the previous value to each event. Default false. */
  readonly withPrevious?: boolean;
}

export type WatchAnswer =
  | {
      readonly type: 'events';
      /** In order. The events of one revision are never split. */
      readonly events: readonly WatchEvent[];
      /** All events up to this revision have been returned. */
      readonly revision: number;
      /** The limits ended this call, perhaps before any event. Poll again: `wake` is not called for the rest. */
      readonly more: boolean;
    }
  /** The history no longer has the events that are due. Read the state, and watch from its revision. */
  | { readonly type: 'compacted'; readonly oldestRevision: number };

/**
 * One watch of this member's state. It holds no events, only the revision that it has reached. So a slow reader costs
 * nothing, and gets `compacted` if it polls too late.
 *
 * A watch of a range reads the changes of all keys. A watch of a single key follows the versions of that key, because
 * thousands of such watches would never catch up if each of them had to skip the changes of all the others.
 */
export class KvWatch {
  readonly range: KeyRange;
  private readonly hub: WatchHub;
  private readonly isOfOneKey: boolean;
  private readonly withPrevious: boolean;
  private readonly wake: () => void;
  /** The lowest and the highest first byte that a key in the range can have. */
  private readonly firstByte: number;
  readonly lastByte: number;
  private nextRevision: number;
  private isAwake = false;
  /** All events have been returned, and no key in the range has changed since. */
  private isCurrent = false;

  constructor(hub: WatchHub, options: WatchOptions, wake: () => void) {
    this.hub = hub;
    this.range = options.range;
    this.isOfOneKey = isSingleKey(options.range);
    this.withPrevious = options.withPrevious ?? false;
    this.wake = wake;
    const { from, to } = options.range;
    this.firstByte = from === '' ? 0 : from.charCodeAt(0);
    this.lastByte = to === undefined ? BYTE_MAX : to.charCodeAt(0);
    this.nextRevision = options.fromRevision;
  }

  /** How many changes `poll` has yet to look at, at most, whether they are in the range or not. */
  get backlog(): number {
    const { store } = this.hub;
    if (this.isCurrent) return 0;
    return this.unreadVersions()?.count ?? store.changes.length - store.changesFrom(this.nextRevision);
  }

  /** Whether the key is in the range. The first byte is enough to exclude most keys. */
  concerns(key: string): boolean {
    const byte = key.charCodeAt(0);
    return byte >= this.firstByte && byte <= this.lastByte && contains(this.range, key);
  }

  /**
   * Returns the events since the last call, up to the end of the revision with which `eventsMax` or `bytesMax` is
   * reached. Looks at some thousand changes at most, whether they are in the range or not. When the answer does not say
   * `more`, `wake` will be called once there are new events.
   */
  poll(eventsMax: number, bytesMax = Number.POSITIVE_INFINITY): WatchAnswer {
    const { store } = this.hub;
    this.isAwake = false;
    // Nothing in the range has changed, so it does not matter how much of the history was compacted meanwhile.
    if (this.isCurrent) this.nextRevision = Math.max(this.nextRevision, store.revision + 1);
    if (this.nextRevision <= store.compactRevision)
      return { type: 'compacted', oldestRevision: store.compactRevision + 1 };
    if (this.nextRevision > store.revision) return this.caughtUp([]);
    const unread = this.unreadVersions();
    if (unread !== undefined) return this.readVersions(unread.first, eventsMax, bytesMax);
    return this.readChanges(eventsMax, bytesMax);
  }

  cancel(): void {
    this.hub.remove(this);
  }

  /**
   * Called by the hub when keys in the range have changed between two revisions, both included. Without them, the state was
   * replaced.
   */
  notify(first = 0, last = Number.POSITIVE_INFINITY): void {
    if (this.isAwake || last < this.nextRevision) return;
    // The revisions in between had nothing for this watch, and may be compacted.
    if (this.isCurrent) this.nextRevision = Math.max(this.nextRevision, first);
    this.isAwake = true;
    this.isCurrent = false;
    this.wake();
  }

  /** `undefined` for a range, and for a key that has so many that it would take long to find the first one. */
  private unreadVersions(): VersionsFrom | undefined {
    if (!this.isOfOneKey) return undefined;
    return this.hub.store.versionsFrom(this.range.from, this.nextRevision, VERSIONS_SEARCHED_MAX);
  }

  /** Reads the versions of a single key from `first` on. A key changes at most once in a revision. */
  private readVersions(first: number, eventsMax: number, bytesMax: number): WatchAnswer {
    const { store } = this.hub;
    const events: WatchEvent[] = [];
    let bytes = 0;
    for (let change = first; change !== NO_ROW; change = store.newerThan(change)) {
      const revision = store.revisionOf(change);
      bytes += this.addEvent(events, store.nameOf(change), revision, change);
      this.nextRevision = revision + 1;
      if (events.length < eventsMax && bytes < bytesMax && events.length < CHANGES_PER_POLL) continue;
      return { type: 'events', events, revision, more: revision < store.revision };
    }
    return this.caughtUp(events);
  }

  /** Reads the changes of all keys. A watch of a single key does so only until it meets that key. */
  private readChanges(eventsMax: number, bytesMax: number): WatchAnswer {
    const { store } = this.hub;
    const { changes } = store;
    const events: WatchEvent[] = [];
    let bytes = 0;
    const first = store.changesFrom(this.nextRevision);
    for (let at = first; at < changes.length; ) {
      const revision = store.revisionOf(changes.at(at));
      for (; at < changes.length && store.revisionOf(changes.at(at)) === revision; at += 1) {
        const change = changes.at(at);
        const key = store.nameOf(change);
        if (!this.concerns(key)) continue;
        if (this.isOfOneKey) return this.readVersions(change, eventsMax, bytesMax);
        bytes += this.addEvent(events, key, revision, change);
      }
      this.nextRevision = revision + 1;
      if (events.length < eventsMax && bytes < bytesMax && at - first < CHANGES_PER_POLL) continue;
      return { type: 'events', events, revision, more: revision < store.revision };
    }
    return this.caughtUp(events);
  }

  private caughtUp(events: readonly WatchEvent[]): WatchAnswer {
    const { revision } = this.hub.store;
    this.nextRevision = Math.max(this.nextRevision, revision + 1);
    this.isCurrent = true;
    return { type: 'events', events, revision, more: false };
  }

  /** Returns the bytes that the event counts for. */
  private addEvent(events: WatchEvent[], key: string, revision: number, change: number): number {
    const { store } = this.hub;
    const item = store.itemOf(change);
    const previous = this.withPrevious ? store.itemBefore(change) : undefined;
    events.push({ type: item === undefined ? 'delete' : 'put', key, revision, item, previous });
    return store.bytesOf(change) + (previous === undefined ? 0 : Buffer.byteLength(key) + previous.value.length);
  }
}

/**
 * All watches of this member. Those of a single key are found by that key, the others are tried one after the other.
 */
export class WatchHub {
  store: VersionStore;
  private readonly byKey = new Map<string, Set<KvWatch>>();
  private readonly byRange = new Set<KvWatch>();
  /** The highest first byte of a key that any watch of a range, or any watch of a single key, may want. */
  private lastRangeByte = -1;
  private lastKeyByte = -1;
  /** How many watches of a range have each highest first byte. A client that leaves may have had thousands of them. */
  private readonly rangesByLastByte = new Uint32Array(BYTE_MAX + 1);
  private collected: { readonly key: string; readonly revision: number }[] = [];

  constructor(store: VersionStore) {
    this.store = store;
  }

  get size(): number {
    let size = this.byRange.size;
    for (const watches of this.byKey.values()) size += watches.size;
    return size;
  }

  add(options: WatchOptions, wake: () => void): KvWatch {
    const watch = new KvWatch(this, options, wake);
    if (!isSingleKey(options.range)) {
      this.byRange.add(watch);
      this.rangesByLastByte[watch.lastByte] = (this.rangesByLastByte[watch.lastByte] ?? 0) + 1;
      if (watch.lastByte > this.lastRangeByte) this.lastRangeByte = watch.lastByte;
    } else {
      const watches = this.byKey.get(options.range.from) ?? new Set();
      watches.add(watch);
      this.byKey.set(options.range.from, watches);
      if (watch.lastByte > this.lastKeyByte) this.lastKeyByte = watch.lastByte;
    }
    return watch;
  }

  remove(watch: KvWatch): void {
    if (this.byRange.delete(watch)) {
      this.rangesByLastByte[watch.lastByte] = (this.rangesByLastByte[watch.lastByte] ?? 1) - 1;
      while (this.rangesByLastByte[this.lastRangeByte] === 0) this.lastRangeByte -= 1;
    }
    const watches = this.byKey.get(watch.range.from);
    if (watches?.delete(watch) === true && watches.size === 0) this.byKey.delete(watch.range.from);
    if (this.byKey.size === 0) this.lastKeyByte = -1;
  }

  /** Collects the last `count` changes, which have just been committed, as far as somebody may watch their keys. */
  collectChanges(count: number): void {
    if (this.byKey.size === 0 && this.byRange.size === 0) return;
    const { changes, revision } = this.store;
    for (let at = changes.length - count; at < changes.length; at += 1) {
      const change = changes.at(at);
      // Directors watch the cluster's records only, whose keys begin with U+0000, so most changes of users end here.
      const byte = this.store.firstByteOf(change);
      if (byte > this.lastRangeByte && byte > this.lastKeyByte) continue;
      const key = this.store.nameOf(change);
      if (byte <= this.lastRangeByte || this.byKey.has(key)) this.collected.push({ key, revision });
    }
  }

  /** Wakes the watches that the collected changes concern. Called once a whole entry is applied. */
  wakeWatches(): void {
    if (this.collected.length === 0) return;
    const changed = this.collected;
    this.collected = [];
    const [oldest, newest] = [changed[0]?.revision, changed.at(-1)?.revision];
    // One entry can change a key a thousand times, and the key can have tens of thousands of watches.
    const woken = new Set<Set<KvWatch>>();
    for (const { key, revision } of changed) {
      const watches = this.byKey.get(key);
      if (watches === undefined || woken.has(watches)) continue;
      woken.add(watches);
      for (const watch of watches) watch.notify(revision, newest);
    }
    if (this.byRange.size === 0) return;
    // One entry can change thousands of keys, so each watch looks for the first one in its range.
    const keys = changed.map(({ key }) => key).sort();
    for (const watch of this.byRange) {
      const first = keys[lowerBound(keys, watch.range.from)];
      if (first !== undefined && watch.concerns(first)) watch.notify(oldest, newest);
    }
  }

  /** The state was replaced by that of a snapshot. */
  replaceStore(store: VersionStore): void {
    this.store = store;
    this.collected = [];
    for (const watch of this.byRange) watch.notify();
    for (const watches of this.byKey.values()) for (const watch of watches) watch.notify();
  }
}

/** Position of the first key that is not smaller than `from`. */
function lowerBound(sortedKeys: readonly string[], from: string): number {
  let low = 0;
  for (let high = sortedKeys.length; low < high; ) {
    const middle = (low + high) >>> 1;
    if ((sortedKeys[middle] ?? from) < from) low = middle + 1;
    else high = middle;
  }
  return low;
}

const BYTE_MAX = 0xff;
/** Changes that one `poll` looks at. That takes a few milliseconds. */
const CHANGES_PER_POLL = 5_000;
/**
 * Versions of a key that are searched for the first unread one. Larger: `backlog` takes longer, and thousands of watches are asked
 * for it in one turn. Smaller: more watches count as far behind, and get a turn of their own for few events.
 */
const VERSIONS_SEARCHED_MAX = 100;
