import { offAbort, onAbort, type RpcError } from '../base/index.js';
import { Rejection } from './errors.js';
import type { HttpExchange } from './exchange.js';
import { Envelopes, type Framing } from './framing.js';
import type { HttpResponse } from './http-message.js';
import { ResponseBody, wholeResponse } from './response-body.js';

/**
 * Responds immediately, because a subscription may stay silent for a long time; the handler's headers therefore become
 * trailers. A reply is read from the worker only when the HTTP client has consumed the previous one.
 */
export function streamResponse(
  exchange: HttpExchange,
  framing: Framing,
  replies: AsyncIterable<unknown>,
): HttpResponse {
  const { headers, settings, signal } = exchange;
  const { drainSignal } = settings;
  signal.throwIfAborted();
  const iterator = replies[Symbol.asyncIterator]();
  const handOver = (): void => {
    if (framing.reconnects) exchange.abort(SHUTTING_DOWN);
  };
  // The worker's slot is free only when the iterator has ended, and a client that has disconnected or stalled never
  // reads that far.
  signal.addEventListener('abort', () => {
    offAbort(drainSignal, handOver);
    iterator.return?.().catch(() => undefined);
  });
  if (drainSignal?.aborted === true) handOver();
  else onAbort(drainSignal, handOver);
  headers.set('content-type', framing.contentType);
  // Otherwise nginx buffers the stream, and compressing middleware too.
  headers.set('x-accel-buffering', 'no');
  headers.set('cache-control', 'no-store, no-transform');
  const body = new ResponseBody(exchange);
  writeReplies(exchange, framing, iterator, body).catch(body.fail);
  return { status: 200, headers, body };
}

/** The response to a Connect stream that has ended: with its only reply, or with an error. */
export function endedResponse(exchange: HttpExchange, replies: readonly unknown[], error?: RpcError): HttpResponse {
  const framing = new Envelopes(exchange);
  const frames = [...replies.map((reply) => framing.message(reply)), framing.end(error)];
  return wholeResponse(exchange, framing.contentType, Buffer.concat(frames));
}

async function writeReplies(
  exchange: HttpExchange,
  framing: Framing,
  replies: AsyncIterator<unknown>,
  body: ResponseBody,
): Promise<void> {
  // A client takes the first bytes as a sign that it has subscribed, so with a keep-alive the call starts before they are read.
  if (framing.keepAlive === undefined) await body.drained();
  else body.keepAlive(framing.keepAlive, exchange.settings.keepAliveMs);
  let error: RpcError | undefined;
  try {
    for (;;) {
      const { done, value } = await replies.next();
      exchange.signal.throwIfAborted();
      if ('set-cookie' in exchange.received && exchange.settings.responseHeaders.includes('set-cookie')) {
        throw new Rejection('OUTPUT_INVALID', 'a server stream cannot set cookies; use a unary call');
      }
      if (done === true) break;
      if (!body.write(framing.message(value))) await body.drained();
    }
  } catch (thrown) {
    error = exchange.failure(thrown);
  }
  exchange.end();
  body.end(framing.end(error));
}

const SHUTTING_DOWN = new Rejection('DRAINING', 'the gateway is shutting down', undefined, true);
