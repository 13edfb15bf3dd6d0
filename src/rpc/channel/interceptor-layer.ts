import {
  type AbortSource,
  abortError,
  type Clock,
  eitherSignal,
  isPromise,
  offAbort,
  onAbort,
  operationError,
  type Timer,
  waitAtMost,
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
import { override } from '../messages/override.js';
import { iteratorOf } from '../messages/source.js';
import { hasMethod, isNodeStream, isOpenBeforeRead } from '../messages/source-kinds.js';
import { messagesOf } from '../stream-input.js';
import { NextObserver, withId } from './next-observer.js';
import { ownStream } from './owned-stream.js';
import type { CallerLifetime } from './retry-wait.js';

/**
 * Returns `interceptor(next)`, but an abort ends a call that waits in the interceptor. If the abort reaches the interceptor
 * through `next`, the interceptor decides the outcome, because it may translate the error or answer from a cache.
 */
export function interceptorLayer<Options extends CallOptions>(
  caller: CallerLifetime,
  interceptor: ClientInterceptor<Options>,
  next: ClientInvoke<Options>,
): ClientInvoke<Options> {
  /** An abandoned interceptor may yet read its input, so a retry with that input waits until it has finished. */
  const abandoned = new WeakMap<object, Promise<unknown>>();
  const observer = new NextObserver();
  const intercepted = chainClient([interceptor], (request) => {
    const result = next(request);
    observer.observe(request, result);
    return result;
  });
  const invoke = withOwnedInput(caller, intercepted);
  const start: ClientInvoke<Options> = (request) => {
    const input = sharedInputOf(request);
    const earlier = input && abandoned.get(input);
    if (earlier === undefined) return invoke(request);
    return waitForEarlier(caller.clock, earlier, request.options?.timeoutMs).then(() => invoke(request));
  };
  return (given) => {
    const hasReplies = hasStreamResult(given.method.definition.kind);
    const signal = eitherSignal(given.options?.signal ?? undefined, given.options?.context?.signal);
    if (signal === undefined) return hasReplies ? streamOf(start(given)) : start(given);
    const request = withId(given);
    const call = new InterceptedCall(caller.clock, signal, observer.watch(request, signal), (finished) => {
      const input = sharedInputOf(request);
      if (input !== undefined) abandoned.set(input, finished);
    });
    const started = start(request);
    if (hasReplies) return call.replies(streamOf(started) as AsyncIterable<unknown>);
    return isPromise(started) ? call.wait(started) : started;
  };
}

/** Each interceptor gets its input as a call does, because an outer one may retry with an input that this one has wrapped. */
function withOwnedInput<Options extends CallOptions>(
  caller: CallerLifetime,
  invoke: ClientInvoke<Options>,
): ClientInvoke<Options> {
  return (request) => {
    if (!hasStreamInput(request.method.definition.kind)) return invoke(request);
    // As in `withId`, the request is replaced only if necessary.
    const hasOwner = request.options?.ownerSignal !== undefined;
    return ownStream(
      caller,
      request,
      (owned) => invoke(hasOwner && owned.input === request.input ? request : owned),
      true,
    );
  };
}

/** The messages of a request, if two readers would each get a part of them. */
function sharedInputOf({ method, input }: ClientRequest): object | undefined {
  const messages = hasStreamInput(method.definition.kind) ? messagesOf(input) : undefined;
  return isOpenBeforeRead(messages) || hasMethod(messages, 'next') ? messages : undefined;
}

/** @throws RpcError `DEADLINE` */
async function waitForEarlier(clock: Clock, finished: Promise<unknown>, timeoutMs: number | undefined): Promise<void> {
  if (await waitAtMost(clock, timeoutMs || Number.POSITIVE_INFINITY, finished)) return;
  const message = 'an interceptor still has this input from an aborted call: open the input again for each call';
  throw operationError('DEADLINE', message, { maybeExecuted: false });
}

class InterceptedCall {
  private readonly clock: Clock;
  private readonly signal: AbortSource;
  private readonly getsAbortFromNext: () => boolean;
  private readonly onAbandoned: (finished: Promise<void>) => void;
  private isAbandoned = false;

  constructor(
    clock: Clock,
    signal: AbortSource,
    getsAbortFromNext: () => boolean,
    onAbandoned: InterceptedCall['onAbandoned'],
  ) {
    this.clock = clock;
    this.signal = signal;
    this.getsAbortFromNext = getsAbortFromNext;
    this.onAbandoned = onAbandoned;
  }

  /** Like {@link wait}, for each reply of a stream. */
  replies(replies: AsyncIterable<unknown>): AsyncIterable<unknown> {
    if (!isNodeStream(replies)) return this.read(iteratorOf(replies));
    // An outer interceptor may use the methods of a Node.js stream.
    override(replies as AsyncIterable<unknown>, Symbol.asyncIterator, (iterate) => () => this.read(iterate()));
    return replies;
  }

  private read(iterator: AsyncIterator<unknown>): AsyncIterableIterator<unknown> {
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
        this.onAbandoned(ended);
        // An interceptor may have made the call, or may yet make it with another signal.
        reject(abortError(signal, true));
      };
      // An interceptor that watches the signal gets to answer first.
      const onAborted = (): void => {
        timer ??= this.clock.setTimer(0, abandon);
      };
      const ended = wait.then(resolve, reject).then(() => {
        timer?.cancel();
        offAbort(signal, onAborted);
      });
      if (signal.aborted) onAborted();
      else onAbort(signal, onAborted);
    });
  }
}
