import { RpcError } from '../../../base/index.js';
import type { MetadataWatchRequest } from '../../backend.js';
import { checkWatchedRange } from '../../protocol/key-value.js';
import type { WatchDelivery } from '../../protocol/shared-watch-codec.js';
import type { WatchMessage } from '../../protocol/watch-codec.js';
import { eventBytesOf, type WatchEvent } from '../../protocol/watch-event.js';
import type { MetadataStore } from '../metadata-store.js';
import type { ReplyReader } from '../reply-budget.js';
import { BYTES_PER_MESSAGE, EVENTS_PER_MESSAGE, WatchReader, type WatchReaderOptions } from './watch-reader.js';
import type { WatchTicker } from './watch-ticker.js';

export interface WatchSetOptions {
  readonly store: MetadataStore;
  /** Identifies the user. Under load, users are served round-robin. */
  readonly user: string;
  /** Ends the wait of `next`. */
  readonly signal: AbortSignal;
  /** Half of `heartbeatMs`. All watches may share it. */
  readonly ticker: WatchTicker;
  /** Maximum interval between messages to the caller, in milliseconds. */
  readonly heartbeatMs: number;
  /**
   * Whether each watch must send its own heartbeats. Otherwise it sends nothing while its keys are unchanged, except to
   * report its revision before compaction could overtake it.
   */
  readonly sendsHeartbeats: boolean;
  /**
   * The caller, if it is on another node. Large batches are read only after it has consumed most of the earlier ones.
   */
  readonly receiver?: ReplyReader | undefined;
}

/** The watches of one stream. They are read round-robin in batches, and only when the stream pulls. */
export class WatchSet {
  private readonly options: WatchSetOptions;
  private readonly watches = new Map<number, { readonly reader: WatchReader; readonly stopTicking: () => void }>();
  /** Watches that may have a message to send. The first is next. */
  private readonly due = new Set<WatchReader>();
  /** Watches with a large backlog. They are queued separately, so that they do not delay the others. */
  private readonly behind = new Set<WatchReader>();
  private servesBacklog = false;
  /**
   * Watches without a start revision, which wait for the next read barrier (`beginning`) or the current one (`asked`).
   */
  private beginning = new Set<WatchReader>();
  private asked = new Set<WatchReader>();
  private isAskingLeader = false;
  private leaderlessTicks = 0;
  private resume: (() => void) | undefined;
  private readonly stopTicking: () => void;

  constructor(options: WatchSetOptions) {
    this.options = options;
    this.stopTicking = options.ticker.add(() => this.onTick());
    options.signal.addEventListener('abort', this.wake);
  }

  has(id: number): boolean {
    return this.watches.has(id);
  }

  /** Adds a watch. Its id must be unique in this set. */
  add(options: WatchReaderOptions): void {
    const { store, ticker, sendsHeartbeats } = this.options;
    const reader = new WatchReader(store, options, this.onDue);
    this.watches.set(reader.id, { reader, stopTicking: ticker.add(() => reader.onTick(sendsHeartbeats)) });
    if (options.request.fromRevision !== undefined) this.onDue(reader);
    else {
      this.beginning.add(reader);
      if (!this.isAskingLeader) void this.askLeader();
    }
  }

  /** Like {@link remove}, it ignores an unknown id, because the watch may have ended meanwhile. */
  addCredit(id: number, bytes: number): void {
    this.watches.get(id)?.reader.addCredit(bytes);
  }

  remove(id: number): void {
    const watch = this.watches.get(id);
    if (watch === undefined) return;
    this.watches.delete(id);
    for (const queue of [this.due, this.behind, this.beginning, this.asked]) queue.delete(watch.reader);
    watch.stopTicking();
    watch.reader.close();
  }

