import { createHash } from 'node:crypto';
import {
  isInternalError,
  LIMITS,
  LivenessTimer,
  loggedFailureOf,
  newFailureId,
  RpcError,
  type Timer,
} from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import {
  type ClusterCallOptions,
  HeapClaim,
  type Headers as ReplyHeaders,
  replyHeaderEntries,
  USER_HEADER,
} from '../rpc/index.js';
import { systemClock, systemRandom } from '../system/index.js';
import { publicError, Rejection } from './errors.js';
import { headerValue } from './header-value.js';
import type { BodyReader, HttpRequest, ResponseHeaders } from './http-message.js';
import type { GatewaySettings } from './options.js';
import { parseRequestJson } from './request-json.js';

/**
 * The lifetime of one request: it ends with its response, at its deadline, when it stalls, or when the HTTP client
 * disconnects.
 */
export class HttpExchange {
  /** The headers of the response. */
  readonly headers: ResponseHeaders = new Map()
    .set('cache-control', 'no-store')
    .set('x-content-type-options', 'nosniff');
  /** All headers that the worker has sent in the latest attempt. */
  received: ReplyHeaders = {};
  readonly request: HttpRequest;
  readonly settings: GatewaySettings;
  private readonly controller = new AbortController();
  /** Aborted when the call is cancelled. */
  readonly signal: AbortSignal = this.controller.signal;
  private readonly heap: HeapClaim | undefined;
  private deadlineTimer: Timer | undefined;
  private readonly stallTimer = new LivenessTimer(systemClock, (nowMs) => this.checkStall(nowMs));
  /** What the gateway is waiting for, and until when. */
  private wait: { readonly what: string; readonly endMs: number } | undefined;
  private failPreparation: ((cause: RpcError) => void) | undefined;
  private timeoutMs: number | undefined;
  private deadlineMs: number | undefined;
  private reader: BodyReader | undefined;
  /** Until then, no handler can have run. */
  private isPrepared = false;
  private isReleased = false;
  /** Why the gateway has aborted the call. */
  private cause: RpcError | undefined;

  constructor(request: HttpRequest, settings: GatewaySettings, buffers?: ClusterClient['buffers']) {
    this.heap =
      buffers &&
      new HeapClaim(buffers.heap, 'gateway', () => new Rejection('OVERLOADED', 'the gateway is out of memory', 503));
    this.request = request;
    this.settings = settings;
    request.signal.addEventListener('abort', this.end);
    if (request.signal.aborted) this.end();
  }

  /** Starts the request's deadline, and runs the steps that precede the call. */
  async prepare<T>(steps: () => Promise<T>): Promise<T> {
    const header = this.request.headers.get('connect-timeout-ms');
    if (header !== null) this.startDeadline(header);
    this.signal.throwIfAborted();
    this.expect('authentication');
    const result = await new Promise<T>((resolve, reject) => {
      this.failPreparation = reject;
      steps().then(resolve, reject);
    });
    this.wait = undefined;
    this.isPrepared = true;
    return result;
  }

  /**
   * Returns the next chunk of the request's body, or `undefined` at its end. The body may take any time as long as it makes progress.
   * Reading fails once the call has ended.
   */
  async read(): Promise<Uint8Array | undefined> {
    this.signal.throwIfAborted();
    this.reader ??= this.request.openBody();
    this.expect('more of the request body');
    const next = await this.reader?.read();
    this.wait = undefined;
    return next?.value;
  }

  /** Parses a message of the body, and counts it in place of the previous one. @throws RpcError `OVERLOADED` */
  parse(text: string): unknown {
    if (!this.isReleased) this.heap?.resize(HEAP_BYTES_PER_CHAR * text.length);
    return parseRequestJson(text);
  }

  callOptions(headers: Record<string, string>): ClusterCallOptions {
    const { deadlineMs } = this;
    const timeoutMs = deadlineMs === undefined ? undefined : Math.max(1, deadlineMs - systemClock.nowMs());
    const onHeaders = (received: ReplyHeaders): void => {
      this.received = received;
    };
    const user = headers[USER_HEADER];
    const fairnessKey = validKey(this.settings.fairnessKey?.(this.request.toFetch(), user) ?? user);
    return {
      signal: this.signal,
      timeoutMs,
      isTimeoutUntrusted: timeoutMs !== undefined,
      isInputTimed: true,
      fairnessKey,
      headers,
      onHeaders,
      onCarrier: () => onHeaders({}),
    };
  }

  /** The handler's headers that the HTTP client may receive. */
  replyHeaders(): [name: string, value: string][] {
    return replyHeaderEntries(this.received)
      .filter(([name]) => this.settings.responseHeaders.includes(name))
      .map(([name, value]) => [name, headerValue(name, value)]);
  }

