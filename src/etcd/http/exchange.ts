import { once } from 'node:events';
import type { IncomingMessage, ServerResponse } from 'node:http';
import { Denque } from '../../base/index.js';
import { etcdError } from '../errors.js';
import { CANCELLED, type GrpcError } from '../grpc/status.js';
import { encodeHeaders } from '../http2/header-encoder.js';
import type { Http2StreamReader, ServerStream } from '../http2/stream.js';
import { type BodyLimits, PART_COST_BYTES } from './body.js';

export type ResponseHeaders = Readonly<Record<string, string | number>>;

/** A request that is not gRPC, and its response, over either version of HTTP. */
export interface HttpExchange {
  readonly method: string;
  /** The path with the query. */
  readonly url: string;
  /** By their names in lower case. */
  readonly headers: Pick<ReadonlyMap<string, string>, 'get'>;
  /** Aborted when the client is gone, or the response has ended. */
  readonly signal: AbortSignal;
  readonly headersSent: boolean;
  /** Bytes that the client has not read yet. */
  readonly waitingBytes: number;
  body(): AsyncIterable<Buffer>;
  begin(status: number, headers: ResponseHeaders): void;
  write(data: string): void;
  end(data?: string | Uint8Array): void;
  /** Resolves when the client has read enough, or is gone. */
  drained(): Promise<void>;
}

export class Http1Exchange implements HttpExchange {
  readonly method: string;
  readonly url: string;
  readonly headers: HttpExchange['headers'];
  readonly signal: AbortSignal;
  private readonly request: IncomingMessage;
  private readonly response: ServerResponse;

  constructor(request: IncomingMessage, response: ServerResponse) {
    this.request = request;
    this.response = response;
    this.method = request.method ?? '';
    this.url = request.url ?? '';
    this.headers = { get: (name) => request.headers[name]?.toString() };
    const gone = new AbortController();
    response.on('close', () => gone.abort(CANCELLED));
    this.signal = gone.signal;
  }

  get headersSent(): boolean {
    return this.response.headersSent;
  }

  get waitingBytes(): number {
    return this.response.writableLength;
  }

  body(): AsyncIterable<Buffer> {
    return this.request;
  }

  begin(status: number, headers: ResponseHeaders): void {
    this.response.writeHead(status, headers);
  }

  write(data: string): void {
    if (!this.response.writableEnded) this.response.write(data);
  }

  end(data?: string | Uint8Array): void {
    if (!this.response.writableEnded) this.response.end(data);
  }

  async drained(): Promise<void> {
    if (this.response.writableNeedDrain) await once(this.response, 'drain', { signal: this.signal }).catch(() => []);
  }
}

/** The body counts against the clients' memory budget until it is read. */
export class Http2Exchange implements HttpExchange {
  readonly method: string;
  readonly url: string;
  readonly headers: HttpExchange['headers'];
  headersSent = false;
  private readonly stream: ServerStream;
  private readonly memory: BodyLimits['memory'];
  private readonly bodyBytesMax: number;
  private readonly onReceived: () => void;
  private readonly gone = new AbortController();
  private readonly parts = new Denque<Buffer>();
  private unreadBytes = 0;
  private failure: GrpcError | undefined;
  private wake: () => void = () => undefined;
  private draining: Promise<void> | undefined;
  readonly signal: AbortSignal = this.gone.signal;

  /** @param onReceived called when the request is complete, or too large to wait for the rest */
  constructor(
    stream: ServerStream,
    headers: ReadonlyMap<string, string>,
    { memory, bodyBytesMax }: BodyLimits,
    onReceived: () => void,
  ) {
    this.stream = stream;
    this.memory = memory;
    this.bodyBytesMax = bodyBytesMax;
    this.onReceived = onReceived;
    this.method = headers.get(':method') ?? '';
    this.url = headers.get(':path') ?? '';
    this.headers = { get: (name) => (name === 'host' ? headers.get(':authority') : undefined) ?? headers.get(name) };
  }

  get waitingBytes(): number {
    return this.stream.connectionWaitingBytes;
  }

  /** The callbacks for the connection. */
  get reader(): Http2StreamReader {
    return { data: (bytes) => this.receive(bytes), end: () => this.received(), reset: () => this.close() };
  }

  async *body(): AsyncGenerator<Buffer> {
    for (;;) {
      if (this.failure !== undefined) throw this.failure;
      const part = this.shift();
      if (part !== undefined) yield part;
      else if (this.stream.hasClientEnded) return;
      else {
        await new Promise<void>((resolve) => {
          this.wake = resolve;
        });
      }
    }
  }

  begin(status: number, headers: ResponseHeaders): void {
    this.headersSent = true;
    const fields = Object.entries({ ':status': status, ...headers });
    this.stream.start(encodeHeaders(fields.map(([name, value]) => [name, String(value)])));
  }

  write(data: string | Uint8Array): void {
    if (this.signal.aborted || this.method === 'HEAD' || data.length === 0) return;
    this.stream.send(
      typeof data === 'string' ? Buffer.from(data) : Buffer.from(data.buffer, data.byteOffset, data.length),
    );
  }

  end(data: string | Uint8Array = ''): void {
    if (this.signal.aborted) return;
    this.write(data);
    this.stream.finish(NO_TRAILERS);
    this.close();
  }

  /** The stream supports only one waiter. */
  drained(): Promise<void> {
    this.draining ??= this.stream.drained().then(() => {
      this.draining = undefined;
    });
    return this.draining;
  }

  private receive(bytes: Buffer): void {
    if (this.failure !== undefined) return;
    const isTooLarge = this.unreadBytes + bytes.length > this.bodyBytesMax;
    if (isTooLarge || !this.memory.take(bytes.length + PART_COST_BYTES)) {
      this.fail(etcdError(isTooLarge ? 'requestTooLarge' : 'tooManyRequests'));
      this.onReceived();
      return;
    }
    // The bytes are a view of a larger buffer.
    this.parts.push(Buffer.from(bytes));
    this.unreadBytes += bytes.length;
    this.wake();
  }

  private received(): void {
    this.wake();
    this.onReceived();
  }

  private shift(): Buffer | undefined {
    const part = this.parts.shift();
    if (part === undefined) return undefined;
    this.unreadBytes -= part.length;
    this.memory.give(part.length + PART_COST_BYTES);
    return part;
  }

  private fail(error: GrpcError): void {
    this.failure ??= error;
    while (this.shift() !== undefined);
    this.wake();
  }

  private close(): void {
    this.fail(CANCELLED);
    this.gone.abort(CANCELLED);
  }
}

const NO_TRAILERS = Buffer.alloc(0);
