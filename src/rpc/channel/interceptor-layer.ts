import {
  type AbortSource,
  abortError,
  type Clock,
  eitherSignal,
  isPromise,
  offAbort,
  onAbort,
  type Timer,
} from '../../base/index.js';
import type { CallOptions } from '../caller.js';
import {
  type ClientInterceptor,
  type ClientInvoke,
  type ClientRequest,
  chainClient,
  hasStreamInput,
  hasStreamResult,
  streamOf,
} from '../interceptor.js';
import { asInputConsumed } from '../messages/consumed-input.js';
import { END, iteratorOf } from '../messages/readers.js';
import { Upload } from '../messages/upload.js';
import { messagesOf } from '../stream-input.js';
import { NextObserver, withId } from './next-observer.js';
import { type CallerLifetime, ownStream } from './owned-stream.js';

/**
 * Returns `interceptor(next)`, but an abort ends a call that waits in the interceptor. If the abort reaches the interceptor
 * through `next`, the interceptor decides the outcome, because it may translate the error or answer from a cache.
 */
export function interceptorLayer<Options extends CallOptions>(
  caller: CallerLifetime,
  interceptor: ClientInterceptor<Options>,
  next: ClientInvoke<Options>,
): ClientInvoke<Options> {
  const observer = new NextObserver();
  const intercepted = chainClient([interceptor], (request) =>
    observer.observe(request, withConsumption(request, next(request))),
  );
  // An outer interceptor may have replaced the input with one that has no owner yet.
  const start: ClientInvoke<Options> = (request) =>
    hasStreamInput(request.method.definition.kind) ? ownStream(caller, request, intercepted) : intercepted(request);
  return (given) => {
    const hasReplies = hasStreamResult(given.method.definition.kind);
    const signal = eitherSignal(given.options?.signal ?? undefined, given.options?.context?.signal);
    if (signal === undefined) return hasReplies ? streamOf(start(given)) : start(given);
    const request = withId(given);
    const call = new InterceptedCall(caller.clock, signal, observer.watch(request, signal));
    const started = start(request);
    if (hasReplies) return call.replies(streamOf(started) as AsyncIterable<unknown>);
    return isPromise(started) ? call.wait(started) : started;
  };
}

/** An interceptor may call `next` again with the same upload until a handler has used it. From then on, its errors are not retryable. */
function withConsumption({ method, input }: ClientRequest, result: ReturnType<ClientInvoke>): ReturnType<ClientInvoke> {
  const upload = hasStreamInput(method.definition.kind) ? messagesOf(input) : undefined;
  if (!(upload instanceof Upload)) return result;
  const fail = (thrown: unknown): Promise<never> =>
    Promise.reject(upload.isReplayable ? thrown : asInputConsumed(thrown));
  if (!hasStreamResult(method.definition.kind)) return isPromise(result) ? result.catch(fail) : result;
  const replies = iteratorOf(result);
  const own: AsyncIterableIterator<unknown> = {
    next: () => Promise.resolve(replies.next()).catch(fail),
    return: async () => (await replies.return?.()) ?? END,
    [Symbol.asyncIterator]: () => own,
  };
  return own;
}

/** A client or channel. Its calls are in flight from the first interceptor on, although no connection knows them yet. */
export interface InterceptingCaller extends CallerLifetime {
  /** Aborted with the error for the calls when the caller is closed. */
  readonly ended: AbortSignal;
  /** Reports that the program begins (1) or ceases (-1) to wait for a result of the interceptors. */
  readonly countIntercepted: (change: 1 | -1) => void;
}

/** Returns `chain`, but closing the caller ends a call that waits in any of its interceptors. */
export function untilClosed<Options extends CallOptions>(
  caller: InterceptingCaller,
  chain: ClientInvoke<Options>,
): ClientInvoke<Options> {
  return (request) => {
    const result = chain(request);
    const call = new InterceptedCall(caller.clock, caller.ended, () => false, caller.countIntercepted);
    if (hasStreamResult(request.method.definition.kind)) return call.replies(result as AsyncIterable<unknown>);
    return isPromise(result) ? call.wait(result) : result;
  };
}

class InterceptedCall {
  private readonly clock: Clock;
  private readonly signal: AbortSource;
  private readonly getsAbortFromNext: () => boolean;
  private readonly countWait: ((change: 1 | -1) => void) | undefined;
  private isAbandoned = false;

  constructor(
    clock: Clock,
    signal: AbortSource,
    getsAbortFromNext: () => boolean,
    countWait?: (change: 1 | -1) => void,
  ) {
    this.countWait = countWait;
    this.clock = clock;
    this.signal = signal;
    this.getsAbortFromNext = getsAbortFromNext;
  }

  /** Like {@link wait}, for each reply of a stream. */
  replies(replies: AsyncIterable<unknown>): AsyncIterable<unknown> {
    const iterator = iteratorOf(replies);
    const close = async (): Promise<IteratorResult<unknown>> => {
      const closed = (async () => await iterator.return?.())();
      // A generator closes only after its pending read.
      if (this.isAbandoned) closed.catch(() => undefined);
      else await closed;
      return { done: true, value: undefined };
    };
    const next = (): Promise<IteratorResult<unknown>> =>
      this.isAbandoned ? close() : this.wait(Promise.resolve(iterator.next()), close);
    const own: AsyncIterableIterator<unknown> = { next, return: close, [Symbol.asyncIterator]: () => own };
    return own;
  }

  /** Waits for the interceptor's result, until it is abandoned. */
  wait<Value>(wait: Promise<Value>, close?: () => void): Promise<Value> {
    const { signal } = this;
    return new Promise((resolve, reject) => {
      let timer: Timer | undefined;
      const abandon = (): void => {
        if (this.getsAbortFromNext()) return;
        offAbort(signal, onAborted);
        this.isAbandoned = true;
        close?.();
        // An interceptor may have made the call, or may yet make it with another signal.
        reject(abortError(signal, true));
      };
      // An interceptor that watches the signal gets to answer first.
      const onAborted = (): void => {
        timer ??= this.clock.setTimer(0, abandon);
      };
      void wait.then(resolve, reject).then(() => {
        timer?.cancel();
        offAbort(signal, onAborted);
        this.countWait?.(-1);
      });
      this.countWait?.(1);
      if (signal.aborted) onAborted();
      else onAbort(signal, onAborted);
    });
  }
}
