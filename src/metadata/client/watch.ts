import {
  asOperationError,
  Backoff,
  brandClass,
  type Clock,
  interruptible,
  linkSignals,
  type Random,
  RpcError,
} from '../../base/index.js';
import { withRequiredPermissions } from '../../rpc/index.js';
import type { MetadataBackend, MetadataWatchRequest } from '../backend.js';
import { textOfKey } from '../protocol/key-text.js';
import type { KeyRange } from '../protocol/key-value.js';
import { prefixPermission } from '../protocol/required-permissions.js';
import type { WatchEvent } from '../protocol/watch-event.js';
import { entryOf, type MetadataEntry } from './entry.js';
import type { Histories, History } from './history.js';
import { WATCH_OPTIONS } from './options.js';
import { isAtWatchLimit, WATCH_REJECTED_MS_MAX, watchLimitError } from './watch-limit.js';

export interface WatchKeysOptions {
  /**
   * The first revision to deliver. Default: all changes after the writes acknowledged when the watch starts. To miss no
   * events after a read, pass the read's revision + 1.
   */
  readonly fromRevision?: number | undefined;
  /** Adds the previous entry to each event. Default false. */
  readonly withPrevious?: boolean | undefined;
  /** Waits while the directors are at their watch limit, instead of failing with `KV_WATCH_LIMIT`. Default false. */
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
  /** The previous entry, if it was requested, existed, and has not been compacted. */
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
  readonly histories: Histories;
}

/**
 * Watches the selected keys for changes. Each change is delivered once and in order, even if the connection breaks and
 * the watch resumes on another director. Iterate over a watch only once, either as events or as {@link batches}.
 *
 * A slow reader gets backpressure. One that falls behind the store's history gets `KV_COMPACTED` with
 * `details.oldestRevision`: it has missed changes and must read the state again. So does every watch when the cluster
 * is restored or replaced.
 *
 * The iteration ends when the loop exits, the signal is aborted, or the watch or its client is closed.
 *
 * @throws RpcError from the iteration: `KV_COMPACTED`, `KV_RESERVED`, `KV_WATCH_LIMIT`, `UNAUTHENTICATED`
 */
export class MetadataWatch implements AsyncIterable<MetadataEvent>, AsyncDisposable {
  static {
    brandClass(MetadataWatch, 'MetadataWatch');
  }

  /** Called when a director has started the watch, and when the watch has to look for one again. @internal */
  onConnection: ((isConnected: boolean) => void) | undefined;
  private readonly host: WatchHost;
  private readonly request: MetadataWatchRequest;
  private readonly ended = new AbortController();
  private readonly signal: AbortSignal;
  private readonly source: AsyncGenerator<MetadataEventBatch, void, undefined>;
  private beginning: Promise<number> | undefined;
  private nextRevision: number | undefined;
  /** The history that `nextRevision` belongs to. */
  private history: History;
  /**
   * Whether the watch waits indefinitely for a slot. Set once it has started, so that it survives the loss of a
   * director.
   */
  private waitsForSlot: boolean;
  private rejectedSinceMs: number | undefined;

  /** @param outer the signal of the RPC that the watch is bound to @hidden */
  constructor(host: WatchHost, range: KeyRange, options: WatchKeysOptions, outer?: AbortSignal) {
    this.host = host;
    const { fromRevision, withPrevious = false, waitForRoom = false, signal } = WATCH_OPTIONS.read(options);
    if (fromRevision !== undefined && (!Number.isSafeInteger(fromRevision) || fromRevision < 1)) {
      throw RpcError.of('KV_INVALID', `fromRevision must be a positive integer, not ${fromRevision}`);
    }
    this.request = { range, fromRevision, withPrevious };
    this.nextRevision = fromRevision;
    this.history = host.histories.of(this.revision);
    this.waitsForSlot = waitForRoom;
    this.signal = linkSignals(signal, outer, this.ended.signal).signal;
    this.source = this.run();
  }

  /** All events up to this revision have been delivered; 0 before the watch has begun. */
  get revision(): number {
    return this.nextRevision === undefined ? 0 : this.nextRevision - 1;
  }

  /**
   * Starts the watch without reading an event. Resolves when a director has registered it, so that all later changes
   * are delivered. The result is the revision after which events are delivered.
   *
   * @throws RpcError as the iteration does; `CANCELLED_BY_CALLER` when the watch ends before it has started
   */
  ready(): Promise<number> {
    this.beginning ??= this.begin();
    return this.beginning;
  }

