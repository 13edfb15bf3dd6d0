import { type Logger, RpcError, type Timer } from '../base/index.js';
import type { ClusterCallOptions } from '../rpc/index.js';
import { systemClock } from '../system/index.js';
import { publicError, Rejection } from './errors.js';

/** The lifetime of one request: it ends with its response, at its deadline, or when the HTTP client disconnects. */
export class HttpExchange {
  /** The headers of the response. */
  readonly headers: Headers = new Headers({ 'cache-control': 'no-store', 'x-content-type-options': 'nosniff' });
  /** The handler's headers that the HTTP client may receive. */
  readonly replyHeaders = new Map<string, string>();
  private readonly request: Request;
  private readonly logger: Logger;
  private readonly controller = new AbortController();
  /** Aborted when the call is cancelled. */
  readonly signal: AbortSignal = this.controller.signal;
  private timer: Timer | undefined;
  private deadlineMs: number | undefined;
  /** Why the gateway has aborted the call. */
  private cause: RpcError | undefined;

  constructor(request: Request, logger: Logger) {
    this.request = request;
    this.logger = logger;
    request.signal.addEventListener('abort', this.end);
    if (request.signal.aborted) this.end();
  }

  /**
   * Runs the steps that precede the call, within the request's deadline. Without a deadline, only these steps get a
   * default timeout.
   */
  async prepare<T>(steps: () => Promise<T>): Promise<T> {
    const header = this.request.headers.get('connect-timeout-ms');
    if (header !== null && !/^\d{1,10}$/.test(header)) {
      throw new Rejection('INPUT_INVALID', 'connect-timeout-ms must be a number of at most 10 digits');
    }
    const timeoutMs = Number(header ?? PREPARE_TIMEOUT_MS);
    const expire = (): void => this.abort(new Rejection('DEADLINE', `the call did not finish within ${timeoutMs} ms`));
    if (header !== null) this.deadlineMs = systemClock.nowMs() + timeoutMs;
    if (timeoutMs === 0) expire();
    const { signal } = this;
    signal.throwIfAborted();
    this.timer = systemClock.setTimer(timeoutMs, expire, { unref: true });
    const result = await new Promise<T>((resolve, reject) => {
      signal.addEventListener('abort', reject);
      steps().then(resolve, reject);
    });
    if (header === null) this.timer.cancel();
    return result;
  }

  /** @param allowed the names of the handler's headers that are passed on */
  callOptions(headers: Record<string, string>, allowed: readonly string[]): ClusterCallOptions {
    const { deadlineMs } = this;
    const timeoutMs = deadlineMs === undefined ? undefined : Math.max(0, deadlineMs - systemClock.nowMs()) + GRACE_MS;
    const onHeaders: ClusterCallOptions['onHeaders'] = (received) => {
      for (const [name, value] of Object.entries(received)) {
        if (allowed.includes(name) && HEADER_VALUE.test(value)) this.replyHeaders.set(name, value);
      }
    };
    return { signal: this.signal, timeoutMs, headers, onHeaders };
  }

  /** Cancels the call, unless it has ended. */
  abort(cause: RpcError): void {
    if (this.cause !== undefined) return;
    this.cause = cause;
    this.release();
    this.controller.abort();
  }

  readonly end = (): void => this.abort(DISCONNECTED);

  /** Call this when the call has ended. */
  release(): void {
    this.timer?.cancel();
    this.request.signal.removeEventListener('abort', this.end);
  }

  /** Returns the error for the HTTP client, and logs what it withholds. */
  failure(thrown: unknown): RpcError {
    const original = this.cause ?? thrown;
    const error = publicError(original);
    if (error !== original && error.reason !== 'CLOSED') {
      const fields = { path: new URL(this.request.url).pathname, reason: error.reason, err: original };
      if (original instanceof RpcError && error.retryable) this.logger.debug(fields, 'a gateway call failed');
      else this.logger.warn(fields, 'a gateway call failed');
    }
    return error;
  }
}

const DISCONNECTED = new Rejection('CANCELLED_BY_CALLER', 'the HTTP client has disconnected');
const PREPARE_TIMEOUT_MS = 30_000;
/**
 * The gateway cancels a call at its deadline, and the call's own timeout is this much longer. A timeout counts against the
 * worker, so an HTTP client could otherwise have healthy workers ejected by sending short deadlines.
 */
const GRACE_MS = 100;
const HEADER_VALUE = /^[\t\x20-\x7e\x80-\xff]*$/;
