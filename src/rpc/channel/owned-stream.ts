/** Ties a streaming call to both of its ends in the calling program: the input that it sends, and the reader of its replies. */
import {
  type AbortSource,
  adoptError,
  eitherSignal,
  offAbort,
  onAbort,
  operationErrorFrom,
  RpcError,
} from '../../base/index.js';
import type { CallOptions } from '../caller.js';
import { type ClientInvoke, type ClientRequest, hasStreamInput, hasStreamResult } from '../interceptor.js';
import { attach, detach, openPartOf } from '../messages/attach.js';
import { InputUse } from '../messages/input-use.js';
import { isReopenable } from '../messages/reopenable.js';
import { iteratorOf, MessageSource } from '../messages/source.js';
import { hasMethod } from '../messages/source-kinds.js';
import { INTERNAL_PREFIX } from '../service.js';
import { isPipelineSource, type Messages, messagesOf, withMessages } from '../stream-input.js';
import { watchSignals } from './call.js';
import { CALL_OPTIONS } from './call-options.js';
import { HeldInput, type Holder } from './held-input.js';
import type { CallerLifetime } from './retry-wait.js';

/**
 * Makes a call with `start`. Wherever the call waits, an error of its input fails it, and `return` on its replies cancels it.
 * Its input is closed however it ends, unless a retry or the program takes it over.
 *
 * @param isInterceptor whether `start` is one
 */
export function ownStream<Options extends CallOptions>(
  caller: CallerLifetime,
  request: ClientRequest<Options>,
  start: ClientInvoke<Options>,
  isInterceptor = false,
): Promise<unknown> | AsyncIterable<unknown> {
  const { method, input } = request;
  const { kind } = method.definition;
  if (kind === 'unary' || method.name.startsWith(INTERNAL_PREFIX)) return start(request);
  const ownsInput = hasStreamInput(kind) && canLoseMessages(messagesOf(input));
  const hasOwner = request.options?.ownerSignal !== undefined;
  if (!ownsInput && (hasOwner || kind === 'clientStream')) return start(request);
  const owner = new StreamOwner(caller, isInterceptor);
  let owned: ClientRequest<Options>;
  try {
    const messages = ownsInput ? owner.takeInput(messagesOf(input)) : undefined;
    const options = owner.begin(request.options, hasStreamResult(kind));
    const isUnchanged = messages === undefined || messages === messagesOf(input);
    owned = Object.assign({}, request, { input: isUnchanged ? input : withMessages(input, messages), options });
  } catch (error) {
    owner.end();
    return hasStreamResult(kind) ? failedStream(error) : Promise.reject(operationErrorFrom(error));
  }
  try {
    const result = start(owned);
    return hasStreamResult(kind) ? new Replies(owner, result as AsyncIterable<unknown>) : replyOf(owner, result);
  } catch (error) {
    owner.end();
    throw error;
  } finally {
    owner.input?.yieldToCaller();
  }
}

/** False for a collection, for a reopenable input, and for one that an outer layer of the call reads. */
function canLoseMessages(source: unknown): boolean {
  const isProducer = hasMethod(source, Symbol.asyncIterator) || hasMethod(source, 'next') || isPipelineSource(source);
  return isProducer && !isReopenable(source) && !(source instanceof MessageSource);
}

/** A stream that throws `error` to its reader. */
// biome-ignore lint/correctness/useYield: it fails before its first message
export async function* failedStream(error: unknown): AsyncGenerator<never, void, undefined> {
  throw operationErrorFrom(error);
}

/**
 * Returns what a call throws, given an error that may be an interceptor's. Only an error with `maybeExecuted: false` could pass for
 * a handler's rejection of its own call, so the others need no mark.
 */
export function errorForCaller(thrown: unknown): unknown {
  return thrown instanceof RpcError && !thrown.maybeExecuted ? adoptError(thrown) : thrown;
}

class StreamOwner implements Holder {
  readonly isInterceptor: boolean;
  input: HeldInput | undefined;
  private readonly controller = new AbortController();
  private readonly caller: CallerLifetime;
  /** What this layer has made of the input that it was given, unless that is the input itself. */
  private attached: Messages | undefined;
  /** Set until the call has succeeded. */
  private use: InputUse | undefined;
  private progressAtStart = 0;
  private callerSignal: AbortSource | undefined;
  private inputError: RpcError | undefined;
  private hasEnded = false;
  /** Whether the call has started and was not completed, so that its end is a failure. */
  private mayBeRetried = false;

  constructor(caller: CallerLifetime, isInterceptor: boolean) {
    this.caller = caller;
    this.isInterceptor = isInterceptor;
  }

  /** Returns the messages to send. @throws RpcError if they have failed or were used */
  takeInput(source: unknown): Messages {
    const messages = attach(source);
    const openPart = openPartOf(messages);
    if (messages !== source) this.attached = messages;
    this.input = HeldInput.of(openPart);
    this.input?.requireOpen();
    this.use = InputUse.of(openPart);
    this.progressAtStart = this.use.progress;
    this.use.requireWhole();
    this.input?.hold(this);
    return messages;
  }

