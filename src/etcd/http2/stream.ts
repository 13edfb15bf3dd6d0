import {
  ERROR,
  FLAG,
  FRAME,
  FRAME_HEAD_BYTES,
  frameHead,
  frameOf,
  uint32,
  WINDOW_BYTES_MAX,
  writeFrameHead,
} from './frame.js';

/** Reads what a client sends on one stream. */
export interface Http2StreamReader {
  /** `bytes` is a view that stays valid, but keeps a larger buffer in memory. */
  data(bytes: Buffer): void;
  /** The client sends nothing more. */
  end(): void;
  /** The client has reset the stream, or the connection is lost. It is the last call. */
  reset(): void;
}

/** The connection as its streams use it: the limits that they share, and the output for their frames. */
export interface Http2StreamHost {
  readonly sendWindow: number;
  readonly frameBytesMax: number;
  readonly isBlocked: boolean;
  readonly waitingBytes: number;
  /** Each stream adds the bytes that wait on it, and subtracts them again. */
  queuedBytes: number;
  write(frame: Buffer): void;
  onDataSent(bytes: number): void;
  reset(stream: number, code: number): void;
  forget(stream: number): void;
}

/**
 * The server's side of one stream. Data that is blocked by flow control is queued here, so the owner checks `waitingBytes` before
 * it sends much.
 */
export class ServerStream {
  reader: Http2StreamReader = NULL_READER;
  /** Called once, however the stream ends. */
  onClosed: (() => void) | undefined = undefined;
  waitingBytes = 0;
  hasClientEnded = false;
  private readonly connection: Http2StreamHost;
  private readonly id: number;
  private window: number;
  private waiting: Buffer[] = [];
  private trailers: Buffer | undefined;
  private isOver = false;
  /** Received bytes for which no WINDOW_UPDATE has been sent. */
  private received = 0;
  private onDrained: (() => void) | undefined;
  /** What the client has announced and not sent yet, or infinity if it has announced nothing. */
  private missingBytes: number;

  /** @param announcedBytes the length of the request, if the client has announced it */
  constructor(connection: Http2StreamHost, id: number, window: number, announcedBytes = Number.POSITIVE_INFINITY) {
    this.missingBytes = announcedBytes;
    this.connection = connection;
    this.id = id;
    this.window = window;
  }

  /** Bytes that wait on all streams of the connection. */
  get connectionWaitingBytes(): number {
    return this.connection.waitingBytes;
  }

  /** Sends a whole response at once: the headers, the data and the trailers. */
  respond(headers: Buffer, data: Buffer, trailers: Buffer): void {
    if (this.isOver) return;
    const { connection, id } = this;
    const fits = data.length <= this.window && data.length <= connection.sendWindow && !connection.isBlocked;
    if (!fits || data.length > connection.frameBytesMax) {
      this.start(headers);
      this.send(data);
      this.finish(trailers);
      return;
    }
    this.window -= data.length;
    connection.onDataSent(data.length);
    const frames = Buffer.allocUnsafe(3 * FRAME_HEAD_BYTES + headers.length + data.length + trailers.length);
    writeFrameHead(frames, 0, { type: FRAME.headers, flags: FLAG.endHeaders, stream: id, length: headers.length });
    let at = FRAME_HEAD_BYTES;
    frames.set(headers, at);
    at += headers.length;
    writeFrameHead(frames, at, { type: FRAME.data, flags: 0, stream: id, length: data.length });
    at += FRAME_HEAD_BYTES;
    frames.set(data, at);
    at += data.length;
    const flags = FLAG.endHeaders | FLAG.endStream;
    writeFrameHead(frames, at, { type: FRAME.headers, flags, stream: id, length: trailers.length });
    frames.set(trailers, at + FRAME_HEAD_BYTES);
    connection.write(frames);
    this.end();
  }

  start(headers: Buffer): void {
    if (!this.isOver) this.connection.write(frameOf(FRAME.headers, FLAG.endHeaders, this.id, headers));
  }

  send(data: Buffer): void {
    if (this.isOver) return;
    this.waiting.push(data);
    this.waitingBytes += data.length;
    this.connection.queuedBytes += data.length;
    this.sendWaiting();
  }

