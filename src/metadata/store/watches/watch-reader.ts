import { RpcError } from '../../../base/index.js';
import type { MetadataWatchRequest } from '../../backend.js';
import type { KvWatch } from '../../machine/watch.js';
import type { WatchDelivery } from '../../protocol/shared-watch-codec.js';
import { eventBytesOf } from '../../protocol/watch-event.js';
import type { MetadataStore } from '../metadata-store.js';

export interface WatchReaderOptions {
  readonly id: number;
  readonly request: MetadataWatchRequest;
  /** Events are read while this is above 0, and reduce it by their `eventBytesOf`. Default: no limit. */
  readonly creditBytes?: number;
  /** Throws if the caller has lost permission to watch these keys. Called before each message and on every tick. */
  readonly checkPermission?: (() => void) | undefined;
  /** Called once, when the watch has ended for any reason. */
  readonly onEnd?: () => void;
}

/**
 * One watch of a user. It holds no events, but reads them from the history on demand. A slow caller therefore costs no
 * memory, and gets `compacted` when the history no longer has the events that it needs.
 */
export class WatchReader {
  readonly id: number;
  private readonly store: MetadataStore;
  private readonly options: WatchReaderOptions;
  private readonly onDue: (reader: WatchReader) => void;
  /** Missing until the first message. */
  private watch: KvWatch | undefined;
  private creditBytes: number;
  /** The history may have events that were not read yet. */
  private hasUnread = true;
  /** The caller must be sent the current revision, even if there are no events. */
  private isReportDue = false;
  private hasSent = false;
  /** The last revision sent to the caller. */
  private sentRevision = 0;
  private failure: RpcError | undefined;

  /** @param onDue called when {@link isDue} may have become true. That may be while an entry is applied. */
  constructor(store: MetadataStore, options: WatchReaderOptions, onDue: (reader: WatchReader) => void) {
    this.id = options.id;
    this.store = store;
    this.options = options;
    this.onDue = onDue;
    this.creditBytes = options.creditBytes ?? Number.POSITIVE_INFINITY;
  }

  /** Whether {@link read} has something to do, once the watch has begun. */
  get isDue(): boolean {
    return this.failure !== undefined || (this.creditBytes > 0 && (this.hasUnread || this.isReportDue));
  }

  /** How many changes {@link read} has yet to scan. */
  get backlog(): number {
    return this.failure === undefined ? (this.watch?.backlog ?? 0) : 0;
  }

  addCredit(bytes: number): void {
    this.creditBytes += bytes;
    this.report();
  }

  /** Makes the error the next and last message. */
  fail(error: RpcError): void {
    this.failure ??= error;
    this.onDue(this);
  }

  /** Returns the next message, if any. The first call starts the watch. */
  read(heartbeatMs: number): WatchDelivery['message'] | undefined {
    this.checkPermission();
    if (this.failure !== undefined) return { type: 'failed', error: this.failure };
    if (this.watch === undefined) return this.begin(heartbeatMs);
    const answer = this.watch.poll(EVENTS_PER_MESSAGE, BYTES_PER_MESSAGE);
    if (answer.type === 'compacted') return answer;
    const { events, revision, more } = answer;
    this.hasUnread = more;
    if (events.length === 0 && !this.isReportDue) return undefined;
    this.creditBytes -= eventBytesOf(events);
    this.onSent(revision);
    return { type: 'events', events, revision, isPartial: (events.at(-1)?.revision ?? 0) > revision };
  }

  /** @param sendsHeartbeats whether the watch must send a message at least every second tick */
  onTick(sendsHeartbeats: boolean): void {
    if (this.watch === undefined) return;
    this.checkPermission();
    this.isReportDue = sendsHeartbeats ? !this.hasSent : this.isNearCompaction();
    this.hasSent = false;
    this.report();
  }

  close(): void {
    this.watch?.cancel();
    this.options.onEnd?.();
  }

  private begin(heartbeatMs: number): WatchDelivery['message'] {
    const { machine } = this.store;
    const { revision, compactRevision } = machine;
    const { range, withPrevious, fromRevision: requested = revision + 1 } = this.options.request;
    const fromRevision = machine.watchStart(requested);
    if (fromRevision <= compactRevision) return { type: 'compacted', oldestRevision: compactRevision + 1 };
    const onChange = (): void => {
      this.hasUnread = true;
      this.report();
    };
    this.watch = this.store.watch({ range, fromRevision, withPrevious, splitsRevisions: true }, onChange, 'user');
    this.onSent(fromRevision - 1);
    return { type: 'started', revision: fromRevision - 1, heartbeatMs };
  }

  private report(): void {
    if (this.watch !== undefined && this.isDue) this.onDue(this);
  }

  private checkPermission(): void {
    try {
      if (this.failure === undefined) this.options.checkPermission?.();
    } catch (error) {
      this.failure = RpcError.from(error);
    }
  }

  private onSent(revision: number): void {
    this.hasSent = true;
    this.isReportDue = false;
    this.sentRevision = revision;
  }

  /**
   * Whether the caller's last revision is older than the newest 25 % of the history. If its connection broke much
   * later, that revision might have been compacted by then.
   */
  private isNearCompaction(): boolean {
    const { revision, compactRevision } = this.store.machine;
    const behind = revision - this.sentRevision;
    return behind > 0 && behind >= (revision - compactRevision) / 4;
  }
}

export const EVENTS_PER_MESSAGE = 1_000;
export const BYTES_PER_MESSAGE = 1024 * 1024;
