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
  chainClient,
  hasStreamInput,
  hasStreamResult,
  streamOf,
} from '../interceptor.js';
import { override } from '../messages/override.js';
import { iteratorOf } from '../messages/source.js';
import { messagesOf } from '../stream-input.js';
import { canLoseMessages } from './owned-stream.js';

/**
 * Like `chainClient`, but an abort ends a call that waits in an interceptor. If the abort reaches the interceptors
 * through `next`, they decide the outcome, because they may translate the error or answer from a cache.
 */
export function abortable<Options extends CallOptions>(
  clock: Clock,
  interceptors: readonly ClientInterceptor<Options>[],
  innermost: ClientInvoke<Options>,
): ClientInvoke<Options> {
  const invoke = chainClient(interceptors, (request) => {
    const result = innermost(request);
    (request.options as LinkedOptions | undefined)?.[CALL]?.observeNext(result);
    return result;
  });
  return (request) => {
    const { method, options } = request;
    const { kind } = method.definition;
    const messages = hasStreamInput(kind) ? messagesOf(request.input) : undefined;
    const input = canLoseMessages(messages) ? messages : undefined;
    const signal = eitherSignal(options.signal, options.context?.signal);
    const call = signal && new InterceptedCall(clock, signal, input);
    if (call !== undefined) (options as LinkedOptions)[CALL] = call;
    const started = (input && abandoned.get(input))?.then(() => invoke(request)) ?? invoke(request);
    if (!hasStreamResult(kind)) return call !== undefined && isPromise(started) ? call.wait(started) : started;
    const replies = streamOf(started) as AsyncIterable<unknown>;
    return call?.read(replies) ?? replies;
  };
}

class InterceptedCall {
  private readonly clock: Clock;
  private readonly signal: AbortSource;
  private readonly input: object | undefined;
  private waitsInNext = 0;
  private hasNextSeenAbort = false;
  private isAbandoned = false;

  constructor(clock: Clock, signal: AbortSource, input: object | undefined) {
    this.clock = clock;
    this.signal = signal;
    this.input = input;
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
    return { [Symbol.asyncIterator]: () => ({ next, return: close }) };
  }

  /** Waits for the interceptors' result, until they are abandoned. */
  wait<Value>(wait: Promise<Value>, onAbandoned?: () => void): Promise<Value> {
    const { signal, input } = this;
    return new Promise((resolve, reject) => {
      let timer: Timer | undefined;
      const abandon = (): void => {
        if (this.waitsInNext > 0 || this.hasNextSeenAbort) return;
        offAbort(signal, onAborted);
        this.isAbandoned = true;
        onAbandoned?.();
        if (input !== undefined) abandoned.set(input, ended);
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
    wait.then(end, end);
    return wait;
  }
}

/** Interceptors pass a symbol on with the options, but do not see it among their keys. */
const CALL = Symbol('intercepted call');
type LinkedOptions = CallOptions & { [CALL]?: InterceptedCall };

/** An abandoned interceptor may yet read its input, so a retry with that input waits until it has finished. */
const abandoned = new WeakMap<object, Promise<void>>();
