import { LIMITS } from '../../base/index.js';
import { hasRequest, messagesOf } from '../stream-input.js';
import { capturedBytes, captureMessage, type NamedMethod } from './encoding.js';
import { MessageSource } from './source.js';

/**
 * The input of a streaming call that may need several attempts. It keeps the encoded messages until a worker has accepted the
 * call, so that the attempt after a rejection can send them again. Its owner calls {@link endAttempts} when the call has ended.
 */
export class ResendableSource extends MessageSource {
  /** All messages that were read; `undefined` once they cannot be sent again. */
  private kept: unknown[] | undefined = [];
  private keptBytes = 0;
  /** The read of the next message to keep, which can outlast its attempt. The end of the input and its error stay here. */
  private reading: Promise<IteratorResult<unknown>> | undefined;
  /** Continues the attempt that waits at the limit of kept bytes. */
  private proceed: (() => void) | undefined;
  private hasAttempt = false;
  private readonly method: NamedMethod;
  /** What each attempt sends before the messages: the request, if the call has one. */
  private readonly prefix: readonly unknown[];

  /** @param input a result of `captureInput` */
  constructor(input: unknown, method: NamedMethod) {
    super(messagesOf(input));
    this.prefix = hasRequest(input) ? [input.request] : [];
    this.method = method;
  }

  /** Whether another attempt would get all messages, and no handler has used any of them. */
  get isResendable(): boolean {
    return this.kept !== undefined || !this.isOpened;
  }

  /** Reads a message without keeping it. */
  override next(): Promise<IteratorResult<unknown>> {
    this.dropKept();
    return super.next();
  }

  /**
   * Returns the messages for an attempt, from the first one. Closing them leaves the input open while it can be sent again.
   *
   * @param onLimit called when the attempt has to wait for {@link commit}, because too many bytes are kept
   */
  beginAttempt(onLimit?: () => void): AttemptMessages {
    let { kept } = this;
    const prefix = [...this.prefix];
    let position = 0;
    let isClosed = false;
    this.hasAttempt = true;
    const next = (): Promise<IteratorResult<unknown>> => {
      if (isClosed) return Promise.resolve(END);
      if (prefix.length > 0) return Promise.resolve({ done: false, value: prefix.shift() });
      if (kept === undefined) return this.next();
      if (position < kept.length) return Promise.resolve({ done: false, value: kept[position++] });
      if (this.reading === undefined && this.kept === undefined) {
        kept = undefined;
        return this.next();
      }
      if (this.reading === undefined && this.isAtLimit) {
        const committed = new Promise<void>((resolve) => {
          this.proceed = resolve;
        });
        onLimit?.();
        return committed.then(next);
      }
      position += 1;
      this.reading ??= this.readInto(kept);
      return this.reading;
    };
    const close = async (): Promise<void> => {
      if (isClosed) return;
      isClosed = true;
      this.hasAttempt = false;
      this.proceed?.();
      if (!this.isResendable) await this.close();
    };
    return new AttemptMessages(next, close);
  }

  /** Gives up the kept messages, because a handler may have used them. The current attempt still sends them all. */
  commit(): void {
    this.dropKept();
    this.proceed?.();
    if (!this.hasAttempt && this.isOpened) void this.close();
  }

  /** Closes the input, unless nothing has read it: the program may then pass it to another call. */
  endAttempts(): void {
    this.hasAttempt = false;
    this.commit();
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

  private readInto(kept: unknown[]): Promise<IteratorResult<unknown>> {
    return super.next().then((result) => {
      if (result.done === true) return result;
      // The producer may reuse its buffer for the next message.
      const value = captureMessage(result.value, this.method);
      kept.push(value);
      if (this.kept !== undefined) this.countKept(capturedBytes(value) + ENTRY_BYTES);
      this.reading = undefined;
      return { done: false, value };
    });
  }
}

/** The messages of a {@link ResendableSource} as one attempt reads them. */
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
const END: IteratorReturnResult<undefined> = Object.freeze({ done: true, value: undefined });
