import type { RpcCode, RpcReason } from '../../base/index.js';
import { interruptible } from '../../base/interruptible.js';
import { typeOf } from '../../base/realms.js';
import type { AnyMethod, Methods, RequestAndMessages, Service, ServiceClient } from '../../rpc/index.js';
import { chunksOf, END_STREAM, ENVELOPES_TYPE, encodeEnvelope, KEEP_ALIVE, readEnvelopes } from './envelope.js';
import { type ErrorJson, errorFromJson, GatewayError, isTransient } from './gateway-error.js';
import { copyOf, type Inputs, openInputs } from './inputs.js';
import { parseMessage, stringifyMessage } from './json-form.js';

export interface BrowserCallOptions {
  /** Cancels the call, including its handler. */
  readonly signal?: AbortSignal | undefined;
  /** Timeout of the whole call in milliseconds. Default: that of the gateway's `ClusterClient`; none for server streams. */
  readonly timeoutMs?: number | undefined;
  /** HTTP headers, such as `authorization`. */
  readonly headers?: Readonly<Record<string, string>> | undefined;
  /** Called before a stream with `resume` reconnects. Throw to end the stream instead. */
  readonly onInterrupted?: ((error: GatewayError) => void) | undefined;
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
 * Returns a client that calls through a gateway. Calls fail with a `GatewayError`, and only streams with `resume` are retried.
 * The messages of a client stream are collected and sent together, because few browsers can stream a request. The
 * call closes its input when it ends, and rejects a stream or generator that an earlier call has read.
 */
export function createClient(options: BrowserClientOptions = {}): BrowserClient {
  return { service: (service) => serviceClient(service, options) };
}

function serviceClient<M extends Methods>(
  service: Service<M>,
  shared: BrowserClientOptions,
): ServiceClient<M, BrowserCallOptions> {
  const methods = Object.entries(service.methods).map(([name, method]) => {
    const { kind, resume } = method;
    const start = (given: unknown, options?: BrowserCallOptions): AsyncIterable<unknown> => {
      // A server stream begins only when it is read.
      const input = kind === 'serverStream' ? copyOf(given) : given;
      const headers = Object.fromEntries([shared.headers, options?.headers].flatMap(headerEntries));
      const all = { ...shared, ...options, headers };
      return interruptible((left) => {
        const signal = all.signal ? AbortSignal.any([all.signal, left]) : left;
        return (resume ? subscribe : call)(`${service.name}/${name}`, method, input, { ...all, signal });
      });
    };
    const single = async (input: unknown, options?: BrowserCallOptions): Promise<unknown> => {
      let reply: unknown;
      try {
        for await (const message of start(input, options)) reply = message;
      } catch (error) {
        throw kind === 'clientStream' ? uploadError(error, method, input) : error;
      }
      return reply;
    };
    return [name, kind === 'unary' || kind === 'clientStream' ? single : start];
  });
  return Object.fromEntries(methods);
}

/** An upload consumes any input but an array or a `Set`, so a retry would send only its rest. */
function uploadError(cause: unknown, { streamRequest }: AnyMethod, input: unknown): unknown {
  if (!(cause instanceof GatewayError) || !cause.retryable) return cause;
  const messages = streamRequest ? (input as RequestAndMessages).messages : input;
  if (Array.isArray(messages) || typeOf(messages) === 'Set') return cause;
  const message = `${cause.message}; the call has consumed its input: open it again for a retry`;
  return new GatewayError(cause.code, message, { ...cause, reason: 'INPUT_CONSUMED', retryable: false }, { cause });
}

/** `fetch` would join the values of two names that differ in case. A JavaScript program may pass a `Headers` object. */
function headerEntries(headers: BrowserCallOptions['headers']): (readonly [string, string])[] {
  const entries = headers instanceof Headers ? [...headers] : Object.entries(headers ?? {});
  return entries.map(([name, value]) => [name.toLowerCase(), value]);
}

/** Calls a stream with `resume`, and again after each transient error. */
async function* subscribe(
  path: string,
  method: AnyMethod,
  first: unknown,
  options: BrowserClientOptions,
): AsyncGenerator<unknown, void, undefined> {
  const endMs = performance.now() + (options.timeoutMs ?? Number.POSITIVE_INFINITY);
  let input = first;
  let hasStarted = false;
  for (let failures = 0; ; failures++) {
    const openedMs = performance.now();
    try {
      for await (const message of call(path, method, input, { ...options, timeoutMs: Math.ceil(endMs - openedMs) })) {
        input = method.resume?.(first, message);
        hasStarted = true;
        failures = 0;
        yield message;
      }
      return;
    } catch (error) {
      const nowMs = performance.now();
      if (!mayReconnect(error, hasStarted) || nowMs >= endMs) throw error;
      hasStarted = true;
      options.onInterrupted?.(error);
      if (nowMs - openedMs > BACKOFF_MS_MAX) failures = 0;
      const backoffMs = (Math.min(BACKOFF_MS_MAX, 250 * 2 ** failures) * (1 + Math.random())) / 2;
      await pause(Math.min(endMs - nowMs, Math.max(backoffMs, error.retryAfterMs ?? 0)), options.signal);
    }
  }
}

/** A new subscriber is told that there is no capacity. One that was interrupted waits for it. */
function mayReconnect(error: unknown, hasStarted: boolean): error is GatewayError {
  return error instanceof GatewayError && isTransient(error) && (hasStarted || error.code !== 'RESOURCE_EXHAUSTED');
}

function pause(delayMs: number, signal: AbortSignal | undefined): Promise<void> {
  return new Promise((resolve) => {
    const finish = (): void => {
      clearTimeout(timer);
      signal?.removeEventListener('abort', finish);
      resolve();
    };
    const timer = setTimeout(finish, signal?.aborted ? 0 : delayMs);
    signal?.addEventListener('abort', finish);
  });
}

async function* call(
  path: string,
  method: AnyMethod,
  input: unknown,
  { url = '', signal, timeoutMs, headers, fetch = globalThis.fetch }: BrowserClientOptions,
): AsyncGenerator<unknown, void, undefined> {
  const { kind } = method;
  const controller = new AbortController();
  const abort = (): void => controller.abort();
  const hasTimeout = timeoutMs !== undefined && timeoutMs < DELAY_MS_MAX;
  const timer = hasTimeout ? setTimeout(abort, timeoutMs) : undefined;
  let isSent = false;
  let inputs: Inputs | undefined;
  signal?.addEventListener('abort', abort);
  try {
    inputs = inputsOf(method, input);
    signal?.throwIfAborted();
    const all = headersOf(method, headers, hasTimeout ? timeoutMs : undefined);
    const prefix = method.streamRequest ? [(input as RequestAndMessages).request] : [];
    const body =
      inputs === undefined ? stringifyMessage(input) : await bodyOf(kind, prefix, inputs, all, controller.signal);
    signal?.throwIfAborted();
    isSent = true;
    const init = { method: 'POST', headers: all, body, signal: controller.signal };
    const responding = fetch(`${url.replace(/\/$/, '')}/${path}`, init);
    const silenceMs = method.resume && RESPONSE_MS_MAX;
    const response = await unlessSilent(responding, silenceMs, controller);
    if (!response.ok) throw await failureOf(response);
    if (kind === 'unary') yield parseMessage(await response.text());
    else yield* repliesOf(response, silenceMs, controller);
  } catch (cause) {
    if (cause instanceof GatewayError) throw cause;
    if (signal?.aborted) throw localError(CANCELLED, `${path} was cancelled`, isSent, cause);
    if (controller.signal.aborted && controller.signal.reason !== SILENCE)
      throw localError(TIMED_OUT, `${path} did not finish within ${timeoutMs} ms`, isSent, cause);
    throw localError(isSent ? LOST : INVALID, `${path}: ${cause}`, isSent, cause);
  } finally {
    clearTimeout(timer);
    signal?.removeEventListener('abort', abort);
    // Not awaited, because a generator that is waiting ends only at its next `yield`.
    inputs?.close().catch(() => undefined);
  }
}

function headersOf(
  { kind, resume }: AnyMethod,
  given: BrowserCallOptions['headers'],
  timeoutMs: number | undefined,
): Headers {
  const headers = new Headers(given);
  headers.set('content-type', kind === 'unary' ? 'application/json' : ENVELOPES_TYPE);
  if (kind === 'serverStream')
    headers.set('accept', `${ENVELOPES_TYPE}; keep-alive=true; resume=${resume !== undefined}`);
  if (timeoutMs !== undefined) headers.set('connect-timeout-ms', String(Math.max(0, Math.ceil(timeoutMs))));
  return headers;
}

/** The messages of a request with envelopes. A unary call has none. */
function inputsOf({ kind, streamRequest }: AnyMethod, input: unknown): Inputs | undefined {
  if (kind === 'unary') return undefined;
  if (streamRequest) return openInputs((input as RequestAndMessages).messages);
  return openInputs(kind === 'serverStream' ? [input] : input);
}

/**
 * Declares in `headers` whether the body begins with a request, and the size of a byte stream, which allows the gateway to split its
 * large chunks. Like the other extensions, these are parameters of `accept`: a new header would need a CORS rule, and routers may
 * compare the content type exactly.
 */
async function bodyOf(
  kind: string,
  prefix: unknown[],
  inputs: Inputs,
  headers: Headers,
  signal: AbortSignal,
): Promise<Blob> {
  const parts = prefix.map((message) => encodeEnvelope(0, stringifyMessage(message)));
  // The gateway would take a binary request for a chunk.
  let isBytes = inputs.isByteStream && !ArrayBuffer.isView(prefix[0]);
  let sizeBytes = 0;
  const collect = async (): Promise<void> => {
    for (let next = await inputs.next(); !next.done; next = await inputs.next()) {
      signal.throwIfAborted();
      parts.push(encodeEnvelope(0, stringifyMessage(next.value)));
      // A Node.js stream with an encoding yields strings.
      if (ArrayBuffer.isView(next.value) && next.value.byteLength > 0) sizeBytes += next.value.byteLength;
      else isBytes = false;
    }
  };
  // The call ends at its deadline even if the source of its messages stalls.
  await new Promise((resolve, reject) => {
    signal.addEventListener('abort', () => reject(signal.reason));
    collect().then(resolve, reject);
  });
  if (kind === 'clientStream') {
    const parameters = `${isBytes ? `bytes=${sizeBytes}; ` : ''}request=${prefix.length > 0}`;
    // Without the header, `fetch` would accept any type.
    headers.set('accept', `${headers.get('accept') ?? '*/*'}, ${ENVELOPES_TYPE}; ${parameters}`);
  }
  return new Blob(parts);
}

/** @param firstSilenceMs how long the response may be silent before its first keep-alive */
async function* repliesOf(
  response: Response,
  firstSilenceMs: number | undefined,
  controller: AbortController,
): AsyncGenerator<unknown, void, undefined> {
  let silenceMs = firstSilenceMs;
  const chunks = chunksOf(response.body, (read) => unlessSilent(read, silenceMs, controller));
  for await (const { flags, text } of readEnvelopes(chunks)) {
    controller.signal.throwIfAborted();
    if (flags === END_STREAM) {
      const { error } = JSON.parse(text) as { readonly error?: ErrorJson };
      if (error === undefined) return;
      throw errorFromJson(error);
    }
    if (flags === KEEP_ALIVE) silenceMs = 3 * Number(text);
    else yield parseMessage(text);
  }
  throw new TypeError('the stream was truncated');
}

/** A connection can die without an error, as when a phone changes networks. */
function unlessSilent<T>(work: Promise<T>, timeoutMs: number | undefined, controller: AbortController): Promise<T> {
  if (timeoutMs === undefined) return work;
  // After the page was paused, data may be waiting, so it gets time to read that.
  let timer = setTimeout(() => {
    timer = setTimeout(() => controller.abort(SILENCE), 100);
  }, timeoutMs);
  return work.finally(() => clearTimeout(timer));
}

async function failureOf(response: Response): Promise<GatewayError> {
  const json = (await response.json().catch(() => undefined)) as ErrorJson | null | undefined;
  if (json?.flotilla !== undefined) return errorFromJson(json);
  // A proxy or a framework has answered.
  const { status } = response;
  const code = CODES[status] ?? 'UNKNOWN';
  // While the gateway is down, Vite's proxy responds with 500, and Cloudflare with 520 and above.
  const retryable = code === 'UNAVAILABLE' || status === 500 || status >= 520;
  return new GatewayError(code, `HTTP ${status}`, { reason: 'APPLICATION', retryable, maybeExecuted: true });
}

function localError(
  [code, reason]: readonly [RpcCode, RpcReason],
  message: string,
  maybeExecuted: boolean,
  cause: unknown,
): GatewayError {
  return new GatewayError(code, message, { reason, retryable: code === 'UNAVAILABLE', maybeExecuted }, { cause });
}

const SILENCE = new Error('the gateway is silent');
const BACKOFF_MS_MAX = 5_000;
/** The gateway responds to a subscription as soon as it has authenticated it. */
const RESPONSE_MS_MAX = 60_000;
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
