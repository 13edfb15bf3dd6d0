import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { RpcError } from '../base/index.js';
import { errorResponse } from './errors.js';
import type { FetchHandler } from './gateway.js';

/**
 * Adapts a Fetch handler to `node:http`, Express and Fastify. Bodies are streamed with backpressure, and the request's
 * signal is aborted when the client disconnects. It must run before any middleware that reads the body.
 */
export function toNodeListener(handler: FetchHandler): (request: IncomingMessage, response: ServerResponse) => void {
  const serve = (request: IncomingMessage, response: ServerResponse): void => {
    const left = new AbortController();
    response.once('close', () => response.writableFinished || left.abort());
    // The client may have disconnected while middleware ran.
    if (request.socket.destroyed) left.abort();
    void answer(handler, request, left.signal)
      .then((answered) => send(answered, response, left.signal))
      .then(() => discardBody(request))
      .catch(() => response.destroy());
  };
  return (request, response) => {
    // A pipelined response gets no `close` event while it waits for the socket, so its call could not be cancelled.
    if (response.socket === null) response.once('socket', () => serve(request, response));
    else serve(request, response);
  };
}

async function answer(handler: FetchHandler, incoming: IncomingMessage, signal: AbortSignal): Promise<Response> {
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

function toRequest(incoming: IncomingMessage, signal: AbortSignal): Request {
  const { method = 'GET', url = '/', socket } = incoming;
  const headers = new Headers();
  for (const [name, values = []] of Object.entries(incoming.headers)) {
    for (const value of [values].flat()) headers.append(name, value);
  }
  // Take only the origin from the Host header, so that the header cannot change the path.
  const { origin } = new URL(`${'encrypted' in socket ? 'https' : 'http'}://${headers.get('host') ?? 'localhost'}`);
  const body = method === 'GET' || method === 'HEAD' ? null : bodyOf(incoming);
  return new Request(url.startsWith('/') ? origin + url : url, { method, headers, body, signal, duplex: 'half' });
}

/** Unlike with `Readable.toWeb`, cancelling it leaves the socket open for the response. */
function bodyOf(incoming: IncomingMessage): ReadableStream<Uint8Array> {
  const chunks = incoming.iterator({ destroyOnReturn: false });
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    const { done, value } = await chunks.next();
    if (done === true) controller.close();
    else controller.enqueue(value);
  };
  return new ReadableStream({ pull }, { highWaterMark: 0 });
}

async function send({ status, headers, body }: Response, response: ServerResponse, left: AbortSignal): Promise<void> {
  response.statusCode = status;
  for (const [name, value] of headers) response.appendHeader(name, value);
  // The first message of a stream may take a long time to arrive.
  if (headers.has('x-accel-buffering')) response.flushHeaders();
  for await (const chunk of body ?? []) {
    if (!response.write(chunk)) await once(response, 'drain', { signal: left });
  }
  response.end();
}

/**
 * Closing a socket with unread data resets it, and the client may lose the response. So the rest of the body is read
 * and discarded, for at most `LINGER_MS`.
 */
function discardBody(incoming: IncomingMessage): void {
  if (incoming.readableEnded) return;
  const { socket } = incoming;
  incoming.removeAllListeners('readable').resume();
  if (!incoming.complete) setTimeout(() => incoming.complete || socket.destroy(), LINGER_MS).unref();
}

function failure(code: 'INTERNAL' | 'INVALID_ARGUMENT', message: string): Response {
  return errorResponse(new RpcError(code, message, { maybeExecuted: false }), new Headers());
}

const LINGER_MS = 5_000;