  /**
   * Waits until a watch has a message or {@link wake} is called, and reads some of the watches. The result may be
   * empty.
   *
   * @throws RpcError `NO_LEADER` when this director has lost contact with the leader, because others may be more up to
   *   date
   */
  async next(): Promise<readonly WatchDelivery[]> {
    const { due, behind } = this;
    if (due.size + behind.size === 0 && !this.options.signal.aborted) {
      await new Promise<void>((resolve) => {
        this.resume = resolve;
      });
    }
    if (this.leaderlessTicks >= LEADERLESS_TICKS_MAX) {
      throw RpcError.of('NO_LEADER', 'this director has lost contact with the leader; others may be more up to date');
    }
    this.servesBacklog = behind.size > 0 && (due.size === 0 || !this.servesBacklog);
    if (this.servesBacklog) return await this.readBehind();
    if (due.size <= 1) return this.read(due);
    return await this.scheduleRead(due.size > FEW_WATCHES, () => this.read(due));
  }

  /**
   * Runs work for these watches through the read scheduler. Long work does not consume the time slice for other users'
   * small reads.
   */
  async scheduleRead<Result>(isLarge: boolean, work: () => Result): Promise<Result> {
    const { store, user } = this.options;
    return await (isLarge ? store.reads.runPart(user, work) : store.reads.run(user, Number.POSITIVE_INFINITY, work));
  }

  /** Ends the wait of {@link next}, if it waits. */
  readonly wake = (): void => {
    this.resume?.();
    this.resume = undefined;
  };

  close(): void {
    for (const id of this.watches.keys()) this.remove(id);
    this.stopTicking();
    this.options.signal.removeEventListener('abort', this.wake);
  }

  private readonly onDue = (reader: WatchReader): void => {
    if (!this.behind.has(reader)) this.due.add(reader);
    this.wake();
  };

  /** A watch without a start revision begins after all writes acknowledged so far, by any director. */
  private async askLeader(): Promise<void> {
    this.isAskingLeader = true;
    while (this.beginning.size > 0) {
      this.asked = this.beginning;
      this.beginning = new Set();
      let failure: RpcError | undefined;
      try {
        await this.options.store.group.readBarrier('linearizable');
      } catch (error) {
        failure = RpcError.from(error);
      }
      for (const reader of this.asked) {
        if (failure === undefined) this.onDue(reader);
        else reader.fail(failure);
      }
    }
    this.isAskingLeader = false;
  }

  /**
   * Thousands of watches can have a long history to read, or one revision with thousands of changes. They therefore go
   * through the read scheduler.
   */
  private async readBehind(): Promise<readonly WatchDelivery[]> {
    const { store, signal, receiver } = this.options;
    const [first] = this.behind;
    const ofFirst = first?.backlog ?? 0;
    // Only one batch is read. A larger budget would be held for longer, and the watches would fall further behind.
    const backlog = Math.max(ofFirst, Math.min(ofFirst * this.behind.size, CHANGES_PER_BATCH));
    const scheduleRead = () => this.scheduleRead(backlog > EVENTS_PER_MESSAGE, () => this.read(this.behind));
    if (receiver === undefined) return await scheduleRead();
    const bytes = Math.min(backlog * EVENT_BYTES, BYTES_PER_MESSAGE);
    return (await store.replies.within(receiver, bytes, signal, scheduleRead)) ?? [];
  }

  /** Reads the first watches of a queue, for a few milliseconds at most. */
  private read(queue: Set<WatchReader>): readonly WatchDelivery[] {
    if (this.options.signal.aborted) return [];
    const batch = new DeliveryBatch();
    const again: WatchReader[] = [];
    let changes = 0;
    for (const reader of queue) {
      if (changes >= CHANGES_PER_BATCH || batch.bytes >= BYTES_PER_MESSAGE) break;
      queue.delete(reader);
      const { backlog } = reader;
      changes += 1;
      if (queue === this.due && backlog > FEW_CHANGES) {
        this.behind.add(reader);
        continue;
      }
      changes += backlog;
      const message = reader.read(this.options.heartbeatMs);
      if (message !== undefined) batch.add(reader.id, message);
      if (message?.type === 'failed' || message?.type === 'compacted') this.remove(reader.id);
      else if (reader.isDue) again.push(reader);
    }
    for (const reader of again) this.due.add(reader);
    return batch.deliveries;
  }