  /** Ends the response, after the queued data has been sent. @param trailers empty for none */
  finish(trailers: Buffer): void {
    if (this.isOver) return;
    this.trailers = trailers;
    this.sendWaiting();
  }

  /** Resolves when the client has read the queued data, or is gone. */
  drained(): Promise<void> {
    if (this.waitingBytes === 0 || this.isOver) return Promise.resolve();
    return new Promise((resolve) => {
      this.onDrained = resolve;
    });
  }

  /** @param counted the bytes that count for the windows, padding included */
  receive(bytes: Buffer, counted: number, isEnd: boolean): void {
    if (this.hasClientEnded) {
      this.abort(ERROR.streamClosed);
      return;
    }
    this.missingBytes -= bytes.length;
    if (this.missingBytes < 0 || (isEnd && this.missingBytes > 0 && this.missingBytes !== Number.POSITIVE_INFINITY)) {
      this.abort(ERROR.protocol);
      return;
    }
    this.hasClientEnded = isEnd;
    this.received += counted;
    if (bytes.length > 0) this.reader.data(bytes);
    if (isEnd) {
      if (!this.isOver) this.reader.end();
    } else if (this.received >= UPDATE_BYTES && !this.isOver) {
      this.connection.write(frameOf(FRAME.windowUpdate, 0, this.id, uint32(this.received)));
      this.received = 0;
    }
  }

  /** Ends the stream because of a client error. */
  abort(code: number): void {
    if (this.isOver) return;
    this.connection.reset(this.id, code);
    this.onReset();
  }

  onReset(): void {
    if (this.isOver) return;
    this.close();
    this.reader.reset();
  }

  /** @returns whether the window is still one that HTTP/2 allows */
  growWindow(bytes: number): boolean {
    this.window += bytes;
    if (this.window > WINDOW_BYTES_MAX) return false;
    if (this.waitingBytes > 0) this.sendWaiting();
    return true;
  }

  /** Sends as much of the queued data as the windows allow. */
  sendWaiting(): void {
    const { connection } = this;
    while (this.waitingBytes > 0) {
      const allowedBytes = Math.min(this.window, connection.sendWindow, connection.frameBytesMax);
      if (allowedBytes <= 0 || connection.isBlocked) return;
      const first = this.waiting[0] as Buffer;
      const part = first.length <= allowedBytes ? first : first.subarray(0, allowedBytes);
      if (part === first) this.waiting.shift();
      else this.waiting[0] = first.subarray(allowedBytes);
      this.waitingBytes -= part.length;
      connection.queuedBytes -= part.length;
      this.window -= part.length;
      connection.onDataSent(part.length);
      if (part.length < COPIED_BYTES_MAX) connection.write(frameOf(FRAME.data, 0, this.id, part));
      else {
        connection.write(frameHead(FRAME.data, 0, this.id, part.length));
        connection.write(part);
      }
    }
    this.onDrained?.();
    this.onDrained = undefined;
    if (this.trailers === undefined) return;
    if (this.trailers.length === 0) connection.write(frameHead(FRAME.data, FLAG.endStream, this.id, 0));
    else connection.write(frameOf(FRAME.headers, FLAG.endHeaders | FLAG.endStream, this.id, this.trailers));
    this.end();
  }

  private end(): void {
    // The client may still be sending. It is told that nobody reads it (section 8.1).
    if (!this.hasClientEnded) this.connection.reset(this.id, ERROR.none);
    this.close();
  }

  private close(): void {
    this.isOver = true;
    this.waiting = [];
    this.connection.queuedBytes -= this.waitingBytes;
    this.waitingBytes = 0;
    this.onDrained?.();
    this.onClosed?.();
    this.onClosed = undefined;
    this.connection.forget(this.id);
  }
}

const NULL_READER: Http2StreamReader = { data: () => undefined, end: () => undefined, reset: () => undefined };
const UPDATE_BYTES = 256 * 1024;
/** Larger parts are written separately, because copying them costs more time and creates garbage. */
const COPIED_BYTES_MAX = 8 * 1024;
