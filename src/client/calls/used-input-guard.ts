import { isPromise } from '../../base/index.js';
import {
  type ClientInterceptor,
  type ClientInvoke,
  type ClientRequest,
  type ClusterCallOptions,
  markLost,
  messagesOf,
  throwIfLost,
} from '../../rpc/index.js';
import { bufferLimitOf } from './buffered-upload.js';
import type { CallEnvironment } from './environment.js';

type Interceptor = ClientInterceptor<ClusterCallOptions>;

/**
 * Keeps an interceptor from receiving an input that a failed buffered upload has used up. The interceptor may wrap its input, and
 * the upload would take a new wrapper of the old input for an empty, complete stream.
 */
export function withUsedInputGuard(env: CallEnvironment, interceptor: Interceptor): Interceptor {
  return (next) => {
    const invoke = interceptor(next);
    return (request) =>
      request.method.definition.kind === 'clientStream' ? guardedUpload(env, request, invoke) : invoke(request);
  };
}

/** Not `async`, so that an exception of the interceptor stays synchronous. */
function guardedUpload(
  env: CallEnvironment,
  request: ClientRequest<ClusterCallOptions>,
  invoke: ClientInvoke<ClusterCallOptions>,
): ReturnType<ClientInvoke> {
  const messages = messagesOf(request.input);
  const isBuffered = (): boolean => bufferLimitOf(env, request.method) !== undefined;
  let wasBuffered: boolean;
  try {
    throwIfLost(messages);
    wasBuffered = isBuffered();
  } catch (error) {
    return Promise.reject(error);
  }
  const reply = invoke(request);
  if (!isPromise(reply)) return reply;
  return reply.catch((error: unknown) => {
    // The workers that declare the limit may join or leave during the call.
    if (wasBuffered || isBuffered()) markLost(messages);
    throw error;
  });
}
