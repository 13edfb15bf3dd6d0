import type { RpcError } from '../base/index.js';
import { END_STREAM, encodeEnvelope } from './browser/envelope.js';
import { stringifyMessage } from './browser/json-form.js';
import { errorJson } from './errors.js';
import type { HttpExchange } from './exchange.js';

/** How the messages of a stream and its end are written. */
export interface Framing {
  readonly contentType: string;
  message(json: string): Uint8Array;
  end(json: string): Uint8Array;
  /** Sent first and during silence, so that proxies keep the response open. */
  readonly keepAlive?: string;
}

export const ENVELOPES: Framing = {
  contentType: 'application/connect+json',
  message: (json) => encodeEnvelope(0, json),
  end: (json) => encodeEnvelope(END_STREAM, json),
};

export const EVENTS: Framing = {
  contentType: 'text/event-stream',
  message: (json) => Buffer.from(`data: ${json}\n\n`),
  end: (json) => Buffer.from(`event: end\ndata: ${json}\n\n`),
  keepAlive: ':\n\n',
};

/**
 * Responds immediately, because a subscription may stay silent for a long time; the handler's headers therefore become
 * trailers. A reply is read from the worker only when the HTTP client has consumed the previous one.
 */
export function streamResponse(exchange: HttpExchange, framing: Framing, replies: AsyncIterable<unknown>): Response {
  const iterator = replies[Symbol.asyncIterator]();
  let timer: NodeJS.Timeout | undefined;
  let isOpen = true;
  const stop = (): void => {
    isOpen = false;
    clearInterval(timer);
    exchange.end();
  };
  const start = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    const { keepAlive } = framing;
    if (keepAlive === undefined) return;
    const send = (): void => {
      if (controller.desiredSize === 1) controller.enqueue(Buffer.from(keepAlive));
    };
    send();
    timer = setInterval(send, KEEP_ALIVE_MS).unref();
  };
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    let error: RpcError | undefined;
    try {
      const { done, value } = await iterator.next();
      exchange.signal.throwIfAborted();
      if (done !== true) return controller.enqueue(framing.message(stringifyMessage(value)));
    } catch (thrown) {
      if (!isOpen) return;
      error = exchange.failure(thrown);
    }
    controller.enqueue(framing.end(endJson(exchange, error)));
    controller.close();
    stop();
  };
  // The worker's slot is free only when the iterator has ended, and a client that has disconnected or stalled never
  // reads that far.
  exchange.signal.addEventListener('abort', () => {
    clearInterval(timer);
    iterator.return?.().catch(() => undefined);
  });
  return new Response(new ReadableStream({ start, pull, cancel: stop }), { headers: headersOf(exchange, framing) });
}

/** The response to a streaming call that has ended: with its only reply, or with an error. */
export function endedResponse(exchange: HttpExchange, replies: readonly unknown[], error?: RpcError): Response {
  const messages = replies.map((reply) => ENVELOPES.message(stringifyMessage(reply)));
  const body = Buffer.concat([...messages, ENVELOPES.end(endJson(exchange, error))]);
  return new Response(body, { headers: headersOf(exchange, ENVELOPES) });
}

function headersOf({ headers }: HttpExchange, { contentType }: Framing): Headers {
  headers.set('content-type', contentType);
  // Otherwise nginx buffers the stream, and compressing middleware too.
  headers.set('x-accel-buffering', 'no');
  headers.set('cache-control', 'no-store, no-transform');
  return headers;
}

function endJson({ replyHeaders }: HttpExchange, error: RpcError | undefined): string {
  const trailers = Array.from(replyHeaders, ([name, value]) => [name, [value]]);
  const metadata = trailers.length === 0 ? undefined : Object.fromEntries(trailers);
  return JSON.stringify({ error: error && errorJson(error), metadata });
}

const KEEP_ALIVE_MS = 15_000;
