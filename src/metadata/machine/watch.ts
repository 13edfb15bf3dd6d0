import { OWN_PREFIX } from '../../base/index.js';
import { contains, isSingleKey, type KeyRange } from '../protocol/key-value.js';
import type { WatchEvent } from '../protocol/watch-event.js';
import { NO_ROW } from './versions/row-pages.js';
import { lowerBound } from './versions/sorted-map.js';
import { KEYS_PER_STEP } from './versions/steps.js';
import type { VersionStore, VersionsFrom } from './versions/version-store.js';

export interface KvWatchOptions {
  readonly range: KeyRange;
  /** The first revision to deliver. To miss no events after a read, pass the read's revision + 1. */
  readonly fromRevision: number;
  /** Adds the previous value to each event. Default false. */
  readonly withPrevious?: boolean;
  /** Also serves the events of the compacted revision, as etcd does. They have no previous values. Default false. */
  readonly withCompacted?: boolean;
  /** Lets an answer end within a large revision, so that no poll takes long. Default false. */
  readonly splitsRevisions?: boolean;
  /** Omits the events of Flotilla's own keys. Default false. */
  readonly skipsOwnKeys?: boolean;
}

export type WatchAnswer =
  | {
      readonly type: 'events';
      /** In order. Events after `revision` are the first part of the next one, and occur only with `splitsRevisions`. */
      readonly events: readonly WatchEvent[];
      /** All events up to this revision have been returned. */
      readonly revision: number;
      /** A limit ended this poll, perhaps before any event. Poll again: `wake` is not called for the rest. */
      readonly more: boolean;
    }
  /** The next events have been compacted. Read the state again, and watch from its revision. */
  | { readonly type: 'compacted'; readonly oldestRevision: number };

/**
 * One watch of this member's state. It holds no events, only the revision that it has reached. A slow reader therefore
 * costs no memory, and gets `compacted` if it polls too late.
 *
 * A watch of a range reads the changes of all keys. A watch of a single key follows the versions of that key, because
 * thousands of such watches would never catch up if each of them had to skip the changes of all the others.
 */
export class KvWatch {
  readonly range: KeyRange;
  private readonly hub: WatchHub;
  private readonly isOfOneKey: boolean;
  private readonly withPrevious: boolean;
  private readonly withCompacted: boolean;
  private readonly splitsRevisions: boolean;
  private readonly skipsOwnKeys: boolean;
  private readonly wake: () => void;
  /** The lowest and the highest first byte that a key in the range can have. */
  private readonly firstByte: number;
  readonly lastByte: number;
  private nextRevision: number;
  /** The key with which `nextRevision` continues, if an answer has ended within it. */
  private nextKey: string | undefined;
  private isAwake = false;
  /** All events have been returned, and no key in the range has changed since. */
  private isCurrent = false;

  constructor(hub: WatchHub, options: KvWatchOptions, wake: () => void) {
    this.hub = hub;
    this.range = options.range;
    this.isOfOneKey = isSingleKey(options.range);
    this.withPrevious = options.withPrevious ?? false;
    this.withCompacted = options.withCompacted ?? false;
    this.splitsRevisions = options.splitsRevisions ?? false;
    this.skipsOwnKeys = options.skipsOwnKeys ?? false;
    this.wake = wake;
    const { from, to } = options.range;
    this.firstByte = from === '' ? 0 : from.charCodeAt(0);
    this.lastByte = to === undefined ? BYTE_MAX : to.charCodeAt(0);
    this.nextRevision = options.fromRevision;
  }

  /** Upper bound for the number of changes that `poll` has yet to scan, inside or outside the range. */
  get backlog(): number {
    const { store } = this.hub;
    if (this.isCurrent) return 0;
    return this.unreadVersions()?.count ?? store.changes.length - store.changesFrom(this.nextRevision);
  }

  /** Whether the key is in the range. The first byte is enough to exclude most keys. */
  covers(key: string): boolean {
    const byte = key.charCodeAt(0);
    return byte >= this.firstByte && byte <= this.lastByte && contains(this.range, key);
  }

