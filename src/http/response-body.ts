import { setLivenessTimer, type Timer } from '../base/index.js';
import { systemClock } from '../system/index.js';
import type { HttpExchange } from './exchange.js';
import type { HttpResponse, Sink, StreamedBody } from './http-message.js';

/**
 * A body that is written as fast as the HTTP client consumes it. It fails, and cancels the call, when the client stops reading.
 * Large chunks are split, so that a slow reader shows progress.
 */
export class ResponseBody implements StreamedBody {
  private readonly outcome = Promise.withResolvers<void>();
  readonly sent: Promise<void> = this.outcome.promise;
  private readonly exchange: HttpExchange;
  private sink: Sink | undefined;
  private readonly unsent: Uint8Array[] = [];
  /** It is blocked until it has a sink, and whenever the sink is full. */
  private state: 'blocked' | 'flowing' | 'closed' = 'blocked';
  private isEnding = false;
  private sentBytes = 0;
  private lastSentMs = 0;
  private stallTimer: Timer | undefined;
  private keepAliveTimer: Timer | undefined;
  private onDrained: (() => void) | undefined;

  constructor(exchange: HttpExchange) {
    this.exchange = exchange;
    // The body may fail after it was discarded.
    this.sent.catch(() => undefined);
    this.block();
  }

  sendTo(sink: Sink): void {
    this.sink = sink;
    this.resume();
  }

  /** Takes ownership of `chunk`. Returns false if the caller must wait for {@link drained} before it writes more. */
  write(chunk: Uint8Array): boolean {
    this.unsent.push(chunk);
    this.flush();
    return this.state === 'flowing';
  }

  /** Resolves when the client is ready for more, and never if the body closes first. Only one caller may wait. */
  drained(): Promise<void> {
    return new Promise((resolve) => {
      if (this.state === 'flowing') resolve();
      else this.onDrained = resolve;
    });
  }

  /** Writes `chunk` now, and after each `intervalMs` of silence. */
  keepAlive(chunk: Uint8Array, intervalMs: number): void {
    const check = (): void => {
      const leftMs = this.lastSentMs + intervalMs - systemClock.nowMs();
      this.keepAliveTimer = systemClock.setTimer(leftMs > 0 ? Math.ceil(leftMs) : intervalMs, check, { unref: true });
      if (leftMs <= 0 && this.state === 'flowing') this.write(chunk);
    };
    this.keepAliveTimer = systemClock.setTimer(intervalMs, check, { unref: true });
    this.write(chunk);
  }

  /** Writes the last chunk. */
  end(chunk: Uint8Array): void {
    this.isEnding = true;
    this.write(chunk);
  }

  /** Fails the body, so that the client cannot mistake what it has received for the whole body. */
  readonly fail = (error: unknown): void => {
    this.outcome.reject(error);
    this.close();
  };

  close(): void {
    this.state = 'closed';
    this.unsent.length = 0;
    this.stallTimer?.cancel();
    this.keepAliveTimer?.cancel();
    this.exchange.end();
  }

  private flush(): void {
    while (this.state === 'flowing' && this.unsent.length > 0) this.send(this.nextPiece());
    if (this.state === 'flowing' && this.isEnding) {
      this.outcome.resolve();
      this.close();
    }
  }

  private nextPiece(): Uint8Array {
    const chunk = this.unsent.shift() as Uint8Array;
    if (chunk.length <= PIECE_BYTES) return chunk;
    this.unsent.unshift(chunk.subarray(PIECE_BYTES));
    return chunk.subarray(0, PIECE_BYTES);
  }

  private send(piece: Uint8Array): void {
    this.sentBytes += piece.length;
    this.lastSentMs = systemClock.nowMs();
    try {
      const consumed = this.sink?.(piece);
      if (consumed === undefined) return;
      this.block();
      consumed.then(this.resume, this.fail);
    } catch (error) {
      this.fail(error);
    }
  }

  private block(): void {
    this.state = 'blocked';
    // A socket accepts more only when much of its buffer is free, so a slow reader's progress is invisible until then.
    const bufferedBytes = Math.min(this.sentBytes + 1, BUFFERED_BYTES_MAX);
    const timeoutMs = this.exchange.settings.stallTimeoutMs * Math.ceil(bufferedBytes / BYTES_PER_TIMEOUT);
    this.stallTimer = setLivenessTimer(systemClock, timeoutMs, () =>
      this.fail(new Error(`the HTTP client has read nothing for ${timeoutMs} ms`)),
    );
  }

  private readonly resume = (): void => {
    if (this.state !== 'blocked') return;
    this.state = 'flowing';
    this.stallTimer?.cancel();
    this.flush();
    if (this.state !== 'flowing') return;
    this.onDrained?.();
    this.onDrained = undefined;
  };
}

/** The response of a call that has ended. Its length lets a proxy that speaks HTTP/1.0 detect a truncation. */
export function wholeResponse(exchange: HttpExchange, contentType: string, bytes: Uint8Array): HttpResponse {
  const headers = exchange.finalHeaders();
  headers.set('content-type', contentType);
  headers.set('content-length', String(bytes.length));
  if (bytes.length <= PIECE_BYTES) return { status: 200, headers, body: bytes };
  const body = new ResponseBody(exchange);
  body.end(bytes);
  return { status: 200, headers, body };
}

/** Turns the response to a GET into that to a HEAD. */
export function withoutBody({ status, headers, body }: HttpResponse): HttpResponse {
  if (body instanceof ResponseBody) body.close();
  return { status, headers };
}

/** The largest send buffer of a TCP socket on Linux, by default. */
const BUFFERED_BYTES_MAX = 4 * 2 ** 20;
/** A reader gets one `stallTimeoutMs` for each such part of what the socket may have buffered. */
const BYTES_PER_TIMEOUT = 512 * 1024;
const PIECE_BYTES = 32 * 1024;
