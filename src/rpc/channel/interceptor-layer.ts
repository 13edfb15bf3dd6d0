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
import { override } from '../messages/override.js';
import { iteratorOf } from '../messages/source.js';
import { hasMethod, isNodeStream, isOpenBeforeRead } from '../messages/source-kinds.js';
import { messagesOf } from '../stream-input.js';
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
  const intercepted = chainClient([interceptor], (request) => {
    const result = next(request);
    ((request as Link)[CALL] ?? (request.options as Link | undefined)?.[CALL])?.observeNext(result);
    return result;
  });
  // Each interceptor gets its input as a call does, because an outer one may retry with an input that this one has wrapped.
  const invoke: ClientInvoke<Options> = (request) =>
    hasStreamInput(request.method.definition.kind)
      ? ownStream(caller, request, intercepted, true)
      : intercepted(request);
  return (given) => {
    const { kind } = given.method.definition;
    const messages = hasStreamInput(kind) ? messagesOf(given.input) : undefined;
    const input = isOpenBeforeRead(messages) || hasMethod(messages, 'next') ? messages : undefined;
    const signal = eitherSignal(given.options?.signal ?? undefined, given.options?.context?.signal);
    const call =
      signal && new InterceptedCall(caller.clock, signal, (finished) => input && abandoned.set(input, finished));
    const request = call === undefined ? given : linked(given, call);
    const started = (input && abandoned.get(input))?.then(() => invoke(request)) ?? invoke(request);
    if (!hasStreamResult(kind)) return call !== undefined && isPromise(started) ? call.wait(started) : started;
    const replies = streamOf(started) as AsyncIterable<unknown>;
    // An outer interceptor may use the methods of a Node.js stream.
    return call === undefined || isNodeStream(replies) ? replies : call.read(replies);
  };
}

/** An interceptor may build a new request or new options, so both carry the link. */
function linked<Options extends CallOptions>(
  request: ClientRequest<Options>,
  call: InterceptedCall,
): ClientRequest<Options> {
  const link: Link = { [CALL]: call };
  return Object.assign({}, request, link, { options: Object.assign({}, request.options, link) });
}

class InterceptedCall {
  private readonly clock: Clock;
  private readonly signal: AbortSource;
  private readonly onAbandoned: (finished: Promise<void>) => void;
  private waitsInNext = 0;
  private hasNextSeenAbort = false;
  private isAbandoned = false;

  constructor(clock: Clock, signal: AbortSource, onAbandoned: InterceptedCall['onAbandoned']) {
    this.clock = clock;
    this.signal = signal;
    this.onAbandoned = onAbandoned;
  }

  observeNext(result: ReturnType<ClientInvoke>): void {
    if (isPromise(result)) void this.waitInNext(result);
    else override(result as AsyncGenerator<unknown>, 'next', (next) => () => this.waitInNext(next()));
  }

  /** Like {@link wait}, for each reply of a stream. */
  read(replies: AsyncIterable<unknown>): AsyncIterable<unknown> {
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
        if (this.waitsInNext > 0 || this.hasNextSeenAbort) return;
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

  private waitInNext<Value>(wait: Promise<Value>): Promise<Value> {
    const end = (): void => {
      this.waitsInNext -= 1;
      this.hasNextSeenAbort ||= this.signal.aborted;
    };
    this.waitsInNext += 1;
    Promise.resolve(wait).then(end, end);
    return wait;
  }
}

/** Interceptors pass a symbol on with the options, but do not see it among their keys. */
const CALL = Symbol('intercepted call');
type Link = { [CALL]?: InterceptedCall };
