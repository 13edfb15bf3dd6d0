/**
 * What the gateway's core receives and returns. Fetch's `Request`, `Response` and their streams cost more than a call, so only the
 * adapters know them.
 */

/** It resolves for every request. */
export type HttpHandler = (request: HttpRequest) => Promise<HttpResponse>;

export interface HttpRequest {
  readonly method: string;
  readonly url: URL;
  /** Takes names in lower case. */
  readonly headers: Pick<Headers, 'get'>;
  /** Aborted when the HTTP client disconnects. */
  readonly signal: AbortSignal;
  /** The request for the application's hooks, the same object each time. */
  toFetch(): Request;
  /** Whether middleware or a hook has read from the body. */
  isBodyUsed(): boolean;
  /** Call it at most once. `undefined` if the request has no body. */
  openBody(): BodyReader | undefined;
}

/** `releaseLock` fails the pending read and all later ones, and leaves the rest of the body to the server. */
export type BodyReader = Pick<ReadableStreamDefaultReader<Uint8Array>, 'read' | 'releaseLock'>;

export interface HttpResponse {
  readonly status: number;
  readonly headers: ResponseHeaders;
  readonly body?: Uint8Array | StreamedBody;
}

/** A body that is sent as fast as the HTTP client consumes it. */
export interface StreamedBody {
  /** Resolves when the sink has accepted the whole body, and rejects if the body fails. */
  readonly sent: Promise<void>;
  /** Starts sending. Call it once. */
  sendTo(sink: Sink): void;
  /** Discards the rest, and cancels the call. */
  close(): void;
}

/** Sends bytes to the HTTP client. If it returns a promise, it accepts more only when that has resolved. */
export type Sink = (bytes: Uint8Array) => Promise<unknown> | undefined;

/** Names are in lower case. Each item of a list is sent as a separate header. */
export type ResponseHeaders = Map<string, string | string[]>;
