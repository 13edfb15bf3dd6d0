import type { IncomingMessage } from 'node:http';
import type { Http2ServerRequest } from 'node:http2';
import type { Readable } from 'node:stream';
import type { TLSSocket } from 'node:tls';
import type { BodyReader, HttpRequest } from './http-message.js';
import { isGetOrHead } from './request-body.js';

export type Incoming = IncomingMessage | Http2ServerRequest;

/** A request of `node:http` or `node:http2`. */
export class NodeRequest implements HttpRequest {
  readonly method: string;
  readonly url: URL;
  readonly headers: HttpRequest['headers'] = { get: (name) => this.fields.get(name) ?? null };
  readonly signal: AbortSignal;
  private readonly incoming: Incoming;
  private readonly fields = new Map<string, string>();
  private request: Request | undefined;
  /** The body with which {@link request} was created. */
  private stream: ReadableStream<Uint8Array> | null = null;
  private isBodyOpen = false;

  /** @throws TypeError if the URL or the host is invalid */
  constructor(incoming: Incoming, signal: AbortSignal) {
    const { method = 'GET', url = '/', headers, socket } = incoming;
    this.incoming = incoming;
    this.method = method;
    this.signal = signal;
    for (const [name, value] of Object.entries(headers)) {
      if (value === undefined || name.startsWith(':')) continue;
      // Middleware may have added a header in any form.
      this.fields.set(name.toLowerCase(), Array.isArray(value) ? value.join(', ') : String(value));
    }
    if (typeof headers[':authority'] === 'string') this.fields.set('host', headers[':authority']);
    // Take only the origin from the Host header, so that the header cannot change the path.
    const scheme = (socket as Partial<TLSSocket>).encrypted ? 'https' : 'http';
    const { origin } = new URL(`${scheme}://${this.fields.get('host') ?? 'localhost'}`);
    this.url = new URL(url.startsWith('/') ? origin + url : url);
    if (this.url.username !== '' || this.url.password !== '') throw new TypeError('the URL has credentials');
  }

  /** @throws TypeError if Fetch rejects the method or a header */
  toFetch(): Request {
    this.request ??= this.build();
    return this.request;
  }

  isBodyUsed(): boolean {
    return this.request?.bodyUsed === true;
  }

  openBody(): BodyReader | undefined {
    // After `request.clone()`, the bytes that a hook has read are only in the request's new stream.
    return this.stream?.locked === true ? this.request?.body?.getReader() : this.takeReader();
  }

  private build(): Request {
    const { method, url, signal } = this;
    if (!isGetOrHead(this)) this.stream = this.bodyStream();
    const request = new Request(url.href, { method, body: this.stream, signal, duplex: 'half' });
    const { headers } = request;
    for (const [name, value] of this.fields) headers.append(name, value);
    return request;
  }

  /** Unlike with `Readable.toWeb`, cancelling it leaves the socket open for the response. */
  private bodyStream(): ReadableStream<Uint8Array> {
    let reader: BodyReader | undefined;
    const pull = async (controller: ReadableStreamDefaultController<Uint8Array>): Promise<void> => {
      reader ??= this.takeReader();
      const { done, value } = await reader.read();
      if (done) controller.close();
      else controller.enqueue(value);
    };
    return new ReadableStream({ pull }, { highWaterMark: 0 });
  }

  private takeReader(): BodyReader {
    if (this.isBodyOpen) throw new TypeError('the gateway is already reading the body');
    this.isBodyOpen = true;
    return readerOf(this.incoming);
  }
}

function readerOf(incoming: Incoming): BodyReader {
  let isReleased = false;
  let onChange: (() => void) | undefined;
  const notify = (): void => onChange?.();
  (incoming as Readable).on('readable', notify).on('end', notify).on('close', notify);
  return {
    async read() {
      while (!isReleased) {
        const value = incoming.read() as Buffer | null;
        if (value !== null) return { done: false, value };
        // The body of an HTTP/2 request also ends when its stream is reset.
        if (incoming.readableEnded && !incoming.aborted) return { done: true, value: undefined };
        if (incoming.readableEnded || incoming.destroyed) break;
        await new Promise<void>((resolve) => {
          onChange = resolve;
        });
      }
      throw new Error('the request was aborted');
    },
    releaseLock() {
      isReleased = true;
      notify();
    },
  };
}
