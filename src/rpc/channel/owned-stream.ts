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
import { iteratorOf } from '../messages/source.js';
import { INTERNAL_PREFIX } from '../service.js';
import { messagesOf } from '../stream-input.js';
import { watchSignals } from './call.js';
import { CALL_OPTIONS } from './call-options.js';
import { HeldInput } from './held-input.js';
import type { CallerLifetime } from './retry-wait.js';

/**
 * Makes a call with `start`. Wherever the call waits, an error of its input fails it, and `return` on its replies cancels it.
 * Its input is closed however it ends, unless a retry or the program takes it over.
 */
export function ownStream<Options extends CallOptions>(
  caller: CallerLifetime,
  request: ClientRequest<Options>,
  start: ClientInvoke<Options>,
): Promise<unknown> | AsyncIterable<unknown> {
  const { method, input } = request;
  const { kind } = method.definition;
  if (kind === 'unary' || method.name.startsWith(INTERNAL_PREFIX)) return start(request);
  const held = hasStreamInput(kind) ? HeldInput.of(messagesOf(input)) : undefined;
  const hasOwner = request.options?.ownerSignal !== undefined;
  if (held === undefined && (hasOwner || kind === 'clientStream')) return start(request);
  const owner = new StreamOwner(caller, held);
  let options: Options;
  try {
    options = owner.begin(request.options);
  } catch (error) {
    owner.end();
    return hasStreamResult(kind) ? failedStream(error) : Promise.reject(operationErrorFrom(error));
  }
  try {
    const result = start({ method, input, options });
    return hasStreamResult(kind) ? new Replies(owner, result as AsyncIterable<unknown>) : replyOf(owner, result);
  } catch (error) {
    owner.end();
    throw error;
  }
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

class StreamOwner {
  private readonly controller = new AbortController();
  private readonly caller: CallerLifetime;
  private readonly input: HeldInput | undefined;
  private callerSignal: AbortSource | undefined;
  private inputError: RpcError | undefined;
  private hasEnded = false;
  /** Whether the call has started and was not completed, so that its end is a failure. */
  private mayBeRetried = false;

  constructor(caller: CallerLifetime, input: HeldInput | undefined) {
    this.caller = caller;
    this.input = input;
  }

  /** Returns the options of the call. @throws RpcError if they or the input are invalid */
  begin<Options extends CallOptions>(given: Options): Options {
    this.input?.hold(this.onInputError);
    const options = CALL_OPTIONS.read(given);
    if (this.input !== undefined) {
      // An abort releases the input even if the caller never reads the replies.
      this.callerSignal = watchSignals(options);
      onAbort(this.callerSignal, this.end);
      if (this.callerSignal?.aborted === true) this.end();
    }
    return Object.assign(options, { ownerSignal: eitherSignal(options.ownerSignal, this.controller.signal) });
  }

  /** Call it when the program waits for a reply. */
  onStarted(): void {
    if (!this.hasEnded) this.mayBeRetried = true;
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
    this.input?.release(this.onInputError, this.caller, this.mayBeRetried && !isWithdrawn(this.callerSignal));
  };

  private readonly onInputError = (error: unknown): void => {
    this.inputError = adoptError(error);
    this.controller.abort(this.inputError);
  };
}

/** Whether the program has cancelled the call. A timeout, as by `AbortSignal.timeout`, is a failure instead. */
function isWithdrawn(signal: AbortSource | undefined): boolean {
  return signal?.aborted === true && (signal.reason as Error | undefined)?.name !== 'TimeoutError';
}

async function replyOf(owner: StreamOwner, reply: unknown): Promise<unknown> {
  owner.onStarted();
  try {
    const value = await reply;
    owner.complete();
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
    if (result.done === true) this.owner.complete();
    return result;
  };

  private readonly onError = (error: unknown): IteratorResult<unknown> => {
    this.pendingReads -= 1;
    this.owner.end();
    if (this.isReturned) return { done: true, value: undefined };
    throw this.owner.errorFor(error);
  };
}
