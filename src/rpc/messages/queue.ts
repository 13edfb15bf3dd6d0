import { type AbortSource, abortError, Denque, operationError, type RpcError } from '../../base/index.js';
import type { ReceiveWindow } from './flow/receive-window.js';
import { BACKLOG_BYTES, BACKLOG_MESSAGES } from './flow/receive-windows.js';
import type { HeapClaim } from './heap-claim.js';

/** The received messages of a stream, for a `for await` loop. Their sender gets credit as the loop reads them. */
export class MessageQueue implements AsyncIterableIterator<unknown> {
  /** `undefined` for the only reply of a call, which needs no credit. */
  readonly window: ReceiveWindow | undefined;
  /** Returns an error if the call is aborted or past its deadline. Asked while the reader of a stream that has ended is far behind. */
  overdueError: (() => RpcError | undefined) | undefined;
  /** When it is aborted, the reader gets its error instead of the waiting messages, even if the stream has ended. */
  signal: AbortSource | undefined;
  /** Called when the reader first asks for a message. */
  onFirstRead: (() => void) | undefined;
  /** Called when the reader gets the end of the stream, or leaves it. */
  onLastRead: (() => void) | undefined;
  /** Counts a message until the next one is delivered, because a loop that waits for that one still refers to it. */
  heap: HeapClaim | undefined;
  private readonly onAbandoned: () => void;
  private readonly onFreed: (bytes: number) => void;
  private readonly values = new Denque<unknown>();
  private readonly sizes = new Denque<number>();
  /** The heap of the last message yielded, followed by that of each waiting one. */
  private readonly heapSizes = new Denque<number>([0]);
  private waitingBytes = 0;
  /** The size of the last message yielded. It takes buffer memory until the consumer requests the next one. */
  private lastBytes = 0;
  /** The total size of the messages that have had to wait, and what it was on the wire. */
  private queuedBytes = 0;
  private queuedWireBytes = 0;
  private ended = false;
  private error: RpcError | undefined;
  private waiter: { resolve(result: IteratorResult<unknown>): void; reject(error: unknown): void } | undefined;

  /**
   * @param onAbandoned called when the loop ends early
   * @param onFreed receives the size of messages that the consumer has released
   */
  constructor(
    window: ReceiveWindow | undefined,
    onAbandoned: () => void,
    onFreed: (bytes: number) => void = () => undefined,
  ) {
    this.window = window;
    this.onAbandoned = onAbandoned;
    this.onFreed = onFreed;
  }

  get unreadBytes(): number {
    return this.waitingBytes;
  }

  /** Adds a message that has `sizeBytes` after decompression, and had `wireBytes` before. @throws as {@link HeapClaim.resize} */
  push(value: unknown, sizeBytes: number, wireBytes: number, heapBytes: number): void {
    if (this.ended) return;
    const waiter = this.waiter;
    this.heap?.change(waiter === undefined ? heapBytes : heapBytes - (this.heapSizes.shift() ?? 0));
    this.heapSizes.push(heapBytes);
    if (waiter !== undefined) {
      this.waiter = undefined;
      this.lastBytes = sizeBytes;
      this.window?.onRead(sizeBytes);
      waiter.resolve({ value, done: false });
      return;
    }
    this.values.push(value);
    this.sizes.push(sizeBytes);
    this.waitingBytes += sizeBytes;
    this.queuedBytes += sizeBytes;
    this.queuedWireBytes += wireBytes;
    this.window?.onQueued(sizeBytes);
  }

  /** Cancels the stream and discards its unread messages. The reader gets `error`. */
  evict(error: RpcError): void {
    void this.return();
    this.error = error;
  }

  /** Like {@link evict}, but the message that the reader holds is not reported as freed until it reads again. */
  evictUnread(error: RpcError): void {
    const { lastBytes } = this;
    this.lastBytes = 0;
    this.evict(error);
    this.lastBytes = lastBytes;
  }

  /** Call it after the last message. Waiting messages are still delivered, and then the error if there is one. */
  finish(error?: RpcError): void {
    if (this.ended) return;
    this.ended = true;
    this.error = error;
    if (error === undefined) this.window?.end();
    else this.window?.release();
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

  /**
   * Like {@link finish}, for a call that its caller has given up. A reader that is far behind gets only the next few messages
   * before the error, because a whole window could keep it busy for minutes.
   */
  cutShort(error: RpcError): void {
    this.finish(error);
    const compressionRatio = Math.max(1, this.queuedBytes / (this.queuedWireBytes + 1));
    let keptBytes = 0;
    for (let at = 0, count = this.values.length; at < count; at++) {
      const value = this.values.shift();
      const sizeBytes = this.sizes.shift() ?? 0;
      if (keptBytes <= REST_BYTES * compressionRatio && at < REST_MESSAGES) {
        this.values.push(value);
        this.sizes.push(sizeBytes);
        keptBytes += sizeBytes;
      } else this.error ??= error;
    }
    this.onFreed(this.waitingBytes - keptBytes);
    this.waitingBytes = keptBytes;
    this.overdueError = undefined;
    this.window?.release();
  }

  next(): Promise<IteratorResult<unknown>> {
    if (this.onFirstRead !== undefined) {
      this.onFirstRead();
      this.onFirstRead = undefined;
    }
    if (this.values.length > 0 && this.signal?.aborted === true) this.evict(abortError(this.signal, true));
    const overdue = this.ended && this.window?.isBacklogged === true ? this.overdueError?.() : undefined;
    if (overdue !== undefined) this.cutShort(overdue);
    if (this.lastBytes > 0) this.onFreed(this.lastBytes);
    this.lastBytes = 0;
    if (this.values.length > 0) {
      const value = this.values.shift();
      this.lastBytes = this.sizes.shift() ?? 0;
      this.waitingBytes -= this.lastBytes;
      this.heap?.change(-(this.heapSizes.shift() ?? 0));
      this.window?.onDequeued(this.lastBytes);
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
    this.onLastRead?.();
    this.window?.release();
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

  private settleEnd(resolve: (result: IteratorResult<unknown>) => void, reject: (error: unknown) => void): void {
    this.onLastRead?.();
    const error = this.error;
    this.error = undefined;
    if (error === undefined) resolve({ value: undefined, done: true });
    else reject(error);
  }
}

/** What a reader still gets after its call was given up, in bytes on the wire. */
const REST_BYTES = 2 * BACKLOG_BYTES;
const REST_MESSAGES = 8 * BACKLOG_MESSAGES;
