import { type Clock, linkSignals, pause, type Random, RpcError } from '../../base/index.js';
import { backoffMs, withNeededRights } from '../../rpc/index.js';
import type { MetadataBackend, MetadataWatchRequest } from '../backend.js';
import { textOfKey } from '../protocol/key-text.js';
import type { KeyRange } from '../protocol/key-value.js';
import { rangeRight } from '../protocol/required-rights.js';
import type { WatchEvent } from '../protocol/watch-event.js';
import { entryOf, type MetadataEntry } from './entry.js';
import { WATCH_OPTIONS } from './options.js';
import { isRefusedForRoom, WATCH_REFUSED_MS_MAX, watchLimitError } from './watch-limit.js';

export interface WatchKeysOptions {
  /**
   * The first revision whose events are wanted. Default: everything that changes after what is acknowledged when the
   * watch begins. After a read, the revision after the one that was read misses nothing.
   */
  readonly fromRevision?: number | undefined;
  /** Adds the previous entry to each event. Default false. */
  readonly withPrevious?: boolean | undefined;
  /** Waits for as long as the directors have no room for another watch, instead of failing with `KV_WATCH_LIMIT`. Default false. */
  readonly waitForRoom?: boolean | undefined;
  /** Ends the watch. */
  readonly signal?: AbortSignal | undefined;
}

export interface MetadataEvent {
  readonly type: 'put' | 'delete';
  readonly key: string;
  /** Events of one transaction have the same revision. */
  readonly revision: number;
  /** The new entry; `undefined` for a delete. */
  readonly entry: MetadataEntry | undefined;
  /** The previous entry, if it was asked for, there was one, and the history still has it. */
  readonly previous: MetadataEntry | undefined;
}

/** The events of one or more whole revisions. */
export interface MetadataEventBatch {
  readonly events: readonly MetadataEvent[];
  /** All events up to this revision have been delivered, so a later watch may begin with the next one. */
  readonly revision: number;
}

export interface WatchHost {
  readonly backend: MetadataBackend;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Watches changes of the selected keys. Each change is delivered once, in order, even if the connection breaks and the
 * watch goes on at another director. Read a watch once, either as events or as {@link batches}.
 *
 * The watch waits for a slow reader. One that falls behind the history of the store gets `KV_COMPACTED` with
 * `details.oldestRevision`: it has missed changes and has to read the state again.
 *
 * The iteration ends when its loop is left, the signal is aborted, or the watch or its client is closed.
 *
 * @throws RpcError from the iteration: `KV_COMPACTED`, `KV_RESERVED`, `KV_WATCH_LIMIT`, `UNAUTHENTICATED`
 */
export class MetadataWatch implements AsyncIterable<MetadataEvent>, AsyncDisposable {
  private readonly host: WatchHost;
  private readonly request: MetadataWatchRequest;
  private readonly ended = new AbortController();
  private readonly signal: AbortSignal;
  private readonly source: AsyncGenerator<MetadataEventBatch, void, undefined>;
  private beginning: Promise<number> | undefined;
  private nextRevision: number | undefined;
  /** Whether the watch waits for room without an end. It does once it has begun, so that it outlasts the loss of a director. */
  private isPatient: boolean;
  private refusedSinceMs: number | undefined;

  /** @param outer the signal of the call within which the watch is used */
  constructor(host: WatchHost, range: KeyRange, options: WatchKeysOptions, outer?: AbortSignal) {
    this.host = host;
    const { fromRevision, withPrevious = false, waitForRoom = false, signal } = WATCH_OPTIONS.read(options);
    if (fromRevision !== undefined && (!Number.isSafeInteger(fromRevision) || fromRevision < 1)) {
      throw RpcError.of('KV_INVALID', `fromRevision must be a positive integer, not ${fromRevision}`);
    }
    this.request = { range, fromRevision, withPrevious };
    this.nextRevision = fromRevision;
    this.isPatient = waitForRoom;
    this.signal = linkSignals(signal, outer, this.ended.signal).signal;
    this.source = this.run();
  }

  /** All events up to this revision have been delivered; 0 before the watch has begun. */
  get revision(): number {
    return this.nextRevision === undefined ? 0 : this.nextRevision - 1;
  }

