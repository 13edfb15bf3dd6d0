import { stallTolerantTimer, type Timer } from '../base/index.js';
import { systemClock } from '../system/index.js';
import type { HttpExchange } from './exchange.js';

/**
 * Returns a body that takes the next chunk only when the HTTP client has consumed the previous one. It fails, and cancels the call,
 * when the client stops reading. Large chunks are split, so that a slow reader shows progress.
 */
export function responseBody(
  exchange: HttpExchange,
  chunks: AsyncIterator<Uint8Array> | Iterator<Uint8Array>,
): ReadableStream<Uint8Array> {
  const { stallTimeoutMs } = exchange.settings;
  let rest: Uint8Array | undefined;
  let timer: Timer | undefined;
  let sentBytes = 0;
  let isOpen = true;
  const stop = (): void => {
    isOpen = false;
    timer?.cancel();
    exchange.end();
  };
  const awaitRead = (controller: ReadableStreamDefaultController<Uint8Array>): void => {
    // A socket accepts more only when much of its buffer is free, so a slow reader's progress is invisible until then.
    const timeoutMs = stallTimeoutMs * Math.ceil(Math.min(sentBytes + 1, BUFFERED_BYTES_MAX) / BYTES_PER_TIMEOUT);
    timer = stallTolerantTimer(systemClock, timeoutMs, () => {
      controller.error(new Error(`the HTTP client has read nothing for ${timeoutMs} ms`));
      stop();
    });
  };
  const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
    timer?.cancel();
    const chunk: Uint8Array | undefined = rest ?? (await chunks.next()).value;
    if (!isOpen) return;
    if (chunk === undefined) {
      controller.close();
      return stop();
    }
    rest = chunk.length > PIECE_BYTES ? chunk.subarray(PIECE_BYTES) : undefined;
    sentBytes += Math.min(chunk.length, PIECE_BYTES);
    awaitRead(controller);
    controller.enqueue(chunk.subarray(0, PIECE_BYTES));
  };
  return new ReadableStream({ start: awaitRead, pull, cancel: stop }, { highWaterMark: 0 });
}

/** The response of a call that has ended. Its length lets a proxy that speaks HTTP/1.0 detect a truncation. */
export function wholeResponse(exchange: HttpExchange, contentType: string, bytes: Uint8Array): Response {
  const headers = exchange.finalHeaders();
  headers.set('content-type', contentType);
  headers.set('content-length', String(bytes.length));
  return new Response(bytes.length > PIECE_BYTES ? responseBody(exchange, [bytes].values()) : bytes, { headers });
}

/** Turns the response to a GET into that to a HEAD. */
export function withoutBody({ status, headers, body }: Response): Response {
  body?.cancel().catch(() => undefined);
  return new Response(null, { status, headers });
}

/** Starts `chunks` now, and inserts `keepAlive` first and after each `intervalMs` of silence. */
export function withKeepAlive(
  chunks: AsyncIterator<Uint8Array>,
  keepAlive: Uint8Array,
  intervalMs: number,
): AsyncIterator<Uint8Array> {
  let ready: Promise<IteratorResult<Uint8Array>> | undefined;
  let wake: (() => void) | undefined;
  // `Promise.race` would keep a reaction for every interval of a silence that may last for days.
  const request = (): void => {
    const pending = chunks.next();
    const settle = (): void => {
      ready = pending;
      wake?.();
    };
    ready = undefined;
    pending.then(settle, settle);
  };
  const wait = (): Promise<void> =>
    new Promise((resolve) => {
      const timer = systemClock.setTimer(intervalMs, resolve, { unref: true });
      wake = () => resolve(timer.cancel());
    });
  async function* read(): AsyncGenerator<Uint8Array> {
    yield keepAlive;
    for (;;) {
      if (ready === undefined) await wait();
      const next = await ready;
      if (next?.done === true) return;
      yield next?.value ?? keepAlive;
      if (next !== undefined) request();
    }
  }
  request();
  return read();
}

/** The largest send buffer of a TCP socket on Linux, by default. */
const BUFFERED_BYTES_MAX = 4 * 2 ** 20;
const BYTES_PER_TIMEOUT = 512 * 1024;
const PIECE_BYTES = 32 * 1024;
