import { once } from 'node:events';
import type { IncomingMessage, ServerOptions, ServerResponse } from 'node:http';
import type { Http2ServerRequest, Http2ServerResponse } from 'node:http2';
import type { Readable, Writable } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import { RpcError } from '../base/index.js';
import { setTimeout } from '../system/index.js';
import { errorResponse } from './errors.js';
import type { FetchHandler } from './gateway.js';
import { ResponseBody, type Sink } from './response-body.js';

type NodeRequest = IncomingMessage | Http2ServerRequest;
type NodeResponse = ServerResponse | Http2ServerResponse;

/**
 * Adapts a Fetch handler to `node:http`, `node:http2`, Express and Fastify. Bodies are streamed with backpressure, and the
 * request's signal is aborted when the client disconnects. It must run before any middleware that reads the body.
 */
export function toNodeListener(
  handler: FetchHandler,
): (request: IncomingMessage | Http2ServerRequest, response: ServerResponse | Http2ServerResponse) => void {
  const serve = (request: NodeRequest, response: NodeResponse): void => {
    const left = new AbortController();
    (response as Writable).once('close', () => response.writableEnded || left.abort());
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
  // The gateway ends the requests that stall.
  requestTimeout: 0,
  keepAlive: true,
  keepAliveInitialDelay: 60_000,
});

async function answer(handler: FetchHandler, incoming: NodeRequest, signal: AbortSignal): Promise<Response> {
  if (incoming.readableDidRead) {
    return failure('INTERNAL', 'middleware has read the request body; mount the gateway before body parsers');
  }
  let request: Request;
  try {
    request = toRequest(incoming, signal);
  } catch {
    return failure('INVALID_ARGUMENT', 'the method, URL or a header of the request is invalid');
  }
  return await handler(request);
}

function toRequest(incoming: NodeRequest, signal: AbortSignal): Request {
  const { method = 'GET', url = '/', socket } = incoming;
  const headers = new Headers();
  for (const [name, values = []] of Object.entries(incoming.headers)) {
    if (!name.startsWith(':')) for (const value of [values].flat()) headers.append(name, value);
  }
  const authority = incoming.headers[':authority'];
  if (typeof authority === 'string') headers.set('host', authority);
  // Take only the origin from the Host header, so that the header cannot change the path.
  const { origin } = new URL(
    `${(socket as Partial<TLSSocket>).encrypted ? 'https' : 'http'}://${headers.get('host') ?? 'localhost'}`,
  );
  const body = method === 'GET' || method === 'HEAD' ? null : bodyOf(incoming);
  return new Request(url.startsWith('/') ? origin + url : url, { method, headers, body, signal, duplex: 'half' });
}

/** Unlike with `Readable.toWeb`, cancelling it leaves the socket open for the response. */
function bodyOf(incoming: NodeRequest): ReadableStream<Uint8Array> {
  const chunks = incoming.iterator({ destroyOnReturn: false });
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    const { done, value } = await chunks.next();
    if (done !== true) controller.enqueue(value);
    // The body of an HTTP/2 request also ends when its stream is reset.
    else if (incoming.aborted) controller.error(new Error('the request was aborted'));
    else controller.close();
  };
  return new ReadableStream({ pull }, { highWaterMark: 0 });
}

async function send({ status, headers, body }: Response, response: NodeResponse, left: AbortSignal): Promise<void> {
  const reader = body?.getReader();
  // A body fails when its client has stalled, which is while this function waits for `drain`.
  reader?.closed.catch((error: Error) => response.destroy(error));
  try {
    response.statusCode = status;
    for (const [name, value] of headers) response.appendHeader(name, value);
    // The first message of a stream may take a long time to arrive.
    if (headers.has('x-accel-buffering')) (response as ServerResponse).flushHeaders();
    const write: Sink = (bytes) =>
      (response as Writable).write(bytes) ? undefined : once(response, 'drain', { signal: left });
    if (body !== null && ResponseBody.redirect(body, write)) {
      await reader?.closed;
    } else {
      for (let next = await reader?.read(); next?.done === false; next = await reader?.read()) await write(next.value);
    }
    response.end();
  } catch (error) {
    reader?.cancel().catch(() => undefined);
    throw error;
  }
}

/**
 * Closing a socket with unread data resets it, and the client may lose the response. So the rest of the body is read
 * and discarded, for at most `LINGER_MS`.
 */
function discardBody(incoming: NodeRequest): void {
  if (incoming.readableEnded) return;
  const { socket } = incoming;
  incoming.removeAllListeners('readable').resume();
  if (!incoming.complete) setTimeout(() => incoming.complete || socket.destroy(), LINGER_MS).unref();
}

function failure(code: 'INTERNAL' | 'INVALID_ARGUMENT', message: string): Response {
  return errorResponse(new RpcError(code, message, { maybeExecuted: false }), new Headers());
}

const LINGER_MS = 5_000;
