import { type Clock, IdleTimer, type Logger, linkSignals, RpcError } from '../../../base/index.js';
import type { KnownDirector } from '../../../discovery/index.js';
import { type CallOptions, type Carrier, isMoved, methodRef, silenceLimitMs } from '../../../rpc/index.js';
import type { MetadataWatchRequest } from '../../backend.js';
import { checkWatchedRange } from '../../protocol/key-value.js';
import { decodeWatchDeliveries, type WatchDelivery } from '../../protocol/shared-watch-codec.js';
import { decodeWatchMessage, type WatchMessage } from '../../protocol/watch-codec.js';
import { MetadataService } from '../../service.js';
import { isAtWatchLimit } from '../watch-limit.js';
import { SharedStream } from './shared-stream.js';

export interface RemoteWatchesDependencies {
  readonly clock: Clock;
  readonly logger: Logger;
  /** Ends all watches with its reason. */
  readonly ended: AbortSignal;
  onDirectorFailed(director: KnownDirector, error: RpcError): void;
}

/**
 * Makes the calls that carry the watches of a client: one per director, or one per watch if multiplexing is not
 * possible.
 */
export class RemoteWatches {
  private readonly deps: RemoteWatchesDependencies;
  private readonly silence: WatchSilence;
  private readonly streams = new Map<KnownDirector, SharedStream>();
  /** Until this time, new watches on a director use separate streams. */
  private readonly separateUntilMs = new WeakMap<KnownDirector, number>();
  private warnedAtMs = Number.NEGATIVE_INFINITY;

  constructor(deps: RemoteWatchesDependencies) {
    this.deps = deps;
    this.silence = new WatchSilence(deps.clock);
  }

  /**
   * The messages of a watch on one director. Start iterating immediately. @throws RpcError `KV_RESERVED`,
   * `KV_TOO_LARGE`
   */
  watch(director: KnownDirector, request: MetadataWatchRequest, signal: AbortSignal): AsyncIterable<WatchMessage> {
    // An oversized request would end the stream for all watches.
    checkWatchedRange(request.range);
    const isSeparate = this.deps.clock.nowMs() < (this.separateUntilMs.get(director) ?? Number.NEGATIVE_INFINITY);
    return isSeparate
      ? this.watchSeparately(director, request, signal)
      : this.streamTo(director).watch(request, signal);
  }

  private async *watchSeparately(director: KnownDirector, request: MetadataWatchRequest, signal: AbortSignal) {
    const { range, fromRevision, withPrevious } = request;
    const start = {
      from: range.from,
      ...(range.to === undefined ? {} : { to: range.to }),
      ...(fromRevision === undefined ? {} : { fromRevision }),
      withPrevious,
    };
    const open = (options: CallOptions) => director.channel.serverStream(WATCH, start, options);
    const decode = (bytes: Uint8Array) => [{ message: decodeWatchMessage(bytes) }];
    for await (const deliveries of this.call(director, signal, open, decode)) {
      for (const { message } of deliveries) yield message;
    }
  }

  private streamTo(director: KnownDirector): SharedStream {
    const known = this.streams.get(director);
    if (known !== undefined) return known;
    const retire = (): void => {
      stopFollowing();
      if (this.streams.get(director) === stream) this.streams.delete(director);
    };
    // A replaced connection is about to be closed, or its window is full. Its stream keeps its watches, but takes no new ones.
    const stopFollowing = director.channel.onReplaced(retire);
    const stream = new SharedStream({
      call: (requests, signal) => this.callShared(director, requests, signal),
      onWatchFailed: (error) => this.onFailure(director, error),
      onEnd: retire,
    });
    this.streams.set(director, stream);
    return stream;
  }

  private async *callShared(director: KnownDirector, requests: AsyncIterable<Uint8Array>, signal: AbortSignal) {
    const open = (options: CallOptions) => director.channel.bidiStream(WATCH_MANY, requests, options);
    try {
      yield* this.call(director, signal, open, decodeWatchDeliveries);
    } catch (error) {
      if (!forbidsSharing(RpcError.from(error))) throw error;
      this.separateUntilMs.set(director, this.deps.clock.nowMs() + SEPARATE_MS);
      // After this error each watch restarts from the revision that it has reached.
      throw RpcError.of('CONNECTION_LOST', `watches cannot share a stream to ${director.name}`, { cause: error });
    }
  }

