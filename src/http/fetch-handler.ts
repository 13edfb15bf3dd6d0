/** The adapter between the gateway's core and Fetch. */
import type { HttpHandler, HttpRequest, HttpResponse, StreamedBody } from './http-message.js';

export type FetchHandler = (request: Request) => Promise<Response>;

export function toFetchHandler(serve: HttpHandler): FetchHandler {
  const handler: FetchHandler = async (request) => {
    if (typeof request?.headers?.get !== 'function') {
      throw new TypeError('the gateway takes a Fetch Request; for node:http or Express, use toNodeListener(gateway)');
    }
    return toResponse(await serve(fromRequest(request)));
  };
  cores.set(handler, serve);
  return handler;
}

/** Returns the core of a gateway, or `undefined` for any other handler, such as one that wraps a gateway. */
export function coreOf(handler: FetchHandler): HttpHandler | undefined {
  return cores.get(handler);
}

/**
 * Returns the body behind a stream of the gateway that nobody has read. Sending it directly saves several promises and a timer per
 * chunk. The stream must then not be read.
 */
export function takeBody(stream: ReadableStream): StreamedBody | undefined {
  const body = unreadBodies.get(stream);
  unreadBodies.delete(stream);
  return body;
}

export function fromRequest(request: Request): HttpRequest {
  return {
    method: request.method,
    url: new URL(request.url),
    headers: request.headers,
    signal: request.signal,
    toFetch: () => request,
    isBodyUsed: () => request.bodyUsed,
    openBody: () => request.body?.getReader(),
  };
}

function toResponse({ status, headers, body }: HttpResponse): Response {
  const list = new Headers();
  for (const [name, values] of headers) for (const value of [values].flat()) list.append(name, value);
  return new Response(body === undefined || body instanceof Uint8Array ? body : streamOf(body), {
    status,
    headers: list,
  });
}

function streamOf(body: StreamedBody): ReadableStream<Uint8Array> {
  let onPull: (() => void) | undefined;
  const stream: ReadableStream<Uint8Array> = new ReadableStream(
    {
      start(controller) {
        body.sent.then(() => controller.close()).catch((error: unknown) => controller.error(error));
      },
      pull(controller) {
        onPull?.();
        takeBody(stream)?.sendTo(
          (piece) =>
            new Promise<void>((resolve) => {
              onPull = resolve;
              controller.enqueue(piece);
            }),
        );
      },
      cancel() {
        unreadBodies.delete(stream);
        body.close();
      },
    },
    { highWaterMark: 0 },
  );
  unreadBodies.set(stream, body);
  return stream;
}

const cores = new WeakMap<FetchHandler, HttpHandler>();
const unreadBodies = new WeakMap<ReadableStream, StreamedBody>();