  /**
   * Begins the watch without reading an event. Resolves when a director watches, so that all later changes are
   * delivered. The result is the revision after which events are delivered.
   *
   * @throws RpcError as the iteration does; `CANCELLED_BY_CALLER` when the watch ends before it has begun
   */
  ready(): Promise<number> {
    this.beginning ??= this.begin();
    return this.beginning;
  }

  /** The events of whole revisions, as many as are available at once. */
  async *batches(): AsyncGenerator<MetadataEventBatch, void, undefined> {
    try {
      if (this.beginning !== undefined) await this.beginning;
      for await (const batch of this.source) if (batch.events.length > 0) yield batch;
    } finally {
      await this.close();
    }
  }

  async *[Symbol.asyncIterator](): AsyncGenerator<MetadataEvent, void, undefined> {
    for await (const { events } of this.batches()) yield* events;
  }

  /** Ends the watch. Idempotent. */
  async close(): Promise<void> {
    this.ended.abort();
    await this.source.return();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  private async begin(): Promise<number> {
    const { done } = await this.source.next().catch((error: unknown) => {
      // Nobody has to close a watch that has failed, and its signals must not keep it.
      this.ended.abort();
      throw error;
    });
    if (done === true) throw RpcError.of('CANCELLED_BY_CALLER', 'the watch was closed', { maybeExecuted: false });
    return this.revision;
  }

  /** Yields batches, at whichever director. An empty batch says that a director has begun to watch. */
  private async *run(): AsyncGenerator<MetadataEventBatch, void, undefined> {
    const { clock, random } = this.host;
    for (let failures = 0; !this.signal.aborted; failures += 1) {
      try {
        for await (const batch of this.follow()) {
          failures = 0;
          this.isPatient = true;
          yield batch;
        }
      } catch (thrown) {
        if (this.signal.aborted) return;
        const error = RpcError.from(thrown);
        if (error.reason === 'CLOSED') return;
        if (!error.retryable) throw withNeededRights(error, () => [rangeRight('watch', this.request.range)]);
        this.checkRoom(error);
      }
      await pause(clock, backoffMs(BACKOFF, failures, random.float()), this.signal);
    }
  }

  /** @throws RpcError `KV_WATCH_LIMIT` when the directors have had no room for the watch for too long */
  private checkRoom(failure: RpcError): void {
    if (this.isPatient || !isRefusedForRoom(failure)) {
      this.refusedSinceMs = undefined;
      return;
    }
    const nowMs = this.host.clock.nowMs();
    this.refusedSinceMs ??= nowMs;
    if (nowMs - this.refusedSinceMs >= WATCH_REFUSED_MS_MAX) throw watchLimitError(failure);
  }

  /** Yields the batches of one director, until its stream ends or breaks. */
  private async *follow(): AsyncGenerator<MetadataEventBatch, void, undefined> {
    /** The first part of a revision whose rest has not arrived. If the stream breaks, it is dropped and read again. */
    let held: readonly WatchEvent[] = [];
    const request = { ...this.request, fromRevision: this.nextRevision };
    for await (const message of this.host.backend.watch(request, this.signal)) {
      if (message.type === 'compacted') throw compacted(this.revision + 1, message.oldestRevision);
      if (message.type === 'started') {
        this.nextRevision ??= message.revision + 1;
        yield { events: [], revision: this.revision };
        continue;
      }
      const first = this.nextRevision ?? 1;
      const received = held.length === 0 ? message.events : [...held, ...message.events];
      const events = received.filter(({ revision }) => revision >= first && revision <= message.revision);
      held = message.isPartial ? received.filter(({ revision }) => revision > message.revision) : [];
      this.nextRevision = Math.max(first, message.revision + 1);
      if (events.length > 0) yield { events: events.map(eventOf), revision: this.revision };
    }
  }
}

function eventOf({ type, key, revision, item, previous }: WatchEvent): MetadataEvent {
  return { type, key: textOfKey(key), revision, entry: entryOf(item), previous: entryOf(previous) };
}

function compacted(wanted: number, oldestRevision: number): RpcError {
  const message = `the watch needs revision ${wanted}, but the history begins with ${oldestRevision}: read the state again`;
  return RpcError.of('KV_COMPACTED', message, { details: { oldestRevision } });
}

const BACKOFF = { baseMs: 20, maxMs: 2_000 };
