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
  /** Throws when the caller must not watch these keys any more. It is asked before each message and in every pulse. */
  readonly checkRight?: (() => void) | undefined;
  /** Called once, when the watch has ended for any reason. */
  readonly onEnd?: () => void;
}

/**
 * One watch of a user. It holds no events, but reads them from the history when it is asked to. So a slow caller costs no memory, and
 * gets `compacted` when the history no longer has the events that it needs.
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
  private hasNews = true;
  /** The caller has to be told the present revision, even if there are no events. */
  private isReportDue = false;
  private hasSent = false;
  /** The revision that the caller was told last. */
  private toldRevision = 0;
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
    return this.failure !== undefined || (this.creditBytes > 0 && (this.hasNews || this.isReportDue));
  }

  /** How many changes {@link read} has yet to look at. */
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

  /** Returns the next message, if there is something to say. The first call begins the watch. */
  read(heartbeatMs: number): WatchDelivery['message'] | undefined {
    this.checkRight();
    if (this.failure !== undefined) return { type: 'failed', error: this.failure };
    if (this.watch === undefined) return this.begin(heartbeatMs);
    const answer = this.watch.poll(EVENTS_PER_MESSAGE, BYTES_PER_MESSAGE);
    if (answer.type === 'compacted') return answer;
    const { events, revision, more } = answer;
    this.hasNews = more;
    if (events.length === 0 && !this.isReportDue) return undefined;
    this.creditBytes -= eventBytesOf(events);
    this.onTold(revision);
    return { type: 'events', events, revision, isPartial: (events.at(-1)?.revision ?? 0) > revision };
  }

  /** @param sendsHeartbeats whether the watch has to say something in every second pulse */
  onPulse(sendsHeartbeats: boolean): void {
    if (this.watch === undefined) return;
    this.checkRight();
    this.isReportDue = sendsHeartbeats ? !this.hasSent : this.isAging();
    this.hasSent = false;
    this.report();
  }

  close(): void {
    this.watch?.cancel();
    this.options.onEnd?.();
  }

  private begin(heartbeatMs: number): WatchDelivery['message'] {
    const { revision, compactRevision } = this.store.machine;
    const { range, withPrevious, fromRevision = revision + 1 } = this.options.request;
    if (fromRevision <= compactRevision) return { type: 'compacted', oldestRevision: compactRevision + 1 };
    const onNews = (): void => {
      this.hasNews = true;
      this.report();
    };
    this.watch = this.store.watch({ range, fromRevision, withPrevious, splitsRevisions: true }, onNews, 'user');
    this.onTold(fromRevision - 1);
    return { type: 'started', revision: fromRevision - 1, heartbeatMs };
  }

  private report(): void {
    if (this.watch !== undefined && this.isDue) this.onDue(this);
  }

  private checkRight(): void {
    try {
      if (this.failure === undefined) this.options.checkRight?.();
    } catch (error) {
      this.failure = RpcError.from(error);
    }
  }

  private onTold(revision: number): void {
    this.hasSent = true;
    this.isReportDue = false;
    this.toldRevision = revision;
  }

  /**
   * Whether the caller knows no revision of the newest quarter of the history. If its connection broke much later, the
   * history might no longer reach back to the last revision that it knows.
   */
  private isAging(): boolean {
    const { revision, compactRevision } = this.store.machine;
    const behind = revision - this.toldRevision;
    return behind > 0 && behind >= (revision - compactRevision) / 4;
  }
}

export const EVENTS_PER_MESSAGE = 1_000;
export const BYTES_PER_MESSAGE = 1024 * 1024;
