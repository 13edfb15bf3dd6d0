import { LIMITS, RpcError } from '../../../base/index.js';
import type { MetadataWatchRequest } from '../../backend.js';
import type { KvWatch } from '../../machine/watch.js';
import type { KvRequest } from '../../protocol/command.js';
import { isLongerThanKeys, RESERVED_PREFIX } from '../../protocol/key-value.js';
import type { WatchMessage } from '../../protocol/watch-codec.js';
import type { MetadataStore } from '../metadata-store.js';
import type { ReplyReader } from '../reply-room.js';
import type { WatchPulse } from './watch-pulse.js';

export interface WatchStreamOptions {
  readonly store: MetadataStore;
  readonly request: MetadataWatchRequest;
  readonly origin: KvRequest['origin'];
  /** Identifies the user. Users take turns when many read old changes. */
  readonly user: string;
  readonly signal: AbortSignal;
  /** Half of `heartbeatMs`. All watches may share it. */
  readonly pulse: WatchPulse;
  /** The longest time, in milliseconds, in which the caller hears nothing from this director. */
  readonly heartbeatMs: number;
  /**
   * Whether the watch itself has to send something in this time. Otherwise it is silent as long as nothing changes, and
   * only reports its revision before the history could pass it.
   */
  readonly sendsHeartbeats: boolean;
  /** The caller, if it is on another node. Many events are only read when it has taken most of those before. */
  readonly receiver?: ReplyReader | undefined;
  /** Throws when the caller must not watch these keys any more. It is asked before each message and in every pulse. */
  readonly checkRight?: (() => void) | undefined;
}

/**
 * Yields the messages of one watch. Events are read from the history when the caller asks for more. So a slow caller
 * costs no memory, and gets `compacted` when the history no longer has the events that it needs.
 *
 * @throws RpcError `NO_LEADER` when this director has lost contact to the leader, because others may know more;
 * `KV_RESERVED`, `KV_TOO_LARGE`; whatever `checkRight` throws
 */
export async function* watchStream(options: WatchStreamOptions): AsyncGenerator<WatchMessage, void, undefined> {
  const { store, request, signal, heartbeatMs } = options;
  if (options.origin === 'user' && request.range.from.startsWith(RESERVED_PREFIX)) {
    throw RpcError.of('KV_RESERVED', 'the keys to be watched belong to the cluster');
  }
  if (isLongerThanKeys(request.range)) {
    throw RpcError.of('KV_TOO_LARGE', `a watch of keys longer than ${LIMITS.kvKeyBytesMax} bytes`);
  }
  let { fromRevision } = request;
  if (fromRevision === undefined) {
    // The watch begins after everything that was acknowledged so far, at any director.
    await store.group.readBarrier('linearizable');
    fromRevision = store.machine.revision + 1;
  }
  const reader = new WatchReader(options, fromRevision);
  try {
    const { compactRevision } = store.machine;
    if (fromRevision <= compactRevision) {
      yield { type: 'compacted', oldestRevision: compactRevision + 1 };
      return;
    }
    reader.onMessageSent(fromRevision - 1);
    yield { type: 'started', revision: fromRevision - 1, heartbeatMs };
    while (!signal.aborted) {
      const { backlog } = reader.watch;
      const answer = backlog > FEW_CHANGES ? await reader.pollInTurn(backlog) : reader.poll();
      if (answer === undefined) return;
      if (answer.type === 'compacted') {
        yield answer;
        return;
      }
      const { events, revision, more } = answer;
      options.checkRight?.();
      if (events.length > 0 || reader.isReportDue) {
        reader.onMessageSent(revision);
        yield { type: 'events', events, revision, isPartial: false };
      }
      if (!more) await reader.wait();
    }
  } finally {
    reader.close();
  }
}