  /** Adds the handler's headers to those of the response, and returns them. Call it once. */
  finalHeaders(): ResponseHeaders {
    for (const [name, padded] of this.replyHeaders()) {
      // HTTP/2 clients drop or reject a value that begins or ends with white space.
      const value = padded.replace(/^[\t ]+|(?<![\t ])[\t ]+$/g, '');
      const earlier = name === 'set-cookie' || name === 'vary' ? this.headers.get(name) : undefined;
      this.headers.set(name, earlier === undefined ? value : [earlier, value].flat());
    }
    return this.headers;
  }

  /** Cancels the call, unless it has ended. */
  abort(cause: RpcError): void {
    if (this.cause !== undefined) return;
    this.cause = cause;
    this.release();
    this.controller.abort(this.isPastDeadline(cause) ? cause : undefined);
    this.failPreparation?.(cause);
  }

  readonly end = (): void => this.abort(DISCONNECTED);

  /** Call this when the call has ended. */
  release(): void {
    this.isReleased = true;
    this.heap?.release();
    // This ends a pending read, and leaves the rest of the body to the server. Cancelling it could close the socket before the
    // response is sent, or cause an uncaught exception in `Readable.toWeb`.
    this.reader?.releaseLock();
    this.deadlineTimer?.cancel();
    this.stallTimer.stop();
    this.request.signal.removeEventListener('abort', this.end);
  }

  /** Returns the error for the HTTP client, and logs what it withholds. */
  failure(thrown: unknown): RpcError {
    const error = this.withhold(thrown);
    return error.maybeExecuted && !this.isPrepared ? error.copy({ maybeExecuted: false }) : error;
  }

  private withhold(thrown: unknown): RpcError {
    if (this.isPastDeadline(thrown)) this.expire();
    const original = this.cause ?? thrown;
    const error = publicError(original);
    if (error === original || error.reason === 'CLOSED') return error;
    const { logger } = this.settings;
    const fields = { path: this.request.url.pathname, reason: error.reason, err: original };
    // The reason of a transient failure explains it. That of an internal error does not.
    if (original instanceof RpcError && error.retryable && !isInternalError(original)) {
      logger.debug(fields, 'a gateway call failed');
      return error;
    }
    const logged = { failureId: newFailureId(systemRandom), ...loggedFailureOf(error) };
    logger.warn({ ...fields, ...logged }, 'a gateway call failed');
    return error.copy(logged);
  }

  private startDeadline(header: string): void {
    if (!/^\d{1,10}$/.test(header)) {
      throw new Rejection('INPUT_INVALID', 'connect-timeout-ms must be a number of at most 10 digits');
    }
    const timeoutMs = Number(header);
    this.timeoutMs = timeoutMs;
    this.deadlineMs = systemClock.nowMs() + timeoutMs;
    if (timeoutMs === 0) this.expire();
    if (!this.isReleased) this.deadlineTimer = systemClock.setTimer(timeoutMs, () => this.expire(), { unref: true });
  }

  private expire(): void {
    this.abort(new Rejection('DEADLINE', `the call did not finish within ${this.timeoutMs} ms`));
  }

  /** Whether an error reports that the HTTP client's own timeout has passed. */
  private isPastDeadline(error: unknown): boolean {
    if (this.deadlineMs === undefined || !(error instanceof RpcError) || error.reason !== 'DEADLINE') return false;
    return systemClock.nowMs() >= this.deadlineMs - TIMER_SLACK_MS;
  }

  /** Ends the previous wait and starts the next one. */
  private expect(what: string): void {
    if (this.isReleased) return;
    const nowMs = systemClock.nowMs();
    this.wait = { what, endMs: nowMs + this.settings.stallTimeoutMs };
    this.stallTimer.fireBy(this.wait.endMs, nowMs);
  }

  private checkStall(nowMs: number): void {
    if (this.wait === undefined) return;
    const { what, endMs } = this.wait;
    if (nowMs < endMs) this.stallTimer.fireBy(endMs, nowMs);
    else this.abort(new Rejection('DEADLINE', `the gateway waited ${this.settings.stallTimeoutMs} ms for ${what}`));
  }
}

/** Any user must be able to call, so a name that is not a valid fairness key is hashed. */
function validKey(key: string | undefined): string | undefined {
  if (!key) return undefined;
  const isInvalid = key.length > LIMITS.fairnessKeyCharsMax || /^\ufeff|\p{Surrogate}/u.test(key);
  return isInvalid ? createHash('sha256').update(key, 'utf16le').digest('base64url') : key;
}

const DISCONNECTED = new Rejection('CANCELLED_BY_CALLER', 'the HTTP client has disconnected');
/** The call's timer may fire this much before the gateway's, although both have the same deadline. */
const TIMER_SLACK_MS = 2;

/** Typical of rows, together with their text. */
const HEAP_BYTES_PER_CHAR = 8;
