import type { RpcCode, RpcReason } from '../../base/index.js';
import type { Methods, Service, ServiceClient } from '../../rpc/index.js';
import { chunksOf, END_STREAM, encodeEnvelope, readEnvelopes } from './envelope.js';
import { type ErrorJson, errorFromJson, GatewayError } from './gateway-error.js';
import { parseMessage, stringifyMessage } from './json-form.js';

export interface BrowserCallOptions {
  /** Cancels the call, including its handler. */
  readonly signal?: AbortSignal | undefined;
  /** Timeout of the whole call in milliseconds. Default: that of the gateway's `ClusterClient`; none for server streams. */
  readonly timeoutMs?: number | undefined;
  /** HTTP headers, such as `authorization`. */
  readonly headers?: Readonly<Record<string, string>> | undefined;
}

/** The options that calls share. Those of a call take precedence. */
export interface BrowserClientOptions extends BrowserCallOptions {
  /** The URL of the gateway with its prefix, such as `/rpc`. Default: the root of the page's origin. */
  readonly url?: string | undefined;
  /** Replaces the global `fetch`, for example to send cookies to another origin. */
  readonly fetch?: ((url: string, init: RequestInit) => Promise<Response>) | undefined;
}

/** The counterpart of a `ClusterClient` in a browser. */
export interface BrowserClient {
  /** Returns the typed client of a service that the gateway exposes. */
  service<M extends Methods>(service: Service<M>): ServiceClient<M, BrowserCallOptions>;
}

/**
 * Returns a client that calls through a gateway. Calls fail with a `GatewayError`, and are not retried. The messages of a client
 * stream are collected and sent together, because few browsers can stream a request.
 */
export function createClient(options: BrowserClientOptions = {}): BrowserClient {
  return { service: (service) => serviceClient(service, options) };
}

function serviceClient<M extends Methods>(
  service: Service<M>,
  shared: BrowserClientOptions,
): ServiceClient<M, BrowserCallOptions> {
  const methods = Object.entries(service.methods).map(([name, { kind }]) => {
    const start = (input: unknown, options?: BrowserCallOptions): AsyncIterable<unknown> => {
      const headers = { ...shared.headers, ...options?.headers };
      return call(`${service.name}/${name}`, kind, input, { ...shared, ...options, headers });
    };
    const single = async (input: unknown, options?: BrowserCallOptions): Promise<unknown> => {
      let reply: unknown;
      for await (const message of start(input, options)) reply = message;
      return reply;
    };
    return [name, kind === 'unary' || kind === 'clientStream' ? single : start];
  });
  return Object.fromEntries(methods);
}

async function* call(
  path: string,
  kind: string,
  input: unknown,
  { url = '', signal, timeoutMs, headers, fetch = globalThis.fetch }: BrowserClientOptions,
): AsyncGenerator<unknown, void, undefined> {
  const controller = new AbortController();
  const abort = (): void => controller.abort();
  const hasTimeout = timeoutMs !== undefined && timeoutMs < DELAY_MS_MAX;
  const timer = hasTimeout ? setTimeout(abort, timeoutMs) : undefined;
  let isSent = false;
  signal?.addEventListener('abort', abort);
  try {
    const all = headersOf(kind, headers, hasTimeout ? timeoutMs : undefined);
    const body = await bodyOf(kind, input, controller.signal);
    signal?.throwIfAborted();
    isSent = true;
    const init = { method: 'POST', headers: all, body, signal: controller.signal };
    const response = await fetch(`${url.replace(/\/$/, '')}/${path}`, init);
    if (!response.ok) throw await failureOf(response);
    if (kind === 'unary') yield parseMessage(await response.text());
    else yield* repliesOf(response, controller.signal);
  } catch (cause) {
    if (cause instanceof GatewayError) throw cause;
    if (signal?.aborted) throw localError(CANCELLED, `${path} was cancelled`, isSent, cause);
    if (controller.signal.aborted)
      throw localError(TIMED_OUT, `${path} did not finish within ${timeoutMs} ms`, isSent, cause);
    throw localError(isSent ? LOST : INVALID, `${path}: ${cause}`, isSent, cause);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', abort);
  }
}

function headersOf(kind: string, given: BrowserCallOptions['headers'], timeoutMs: number | undefined): Headers {
  const headers = new Headers(given);
  headers.set('content-type', kind === 'unary' ? 'application/json' : 'application/connect+json');
  if (timeoutMs !== undefined) headers.set('connect-timeout-ms', String(Math.max(0, Math.ceil(timeoutMs))));
  return headers;
}

async function bodyOf(kind: string, input: unknown, signal: AbortSignal): Promise<Blob | string> {
  if (kind === 'unary') return stringifyMessage(input);
  const parts: Uint8Array<ArrayBuffer>[] = [];
  const collect = async (): Promise<void> => {
    for await (const message of kind === 'serverStream' ? [input] : (input as AsyncIterable<unknown>)) {
      signal.throwIfAborted();
      parts.push(encodeEnvelope(0, stringifyMessage(message)));
    }
  };
  // The call ends at its deadline even if the source of its messages stalls.
  await new Promise((resolve, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason));
    collect().then(resolve, reject);
  });
  return new Blob(parts);
}

async function* repliesOf(response: Response, signal: AbortSignal): AsyncGenerator<unknown, void, undefined> {
  for await (const { flags, text } of readEnvelopes(chunksOf(response.body))) {
    signal.throwIfAborted();
    if (flags === END_STREAM) {
      const { error } = JSON.parse(text) as { readonly error?: ErrorJson };
      if (error === undefined) return;
      throw errorFromJson(error);
    }
    yield parseMessage(text);
  }
  throw new TypeError('the stream was truncated');
}

async function failureOf(response: Response): Promise<GatewayError> {
  const json = (await response.json().catch(() => undefined)) as ErrorJson | null | undefined;
  if (json?.flotilla !== undefined) return errorFromJson(json);
  // A proxy or a framework has answered.
  const code = CODES[response.status] ?? 'UNKNOWN';
  const fields = { reason: 'APPLICATION', retryable: code === 'UNAVAILABLE', maybeExecuted: true } as const;
  return new GatewayError(code, `HTTP ${response.status}`, fields);
}

function localError(
  [code, reason]: readonly [RpcCode, RpcReason],
  message: string,
  maybeExecuted: boolean,
  cause: unknown,
): GatewayError {
  return new GatewayError(code, message, { reason, retryable: code === 'UNAVAILABLE', maybeExecuted }, { cause });
}

const CANCELLED = ['CANCELLED', 'CANCELLED_BY_CALLER'] as const;
const TIMED_OUT = ['DEADLINE_EXCEEDED', 'DEADLINE'] as const;
const LOST = ['UNAVAILABLE', 'CONNECTION_LOST'] as const;
const INVALID = ['INVALID_ARGUMENT', 'INPUT_INVALID'] as const;
/** A timer with a longer delay fires immediately. */
const DELAY_MS_MAX = 2 ** 31;
/** The codes that Connect infers from a status. */
const CODES: Readonly<Record<number, RpcCode>> = {
  400: 'INTERNAL',
  401: 'UNAUTHENTICATED',
  403: 'PERMISSION_DENIED',
  404: 'UNIMPLEMENTED',
  429: 'UNAVAILABLE',
  502: 'UNAVAILABLE',
  503: 'UNAVAILABLE',
  504: 'UNAVAILABLE',
};