/** A watch, and everything that its stream waits for: events, reports, the loss of the leader, and the abort. */
class WatchReader {
  readonly watch: KvWatch;
  /** The caller has to be told the present revision, even if there are no events. */
  isReportDue = false;
  private readonly options: WatchStreamOptions;
  private readonly onAbort = (): void => this.wake();
  private readonly stopPulse: () => void;
  private hasNews = false;
  private hasSent = false;
  /** The revision that the caller was told last. */
  private toldRevision = 0;
  private leaderlessPulses = 0;
  private failure: RpcError | undefined;
  private wake: () => void = () => undefined;

  constructor(options: WatchStreamOptions, fromRevision: number) {
    const { store, request, origin, signal } = options;
    this.options = options;
    const { range, withPrevious } = request;
    const onNews = (): void => {
      this.hasNews = true;
      this.wake();
    };
    this.watch = store.watch({ range, fromRevision, withPrevious }, onNews, origin);
    this.stopPulse = options.pulse.add(() => this.onPulse());
    signal.addEventListener('abort', this.onAbort);
  }

  poll(): ReturnType<KvWatch['poll']> {
    return this.watch.poll(EVENTS_PER_MESSAGE, BYTES_PER_MESSAGE);
  }

  /**
   * Reads a part of the changes when it is this watch's turn. Thousands of watches can have a long history to read, or one revision
   * with thousands of changes. Resolves with `undefined` if the watch has been aborted until then.
   */
  async pollInTurn(backlog: number): Promise<ReturnType<KvWatch['poll']> | undefined> {
    const { store, user, signal, receiver } = this.options;
    const poll = () => (signal.aborted ? undefined : this.poll());
    const inTurn = async () =>
      await (backlog > EVENTS_PER_MESSAGE
        ? store.reads.runPart(user, poll)
        : store.reads.run(user, Number.POSITIVE_INFINITY, poll));
    if (receiver === undefined) return await inTurn();
    return await store.replies.within(receiver, Math.min(backlog * EVENT_BYTES, BYTES_PER_MESSAGE), signal, inTurn);
  }

  onMessageSent(revision: number): void {
    this.hasSent = true;
    this.isReportDue = false;
    this.toldRevision = revision;
  }

  /** @throws RpcError `NO_LEADER` */
  async wait(): Promise<void> {
    if (!this.hasNews && !this.isReportDue && this.failure === undefined && !this.options.signal.aborted) {
      await new Promise<void>((resolve) => {
        this.wake = resolve;
      });
    }
    this.hasNews = false;
    if (this.failure !== undefined) throw this.failure;
  }

  close(): void {
    this.stopPulse();
    this.watch.cancel();
    this.options.signal.removeEventListener('abort', this.onAbort);
  }

  private onPulse(): void {
    try {
      this.options.checkRight?.();
    } catch (error) {
      this.failure = RpcError.from(error);
    }
    this.isReportDue = this.options.sendsHeartbeats ? !this.hasSent : this.isAging();
    this.hasSent = false;
    const { leader } = this.options.store.group.leadership;
    this.leaderlessPulses = leader === undefined ? this.leaderlessPulses + 1 : 0;
    if (this.leaderlessPulses >= LEADERLESS_PULSES_MAX) {
      this.failure = RpcError.of('NO_LEADER', 'this director has lost contact to the leader; others may know more');
    }
    if (this.isReportDue || this.failure !== undefined) this.wake();
  }

  /**
   * Whether the caller knows no revision of the newest quarter of the history. If its connection broke much later, the
   * history might no longer reach back to the last revision that it knows.
   */
  private isAging(): boolean {
    const { revision, compactRevision } = this.options.store.machine;
    const behind = revision - this.toldRevision;
    return behind > 0 && behind >= (revision - compactRevision) / 4;
  }
}

/** To read so many changes takes about as long as to send a message. */
const FEW_CHANGES = 32;
const EVENTS_PER_MESSAGE = 1_000;
const BYTES_PER_MESSAGE = 1024 * 1024;
/** What a short event takes until it is sent. */
const EVENT_BYTES = 256;
/** Number of pulses without a leader after which a watch ends. An election is usually over sooner. */
const LEADERLESS_PULSES_MAX = 6;
