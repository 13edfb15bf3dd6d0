import { AsyncResource } from 'node:async_hooks';
import { randomBytes } from 'node:crypto';
import {
  calledMethodOf,
  describeThrown,
  errorFields,
  isError,
  LOG_INTERVAL_MS,
  type LoggedFailure,
  newFailureId,
  ownMessage,
  RpcError,
} from '../../base/index.js';
import type { AnyMethod, CallContext } from '../service.js';
import type { ServerOptions } from './options.js';

/** Logs the errors that a server withholds from its callers, each under an id that the caller gets too. */
export class FailureLog {
  private readonly server: Pick<ServerOptions, 'clock' | 'identity' | 'logger' | 'random'>;
  /** The ids of the transient errors that were logged in the current interval, by method and text. */
  private readonly recentIds = new Map<string, string>();
  private intervalEndMs = 0;

  constructor(server: FailureLog['server']) {
    this.server = server;
  }

  /** @param detail what the caller learns about the exception, if anything */
  write(call: FailedCall, err: unknown, detail: string | undefined): LoggedFailure {
    const { method, peer, headers, logScope } = call;
    const { identity, logger, random = { bytes: randomBytes } } = this.server;
    const traceId = logScope?.traceId ?? TRACEPARENT.exec(headers.traceparent ?? '')?.[1];
    const text = describeThrown(err, ownMessage);
    const newId = newFailureId(random);
    const isTransient = err instanceof RpcError && (err.retryable || err.reason === 'DEADLINE');
    const failureId = isTransient ? this.sharedId(`${method} ${text}`, newId) : newId;
    const cleaned = describeThrown(err);
    const quotesValue = text !== cleaned;
    loggedCauses.set(call, cleaned);
    const nestedMethod = isError(err) ? calledMethodOf(err) : undefined;
    const fields = {
      ...(detail === undefined ? {} : { detail }),
      method,
      ...(nestedMethod === undefined ? {} : { nestedMethod }),
      caller: `${peer.role}:${peer.id}`,
      failureId,
      ...(traceId === undefined ? {} : { traceId }),
      ...errorFields(err),
      ...(quotesValue ? { hint: 'the log level debug shows the omitted values' } : {}),
    };
    const log = (): void => {
      logger[failureId === newId ? 'error' : 'debug'](fields, 'handler failed');
      if (quotesValue) logger.debug({ method, failureId, text }, 'the whole text of a failure');
    };
    if (logScope?.resource === undefined) log();
    else logScope.resource.runInAsyncScope(log);
    return { failureId, failedNode: identity.id };
  }

  /** An overload or an outage fails thousands of calls per second, whose entries would displace all others. */
  private sharedId(key: string, newId: string): string {
    const nowMs = this.server.clock.nowMs();
    if (nowMs >= this.intervalEndMs || this.recentIds.size >= RECENT_IDS_MAX) {
      this.recentIds.clear();
      this.intervalEndMs = nowMs + LOG_INTERVAL_MS;
    }
    return this.recentIds.getOrInsert(key, newId);
  }
}

/** Returns the description of the exception that was logged for a call, if any. */
export function loggedCauseOf(call: object): string | undefined {
  return loggedCauses.get(call);
}

/** Not a field of the call, which successful calls would have to initialize too. */
const loggedCauses = new WeakMap<object, string>();

export interface FailedCall extends Pick<CallContext, 'method' | 'headers'> {
  readonly peer: Pick<CallContext['peer'], 'role' | 'id'>;
  readonly served?: { readonly definition: AnyMethod };
  readonly logScope?: LogScope | undefined;
  readonly jobCall?: object | undefined;
  readonly hasBegun?: boolean;
  /** How often its interceptors have passed it to the handler. */
  runs?: number;
}

/**
 * What the interceptors of a call contribute to its log entry. An exception is logged only after it has passed all of them, because
 * each may handle it, and by then it has left the async contexts that they have set.
 */
export class LogScope {
  /** Set by `tracing()`, whose span may begin a new trace. */
  traceId: string | undefined = undefined;
  /** The async context in which the innermost interceptor so far has called `next`. */
  resource: AsyncResource | undefined = undefined;
  private depth = 0;

  /** Synchronous interceptors return from the inside out, so only one of them pays for a capture. */
  capture(depth: number): void {
    if (depth < this.depth) return;
    this.depth = depth;
    this.resource = new AsyncResource('FlotillaHandler');
  }
}

const RECENT_IDS_MAX = 1_000;
/** https://www.w3.org/TR/trace-context/#traceparent-header */
const TRACEPARENT = /^[0-9a-f]{2}-(?!0{32})([0-9a-f]{32})-[0-9a-f]{16}-/;
