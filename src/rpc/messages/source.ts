import { AsyncResource } from 'node:async_hooks';
import { types } from 'node:util';
import { operationError, RpcError } from '../../base/index.js';
import { copyWithin } from './copy.js';
import { END, iteratorOf } from './readers.js';
import { BARE_BYTES, hasMethod, isBareBytes, isNodeStream, isOneShot } from './source-kinds.js';

/**
 * Reads the messages that an application provides: the input of a call, or the output of a handler. Unlike a `for await` loop,
 * it can close them while they are quiet. Only a generator cannot be interrupted; it ends at its next `yield`.
 */
export class MessageSource implements AsyncIterableIterator<unknown> {
  /** The async context in which the messages were provided. */
  readonly scope = new AsyncResource('FlotillaMessages');
  private readonly iterator: AsyncIterator<unknown>;
  private readonly isGenerator: boolean;
  /** The value that a handler's generator returns is its last message. An interceptor's `for await` would drop it otherwise. */
  private expectsReturnedValue = false;
  /** The reads that {@link start} has begun, until the reader takes them. */
  private readonly earlyReads: Read[] = [];
  private isStarted: boolean;
  /** Whether the iterator has ended by itself, after which its `return` must not be called. */
  private hasEnded = false;
  private endRead: ((result: IteratorResult<unknown>) => void) | undefined;
  private closing: Promise<void> | undefined;
  /** Set if someone other than the reader has closed it. */
  private interruption: { readonly reason: unknown } | undefined;
  private readonly onError: (error: unknown) => void;

  /** @param onError is notified if the messages fail before they are closed, even while nothing reads them */
  constructor(messages: unknown, onError?: (error: unknown) => void) {
    this.onError = (error) => {
      if (this.closing === undefined) onError?.(error);
    };
    this.iterator = iteratorOf(messages, this.onError);
    this.isStarted = isNodeStream(messages);
    // The library's own feeds replace `return` with one that interrupts them.
    this.isGenerator = types.isGeneratorObject(this.iterator) && !Object.hasOwn(this.iterator, 'return');
  }

  /**
   * Takes the input of a call, so that nothing is lost before it is read.
   *
   * @throws RpcError `INPUT_INVALID` if it lacks its first messages
   */
  static ofInput(input: object, onError?: (error: unknown) => void): MessageSource {
    const source = MessageSource.claim(input, onError);
    // A cursor that the call has closed would seem empty to the next one.
    if (hasMethod(input, 'next')) markUsed(input);
    source.start();
    return source;
  }

  /** Like {@link ofInput}, for what a handler has returned. An iterator is not started, because it may be the handler itself. */
  static hold(output: unknown): MessageSource {
    const source = MessageSource.claim(output);
    const isAsync = hasMethod(output, Symbol.asyncIterator);
    // A hand-written iterator may end with any value. Generators have `throw`, also those that a compiler has rewritten.
    source.expectsReturnedValue = hasMethod(isAsync ? source.iterator : output, 'throw');
    if (isAsync && !hasMethod(output, 'next')) source.start();
    return source;
  }

  private static claim(messages: unknown, onError?: (error: unknown) => void): MessageSource {
    if (isBareBytes(messages)) throw new TypeError(BARE_BYTES);
    claimOnce(Object(messages));
    const source = new MessageSource(messages, onError);
    // An iterable may hand out the same generator each time.
    if (source.iterator !== messages) claimOnce(source.iterator);
    return source;
  }

  /** Whether a stream or an iterator has ended or was closed. */
  get isFinished(): boolean {
    return this.closing !== undefined || this.hasEnded;
  }

  /**
   * Reads the first messages now, because a generator or another wrapper attaches to its own source only when it is read, and
   * may yield a header before that.
   */
  start(): void {
    if (this.isStarted) return;
    this.isStarted = true;
    this.readEarly({ messages: EARLY_MESSAGES_MAX, bytes: EARLY_BYTES_MAX }).catch(this.onError);
  }

  next(): Read {
    if (this.closing !== undefined) return this.end(END);
    this.isStarted = true;
    return this.earlyReads.shift() ?? this.readMessage();
  }

  /** Closes the messages for their reader. Resolves when they have ended. Idempotent. */
  async return(): Read {
    // Errors are ignored, because the call already has its outcome.
    this.closing ??= this.scope.runInAsyncScope(() => this.release()).catch(() => undefined);
    await this.closing;
    return END;
  }

  /** Like {@link return}, but the reader gets `reason`. It would take an ordinary end for a complete stream. */
  async close(reason?: unknown): Promise<void> {
    const isComplete = this.hasEnded && this.earlyReads.length === 0;
    if (this.closing === undefined && !isComplete) this.interruption = { reason };
    await this.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  private readEarly(budget: { messages: number; bytes: number }): Read {
    budget.messages -= 1;
    const read = this.readMessage().then((result) => {
      if (result.done === true || budget.messages === 0 || this.closing !== undefined) return result;
      // The producer may reuse its buffer or object for the next message.
      const value = copyWithin(budget, result.value);
      if (budget.bytes < 0) return result;
      // The reader gets an error after the messages that precede it.
      this.readEarly(budget).catch(() => undefined);
      return { done: false, value };
    });
    this.earlyReads.push(read);
    return read;
  }

  private readMessage(): Read {
    return this.expectsReturnedValue ? this.read().then(this.returnedAsMessage) : this.read();
  }

  private read(): Read {
    if (this.isGenerator) return this.iterator.next();
    // The `return` of a hand-written iterator often leaves its last `next` pending.
    return new Promise((resolve, reject) => {
      const endRead = (last: IteratorResult<unknown>): void => void this.end(last).then(resolve, reject);
      this.endRead = endRead;
      Promise.resolve(this.iterator.next()).then(
        (read) => {
          if (read?.done !== true) return resolve(read);
          this.hasEnded ||= this.closing === undefined;
          endRead(read);
        },
        (error: unknown) => {
          this.hasEnded ||= this.closing === undefined;
          reject(this.interruption?.reason ?? error);
        },
      );
    });
  }

  private readonly returnedAsMessage = (step: IteratorResult<unknown>): IteratorResult<unknown> => {
    if (step.done !== true || step.value === undefined) return step;
    this.expectsReturnedValue = false;
    return { done: false, value: step.value };
  };

  private async end(last: IteratorResult<unknown>): Read {
    if (this.interruption === undefined) return last;
    throw this.interruption.reason ?? RpcError.of('CANCELLED_BY_CALLER', 'the call of this stream has ended');
  }

  private async release(): Promise<void> {
    if (this.hasEnded || this.iterator.return === undefined) return;
    try {
      await this.iterator.return();
    } finally {
      this.endRead?.(END);
    }
  }
}

/** Makes later calls reject a source, because they would send only its rest. */
export function markUsed(source: object): void {
  used.add(source);
}

export function usedError(): RpcError {
  const advice = 'open a new one for each call and each retry, for example in the function of reopenable';
  return operationError('INPUT_INVALID', `an earlier call has used this stream or iterator: ${advice}`);
}

function claimOnce(source: object): void {
  if (used.has(source)) throw usedError();
  if (isOneShot(source)) used.add(source);
}

type Read = Promise<IteratorResult<unknown>>;

/**
 * How far a wrapper is read ahead. Reading also stops at a message that cannot be copied, such as a class instance. A wrapper with a
 * larger header is paused there, and misses what its source drops meanwhile.
 */
const EARLY_MESSAGES_MAX = 32;
const EARLY_BYTES_MAX = 32 * 1024;

const used = new WeakSet<object>();
