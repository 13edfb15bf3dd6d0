import { finished, type Readable } from 'node:stream';
import { adoptError, asOperationError, operationError, originOf, type RpcError, setOrigin } from '../../base/index.js';
import { nextTick, queueMicrotask, setImmediate } from '../../system/index.js';
import { FlowHold } from '../messages/flow-hold.js';
import { InputUse } from '../messages/input-use.js';
import { override } from '../messages/override.js';
import { MessageQueue } from '../messages/queue.js';
import { MessageSource } from '../messages/source.js';
import { carriesResponse, isIterator, isNodeStream, isOpenBeforeRead, isWebStream } from '../messages/source-kinds.js';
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
  private readonly use: InputUse;
  private readonly flow: FlowHold | undefined;
  /** Outermost first. */
  private readonly holders = new Set<Holder>();
  /** Whether it was closed although no call had read it. */
  private isDiscarded = false;
  /** The input's progress when its last call began. */
  private progressAtCall = 0;
  /** Whether the last call has failed. */
  private mayBeRetried = false;
  private firstFailureMs: number | undefined;
  private retryWait: RetryWait | undefined;

  private constructor(input: Messages) {
    this.input = input;
    this.source = new MessageSource(input);
    this.use = InputUse.of(input);
    this.flow = FlowHold.of(input);
    const report = (error: unknown): void => {
      // The reader closes an input that the handler no longer needs, and the reply may still follow.
      if (MessageSource.readerOf(input)?.isTruncated === true) return;
      for (const holder of this.holders) holder.onInputError(error);
    };
    if (isNodeStream(input)) input.once('error', report);
    else if (input instanceof ReadableStream) finished(input as unknown as Readable, (error) => error && report(error));
    else if (isIterator(input)) this.rejectEnd(input);
  }

  /** `undefined` for an input that needs no closing until it is read, and for one that another call owns. */
  static of(input: Messages): HeldInput | undefined {
    if (!isOpenBeforeRead(input) || input instanceof MessageQueue) return undefined;
    const known = heldInputs.get(input);
    if (known !== undefined) return known;
    RetryWait.expireOldestAtLimit();
    const held = new HeldInput(input);
    heldInputs.set(input, held);
    return held;
  }

  /** @throws the error with which the input has failed; RpcError `INPUT_INVALID` if it was closed, because it would seem empty */
  requireOpen(): void {
    const { input } = this;
    if (isNodeStream(input) && input.errored) throw unsentError(adoptError(input.errored));
    const isClosed = this.isDiscarded || MessageSource.readerOf(input)?.isTruncated === true;
    // An iterator can ignore `return`, and a socket is left open.
    if (isClosed && (isNodeStream(input) ? input.destroyed : isWebStream(input))) throw closedError();
  }

  /** Keeps the input open and from flowing, and passes its error to `holder`, until {@link release}. */
  hold(holder: Holder): void {
    this.retryWait?.cancel();
    // The program may have taken a message between two calls.
    if (this.holders.size === 0) this.progressAtCall = this.use.progress;
    this.holders.add(holder);
    if (this.use.meter !== undefined) this.use.meter.isInCall = true;
    this.flow?.hold(holder.isInterceptor);
    if (this.flow === undefined || !holder.isInterceptor) return;
    // Ends the effect of `yieldToCaller` before an asynchronous interceptor continues.
    queueMicrotask(this.yieldToHolder);
    nextTick(this.yieldToHolder);
  }

  /** Call it when the call returns to the program. A listener that the program adds now only watches the stream. */
  yieldToCaller(): void {
    if (this.flow !== undefined) this.flow.expectsReader = false;
  }

  /** Lets the innermost holder read a stream with a listener or a pipe, if it is an interceptor. */
  readonly yieldToHolder = (): void => {
    if (this.flow !== undefined) this.flow.expectsReader = [...this.holders].at(-1)?.isInterceptor === true;
  };

  /** The outermost layer of a call is the last to release its input, so it decides whether a retry may follow. */
  release(holder: Holder, caller: CallerLifetime, mayBeRetried: boolean): void {
    this.mayBeRetried = mayBeRetried;
    if (!this.holders.delete(holder)) return;
    this.yieldToHolder();
    if (this.holders.size > 0) return;
    this.flow?.release();
    if (this.use.meter !== undefined) this.use.meter.isInCall = false;
    const isTakenBack = this.watchForReader();
    // The code that catches the call's error may pass the unread input to another call, or read it.
    setImmediate(() => {
      if (this.holders.size === 0 && !isTakenBack()) this.onUnused(holder, caller);
    });
  }

  /** Returns a function that tells whether the program has begun to read the input since now. */
  private watchForReader(): () => boolean {
    const hadReader = this.hasReader();
    const dataListeners = this.dataListeners();
    return () => this.isFlowing() || (this.hasReader() && !hadReader) || this.dataListeners() > dataListeners;
  }

  private onUnused(holder: Holder, caller: CallerLifetime): void {
    this.retryWait?.cancel();
    const reader = MessageSource.readerOf(this.input);
    if (reader !== undefined) {
      this.isDiscarded = false;
      void reader.close();
      return;
    }
    // An interceptor may have left a call running that reads the input through a generator.
    holder.onInputError(closedError());
    // A pipe of an interceptor may have taken messages, which a retry would lack.
    const isPartlyRead = this.hasReader() || this.use.progress > this.progressAtCall;
    if (this.isAwaited() && this.resume()) return;
    const mayWait = caller.ended?.aborted !== true;
    const isReusable = !isPartlyRead && !(isNodeStream(this.input) && this.input.destroyed);
    if (this.mayBeRetried && mayWait && isReusable) this.awaitRetry(caller);
    else this.discard();
  }

  private awaitRetry(caller: CallerLifetime): void {
    const nowMs = caller.clock.nowMs();
    this.firstFailureMs ??= nowMs;
    const isTakenBack = this.watchForReader();
    const { progress } = this.use;
    this.retryWait = new RetryWait(caller, nowMs - this.firstFailureMs, () => {
      if (this.use.progress <= progress && !isTakenBack()) this.discard();
    });
  }

  private discard(): void {
    if (this.resume()) return;
    this.isDiscarded = true;
    void this.source.close();
  }

  /** Leaves a stream to its listeners and pipes, if only the call has stopped it. Returns whether it did. */
  private resume(): boolean {
    if (this.flow?.isInterrupted !== true) return false;
    (this.input as Readable).resume();
    return true;
  }

  /** Whether a pipe, a listener or a connection waits for the end of a stream, which therefore cannot wait for a retry. */
  private isAwaited(): boolean {
    const { input } = this;
    return (
      isNodeStream(input) && (input.listenerCount('end') + input.listenerCount('close') > 0 || carriesResponse(input))
    );
  }

  private isFlowing(): boolean {
    return isNodeStream(this.input) && this.input.readableFlowing === true;
  }

  private hasReader(): boolean {
    const { input } = this;
    if (isNodeStream(input)) return input.listenerCount('readable') > 0;
    return isWebStream(input) ? input.locked : this.use.progress > this.progressAtCall;
  }

  /** A new listener reveals a pipe, which does not flow while its destination is full. */
  private dataListeners(): number {
    return isNodeStream(this.input) ? this.input.listenerCount('data') : 0;
  }

  /** Unlike a stream, a closed iterator would seem complete to a later reader. */
  private rejectEnd(iterator: AsyncIterator<unknown>): void {
    override(iterator, 'next', (next) => async (...args) => {
      const result = await next(...args);
      if (result.done === true && this.isDiscarded) throw closedError();
      return result;
    });
  }
}

function closedError(): RpcError {
  return operationError('INPUT_INVALID', 'an earlier call has closed this input: open it again for each call');
}

/** One layer of a call. */
export interface Holder {
  /** Whether the layer passes the input to an interceptor, and not to the code that sends it. */
  readonly isInterceptor: boolean;
  onInputError(error: unknown): void;
}

const heldInputs = new WeakMap<object, HeldInput>();

/** The error of a call whose input had failed before the call began. */
function unsentError(failure: RpcError): RpcError {
  return asOperationError(setOrigin(failure.copy({ maybeExecuted: false }), originOf(failure)));
}
