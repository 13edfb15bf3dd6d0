/**
 * A call sends its input and options as they were when it was made, however long it waits and however often it is
 * retried. Every entry point captures them with the functions of this file.
 */
import { hiddenData, isDate, isPromise, LIMITS, shallowCopy } from '../../base/index.js';
import type { CallOptions, MethodRef } from '../caller.js';
import { type ClientInterceptor, type ClientInvoke, type ClientRequest, hasStreamInput } from '../interceptor.js';
import { captureMessage } from '../messages/encoding.js';
import { isCollection } from '../messages/source-kinds.js';
import type { MethodKind } from '../service.js';
import { hasRequest } from '../stream-input.js';
import { isTypedArray } from '../wire/marks.js';
import { CALL_OPTIONS } from './call-options.js';
import { type InterceptingCaller, interceptorLayer, untilClosed } from './interceptor-layer.js';
import { errorForCaller, failedCall, ownStream } from './owned-stream.js';

/**
 * Returns the entry point for calls that go through `interceptors`. `start` receives validated options and an encoded
 * input. If either is invalid, the call fails without reaching it.
 *
 * @param capturesItself the methods whose input `start` receives as a value, because their calls own the memory of its encoding
 */
export function capturingChain<Options extends CallOptions>(
  caller: InterceptingCaller,
  interceptors: readonly ClientInterceptor<Options>[],
  start: ClientInvoke<Options>,
  capturesItself?: (method: MethodRef) => boolean,
): ClientInvoke<Options> {
  const send = withPreparedInput<Options>(
    (method, input) => (capturesItself?.(method) === true ? input : captureInput(method, input)),
    (request) => start(withInputForm(request)),
  );
  const innermost: ClientInvoke<Options> = (request) => ownStream(caller, request, send);
  if (interceptors.length === 0) return innermost;
  const chain = interceptors.reduceRight((next, each) => interceptorLayer(caller, each, next), innermost);
  const intercept = withPreparedInput(
    (method, input) => copyInput(method.definition.kind, input),
    withOperationErrors(untilClosed(caller, chain)),
  );
  return (request) => ownStream(caller, request, intercept);
}

/** Notes in the method that the input has a request. An interceptor may have added it, or the caller may lack the definition. */
function withInputForm<Options extends CallOptions>(request: ClientRequest<Options>): ClientRequest<Options> {
  const { method, input } = request;
  if (!hasStreamInput(method.definition.kind) || !hasRequest(input)) return request;
  return { ...request, method: { ...method, lacksRequest: false } };
}

/** An error that an interceptor throws describes the intercepted call. `ownStream` marks those of a stream of replies. */
function withOperationErrors<Options extends CallOptions>(invoke: ClientInvoke<Options>): ClientInvoke<Options> {
  return (request) => {
    try {
      const result = invoke(request);
      return isPromise(result) ? result.catch(throwOperationError) : result;
    } catch (error) {
      return throwOperationError(error);
    }
  };
}

function throwOperationError(error: unknown): never {
  throw errorForCaller(error);
}

function withPreparedInput<Options extends CallOptions>(
  prepare: (method: MethodRef, input: unknown) => unknown,
  next: ClientInvoke<Options>,
): ClientInvoke<Options> {
  return ({ method, input, options }) => {
    let request: Parameters<typeof next>[0];
    try {
      request = { method, options: CALL_OPTIONS.read(options), input: prepare(method, input) };
    } catch (error) {
      return failedCall(method.definition.kind, error);
    }
    return next(request);
  };
}

/**
 * Encodes the input of a call. The messages of an array or a `Set` exist already and are encoded now; those of other iterables
 * are encoded as they are produced.
 *
 * @throws RpcError `INPUT_INVALID`, `MESSAGE_TOO_LARGE`
 */
export function captureInput(method: MethodRef, input: unknown): unknown {
  if (!hasStreamInput(method.definition.kind)) return captureMessage(input, method);
  if (hasRequest(input)) {
    return {
      request: captureMessage(input.request, method, 'request'),
      messages: captureInput(method, input.messages),
    };
  }
  if (!isCollection(input)) return input;
  // An array may contain the same large chunk many times.
  const captured = new Map<unknown, unknown>();
  return Array.from(input, (message) => {
    if (typeof message !== 'object') return message;
    if (!captured.has(message)) captured.set(message, captureMessage(message, method));
    return captured.get(message);
  });
}

/** Copies the input of a call for interceptors, which need a value and may read it after an `await`. */
export function copyInput(kind: MethodKind, input: unknown): unknown {
  if (hasStreamInput(kind) && hasRequest(input)) {
    return { request: copyData(input.request, new Map(), 0), messages: copyInput(kind, input.messages) };
  }
  return hasStreamInput(kind) && !isCollection(input) ? input : copyData(input, new Map(), 0);
}

/** Class instances are not copied, because a copy would lack their private fields. */
function copyData(value: unknown, copies: Map<object, unknown>, depth: number): unknown {
  if (typeof value !== 'object' || value === null || depth > LIMITS.messageDepthMax) return value;
  if (copies.has(value)) return copies.get(value);
  const remember = <Copy>(copy: Copy): Copy => {
    copies.set(value, copy);
    return copy;
  };
  const copyOf = (item: unknown): unknown => copyData(item, copies, depth + 1);
  if (isTypedArray(value)) return remember(Uint8Array.prototype.slice.call(value));
  if (isDate(value)) return remember(structuredClone(value));
  const prototype: object | null = Object.getPrototypeOf(value);
  if (Array.isArray(value) && hiddenData(value) === undefined) {
    const copy = remember(value.slice());
    for (let index = 0; index < copy.length; index++) copy[index] = copyOf(copy[index]);
    return copy;
  }
  if (prototype === Set.prototype) {
    const copy = remember(new Set());
    for (const item of value as Set<unknown>) copy.add(copyOf(item));
    return copy;
  }
  if (prototype === Map.prototype) {
    const copy = remember(new Map());
    for (const [key, item] of value as Map<unknown, unknown>) copy.set(copyOf(key), copyOf(item));
    return copy;
  }
  if (prototype !== null && Object.getPrototypeOf(prototype) !== null) return value;
  const keys = Object.keys(value);
  const copy: Record<string, unknown> = remember(Object.setPrototypeOf(shallowCopy(value, keys), prototype));
  for (const key of keys) copy[key] = copyOf(copy[key]);
  return copy;
}
