import { once } from 'node:events';
import type { IncomingMessage, ServerOptions, ServerResponse } from 'node:http';
import type { Http2ServerRequest, Http2ServerResponse } from 'node:http2';
import type { Readable, Writable } from 'node:stream';
import { RpcError } from '../base/index.js';
import { setTimeout } from '../system/index.js';
import { errorResponse } from './errors.js';
import { coreOf, type FetchHandler, takeBody } from './fetch-handler.js';
import type { HttpResponse, Sink } from './http-message.js';
import { type Incoming, NodeRequest } from './node-request.js';

type Outgoing = ServerResponse | Http2ServerResponse;

/** Only a handler other than a gateway responds with a web stream. */
interface Answer extends Omit<HttpResponse, 'body'> {
  readonly body?: HttpResponse['body'] | ReadableStream<Uint8Array>;
}

/**
 * Adapts a Fetch handler to `node:http`, `node:http2`, Express and Fastify. Bodies are streamed with backpressure, and the
 * request's signal is aborted when the client disconnects. It must run before any middleware that reads the body.
 *
 * Pass a gateway itself if you can. A function that wraps it needs a `Request` and a `Response` for each call, which costs CPU time.
 */
export function toNodeListener(
  handler: FetchHandler,
): (request: IncomingMessage | Http2ServerRequest, response: ServerResponse | Http2ServerResponse) => void {
  const serve = (request: Incoming, response: Outgoing): void => {
    const left = new AbortController();
    (response as Writable).once('close', () => response.writableEnded || left.abort());
    (response as Writable).once('finish', () => postponeClose(request));
    // The client may have disconnected while middleware ran.
    if (request.socket.destroyed) left.abort();
    void answer(handler, request, left.signal)
      .then((answered) => send(answered, response, left.signal))
      .then(() => discardBody(request))
      .catch((error: Error) => response.destroy(error));
  };
  return (request, response) => {
    // With a middleware's `data` listener, the body would flow away while `authenticate` runs. After `pause()`, that of HTTP/2
    // would never arrive.
    if (request.readableFlowing === true) (request as Readable).on('readable', () => undefined);
    // A pipelined response gets no `close` event while it waits for the socket, so its call could not be cancelled.
    if (response.socket === null) (response as Writable).once('socket', () => serve(request, response));
    else serve(request, response);
  };
}

/**
 * Options for `createServer` of `node:http` behind a load balancer. By default, Node.js closes an idle connection after 5 s,
 * which causes a 502 if the balancer is about to reuse it (Google Cloud does so for 600 s), and cuts an upload after 300 s.
 */
export const SERVER_OPTIONS: Readonly<ServerOptions> = Object.freeze({
  keepAliveTimeout: 620_000,
  headersTimeout: 60_000,
  // nginx forwards up to 32 KiB. Node.js rejects larger headers with a reset, for which nginx takes the server out.
  maxHeaderSize: 64 * 1024,
  // The gateway ends the requests that stall.
  requestTimeout: 0,
  keepAlive: true,
  keepAliveInitialDelay: 60_000,
});

async function answer(handler: FetchHandler, incoming: Incoming, signal: AbortSignal): Promise<Answer> {
  if (incoming.readableDidRead) {
    return failure('INTERNAL', 'middleware has read the request body; mount the gateway before body parsers');
  }
  const core = coreOf(handler);
  let request: NodeRequest;
  try {
    request = new NodeRequest(incoming, signal);
    if (core === undefined) request.toFetch();
  } catch {
    return failure('INVALID_ARGUMENT', 'the method, URL or a header of the request is invalid');
  }
  return core === undefined ? fromResponse(await handler(request.toFetch())) : await core(request);
}

function fromResponse(response: Response): Answer {
  const { status, body } = response;
  const headers = new Map<string, string | string[]>(response.headers);
  if (headers.has('set-cookie')) headers.set('set-cookie', response.headers.getSetCookie());
  return { status, headers, body: body === null ? undefined : (takeBody(body) ?? body) };
}

async function send({ status, headers, body }: Answer, response: Outgoing, left: AbortSignal): Promise<void> {
  const reader = body !== undefined && 'getReader' in body ? body.getReader() : undefined;
  const streamed = body !== undefined && 'sendTo' in body ? body : undefined;
  // A body fails when its client has stalled, which is while this function waits for `drain`.
  reader?.closed.catch((error: Error) => response.destroy(error));
  try {
    response.statusCode = status;
    for (const [name, value] of headers) response.appendHeader(name, value);
    // The first message of a stream may take a long time to arrive.
    if (headers.has('x-accel-buffering')) (response as ServerResponse).flushHeaders();
    const write: Sink = (bytes) =>
      (response as Writable).write(bytes) ? undefined : once(response, 'drain', { signal: left });
    if (body instanceof Uint8Array) {
      // With `end(body)`, Node.js would corrupt the Latin-1 characters of `content-disposition`.
      (response as Writable).write(body);
    } else if (streamed !== undefined) {
      streamed.sendTo(write);
      await streamed.sent;
    } else if (reader !== undefined) {
      for (let next = await reader.read(); !next.done; next = await reader.read()) await write(next.value);
    }
    response.end();
  } catch (error) {
    streamed?.close();
    reader?.cancel().catch(() => undefined);
    throw error;
  }
}

/**
 * Closing a socket with unread data resets it, and the client may lose the response. So the rest of the body is read
 * and discarded, for at most `LINGER_MS`.
 */
function discardBody(incoming: Incoming): void {
  if (incoming.readableEnded) return;
  const { socket } = incoming;
  incoming.removeAllListeners('readable').resume();
  if (!incoming.complete) setTimeout(() => incoming.complete || socket.destroy(), LINGER_MS).unref();
}

/** Without keep-alive, Node.js destroys the socket after the response. It must stay half-open until {@link discardBody} is done. */
function postponeClose(incoming: Incoming): void {
  const { socket } = incoming;
  if (incoming.complete || !socket.writableEnded) return;
  socket.off('finish', socket.destroy);
  (incoming as Readable).once('end', () => socket.destroy());
}

function failure(code: 'INTERNAL' | 'INVALID_ARGUMENT', message: string): HttpResponse {
  return errorResponse(new RpcError(code, message, { maybeExecuted: false }), new Map());
}

const LINGER_MS = 5_000;
