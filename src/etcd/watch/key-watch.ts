import {
  type KeyRange,
  type KvWatch,
  type MetadataStore,
  prefixPermission,
  singleKey,
  type WatchEvent,
} from '../../metadata/index.js';
import type { LeaseIds } from '../import/lease-ids.js';
import { keyValueOf } from '../kv/range-items.js';
import { Event, type WatchCreateMessage, type WatchResponse } from '../messages.js';
import { encodeMessage } from '../protobuf/encode.js';
import type { Draft } from '../protobuf/schema.js';

type Response = Omit<Draft<typeof WatchResponse>, 'header'> & { readonly revision: number };

export interface NextEvents {
  readonly responses: readonly Response[];
  readonly more: boolean;
  /** Approximate size of the events. */
  readonly bytes: number;
}

/** One watch of a stream: turns the events of the store into etcd responses. */
export class KeyWatch {
  readonly id: number;
  readonly range: KeyRange;
  /** The permission that the watch needs. It can be revoked. */
  readonly permission: string;
  readonly isProgressWanted: boolean;
  /** Whether it has sent something since the last progress notification. */
  isRecent = false;
  isProgressDue = false;
  isReady = false;
  /** The client was told that it has missed events. As in etcd, the id stays in use until the client cancels the watch. */
  isOver = false;
  /** The revision that the client has asked for; 0 for none. */
  private readonly startRevision: number;
  private readonly watch: KvWatch;
  private readonly encoder: EventEncoder;
  private readonly isWanted: (event: WatchEvent) => boolean;
  private readonly isFragmented: boolean;
  /** Events that were read and not sent. */
  private read: ReturnType<KvWatch['poll']> | undefined;
  /** The store has reported events since the last read. */
  private hasChanges = false;
  /** Encoded events that wait for the rest of their revision, because clients receive all events of a revision together. */
  private held: Buffer[] = [];
  private heldBytes = 0;

  /** @param wake called when there are new events */
  constructor(
    { store, encoder }: { readonly store: MetadataStore; readonly encoder: EventEncoder },
    id: number,
    request: WatchCreateMessage,
    wake: (watch: KeyWatch) => void,
  ) {
    this.id = id;
    const range = watchedRange(request);
    this.range = range;
    this.permission = prefixPermission('watch', range);
    this.encoder = encoder;
    this.isProgressWanted = request.progress_notify;
    this.isFragmented = request.fragment;
    const { filters, start_revision: start, prev_kv: withPrevious } = request;
    const [noPut, noDelete] = [filters.includes(NO_PUT), filters.includes(NO_DELETE)];
    this.isWanted = ({ type }) => !(type === 'put' ? noPut : noDelete);
    this.startRevision = start;
    const fromRevision = start === 0 ? store.machine.revision + 1 : start;
    const options = { range, fromRevision, withPrevious, withCompacted: true, splitsRevisions: true };
    const onChange = (): void => {
      this.hasChanges = true;
      wake(this);
    };
    this.watch = store.watch(options, onChange, 'user');
  }

  /** etcd reports no progress before the start revision, from which a client would resume too early, and none after a compaction. */
  mayReport(revision: number): boolean {
    return !this.isOver && revision >= this.startRevision;
  }

  /** How many changes must be scanned for the next events. */
  get backlog(): number {
    return this.watch.backlog;
  }

  /** Reads the next events, which {@link next} will return. Returns their approximate size. */
  readNext(): number {
    this.read ??= this.poll();
    return this.readBytes;
  }

  /** Approximate size of the events that were read and not sent. */
  get readBytes(): number {
    if (this.read === undefined || this.read.type === 'compacted') return 0;
    return this.read.events.reduce((sum, event) => sum + sizeOf(event), this.heldBytes);
  }

  /** Returns the next events, if there are any, and whether there are more. */
  next(): NextEvents {
    const answer = this.read ?? this.poll();
    this.read = undefined;
    if (answer.type === 'compacted') return this.endBefore(answer.oldestRevision, '');
    const { revision } = answer;
    // The store does not wake the watch again for changes that came between reading and sending.
    const more = answer.more || this.hasChanges;
    const complete = answer.events.findLastIndex((event) => event.revision <= revision) + 1;
    this.hold(answer.events.slice(0, complete));
    if (this.heldBytes > REVISION_BYTES_MAX) return this.endBefore(revision + 1, TOO_LARGE);
    const responses = complete === 0 ? [] : this.release(revision);
    this.hold(answer.events.slice(complete));
    if (this.heldBytes > REVISION_BYTES_MAX) return this.endBefore(revision + 2, TOO_LARGE);
    return { responses, more, bytes: answer.events.reduce((sum, event) => sum + sizeOf(event), 0) };
  }

