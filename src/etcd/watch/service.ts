import type { Timer } from '../../base/index.js';
import { demandRange, isLongerThanKeys, type KeyRange, type MetadataUser } from '../../metadata/index.js';
import { nextTick } from '../../system/index.js';
import type { EtcdContext } from '../context.js';
import { etcdError, etcdErrorOf } from '../errors.js';
import { inSlices } from '../grpc/in-slices.js';
import { type GrpcMethods, type MessageStream, streaming } from '../grpc/method.js';
import { STATUS } from '../grpc/status.js';
import { fitsReplyBudget, untilReplyBudget } from '../kv/large-reply.js';
import { type WatchCreateMessage, WatchRequest, WatchResponse } from '../messages.js';
import type { Draft } from '../protobuf/schema.js';
import { EventEncoder, KeyWatch, watchedRange } from './key-watch.js';

/** etcd's Watch service. */
export function watchMethods(context: EtcdContext): GrpcMethods<MetadataUser> {
  const encoder = new EventEncoder(context.leaseIds);
  return {
    '/etcdserverpb.Watch/Watch': streaming(WatchRequest, WatchResponse, (stream) =>
      new WatchStream(context, stream, encoder).run(),
    ),
  };
}

/**
 * All watches of one `Watch` call. Events are read from the history only after the client has received the previous ones, so a
 * slow client costs no memory. A watch that falls behind the compacted revision is cancelled.
 */
class WatchStream {
  private readonly context: EtcdContext;
  private readonly stream: MessageStream<typeof WatchRequest, typeof WatchResponse, MetadataUser>;
  private readonly encoder: EventEncoder;
  private readonly watches = new Map<number, KeyWatch>();
  private ready: KeyWatch[] = [];
  private isSending = false;
  private isProgressDue = false;
  private nextId = 0;
  private progress: Timer | undefined;

  constructor(
    context: EtcdContext,
    stream: MessageStream<typeof WatchRequest, typeof WatchResponse, MetadataUser>,
    encoder: EventEncoder,
  ) {
    this.context = context;
    this.stream = stream;
    this.encoder = encoder;
  }

  /** Ends with the call. */
  async run(): Promise<void> {
    const { stream } = this;
    stream.begin();
    this.context.drain.endOnStart(stream);
    const stopListening = this.context.host.onAccessChange(() => {
      // A revoked permission ends idle watches too.
      for (const watch of this.watches.values()) if (!stream.user.may(watch.permission)) this.wake(watch);
    });
    try {
      for await (const request of inSlices(stream.requests(), this.context.host.clock)) {
        const { create_request: create, cancel_request: cancel, progress_request: progress } = request;
        if (create !== undefined) this.create(create);
        else if (cancel !== undefined) this.cancel(cancel.watch_id);
        else if (progress !== undefined) this.reportProgress();
      }
      // A client that has sent its last request still gets the events.
      if (!stream.signal.aborted) await new Promise((resolve) => stream.signal.addEventListener('abort', resolve));
    } finally {
      stopListening();
      this.progress?.cancel();
      for (const watch of this.watches.values()) this.end(watch);
      this.ready = [];
    }
  }

  private create(request: WatchCreateMessage): void {
    const rejection = this.rejectionOf(request);
    if (rejection !== undefined) {
      this.respond({ watch_id: NO_WATCH, created: true, canceled: true, cancel_reason: rejection });
      return;
    }
    let id = request.watch_id;
    if (id === 0) {
      while (this.watches.has(this.nextId)) this.nextId += 1;
      id = this.nextId;
      this.nextId += 1;
    }
    const watch = new KeyWatch({ store: this.context.host.store, encoder: this.encoder }, id, request, (woken) =>
      this.wake(woken),
    );
    this.watches.set(id, watch);
    if (watch.isProgressWanted) this.progress ??= this.armProgress();
    this.respond({ watch_id: id, created: true });
    this.wake(watch); // There may be events since the revision that was asked for.
  }

  private rejectionOf(request: WatchCreateMessage): string | undefined {
    const range = watchedRange(request);
    if (isLongerThanKeys(range)) return etcdError('requestTooLarge').message;
    if (request.start_revision < 0) return etcdError('compacted').message;
    const denial = this.denialOf(range);
    if (denial !== undefined) return denial;
    if (range.to !== undefined && range.to <= range.from) return 'mvcc: watcher range is empty';
    if (request.watch_id !== 0 && this.watches.has(request.watch_id)) {
      return 'mvcc: duplicate watch ID provided on the WatchStream';
    }
    const hasSlots = this.context.watchSlots.take(this.context.nameOf(this.stream.user), range);
    return hasSlots ? undefined : etcdError('tooManyRequests').message;
  }

  /** The reason why the client may not watch a range, in the form that etcd's Go client compares. */
  private denialOf(range: KeyRange): string | undefined {
    try {
      demandRange(this.stream.user, 'watch', range);
      return undefined;
    } catch (thrown) {
      const error = etcdErrorOf(thrown);
      this.context.audit.denied(this.stream.user, 'etcdserverpb.Watch/Watch', error);
      return `rpc error: code = ${STATUS_NAMES[error.status] ?? 'Unknown'} desc = ${error.message}`;
    }
  }

  private cancel(id: number): void {
    const watch = this.watches.get(id);
    if (watch === undefined) return;
    this.end(watch);
    this.respond({ watch_id: id, canceled: true });
  }

  private end(watch: KeyWatch): void {
    watch.cancel();
    if (!this.watches.delete(watch.id)) return;
    this.context.watchSlots.give(this.context.nameOf(this.stream.user), watch.range);
  }

  private wake(watch: KeyWatch): void {
    if (!watch.isReady) {
      watch.isReady = true;
      this.ready.push(watch);
    }
    this.startSending();
  }