  /** Returns the options of the call. @throws RpcError if they are invalid, or an interceptor has piped the input too late */
  begin<Options extends CallOptions>(given: Options, hasReader: boolean): Options {
    const options = CALL_OPTIONS.read(given);
    const outerSignal = options.ownerSignal;
    // A signal is expensive. Only a reader or a held input aborts it, and interceptors need one for `origins`.
    const needsSignal = hasReader || this.input !== undefined || (this.isInterceptor && outerSignal === undefined);
    const ownerSignal = needsSignal ? eitherSignal(outerSignal, this.controller.signal) : outerSignal;
    if (this.use !== undefined) {
      const origin = (outerSignal && origins.get(outerSignal)) ?? this.use;
      // Only for a new wrapper, because a later pipe does not feed it.
      if (origin !== this.use && origin !== this.use.origin) origin.meter?.requireWholePipe();
      this.use.origin = origin;
      if (needsSignal && ownerSignal !== undefined) origins.set(ownerSignal, origin);
      // An abort releases the input even if the caller never reads the replies.
      this.callerSignal = watchSignals(options);
      onAbort(this.callerSignal, this.end);
      if (this.callerSignal?.aborted === true) this.end();
    }
    return Object.assign(options, { ownerSignal });
  }

  /** Call it when the program waits for a reply. */
  onStarted(): void {
    if (this.hasEnded || this.mayBeRetried) return;
    this.mayBeRetried = true;
    this.input?.yieldToHolder();
  }

  succeed(): void {
    this.use = undefined;
    this.complete();
  }

  /** Ends a call that has succeeded, or whose replies the program no longer needs. */
  complete(): void {
    if (!this.hasEnded) this.mayBeRetried = false;
    this.end();
  }

  cancel(): void {
    this.controller.abort();
  }

  /** Returns the error for the caller. If the input has failed, its `cause` is the input's own error. */
  errorFor(thrown: unknown): unknown {
    const { inputError } = this;
    // In a pool, the error has come back as a copy.
    const isOfInput = inputError !== undefined && thrown instanceof RpcError && thrown.message === inputError.message;
    return errorForCaller(isOfInput ? thrown.copy({ cause: inputError.cause }) : thrown);
  }

  /** Idempotent. */
  readonly end = (): void => {
    this.hasEnded = true;
    offAbort(this.callerSignal, this.end);
    this.use?.onFailure(this.progressAtStart, this.mayBeRetried);
    this.input?.release(this, this.caller, this.mayBeRetried && !isWithdrawn(this.callerSignal));
    if (this.attached !== undefined) detach(this.attached);
    this.attached = undefined;
  };

  onInputError(error: unknown): void {
    this.inputError = adoptError(error);
    this.controller.abort(this.inputError);
  }
}

/** The input that the program has passed to a call, by the `ownerSignal` that interceptors pass on with its options. */
const origins = new WeakMap<AbortSource, InputUse>();

/** Whether the program has cancelled the call. A timeout, as by `AbortSignal.timeout`, is a failure instead. */
function isWithdrawn(signal: AbortSource | undefined): boolean {
  return signal?.aborted === true && (signal.reason as Error | undefined)?.name !== 'TimeoutError';
}

async function replyOf(owner: StreamOwner, reply: unknown): Promise<unknown> {
  owner.onStarted();
  try {
    const value = await reply;
    owner.succeed();
    return value;
  } catch (error) {
    owner.end();
    throw owner.errorFor(error);
  }
}

/** Behaves like a generator, except that `return` does not wait for a pending `next`, which a quiet stream may never settle. */
class Replies implements AsyncGenerator<unknown> {
  private readonly owner: StreamOwner;
  private readonly replies: AsyncIterable<unknown>;
  private iterator: AsyncIterator<unknown> | undefined;
  private pendingReads = 0;
  private isReturned = false;

  constructor(owner: StreamOwner, replies: AsyncIterable<unknown>) {
    this.owner = owner;
    this.replies = replies;
  }

  get [Symbol.toStringTag](): string {
    return 'AsyncGenerator';
  }

  next(): Promise<IteratorResult<unknown>> {
    if (this.isReturned) return Promise.resolve({ done: true, value: undefined });
    this.owner.onStarted();
    this.pendingReads += 1;
    return Promise.resolve(this.open().next()).then(this.onResult, this.onError);
  }

  async return(value?: unknown): Promise<IteratorResult<unknown>> {
    this.isReturned = true;
    if (this.pendingReads > 0) this.owner.cancel();
    this.owner.complete();
    await this.open().return?.();
    return { done: true, value };
  }

  async throw(error: unknown): Promise<IteratorResult<unknown>> {
    await this.return();
    throw error;
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.return();
  }

  [Symbol.asyncIterator](): this {
    return this;
  }

  private open(): AsyncIterator<unknown> {
    this.iterator ??= iteratorOf(this.replies);
    return this.iterator;
  }

  private readonly onResult = (result: IteratorResult<unknown>): IteratorResult<unknown> => {
    this.pendingReads -= 1;
    if (result.done === true) this.owner.succeed();
    return result;
  };

  private readonly onError = (error: unknown): IteratorResult<unknown> => {
    this.pendingReads -= 1;
    this.owner.end();
    if (this.isReturned) return { done: true, value: undefined };
    throw this.owner.errorFor(error);
  };
}
