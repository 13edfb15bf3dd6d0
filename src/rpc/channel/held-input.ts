import { finished, Readable } from 'node:stream';
import { adoptError, asOperationError, operationError, originOf, type RpcError, setOrigin } from '../../base/index.js';
import { setImmediate } from '../../system/index.js';
import { MessageQueue } from '../messages/queue.js';
import { MessageSource } from '../messages/source.js';
import { isIterator, isNodeStream, isOpenBeforeRead, isWebStream } from '../messages/source-kinds.js';
import type { Messages } from '../stream-input.js';
import { type CallerLifetime, RetryWait } from './retry-wait.js';

/**
 * The input of a streaming call that is open before it is read, such as a file. It is held from the moment of the call, and
 * closed after its last holder has ended. A call that passes through interceptors or `context.client` holds it once per layer.
 * If the call fails before anything has read the input, the input first waits for a retry.
 */
export class HeldInput {
  private readonly input: Messages;
  private readonly source: MessageSource;
  private readonly holders = new Set<ErrorListener>();
  /** Whether it was closed although no call had read it. */
  private isDiscarded = false;
  private hasIteratorBeenRead = false;
  /** Whether the last call has failed. */
  private mayBeRetried = false;
  private firstFailureMs: number | undefined;
  private retryWait: RetryWait | undefined;

  private constructor(input: Messages) {
    this.input = input;
    this.source = new MessageSource(input);
    const report = (error: unknown): void => {
      // The reader closes an input that the handler no longer needs, and the reply may still follow.
      if (MessageSource.readerOf(input)?.isTruncated === true) return;
      for (const onError of this.holders) onError(error);
    };
    if (isNodeStream(input)) input.once('error', report);
    else if (input instanceof ReadableStream) finished(input as unknown as Readable, (error) => error && report(error));
    else if (isIterator(input)) this.observe(input);
  }

  /** `undefined` for an input that needs no closing until it is read, and for one that another call owns. */
  static of(input: Messages): HeldInput | undefined {
    if (!isOpenBeforeRead(input) || input instanceof MessageSource || input instanceof MessageQueue) return undefined;
    const known = heldInputs.get(input);
    if (known !== undefined) return known;
    RetryWait.expireOldestAtLimit();
    const held = new HeldInput(input);
    heldInputs.set(input, held);
    return held;
  }

  /**
   * Keeps the input open, and passes its error to `onError`, until {@link release}.
   *
   * @throws the error with which the input has failed; RpcError `INPUT_INVALID` if it was closed, because it would seem empty
   */
  hold(onError: ErrorListener): void {
    const { input } = this;
    if (isNodeStream(input) && input.errored) throw unsentError(adoptError(input.errored));
    const isClosed = this.isDiscarded || MessageSource.readerOf(input)?.isTruncated === true;
    // An iterator can ignore `return`, and a socket is left open.
    if (isClosed && (isNodeStream(input) ? input.destroyed : isWebStream(input))) throw closedError();
    this.retryWait?.cancel();
    // The program may have taken a message between two calls.
    if (this.holders.size === 0) this.hasIteratorBeenRead = false;
    this.holders.add(onError);
  }

  /** The outermost layer of a call is the last to release its input, so it decides whether a retry may follow. */
  release(onError: ErrorListener, caller: CallerLifetime, mayBeRetried: boolean): void {
    this.mayBeRetried = mayBeRetried;
    if (!this.holders.delete(onError) || this.holders.size > 0) return;
    const isTakenBack = this.watchForReader();
    // The code that catches the call's error may pass the unread input to another call, or read it.
    setImmediate(() => {
      if (this.holders.size === 0 && !isTakenBack()) this.onUnused(onError, caller);
    });
  }

  /** Returns a function that tells whether the program has begun to read the input since now. */
  private watchForReader(): () => boolean {
    const hadReader = this.hasReader();
    const dataListeners = this.dataListeners();
    return () => this.isFlowing() || (this.hasReader() && !hadReader) || this.dataListeners() > dataListeners;
  }

  private onUnused(onError: ErrorListener, caller: CallerLifetime): void {
    this.retryWait?.cancel();
    const reader = MessageSource.readerOf(this.input);
    if (reader !== undefined) {
      this.isDiscarded = false;
      void reader.close();
      return;
    }
    // An interceptor may have left a call running that reads the input through a generator.
    onError(closedError());
    // A pipe of an interceptor may have taken messages, which a retry would lack.
    const isPartlyRead = this.hasReader() || (this.dataListeners() > 0 && this.isDisturbed());
    if (caller.closeUnreadInput === 'never' && !isPartlyRead) return;
    const mayWait = caller.closeUnreadInput !== 'immediately' && caller.ended?.aborted !== true;
    const isReusable = !isPartlyRead && !(isNodeStream(this.input) && this.input.destroyed);
    if (this.mayBeRetried && mayWait && isReusable) this.awaitRetry(caller);
    else this.discard();
  }

  private awaitRetry(caller: CallerLifetime): void {
    const nowMs = caller.clock.nowMs();
    this.firstFailureMs ??= nowMs;
    const isTakenBack = this.watchForReader();
    const wasDisturbed = this.isDisturbed();
    this.retryWait = new RetryWait(caller, nowMs - this.firstFailureMs, () => {
      const wasRead = this.isDisturbed() && !wasDisturbed;
      if (!wasRead && !isTakenBack()) this.discard();
    });
  }

  private discard(): void {
    this.isDiscarded = true;
    void this.source.close();
  }

  private isFlowing(): boolean {
    return isNodeStream(this.input) && this.input.readableFlowing === true;
  }

  /** Whether a stream has ever been read. It reveals a reader that has no listener or lock between its reads. */
  private isDisturbed(): boolean {
    return Readable.isDisturbed(this.input as Readable);
  }

  private hasReader(): boolean {
    const { input } = this;
    if (isNodeStream(input)) return input.listenerCount('readable') > 0;
    return isWebStream(input) ? input.locked : this.hasIteratorBeenRead;
  }

  /** A new listener reveals a pipe, which does not flow while its destination is full. */
  private dataListeners(): number {
    return isNodeStream(this.input) ? this.input.listenerCount('data') : 0;
  }

  /** Unlike a stream, an iterator does not show that it has a reader, and a closed one seems complete. */
  private observe(iterator: AsyncIterator<unknown>): void {
    const { next } = iterator;
    const value: typeof next = async (...args) => {
      this.hasIteratorBeenRead = true;
      const result = await next.apply(iterator, args);
      if (result.done === true && this.isDiscarded) throw closedError();
      return result;
    };
    Reflect.defineProperty(iterator, 'next', { value, writable: true, configurable: true });
  }
}

function closedError(): RpcError {
  return operationError(
    'INPUT_INVALID',
    'an earlier call has closed this input: open it again for each call; if nothing had read it, see rpc.closeUnreadInput',
  );
}

type ErrorListener = (error: unknown) => void;

const heldInputs = new WeakMap<object, HeldInput>();

/** The error of a call whose input had failed before the call began. */
function unsentError(failure: RpcError): RpcError {
  return asOperationError(setOrigin(failure.copy({ maybeExecuted: false }), originOf(failure)));
}