  /**
   * Returns the events since the last call, up to the end of the revision that reaches `eventsMax` or `bytesMax`. Scans
   * at most a few thousand changes, inside or outside the range. Unless the answer has `more` set, `wake` is called
   * when there are new events.
   */
  poll(eventsMax: number, bytesMax = Number.POSITIVE_INFINITY): WatchAnswer {
    const { store } = this.hub;
    this.isAwake = false;
    // Nothing in the range has changed, so it does not matter how much of the history was compacted meanwhile.
    if (this.isCurrent) this.nextRevision = Math.max(this.nextRevision, store.revision + 1);
    const hasCompacted = this.withCompacted && store.reclaimedRevision < store.compactRevision;
    const oldestRevision = hasCompacted ? store.compactRevision : store.compactRevision + 1;
    if (this.nextRevision < oldestRevision) return { type: 'compacted', oldestRevision };
    if (this.nextRevision > store.revision) return this.caughtUp([]);
    const unread = this.unreadVersions();
    if (unread !== undefined) return this.readVersions(unread.first, eventsMax, bytesMax);
    return this.readChanges(eventsMax, bytesMax);
  }

  cancel(): void {
    this.hub.remove(this);
  }

  /**
   * Called by the hub when keys in the range have changed between two revisions, inclusive. Without arguments, the
   * state was replaced.
   */
  notify(first = 0, last = Number.POSITIVE_INFINITY): void {
    if (this.isAwake || last < this.nextRevision) return;
    // The revisions in between had nothing for this watch, and may be compacted.
    if (this.isCurrent) this.nextRevision = Math.max(this.nextRevision, first);
    this.isAwake = true;
    this.isCurrent = false;
    this.wake();
  }

  /** `undefined` for a range, and for a key with so many unread versions that finding the first would be slow. */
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
      if (revision > store.revision) break; // A large command is under way.
      bytes += this.addEvent(events, store.nameOf(change), revision, change);
      this.nextRevision = revision + 1;
      if (events.length < eventsMax && bytes < bytesMax && events.length < CHANGES_PER_POLL) continue;
      return { type: 'events', events, revision, more: revision < store.revision };
    }
    return this.caughtUp(events);
  }

  /** Reads the changes of all keys. A watch of a single key does so only until it reaches that key. */
  private readChanges(eventsMax: number, bytesMax: number): WatchAnswer {
    const { store } = this.hub;
    const { changes } = store;
    const events: WatchEvent[] = [];
    let bytes = 0;
    let seen = 0;
    let at = store.changesFrom(this.nextRevision, this.nextKey);
    this.nextKey = undefined;
    while (at < changes.length) {
      const revision = store.revisionOf(changes.at(at));
      const { from, to, next } = this.positionsIn(revision, at);
      for (at = from; at < to; at += 1) {
        const change = changes.at(at);
        const key = store.nameOf(change);
        if (!this.covers(key) || (this.skipsOwnKeys && key.startsWith(OWN_PREFIX))) continue;
        if (this.isOfOneKey) return this.readVersions(change, eventsMax, bytesMax);
        if (this.splitsRevisions && at > from && (at - from >= CHANGES_PER_POLL || bytes >= SPLIT_BYTES)) {
          this.nextRevision = revision;
          this.nextKey = key;
          return { type: 'events', events, revision: revision - 1, more: true };
        }
        bytes += this.addEvent(events, key, revision, change);
      }
      seen += Math.max(1, to - from);
      at = next;
      this.nextRevision = revision + 1;
      if (events.length < eventsMax && bytes < bytesMax && seen < CHANGES_PER_POLL) continue;
      return { type: 'events', events, revision, more: revision < store.revision };
    }
    return this.caughtUp(events);
  }

  /** The positions of a revision's changes from `at` on that may be in the range, and the position of the next revision. */
  private positionsIn(revision: number, at: number): { from: number; to: number; next: number } {
    const { store } = this.hub;
    if (!store.isChangeOf(revision, at + LARGE_CHANGES)) {
      let next = at + 1;
      while (store.isChangeOf(revision, next)) next += 1;
      return { from: at, to: next, next };
    }
    // The changes of a revision are in key order.
    const { from, to } = this.range;
    const next = store.changesFrom(revision + 1);
    return {
      from: Math.max(at, store.changesFrom(revision, from)),
      to: to === undefined ? next : store.changesFrom(revision, to),
      next,
    };
  }

  private caughtUp(events: readonly WatchEvent[]): WatchAnswer {
    const { revision } = this.hub.store;
    this.nextRevision = Math.max(this.nextRevision, revision + 1);
    this.isCurrent = true;
    return { type: 'events', events, revision, more: false };
  }

  /** Returns the size that is charged for the event. */
  private addEvent(events: WatchEvent[], key: string, revision: number, change: number): number {
    const { store } = this.hub;
    const item = store.itemOf(change);
    const previous = this.withPrevious && revision > store.compactRevision ? store.itemBefore(change) : undefined;
    events.push({ type: item === undefined ? 'delete' : 'put', key, revision, item, previous });
    return store.bytesOf(change) + (previous === undefined ? 0 : Buffer.byteLength(key) + previous.value.length);
  }
}