  private onTick(): void {
    const { leader } = this.options.store.group.leadership;
    this.leaderlessTicks = leader === undefined ? this.leaderlessTicks + 1 : 0;
    if (this.leaderlessTicks >= LEADERLESS_TICKS_MAX) this.wake();
  }
}

/**
 * Collects what watches have read from one state of the store, at most one message each. Equal messages are merged into
 * one delivery, so that an event for thousands of watches is encoded and sent once.
 */
class DeliveryBatch {
  readonly deliveries: WatchDelivery[] = [];
  /** The `eventBytesOf` of all deliveries. */
  bytes = 0;
  /** The latest delivery with each summary. */
  private readonly latest = new Map<string, { readonly ids: number[]; readonly message: WatchMessage }>();

  add(id: number, message: WatchDelivery['message']): void {
    if (message.type === 'failed') {
      this.deliveries.push({ ids: [id], message });
      return;
    }
    const summary = summaryOf(message);
    const known = this.latest.get(summary);
    if (known !== undefined && areEqual(eventsOf(known.message), eventsOf(message))) {
      known.ids.push(id);
      return;
    }
    const delivery = { ids: [id], message };
    this.latest.set(summary, delivery);
    this.deliveries.push(delivery);
    this.bytes += eventBytesOf(eventsOf(message));
  }
}

/** Messages with the same summary have the same number of events, and can differ only in those. */
function summaryOf(message: WatchMessage): string {
  if (message.type !== 'events') return message.type === 'started' ? `started ${message.revision}` : message.type;
  const first = message.events[0];
  return `${message.revision} ${message.events.length} ${first?.previous === undefined} ${first?.key}`;
}

function eventsOf(message: WatchMessage): readonly WatchEvent[] {
  return message.type === 'events' ? message.events : [];
}

/** A key changes at most once in a revision, so values need not be compared. */
function areEqual(some: readonly WatchEvent[], others: readonly WatchEvent[]): boolean {
  return some.every(({ key, revision, previous }, at) => {
    const other = others[at];
    return other?.key === key && other.revision === revision && other.previous?.version === previous?.version;
  });
}

interface WatchStreamOptions extends WatchSetOptions, Pick<WatchReaderOptions, 'checkPermission'> {
  readonly request: MetadataWatchRequest;
}

/**
 * Yields the messages of a watch on a dedicated stream. It needs no credit, because events are read only when the
 * caller pulls.
 *
 * @throws RpcError `NO_LEADER`, `KV_RESERVED`, `KV_TOO_LARGE`; whatever `checkPermission` throws
 */
export async function* watchStream(options: WatchStreamOptions): AsyncGenerator<WatchMessage, void, undefined> {
  const { request, checkPermission, signal } = options;
  checkPermission?.();
  checkWatchedRange(request.range);
  const set = new WatchSet(options);
  try {
    set.add({ id: 0, request, checkPermission });
    while (set.has(0) && !signal.aborted) {
      for (const { message } of await set.next()) {
        if (message.type === 'failed') throw message.error;
        yield message;
      }
    }
  } finally {
    set.close();
  }
}

/** Reading this many changes takes about as long as sending a message. */
const FEW_CHANGES = 32;
const FEW_WATCHES = 32;
/** A batch is full once its watches have scanned this many changes. Each watch counts as one additional change. */
const CHANGES_PER_BATCH = 2_000;
/** Memory that a small event uses until it is sent. */
const EVENT_BYTES = 256;
/** Number of ticks without a leader after which the watches end. An election is usually over sooner. */
const LEADERLESS_TICKS_MAX = 6;
