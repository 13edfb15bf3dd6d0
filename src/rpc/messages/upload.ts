import { LIMITS } from '../../base/index.js';
import { hasRequest, type Messages, messagesOf } from '../stream-input.js';
import { capturedBytes, captureMessage, type NamedMethod } from './encoding.js';
import { MessageQueue } from './queue.js';
import { END } from './readers.js';
import { isReopenable } from './reopenable.js';
import { MessageSource, markUsed, usedError } from './source.js';
import { isProducer } from './source-kinds.js';

/**
 * The one owner of the messages that a program has passed to a call: nothing else holds, reads or closes them. Interceptors and
 * the inner layers of the call get the `Upload` in their place. It passes through four states:
 *
 * - *unread*: it keeps the source from losing messages.
 * - *replayable*: attempts have read messages. It keeps them encoded, so that the attempt after a rejection can send them again.
 * - *committed*: a handler or an interceptor may have used messages. The current reader continues, and no other may begin.
 * - *closed*: that reader has ended, or the last layer of the call has released it.
 */
export class Upload implements AsyncIterable<unknown> {
  private readonly messages: Messages;
  private source: MessageSource | undefined;
  /** The number of layers that have not called {@link release}. */
  private holders = 1;
  private isRead = false;
  private isClosed = false;
  /** All messages that were read; `undefined` once they cannot be sent again. */
  private kept: unknown[] | undefined = [];
  private keptBytes = 0;
  /** The read of the next message to keep, which can outlast its attempt. The end of the input and its error stay here. */
  private reading: Promise<IteratorResult<unknown>> | undefined;
  /** Continues the attempt that waits at the limit of kept bytes. */
  private proceed: (() => void) | undefined;
  private hasAttempt = false;

  /**
   * @param onError is notified if the messages fail while nothing reads them
   * @throws RpcError `INPUT_INVALID` if they lack their first ones
   */
  constructor(messages: Messages, onError?: (error: unknown) => void) {
    this.messages = messages;
    // Reading the input of a handler would tell its own caller that it can no longer retry.
    const waitsForReader = isReopenable(messages) || messages instanceof MessageQueue;
    if (isProducer(messages) && !waitsForReader) this.open(onError);
  }

  /**
   * Returns the upload for the input of a call. The layer that asks for it must {@link release} it.
   *
   * @throws RpcError `INPUT_INVALID` if it was used
   */
  static of(input: unknown): Upload {
    const messages = messagesOf(input);
    if (!(messages instanceof Upload)) return new Upload(messages);
    if (messages.hasAttempt || (messages.isRead && !messages.isReplayable)) throw usedError();
    messages.holders += 1;
    return messages;
  }

  /** Whether another attempt would get all messages, and no handler has used any of them. */
  get isReplayable(): boolean {
    return !this.isClosed && (this.kept !== undefined || !this.isRead);
  }

  /** Whether it has touched the program's messages, which another call would then not get whole. */
  get isOpened(): boolean {
    return this.source !== undefined;
  }

  /** Whether the attempt reads no further until {@link commit}. */
  get awaitsCommit(): boolean {
    return this.kept !== undefined && this.isAtLimit;
  }

  /** For an interceptor, a buffer or another thread. They get the messages themselves, so none is kept. */
  [Symbol.asyncIterator](): MessageSource {
    if (this.isRead || this.hasAttempt) throw usedError();
    this.isRead = true;
    this.dropKept();
    return this.open();
  }