/** All watches of this member. Single-key watches are indexed by key; range watches are scanned linearly. */
export class WatchHub {
  store: VersionStore;
  private readonly byKey = new Map<string, Set<KvWatch>>();
  private readonly byRange = new Set<KvWatch>();
  /** The highest first byte of a key that any range watch, or any single-key watch, can match. */
  private lastRangeByte = -1;
  private lastKeyByte = -1;
  /** Number of range watches per highest first byte. A disconnecting client may remove thousands of them. */
  private readonly rangesByLastByte = new Uint32Array(BYTE_MAX + 1);
  private collected: { readonly key: string; readonly revision: number }[] = [];
  /** The first revision of this entry with too many changes to collect them. It wakes all watches. */
  private largeRevision = Number.POSITIVE_INFINITY;

  constructor(store: VersionStore) {
    this.store = store;
  }

  get size(): number {
    let size = this.byRange.size;
    for (const watches of this.byKey.values()) size += watches.size;
    return size;
  }

  add(options: KvWatchOptions, wake: () => void): KvWatch {
    const watch = new KvWatch(this, options, wake);
    if (!isSingleKey(options.range)) {
      this.byRange.add(watch);
      this.rangesByLastByte[watch.lastByte] = (this.rangesByLastByte[watch.lastByte] ?? 0) + 1;
      if (watch.lastByte > this.lastRangeByte) this.lastRangeByte = watch.lastByte;
    } else {
      this.byKey.getOrInsertComputed(options.range.from, () => new Set()).add(watch);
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

  /** Collects the last `count` changes, which have just been committed, if their keys may be watched. */
  collectChanges(count: number): void {
    if (this.byKey.size === 0 && this.byRange.size === 0) return;
    const { changes, revision } = this.store;
    if (count > KEYS_PER_STEP) {
      this.largeRevision = Math.min(this.largeRevision, revision);
      return;
    }
    for (let at = changes.length - count; at < changes.length; at += 1) {
      const change = changes.at(at);
      // Directors watch the cluster's records only, whose keys begin with U+0000, so this filters out most user
      // changes.
      const byte = this.store.firstByteOf(change);
      if (byte > this.lastRangeByte && byte > this.lastKeyByte) continue;
      const key = this.store.nameOf(change);
      if (byte <= this.lastRangeByte || this.byKey.has(key)) this.collected.push({ key, revision });
    }
  }

  /** Wakes the watches affected by the collected changes. Called once a whole entry is applied. */
  wakeWatches(): void {
    if (this.largeRevision !== Number.POSITIVE_INFINITY) {
      this.wakeAll(Math.min(this.largeRevision, this.collected[0]?.revision ?? Number.POSITIVE_INFINITY));
    }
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
      if (first !== undefined && watch.covers(first)) watch.notify(oldest, newest);
    }
  }

  /** The state was replaced by that of a snapshot. */
  replaceStore(store: VersionStore): void {
    this.store = store;
    this.wakeAll(0);
  }

  private wakeAll(firstRevision: number): void {
    this.collected = [];
    this.largeRevision = Number.POSITIVE_INFINITY;
    for (const watch of this.byRange) watch.notify(firstRevision);
    for (const watches of this.byKey.values()) for (const watch of watches) watch.notify(firstRevision);
  }
}

const BYTE_MAX = 0xff;
/** Maximum number of changes that one `poll` scans. That takes a few milliseconds. */
const CHANGES_PER_POLL = 5_000;
/** With more changes in a revision, searching them is faster than reading them all. */
const LARGE_CHANGES = 200;
/** Bytes of events after which an answer may end within a revision. */
const SPLIT_BYTES = 4 * 1024 * 1024;
/**
 * Maximum number of versions of a key to search for the first unread one. A higher value slows down `backlog`, which is
 * called for thousands of watches per event-loop iteration. With a lower value, more watches count as far behind and
 * are scheduled separately for only a few events.
 */
const VERSIONS_SEARCHED_MAX = 100;
