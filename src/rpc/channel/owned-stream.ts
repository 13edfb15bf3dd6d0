/** Ties a streaming call to both of its ends in the calling program: the input that it sends, and the reader of its replies. */
import {
  type AbortSource,
  adoptError,
  type Clock,
  eitherSignal,
  offAbort,
  onAbort,
  operationError,
  RpcError,
} from '../../base/index.js';
import type { CallOptions } from '../caller.js';
import { type ClientInvoke, type ClientRequest, hasStreamInput, hasStreamResult } from '../interceptor.js';
import { asInputConsumed } from '../messages/consumed-input.js';
import { iteratorOf } from '../messages/readers.js';
import { CheckedReopenable, isReopenable } from '../messages/reopenable.js';
import { BARE_BYTES, hasMethod, isBareBytes, isCollection, isProducer } from '../messages/source-kinds.js';
import { Upload } from '../messages/upload.js';
import { INTERNAL_PREFIX, type MethodKind } from '../service.js';
import { isMessages, type Messages, messagesOf, withMessages } from '../stream-input.js';
import { watchSignals } from './call.js';
import { CALL_OPTIONS } from './call-options.js';

/** The client, channel or handler that makes a call. */
export interface CallerLifetime {
  readonly clock: Clock;
  /** Aborted when the caller can make no more calls. */
  readonly ended: AbortSource | undefined;
}

/**
 * Makes a call with `start`. Wherever the call waits, an error of its input fails it, and `return` on its replies cancels it.
 * `start` gets the input as an {@link Upload}, which is closed however the call ends.
 */
export function ownStream<Options extends CallOptions>(
  caller: CallerLifetime,
  request: ClientRequest<Options>,
  start: ClientInvoke<Options>,
): Promise<unknown> | AsyncIterable<unknown> {
  const { method, input } = request;
  const { kind } = method.definition;
  if (kind === 'unary' || method.name.startsWith(INTERNAL_PREFIX)) return start(request);
  const messages = hasStreamInput(kind) ? messagesOf(input) : undefined;
  if (isReopenable(messages) && !(messages instanceof CheckedReopenable)) {
    const checked = withMessages(input, new CheckedReopenable(messages));
    return ownStream(caller, { ...request, input: checked }, start);
  }
  if (isBareBytes(messages)) return failedCall(kind, operationError('INPUT_INVALID', BARE_BYTES));
  const ownsInput = needsOwner(messages);
  const hasOwner = request.options?.ownerSignal !== undefined;
  if (!ownsInput && (hasOwner || kind === 'clientStream')) return start(request);
  const owner = new StreamOwner();
  let owned: ClientRequest<Options>;
  try {
    const ownedInput = ownsInput ? withMessages(input, owner.takeInput(messagesOf(input))) : input;
    owned = { ...request, input: ownedInput, options: owner.begin(request, caller) };
  } catch (error) {
    owner.end();
    return failedCall(kind, error);
  }
  try {
    const result = start(owned);
    return hasStreamResult(kind) ? new Replies(owner, result as AsyncIterable<unknown>) : replyOf(owner, result);
  } catch (error) {
    owner.end();
    throw error;
  }
}

/** False for a collection, for a reopenable input, and for one that an outer layer of the call owns. */
function needsOwner(source: unknown): boolean {
  const mayBeConsumed = isProducer(source) || (isMessages(source) && !isCollection(source));
  return mayBeConsumed && !isReopenable(source) && !(source instanceof Upload);
}

/** The result of a call of any kind that fails before it starts. */
export function failedCall(kind: MethodKind, error: unknown): Promise<unknown> | AsyncIterable<unknown> {
  return hasStreamResult(kind) ? failedStream(error) : Promise.reject(RpcError.from(error));
}

/** A stream that throws `error` to its reader. */
// biome-ignore lint/correctness/useYield: it fails before its first message
export async function* failedStream(error: unknown): AsyncGenerator<never, void, undefined> {
  throw RpcError.from(error);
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
  /** Set until the call has ended. */
  private upload: Upload | undefined;
  private callerSignal: AbortSource | undefined;
  private inputError: RpcError | undefined;
  private hasConsumedInput = false;

  /** @throws RpcError `INPUT_INVALID` if the messages lack their first ones */
  takeInput(messages: Messages): Upload {
    this.upload = new Upload(messages, (error) => {
      this.inputError ??= adoptError(error);
      this.controller.abort(this.inputError);
    });
    return this.upload;
  }

  /** Returns the options of the call. @throws RpcError if they are invalid */
  begin<Options extends CallOptions>(
    { method, input, options: given }: ClientRequest<Options>,
    caller: CallerLifetime,
  ): Options {
    const options = CALL_OPTIONS.read(given);
    const hasReplies = hasStreamResult(method.definition.kind);
    // A signal is expensive, and the error of an iterator can wait until the call reads it.
    if (!hasReplies && hasMethod(messagesOf(input), 'next')) return options;
    const ownerSignal = eitherSignal(options.ownerSignal, this.controller.signal);
    if (hasReplies && this.upload !== undefined) {
      // This closes the input even if the program never reads the replies.
      this.callerSignal = eitherSignal(watchSignals(options), caller.ended);
      onAbort(this.callerSignal, this.end);
      if (this.callerSignal?.aborted === true) this.end();
    }
    return Object.assign(options, { ownerSignal });
  }

  cancel(): void {
    this.controller.abort();
  }

  /** Returns the error for the caller. If the input has failed, its `cause` is the input's own error. */
  errorFor(thrown: unknown): unknown {
    const { inputError } = this;
    // In a pool, the error has come back as a copy.
    const isOfInput = inputError !== undefined && thrown instanceof RpcError && thrown.message === inputError.message;
    const error = errorForCaller(isOfInput ? thrown.copy({ cause: inputError.cause }) : thrown);
    return this.hasConsumedInput ? asInputConsumed(error) : error;
  }

  /** Ends a call that has not succeeded. Idempotent. */
  readonly end = (): void => {
    this.hasConsumedInput ||= this.upload?.isOpened === true;
    this.upload?.onFailure();
    this.succeed();
  };

  succeed(): void {
    offAbort(this.callerSignal, this.end);
    this.upload?.release();
    this.upload = undefined;
  }
}

async function replyOf(owner: StreamOwner, reply: unknown): Promise<unknown> {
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
    this.pendingReads += 1;
    return Promise.resolve(this.open().next()).then(this.onResult, this.onError);
  }

  async return(value?: unknown): Promise<IteratorResult<unknown>> {
    this.isReturned = true;
    if (this.pendingReads > 0) this.owner.cancel();
    this.owner.succeed();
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