  /** Makes a call and yields its decoded messages. Throws when the call ends or the director stops responding. */
  private async *call<Delivery extends Pick<WatchDelivery, 'message'>>(
    director: KnownDirector,
    signal: AbortSignal,
    open: (options: CallOptions) => AsyncIterable<unknown>,
    decode: (bytes: Uint8Array) => readonly Delivery[],
  ): AsyncGenerator<readonly Delivery[], void, undefined> {
    const silent = new AbortController();
    const onSilence = (sinceMs: number): void => {
      silent.abort(RpcError.of('CONNECTION_LOST', `director ${director.name} has stopped responding`));
      director.onSilence(sinceMs);
    };
    let isAbandoned = false;
    const abandon = (why: string): void => {
      isAbandoned = true;
      silent.abort(RpcError.of('CONNECTION_LOST', `the watch has left director ${director.name}: ${why}`));
    };
    director.watches.add(abandon);
    // Any traffic from the director proves that it is alive. Otherwise watches would abandon a director that is merely
    // busy.
    let carrier: Carrier = director.channel;
    const onCarrier = (own: Carrier): void => {
      carrier = own;
    };
    const { clock, ended } = this.deps;
    const starting = new IdleTimer(clock, CONNECT_TIMEOUT_MS, onSilence, () => carrier.heardMs);
    const listener = { waitingSinceMs: 0, onSilence };
    let stopListening: (() => void) | undefined;
    const ending = linkSignals(signal, silent.signal, ended);
    try {
      for await (const bytes of open({ priority: 'data', signal: ending.signal, timeoutMs: 0, onCarrier })) {
        listener.waitingSinceMs = Number.POSITIVE_INFINITY; // While the reader is busy with the message, the director is not silent.
        const deliveries = decode(bytesOf(bytes));
        for (const { message } of deliveries) {
          if (message.type !== 'started' || stopListening !== undefined) continue;
          starting.stop();
          stopListening = this.silence.add(carrier, silenceLimitMs(message.heartbeatMs), listener);
        }
        yield deliveries;
        listener.waitingSinceMs = clock.nowMs();
      }
      if (!signal.aborted) throw RpcError.of('CONNECTION_LOST', `director ${director.name} ended the watch`);
    } catch (thrown) {
      const error = RpcError.from(silent.signal.aborted ? silent.signal.reason : thrown);
      if (!isAbandoned && !forbidsSharing(error) && !isMoved(error)) this.onFailure(director, error);
      throw error;
    } finally {
      director.watches.delete(abandon);
      ending.unlink();
      starting.stop();
      stopListening?.();
    }
  }

  private onFailure(director: KnownDirector, error: RpcError): void {
    if (isAtWatchLimit(error)) this.warn(director, error);
    this.deps.onDirectorFailed(director, error);
  }

  /**
   * Started watches, and those of locks and elections, wait for a slot without an error, so the condition is logged.
   */
  private warn(director: KnownDirector, { reason, message }: RpcError): void {
    const nowMs = this.deps.clock.nowMs();
    if (nowMs - this.warnedAtMs < WARN_MS) return;
    this.warnedAtMs = nowMs;
    this.deps.logger.warn(
      { director: director.name, reason, cause: message },
      'a director has reached its watch limit',
    );
  }
}

/**
 * Whether the error of a shared stream means that watches need separate streams: a message exceeds
 * `rpc.messageBytesMax`, which must end only the affected watch.
 */
function forbidsSharing({ reason }: RpcError): boolean {
  return reason === 'MESSAGE_TOO_LARGE';
}

/** @throws RpcError `PEER_VIOLATION` */
function bytesOf(message: unknown): Uint8Array {
  if (message instanceof Uint8Array) return message;
  throw RpcError.of('PEER_VIOLATION', 'a director’s watch message is not made of bytes');
}

/** A watch that must be notified when its director stops responding. */
interface SilenceListener {
  /** When the watch started waiting for its next message; `Infinity` while its reader is busy with the last one. */
  waitingSinceMs: number;
  onSilence(sinceMs: number): void;
}

/** Detects connections that have stopped receiving. All watches on a connection share one timer. */
export class WatchSilence {
  private readonly clock: Clock;
  private readonly groups = new Map<Carrier, SilenceGroup>();

  constructor(clock: Clock) {
    this.clock = clock;
  }

  /** Returns a function that removes the listener. The first listener of a connection chooses `timeoutMs` for all. */
  add(carrier: Carrier, timeoutMs: number, listener: SilenceListener): () => void {
    const group = this.groups.get(carrier) ?? { listeners: new Set(), timer: this.arm(carrier, timeoutMs) };
    this.groups.set(carrier, group);
    group.listeners.add(listener);
    return () => {
      if (!group.listeners.delete(listener) || group.listeners.size > 0) return;
      group.timer.stop();
      this.groups.delete(carrier);
    };
  }

  private arm(carrier: Carrier, timeoutMs: number): IdleTimer {
    const onTimeout = (sinceMs: number): void => {
      const group = this.groups.get(carrier);
      if (group === undefined) return;
      group.timer = this.arm(carrier, timeoutMs);
      // A busy reader may have caused the silence through backpressure. Its watch is checked next time.
      const latestMs = this.clock.nowMs() - timeoutMs / 2;
      for (const listener of [...group.listeners]) if (listener.waitingSinceMs <= latestMs) listener.onSilence(sinceMs);
    };
    return new IdleTimer(this.clock, timeoutMs, onTimeout, () => carrier.heardMs);
  }
}

interface SilenceGroup {
  readonly listeners: Set<SilenceListener>;
  timer: IdleTimer;
}

const WATCH = methodRef(MetadataService, 'watch');
const WATCH_MANY = methodRef(MetadataService, 'watchMany');
const SEPARATE_MS = 60_000;
const WARN_MS = 60_000;
const CONNECT_TIMEOUT_MS = 3_000;