  /** Yields the available events in batches of whole revisions. */
  batches(): AsyncGenerator<MetadataEventBatch, void, undefined> {
    return this.closedWith(this.readBatches());
  }

  [Symbol.asyncIterator](): AsyncGenerator<MetadataEvent, void, undefined> {
    return this.closedWith(this.readEvents());
  }

  /** Ends the watch. Idempotent. */
  async close(): Promise<void> {
    this.ended.abort();
    await this.source.return();
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  /** Closes the watch when the reader leaves `generator`, also before its first `next()`. */
  private closedWith<T>(generator: AsyncGenerator<T, void, undefined>): AsyncGenerator<T, void, undefined> {
    return interruptible((left) => {
      left.addEventListener('abort', () => this.close().catch(() => undefined));
      return generator;
    });
  }

  private async *readBatches(): AsyncGenerator<MetadataEventBatch, void, undefined> {
    try {
      if (this.beginning !== undefined) await this.beginning;
      for await (const batch of this.source) if (batch.events.length > 0) yield batch;
    } finally {
      await this.close();
    }
  }

  private async *readEvents(): AsyncGenerator<MetadataEvent, void, undefined> {
    for await (const { events } of this.readBatches()) {
      for (const event of events) {
        if (this.signal.aborted) {
          // `revision` must not cover the events that are dropped.
          this.nextRevision = event.revision;
          return;
        }
        yield event;
      }
    }
  }

  private async begin(): Promise<number> {
    const { done } = await this.source.next().catch((error: unknown) => {
      // Callers need not close a failed watch, so detach it from its signals.
      this.ended.abort();
      throw error;
    });
    if (done === true) throw RpcError.of('CANCELLED_BY_CALLER', 'the watch was closed', { maybeExecuted: false });
    return this.revision;
  }

  /** Yields batches, failing over between directors. An empty batch means that a director has started the watch. */
  private async *run(): AsyncGenerator<MetadataEventBatch, void, undefined> {
    const backoff = new Backoff(this.host, BACKOFF);
    while (!this.signal.aborted) {
      if (this.nextRevision === undefined) this.history = this.host.histories.current;
      this.history.ended.throwIfAborted();
      const { signal, unlink } = linkSignals(this.signal, this.history.ended);
      try {
        for await (const batch of this.follow(signal)) {
          backoff.reset();
          this.waitsForSlot = true;
          yield batch;
        }
        await backoff.wait(signal);
      } catch (thrown) {
        if (signal.aborted) continue;
        const error = asOperationError(RpcError.from(thrown));
        if (error.reason === 'CLOSED') return;
        if (!error.retryable)
          throw withRequiredPermissions(error, () => [prefixPermission('watch', this.request.range)]);
        this.checkWatchLimit(error);
        this.onConnection?.(false);
        await backoff.wait(signal);
      } finally {
        unlink();
      }
    }
  }

  /** @throws RpcError `KV_WATCH_LIMIT` when the directors have been at their watch limit for too long */
  private checkWatchLimit(failure: RpcError): void {
    if (this.waitsForSlot || !isAtWatchLimit(failure)) {
      this.rejectedSinceMs = undefined;
      return;
    }
    const nowMs = this.host.clock.nowMs();
    this.rejectedSinceMs ??= nowMs;
    if (nowMs - this.rejectedSinceMs >= WATCH_REJECTED_MS_MAX) throw watchLimitError(failure);
  }

  /** Yields the batches of one director, until its stream ends or breaks. */
  private async *follow(signal: AbortSignal): AsyncGenerator<MetadataEventBatch, void, undefined> {
    /** The first part of a revision whose rest has not arrived. If the stream breaks, it is dropped and read again. */
    let held: readonly WatchEvent[] = [];
    const request = { ...this.request, fromRevision: this.nextRevision };
    for await (const message of this.host.backend.watch(request, signal)) {
      if (signal.aborted) return;
      if (message.type === 'compacted') throw compacted(this.revision + 1, message.oldestRevision);
      this.history.see(message.revision);
      if (message.type === 'started') {
        this.nextRevision ??= message.revision + 1;
        this.onConnection?.(true);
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
