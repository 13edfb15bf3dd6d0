import {
  type AbortSource,
  abortError,
  type Clock,
  FixedQueue,
  operationError,
  RpcError,
  stallTolerantTimer,
  type Timer,
} from '../../base/index.js';
import type { Stream } from '../../transport/index.js';

/** The stream is paused when more unread bytes or messages than this wait. QUIC's windows limit what the peer still sends. */
const PAUSE_BYTES = 256 * 1024;
const PAUSE_MESSAGES = 1_024;
/** A sender that was asked to pause may exceed both by this factor, with the messages that are already on their way. */
const IN_FLIGHT_FACTOR = 32;
/** The unread bytes of all streams of a connection whose senders are paused. Flow control does not limit them. */
const BACKLOG_BYTES_MAX = 256 * 2 ** 20;

/**
 * The received messages of a stream, for a `for await` loop. While the loop is slower than the sender, the stream is paused,
 * and flow control slows the sender down. `onAbandoned` is called when the loop ends early.
 */
export class MessageQueue implements AsyncIterableIterator<unknown> {
  /** Tried before flow control. Returns whether the sender could be asked. */
  setSenderPaused: ((isPaused: boolean) => boolean) | undefined;
  /** When it is aborted, the reader gets its error instead of the waiting messages, even if the stream has ended. */
  signal: AbortSource | undefined;
  /** Called when the reader first asks for a message. */
  onFirstRead: (() => void) | undefined;
  private readonly stream: Stream;
  private readonly onAbandoned: () => void;
  private readonly unread: UnreadStreams | undefined;
  private readonly onFreed: (bytes: number) => void;
  private readonly values = new FixedQueue<unknown>();
  private readonly sizes = new FixedQueue<number>();
  private waitingBytes = 0;
  /** The size of the last message yielded. The consumer is assumed to hold it until it requests the next one. */
  private lastBytes = 0;
  private paused = false;
  private isSenderPaused = false;
  private ended = false;
  private error: RpcError | undefined;
  private waiter: { resolve(result: IteratorResult<unknown>): void; reject(error: unknown): void } | undefined;

  /**
   * @param unread is notified when the stream is paused and resumed
   * @param onFreed receives the size of messages that the consumer has released
   */
  constructor(
    stream: Stream,
    onAbandoned: () => void,
    unread?: UnreadStreams,
    onFreed: (bytes: number) => void = () => undefined,
  ) {
    this.stream = stream;
    this.onAbandoned = onAbandoned;
    this.unread = unread;
    this.onFreed = onFreed;
  }

  /** Adds a message that has `sizeBytes` after decompression. */
  push(value: unknown, sizeBytes: number): void {
    if (this.ended) return;
    const waiter = this.waiter;
    if (waiter !== undefined) {
      this.waiter = undefined;
      this.lastBytes = sizeBytes;
      waiter.resolve({ value, done: false });
      return;
    }
    this.values.push(value);
    this.sizes.push(sizeBytes);
    this.waitingBytes += sizeBytes;
    if (this.paused || !this.exceeds(1)) return;
    this.isSenderPaused ||= this.setSenderPaused?.(true) === true;
    if (!this.isSenderPaused || this.exceeds(IN_FLIGHT_FACTOR)) {
      this.paused = true;
      this.stream.pause();
      this.unread?.paused(this);
    }
    if (this.isSenderPaused) this.unread?.setBacklog(this, this.waitingBytes);
  }

  /** Cancels the stream and discards its unread messages. The reader gets `error`. */
  evict(error: RpcError): void {
    void this.return();
    this.error = error;
  }

  /** Call it after the last message. Waiting messages are still delivered, and then the error if there is one. */
  finish(error?: RpcError): void {
    if (this.ended) return;
    this.ended = true;
    this.error = error;
    const waiter = this.waiter;
    if (waiter === undefined) return;
    this.waiter = undefined;
    this.settleEnd(waiter.resolve, waiter.reject);
  }

  /** Like {@link finish}, but discards the waiting messages. */
  abort(error: RpcError): void {
    this.finish(error);
    if (this.values.length > 0) this.evict(error);
  }