  cancel(): void {
    this.watch.cancel();
  }

  private poll(): ReturnType<KvWatch['poll']> {
    this.hasChanges = false;
    return this.watch.poll(EVENTS_MAX, BYTES_MAX);
  }

  private hold(events: readonly WatchEvent[]): void {
    for (const event of events) {
      if (!this.isWanted(event)) continue;
      this.heldBytes += sizeOf(event);
      if (this.heldBytes <= REVISION_BYTES_MAX) this.held.push(this.encoder.encode(event));
    }
  }

  /** Returns the responses with the held events: several if they are large and the client accepts fragments. */
  private release(revision: number): Response[] {
    const { held } = this;
    this.held = [];
    this.heldBytes = 0;
    if (held.length === 0) return [];
    this.isRecent = true;
    const parts = this.isFragmented ? fragmentsOf(held) : [held];
    return parts.map((part, at) => ({ watch_id: this.id, events: part, fragment: at < parts.length - 1, revision }));
  }

  /** Tells the client that it has missed events. etcd clients then read the keys, and watch again. The header has no revision, as in etcd. */
  private endBefore(revision: number, reason: string): NextEvents {
    this.isOver = true;
    this.held = [];
    this.cancel();
    const last = { watch_id: this.id, canceled: true, compact_revision: revision, cancel_reason: reason, revision: 0 };
    return { responses: [last], more: false, bytes: 0 };
  }
}

function fragmentsOf(events: readonly Buffer[]): Buffer[][] {
  const parts: Buffer[][] = [[]];
  let bytes = 0;
  for (const event of events) {
    if (bytes > 0 && bytes + event.length > FRAGMENT_BYTES) {
      parts.push([]);
      bytes = 0;
    }
    bytes += event.length;
    parts.at(-1)?.push(event);
  }
  return parts;
}

function sizeOf({ key, item, previous }: WatchEvent): number {
  return 2 * key.length + (item?.value.length ?? 0) + (previous?.value.length ?? 0) + EVENT_BYTES;
}

/** The range that a watch names. Unlike in a read, no key means the first one of all. */
export function watchedRange({ key, range_end: end }: { readonly key: string; readonly range_end: string }): KeyRange {
  const from = key === '' ? '\u0000' : key;
  if (end === '') return singleKey(from);
  return { from, to: end === '\u0000' ? undefined : end };
}

/** Encodes events once, however many watches receive them. */
export class EventEncoder {
  private readonly known = new Map<string, Buffer>();
  private readonly ids: LeaseIds;
  private bytes = 0;

  constructor(ids: LeaseIds) {
    this.ids = ids;
  }

  encode(event: WatchEvent): Buffer {
    const { key, revision, previous } = event;
    const name = `${revision}${previous === undefined ? ' ' : '+'}${key}`;
    const known = this.known.get(name);
    if (known !== undefined) return known;
    const encoded = encodeEvent(event, this.ids);
    this.bytes += encoded.length;
    // Watches get an event at almost the same time, so a few recent ones are enough.
    if (this.known.size >= ENCODED_EVENTS_MAX || this.bytes > ENCODED_BYTES_MAX) {
      this.known.clear();
      this.bytes = encoded.length;
    }
    this.known.set(name, encoded);
    return encoded;
  }
}

function encodeEvent({ type, key, revision, item, previous }: WatchEvent, ids: LeaseIds): Buffer {
  const before = previous === undefined ? {} : { prev_kv: keyValueOf(previous, ids) };
  if (item !== undefined) return encodeMessage(Event, { kv: keyValueOf(item, ids), ...before });
  return encodeMessage(Event, { type: type === 'delete' ? 1 : 0, kv: { key, mod_revision: revision }, ...before });
}

const NO_PUT = 0;
const NO_DELETE = 1;
const EVENTS_MAX = 1_000;
const BYTES_MAX = 1024 * 1024;
const EVENT_BYTES = 64;
/** etcd's default of `--max-request-bytes`. */
const FRAGMENT_BYTES = 1536 * 1024;
/** The events of a revision are sent together, and one small request can delete the whole store. */
const REVISION_BYTES_MAX = 32 * 1024 * 1024;
const TOO_LARGE =
  'flotilla: the events of one revision have more than 32 MiB; watch without prev_kv, or delete in parts';
const ENCODED_EVENTS_MAX = 1_000;
const ENCODED_BYTES_MAX = 4 * 1024 * 1024;