  private startSending(): void {
    if (this.isSending) return;
    this.isSending = true;
    // The store wakes watches while it applies an entry, and may only be read afterwards.
    nextTick(() => {
      this.sendAll()
        .catch((thrown: unknown) => this.stream.finish(etcdErrorOf(thrown)))
        .finally(() => {
          this.isSending = false;
          if ((this.ready.length > 0 || this.isProgressDue) && !this.stream.signal.aborted) this.startSending();
        });
    });
  }

  private async sendAll(): Promise<void> {
    const { stream } = this;
    const caller = { user: stream.user, timeoutMs: Number.POSITIVE_INFINITY };
    while (this.ready.length > 0 && !stream.signal.aborted) {
      const ready = this.ready;
      this.ready = [];
      for (let at = 0; at < ready.length && !stream.signal.aborted;) {
        // One part of a long history takes milliseconds, and so do small events for many watches.
        at = await this.context.schedule(caller, () => this.sendSome(ready, at));
        const next = ready[at];
        if (next !== undefined && next.readBytes > LARGE_BYTES) {
          if (await this.context.scheduleAlone(caller, () => this.sendLarge(next))) at += 1;
          else await untilReplyBudget(this.context, stream.user, () => this.getsEvents(next));
        }
        if (this.isBehind()) await stream.drained();
      }
    }
    if (!this.isProgressDue) return;
    this.isProgressDue = false;
    const { revision } = this.context.host.store.machine;
    const watches = [...this.watches.values()];
    if (watches.length > 0 && watches.every((watch) => watch.mayReport(revision))) this.respond({ watch_id: NO_WATCH });
  }

  /**
   * Sends the next events to a batch of watches. Returns the index of the first one that must wait for the next slice, or whose
   * events are large.
   */
  private sendSome(ready: readonly KeyWatch[], from: number): number {
    let [at, bytes] = [from, 0];
    for (const end = Math.min(ready.length, from + WATCHES_PER_STEP); at < end && bytes < LARGE_BYTES; at += 1) {
      const watch = ready[at] as KeyWatch;
      bytes += watch.backlog * SKIPPED_BYTES;
      if (!watch.isOver && watch.readNext() > LARGE_BYTES) break;
      bytes += this.sendOne(watch);
    }
    return at;
  }

  /** Returns false if the reply budget is exhausted, as when all clients get the same large value at the same time. */
  private sendLarge(watch: KeyWatch): boolean {
    const fits = !this.getsEvents(watch) || fitsReplyBudget(this.context, this.stream.user, watch.readBytes);
    if (fits) this.sendOne(watch);
    return fits;
  }

  private getsEvents(watch: KeyWatch): boolean {
    return this.watches.get(watch.id) === watch && this.stream.user.may(watch.permission);
  }

  private sendOne(watch: KeyWatch): number {
    watch.isReady = false;
    return this.watches.get(watch.id) === watch && !watch.isOver ? this.sendNext(watch) : 0;
  }

  /** Whether the client must read its pending events before it gets more. */
  private isBehind(): boolean {
    const { waitingBytes } = this.stream;
    return (
      waitingBytes > WAITING_BYTES_MAX ||
      (waitingBytes > LARGE_BYTES && this.context.memoryOf(this.stream.user).isFull())
    );
  }

  /** Returns the approximate number of bytes sent. A watch with more events pending counts as a full batch. */
  private sendNext(watch: KeyWatch): number {
    const denial = this.stream.user.may(watch.permission) ? undefined : this.denialOf(watch.range);
    if (denial !== undefined) {
      this.end(watch);
      this.respond({ watch_id: watch.id, canceled: true, cancel_reason: denial });
      return 0;
    }
    const { responses, more, bytes } = watch.next();
    for (const { revision, ...response } of responses) this.respond(response, revision);
    if (more) this.wake(watch);
    else if (watch.isProgressDue) {
      watch.isProgressDue = false;
      const { revision } = this.context.host.store.machine;
      if (!watch.isRecent && watch.mayReport(revision)) this.respond({ watch_id: watch.id });
    }
    return more ? LARGE_BYTES : bytes;
  }

  /** Reports that the client has all events up to the current revision, as soon as that is true. */
  private reportProgress(): void {
    this.isProgressDue = true;
    this.startSending();
  }

  private armProgress(): Timer {
    return this.context.host.clock.setTimer(
      this.context.host.settings.progressIntervalMs,
      () => this.notifyProgress(),
      { unref: true },
    );
  }

  private notifyProgress(): void {
    this.progress = this.armProgress();
    for (const watch of this.watches.values()) {
      watch.isProgressDue = watch.isProgressWanted && !watch.isRecent;
      watch.isRecent = false;
      // The notification follows the watch's events, and waits like them for a slow client.
      if (watch.isProgressDue) this.wake(watch);
    }
  }

  private respond(response: Omit<Draft<typeof WatchResponse>, 'header'>, revision?: number): void {
    this.stream.send({ header: this.context.header(revision), ...response });
  }
}

/** The id in answers that concern no watch, or all of them. */
const NO_WATCH = -1;
/** No events are read while the client has more unsent bytes than this. */
const WAITING_BYTES_MAX = 1024 * 1024;
const LARGE_BYTES = 64 * 1024;
/** Scanning one change costs as much as sending this many bytes. */
const SKIPPED_BYTES = 8;
const WATCHES_PER_STEP = 100;
/** The names that Go gives to the status codes with which a watch can be denied. */
const STATUS_NAMES: Readonly<Record<number, string>> = {
  [STATUS.invalidArgument]: 'InvalidArgument',
  [STATUS.permissionDenied]: 'PermissionDenied',
  [STATUS.unauthenticated]: 'Unauthenticated',
};