  next(): Promise<IteratorResult<unknown>> {
    if (this.onFirstRead !== undefined) {
      this.onFirstRead();
      this.onFirstRead = undefined;
    }
    if (this.values.length > 0 && this.signal?.aborted === true) this.evict(abortError(this.signal, true));
    if (this.lastBytes > 0) this.onFreed(this.lastBytes);
    this.lastBytes = 0;
    if (this.values.length > 0) {
      const value = this.values.shift();
      this.lastBytes = this.sizes.shift() ?? 0;
      this.waitingBytes -= this.lastBytes;
      if (this.isSenderPaused && !this.exceeds(1 / 4)) {
        this.isSenderPaused = false;
        this.setSenderPaused?.(false);
        this.unread?.resumed(this);
      }
      if (this.paused && !this.exceeds(1 / 4)) {
        this.paused = false;
        this.stream.resume();
        this.unread?.resumed(this);
      }
      return Promise.resolve({ value, done: false });
    }
    return new Promise((resolve, reject) => {
      if (this.ended) this.settleEnd(resolve, reject);
      else if (this.waiter !== undefined) {
        reject(operationError('INPUT_INVALID', 'next() was called while an earlier next() was waiting'));
      } else this.waiter = { resolve, reject };
    });
  }

  return(): Promise<IteratorResult<unknown>> {
    const leaving = !this.ended;
    this.ended = true;
    this.error = undefined;
    this.values.clear();
    this.sizes.clear();
    this.onFreed(this.waitingBytes + this.lastBytes);
    this.waitingBytes = 0;
    this.lastBytes = 0;
    const waiter = this.waiter;
    this.waiter = undefined;
    waiter?.resolve({ value: undefined, done: true });
    if (leaving) this.onAbandoned();
    return Promise.resolve({ value: undefined, done: true });
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  private exceeds(factor: number): boolean {
    return this.waitingBytes > factor * PAUSE_BYTES || this.values.length > factor * PAUSE_MESSAGES;
  }

  private settleEnd(resolve: (result: IteratorResult<unknown>) => void, reject: (error: unknown) => void): void {
    const error = this.error;
    this.error = undefined;
    if (error === undefined) resolve({ value: undefined, done: true });
    else reject(error);
  }
}

/**
 * Detects when several streams of a connection go unread for a while. Their unread bytes use up the connection's
 * flow-control window, and would block the peer from sending anything else.
 */
export class UnreadStreams {
  private readonly clock: Clock;
  private readonly countMax: number;
  private readonly onTooMany: () => void;
  /** The paused streams, and when each was paused. */
  private readonly sinceMs = new Map<object, number>();
  /** The unread bytes of the streams whose senders are paused, longest pause first. */
  private readonly backlogs = new Map<MessageQueue, number>();
  private backlogBytes = 0;
  private timer: Timer | undefined;

  /** @param countMax the number of unread streams that use up half of the window */
  constructor(clock: Clock, countMax: number, onTooMany: () => void) {
    this.clock = clock;
    this.countMax = countMax;
    this.onTooMany = onTooMany;
  }

  paused(stream: object): void {
    this.sinceMs.set(stream, this.clock.nowMs());
    this.plan();
  }

  /** The stream is read again, or has ended. */
  resumed(stream: MessageQueue): void {
    this.sinceMs.delete(stream);
    this.backlogBytes -= this.backlogs.get(stream) ?? 0;
    this.backlogs.delete(stream);
  }

  /** Beyond the connection's limit, ends the streams that have been paused for longest. */
  setBacklog(stream: MessageQueue, bytes: number): void {
    this.backlogBytes += bytes - (this.backlogs.get(stream) ?? 0);
    this.backlogs.set(stream, bytes);
    for (const oldest of this.backlogs.keys()) {
      if (this.backlogBytes <= BACKLOG_BYTES_MAX) return;
      this.resumed(oldest);
      const message = `slow readers hold more than ${BACKLOG_BYTES_MAX} bytes of this connection's messages`;
      oldest.evict(RpcError.of('OVERLOADED', message, { maybeExecuted: true }));
    }
  }

  private plan(): void {
    // After a stall, this process gets time to read before the streams count as unread.
    if (this.sinceMs.size >= this.countMax)
      this.timer ??= stallTolerantTimer(this.clock, UNREAD_MS, () => this.check());
  }

  private check(): void {
    this.timer = undefined;
    const untilMs = this.clock.nowMs() - UNREAD_MS;
    let count = 0;
    for (const sinceMs of this.sinceMs.values()) if (sinceMs <= untilMs) count += 1;
    if (count >= this.countMax) this.onTooMany();
    else this.plan();
  }
}

/** A reader that only pauses for a moment does not count. */
const UNREAD_MS = 100;
