import { AsyncResource } from 'node:async_hooks';
import { randomBytes } from 'node:crypto';
import {
  calledMethodOf,
  describeThrown,
  errorFields,
  isError,
  type LoggedFailure,
  newFailureId,
  ownMessage,
} from '../../base/index.js';
import type { AnyMethod, CallContext } from '../service.js';
import type { ServerOptions } from './options.js';

/** Logs the errors that a server withholds from its callers, each under an id that the caller gets too. */
export class FailureLog {
  private readonly server: Pick<ServerOptions, 'identity' | 'logger' | 'random'>;

  constructor(server: Pick<ServerOptions, 'identity' | 'logger' | 'random'>) {
    this.server = server;
  }

  /** @param detail what the caller learns about the exception, if anything */
  write(call: FailedCall, err: unknown, detail: string | undefined): LoggedFailure {
    const { method, peer, headers, logScope } = call;
    const { identity, logger, random = { bytes: randomBytes } } = this.server;
    const failureId = newFailureId(random);
    const traceId = logScope?.traceId ?? TRACEPARENT.exec(headers.traceparent ?? '')?.[1];
    const text = describeThrown(err, ownMessage);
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
      logger.error(fields, 'handler failed');
      if (quotesValue) logger.debug({ method, failureId, text }, 'the whole text of a failure');
    };
    if (logScope?.resource === undefined) log();
    else logScope.resource.runInAsyncScope(log);
    return { failureId, failedNode: identity.id };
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

/** https://www.w3.org/TR/trace-context/#traceparent-header */
const TRACEPARENT = /^[0-9a-f]{2}-(?!0{32})([0-9a-f]{32})-[0-9a-f]{16}-/;
