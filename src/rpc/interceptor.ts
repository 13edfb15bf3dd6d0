import { isPromise } from '../base/index.js';
import type { CallOptions, ClusterCallOptions, MethodRef } from './caller.js';
import type { CallContext, MethodKind, UntypedHandler } from './service.js';

/** A call, as a client interceptor gets it. To change the call, pass on a changed copy. */
export interface ClientRequest<Options extends CallOptions = CallOptions> {
  readonly method: MethodRef;
  /**
   * The message. For `clientStream` and `bidiStream`, the iterable of messages, or `{ request, messages }` if the method has a
   * request. Plain data is a copy that was made at the call; class instances in it are the caller's.
   *
   * A stream or an iterator arrives as an async iterable, which may be passed on or read once. It may be passed to `next` again
   * until a handler has begun to read it. A new wrapper around it is a new input, so do not wrap it inside a retry loop.
   */
  readonly input: unknown;
  readonly options: Options;
}

/** Makes the call. Returns a promise for `unary` and `clientStream`, and an async iterable for the other two kinds. */
export type ClientInvoke<Options extends CallOptions = CallOptions> = (
  request: ClientRequest<Options>,
) => Promise<unknown> | AsyncIterable<unknown>;

/**
 * Wraps every call of a client: `(next) => (request) => next({ ...request, options: { ...request.options, headers }
 * })`. The first in the list is the outermost. An interceptor sees each call once, however often it is retried. It may be
 * asynchronous for all kinds of methods: `(next) => async (request) => next(await signed(request))`.
 *
 * If the call's `signal` is aborted while the interceptor waits for `next`, and it has passed the signal on, it gets the error and
 * decides the outcome. At any other time, the caller gets `CANCELLED_BY_CALLER` immediately, with `maybeExecuted: true`. Closing the
 * client ends a call that waits in an interceptor with `CLOSED`.
 */
export type ClientInterceptor<Options extends CallOptions = CallOptions> = (
  next: ClientInvoke<Options>,
) => ClientInvoke<Options>;

/**
 * Wraps the handlers of application services at a server: `(next, method) => (input, context) => next(input, context)`.
 * `next` returns what the handler returned. It may be asynchronous for all kinds of methods. Interceptors are applied
 * to each method once, when the server starts, so a server without interceptors has no cost per call.
 *
 * An interceptor may store a value in an `AsyncLocalStorage` with `run` or `enterWith`. Under `--no-async-context-frame`, call
 * `enterWith(undefined)` once at startup, or the value can leak into calls that are already running.
 */
export interface ServerInterceptor {
  (next: UntypedHandler, method: MethodRef): UntypedHandler;
  /** Wraps the calls that handlers make with `context.client`, and those of `worker.client()`. */
  readonly client?: ClientInterceptor<ClusterCallOptions> | undefined;
}

/** Composes interceptors around `innermost`; the first is the outermost. */
export function chainClient<Options extends CallOptions>(
  interceptors: readonly ClientInterceptor<Options>[],
  innermost: ClientInvoke<Options>,
): ClientInvoke<Options> {
  return interceptors.reduceRight<ClientInvoke<Options>>((next, interceptor) => {
    const invoke = interceptor(next);
    return (request) => {
      const result = invoke(request);
      return hasStreamResult(request.method.definition.kind) ? streamOf(result) : result;
    };
  }, innermost);
}

/**
 * Composes interceptors around a handler; the first is the outermost.
 *
 * @param asStream for a streaming method, converts what the handler and each interceptor return
 */
export function chainServer(
  interceptors: readonly ServerInterceptor[],
  handler: UntypedHandler,
  method: MethodRef,
  asStream: (result: unknown, context: CallContext) => unknown = streamOf,
): UntypedHandler {
  const isStream = hasStreamResult(method.definition.kind);
  const asLayer = (inner: UntypedHandler): UntypedHandler =>
    isStream ? (input, context) => asStream(inner(input, context), context) : inner;
  return interceptors.reduceRight((next, interceptor) => asLayer(interceptor(next, method)), asLayer(handler));
}

export function hasStreamInput(kind: MethodKind): boolean {
  return kind === 'clientStream' || kind === 'bidiStream';
}

export function hasStreamResult(kind: MethodKind): boolean {
  return kind === 'serverStream' || kind === 'bidiStream';
}

/**
 * Converts the promise that an asynchronous interceptor returns to a stream. Any other result is returned unchanged.
 */
export function streamOf<Result>(result: Result): Result | AsyncGenerator<unknown, void, undefined> {
  if (!isPromise(result)) return result;
  // The stream's reader gets the error, but the stream may never be read.
  result.catch(() => undefined);
  return delegate(result as Promise<AsyncIterable<unknown>>);
}

async function* delegate(stream: Promise<AsyncIterable<unknown>>): AsyncGenerator<unknown, void, undefined> {
  yield* await stream;
}