  /**
   * Returns the messages for an attempt, from the first one. Closing them leaves the input open while it can be sent again.
   *
   * @param input the captured input of the attempt, whose request precedes the messages
   * @param onLimit called when the attempt has to wait for {@link commit}, because too many bytes are kept
   * @throws RpcError `INPUT_INVALID` if it was used
   */
  beginAttempt(method: NamedMethod, input: unknown, onLimit?: () => void): AttemptMessages {
    if (!this.isReplayable || this.hasAttempt) throw usedError();
    let { kept } = this;
    const prefix = hasRequest(input) ? [input.request] : [];
    let position = 0;
    let isClosed = false;
    this.hasAttempt = true;
    const next = (): Promise<IteratorResult<unknown>> => {
      if (isClosed) return Promise.resolve(END);
      if (prefix.length > 0) return Promise.resolve({ done: false, value: prefix.shift() });
      if (kept === undefined) return this.read();
      if (position < kept.length) return Promise.resolve({ done: false, value: kept[position++] });
      if (this.reading === undefined && this.kept === undefined) {
        kept = undefined;
        return this.read();
      }
      if (this.reading === undefined && this.isAtLimit) {
        const committed = new Promise<void>((resolve) => {
          this.proceed = resolve;
        });
        onLimit?.();
        return committed.then(next);
      }
      position += 1;
      this.reading ??= this.readInto(kept, method);
      return this.reading;
    };
    const close = async (): Promise<void> => {
      if (isClosed) return;
      isClosed = true;
      this.hasAttempt = false;
      this.proceed?.();
      if (!this.isReplayable) await this.close();
    };
    return new AttemptMessages(next, close);
  }

  /** Gives up the kept messages, because a handler may have used them. The current attempt still sends them all. */
  commit(): void {
    this.dropKept();
    this.proceed?.();
    if (!this.hasAttempt && this.isRead) void this.close();
  }

  /** Call it once, when a layer of the call has ended. An interceptor may have left an inner one running. */
  release(): void {
    this.holders -= 1;
    if (this.holders === 0) void this.close();
  }

  /** An iterable may start again for each call. But if it does not, a retry would send only its rest. */
  onFailure(): void {
    if (this.isOpened && Symbol.asyncIterator in this.messages) markUsed(this.messages);
  }

  private open(onError?: (error: unknown) => void): MessageSource {
    if (this.source !== undefined) return this.source;
    this.source = MessageSource.ofInput(this.messages, onError);
    if (this.isClosed) void this.source.close();
    return this.source;
  }

  private read(): Promise<IteratorResult<unknown>> {
    this.isRead = true;
    return this.open().next();
  }

  private async close(): Promise<void> {
    this.isClosed = true;
    this.dropKept();
    await this.source?.close();
  }

  /** A small upload never waits for the others. */
  private get isAtLimit(): boolean {
    return this.keptBytes > (allKeptBytes > LIMITS.allResendBytesMax ? LIMITS.transferBytes : LIMITS.resendBytesMax);
  }

  private countKept(bytes: number): void {
    this.keptBytes += bytes;
    allKeptBytes += bytes;
  }

  private dropKept(): void {
    this.kept = undefined;
    this.countKept(-this.keptBytes);
  }

  private readInto(kept: unknown[], method: NamedMethod): Promise<IteratorResult<unknown>> {
    return this.read().then((result) => {
      if (result.done === true) return result;
      // The producer may reuse its buffer for the next message.
      const value = captureMessage(result.value, method);
      kept.push(value);
      if (this.kept !== undefined) this.countKept(capturedBytes(value) + ENTRY_BYTES);
      this.reading = undefined;
      return { done: false, value };
    });
  }
}

/** The messages of an {@link Upload} as one attempt reads them. */
export class AttemptMessages implements AsyncIterableIterator<unknown> {
  readonly next: () => Promise<IteratorResult<unknown>>;
  readonly close: () => Promise<void>;

  constructor(next: AttemptMessages['next'], close: AttemptMessages['close']) {
    this.next = next;
    this.close = close;
  }

  async return(): Promise<IteratorResult<unknown>> {
    await this.close();
    return END;
  }

  [Symbol.asyncIterator](): this {
    return this;
  }
}

/** All clients share the memory of their process. */
let allKeptBytes = 0;
/** The approximate memory that a kept message needs in addition to its bytes. */
const ENTRY_BYTES = 64;
