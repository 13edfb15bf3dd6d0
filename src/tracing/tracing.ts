import { createRequire } from 'node:module';
import type { Attributes, Context, Span, SpanKind } from '@opentelemetry/api';
import { FlotillaError, loggableError, messageOrCause, type RpcCode, RpcError, SERVER_FAULTS } from '../base/index.js';
import {
  type CallContext,
  type Carrier,
  type ClientInterceptor,
  type ClientInvoke,
  type ClientRequest,
  type ClusterCallOptions,
  callOf,
  isRedirect,
  MessageSource,
  type MethodRef,
  outputOf,
  type UntypedHandler,
} from '../rpc/index.js';

/** An interceptor for clients and for servers. */
export interface Tracing {
  (next: ClientInvoke<ClusterCallOptions>): ClientInvoke<ClusterCallOptions>;
  (next: UntypedHandler, method: MethodRef): UntypedHandler;
  /** Wraps the calls that handlers make with `context.client`. */
  readonly client: ClientInterceptor<ClusterCallOptions>;
}

/**
 * Creates OpenTelemetry spans for calls: pass `interceptors: [tracing()]` to clients, workers and directors. A call's
 * span belongs to the trace that is active where the call is made, as do the handler's span and the spans of the calls
 * that it makes. The context is propagated in the call's headers, by default as `traceparent` and `tracestate`
 * (https://www.w3.org/TR/trace-context/).
 *
 * Spans go to the tracer provider that the program has registered. Without one they cost almost nothing.
 *
 * @throws FlotillaError `PACKAGE_MISSING` when `@opentelemetry/api` is not installed
 */
export function tracing(): Tracing {
  const api = loadOpenTelemetry();
  const client: ClientInterceptor<ClusterCallOptions> = (next) => traceClient(api, next);
  // Servers pass the method, and clients do not.
  const either = (next: ClientInvoke<ClusterCallOptions> | UntypedHandler, method?: MethodRef) =>
    method === undefined
      ? client(next as ClientInvoke<ClusterCallOptions>)
      : traceServer(api, next as UntypedHandler, method);
  return Object.assign(either as Omit<Tracing, 'client'> as Tracing, { client });
}

/** Wraps the calls of a client in spans. A call that is retried or hedged has one span. */
function traceClient(api: OpenTelemetry, next: ClientInvoke<ClusterCallOptions>): ClientInvoke<ClusterCallOptions> {
  return (request) => {
    const parent = parentOf(api, request);
    const begin = () => new CallSpan(api, parent, request.method, api.SpanKind.CLIENT, {}, () => true);
    const { kind } = request.method.definition;
    if (kind === 'serverStream' || kind === 'bidiStream') {
      return streamWithin(
        begin,
        (span) => new MessageSource(next(withTraceContext(api, request, span)) as AsyncIterable<unknown>),
      );
    }
    const span = begin();
    return untilSettled(
      span,
      span.within(() => next(withTraceContext(api, request, span)) as Promise<unknown>),
    );
  };
}

/** The parent is the active span or, if that context was lost, the span of the handler that makes the call. */
function parentOf({ context, trace }: OpenTelemetry, { options }: ClientRequest<ClusterCallOptions>): Context {
  const active = context.active();
  if (trace.getSpan(active) !== undefined || options.context === undefined) return active;
  return handlerContext(options.context) ?? active;
}

/** Adds the context of the span to the headers, and the server's address and transport protocol to the span. */
function withTraceContext(
  { propagation }: OpenTelemetry,
  request: ClientRequest<ClusterCallOptions>,
  { context, span }: CallSpan,
): ClientRequest<ClusterCallOptions> {
  const headers = { ...request.options.headers };
  propagation.inject(context, headers);
  const { onCarrier } = request.options;
  const options = {
    ...request.options,
    headers,
    onCarrier: (carrier: Carrier) => {
      const { remote } = carrier;
      span.setAttribute('network.transport', carrier.protocol ?? 'quic');
      if (remote !== undefined) span.setAttributes({ 'server.address': remote.host, 'server.port': remote.port });
      onCarrier?.(carrier);
    },
  };
  return { ...request, options };
}

/** Wraps the handler of a method in spans, which belong to the trace of the caller. */
function traceServer(api: OpenTelemetry, next: UntypedHandler, method: MethodRef): UntypedHandler {
  const begin = (call: CallContext): CallSpan => {
    const parent = api.propagation.extract(api.ROOT_CONTEXT, call.headers);
    const { host, port } = call.remote;
    const attributes = {
      'client.address': host,
      'client.port': port,
      'flotilla.peer': call.peer.id,
      'network.transport': call.protocol,
    };
    const span = new CallSpan(api, parent, method, api.SpanKind.SERVER, attributes, isServerFault);
    call.values.set(HANDLER_CONTEXT, span.context);
    const scope = callOf(call)?.logScope;
    const { traceId } = span.span.spanContext();
    if (scope !== undefined && api.isValidTraceId(traceId)) scope.traceId = traceId;
    return span;
  };
  const { kind } = method.definition;
  if (kind === 'serverStream' || kind === 'bidiStream') {
    return (input, call) =>
      streamWithin(
        () => begin(call),
        () => outputOf(call).open(next(input, call)),
      );
  }
  return (input, call) => {
    const span = begin(call);
    return untilSettled(
      span,
      span.within(async () => await next(input, call)),
    );
  };
}

/** The context of the span in which a handler runs. */
function handlerContext({ values }: CallContext): Context | undefined {
  return values.get(HANDLER_CONTEXT) as Context | undefined;
}

/** A registered symbol, because the interceptors of the server and of the client may come from different copies of the package. */
const HANDLER_CONTEXT = Symbol.for('flotilla-rpc.handlerContext');

function isServerFault(error: RpcError): boolean {
  return SERVER_FAULTS.has(error.code) && !isRedirect(error);
}

/**
 * The span of one call, following the OpenTelemetry semantic conventions for RPC spans
 * (https://opentelemetry.io/docs/specs/semconv/rpc/rpc-spans/).
 */
class CallSpan {
  /** The context in which the call is made or handled. */
  readonly context: Context;
  readonly span: Span;
  private readonly api: OpenTelemetry;
  private readonly isFault: (error: RpcError) => boolean;

  /** @param isFault whether an error means that this side has failed */
  constructor(
    api: OpenTelemetry,
    parent: Context,
    { name }: MethodRef,
    kind: SpanKind,
    attributes: Attributes,
    isFault: (error: RpcError) => boolean,
  ) {
    const method = name.replace(/\.(?=[^.]*$)/, '/');
    const own = { 'rpc.system.name': 'flotilla', 'rpc.method': method };
    const tracer = api.trace.getTracer('flotilla-rpc');
    this.span = tracer.startSpan(method, { kind, attributes: { ...own, ...attributes } }, parent);
    this.context = api.trace.setSpan(parent, this.span);
    this.api = api;
    this.isFault = isFault;
  }

  /** Runs a function with this span as the active one. */
  within<Result>(run: () => Result): Result {
    return this.api.context.with(this.context, run);
  }

  succeed(): void {
    this.end('OK');
  }

  /** Called when the consumer stops reading a stream early. */
  stop(): void {
    this.end('CANCELLED');
  }

  /** Ends the span with the code of an error. A handler's own error becomes `INTERNAL`, and is recorded with its stack. */
  fail(thrown: unknown): void {
    const { span } = this;
    const isOwn = !(thrown instanceof RpcError);
    const error = isOwn ? RpcError.of('HANDLER_FAILED', String(loggableError(thrown))) : thrown;
    const { code, reason, failureId } = error;
    if (isOwn) span.recordException(loggableError(thrown));
    span.setAttribute('flotilla.reason', reason);
    if (failureId !== undefined) span.setAttribute('flotilla.failure_id', failureId);
    if (this.isFault(error)) {
      span.setAttribute('error.type', code);
      span.setStatus({ code: this.api.SpanStatusCode.ERROR, message: messageOrCause(error) });
    }
    this.end(code);
  }

  private end(code: RpcCode | 'OK'): void {
    this.span.setAttribute('rpc.response.status_code', code);
    this.span.end();
  }
}

/** Ends the span with the outcome of the promise. */
async function untilSettled<Result>(span: CallSpan, result: PromiseLike<Result>): Promise<Result> {
  try {
    const value = await result;
    span.succeed();
    return value;
  } catch (error) {
    span.fail(error);
    throw error;
  }
}

/** Reads a stream within a span, which begins with the first read and ends with the stream. */
async function* streamWithin(
  begin: () => CallSpan,
  open: (span: CallSpan) => MessageSource | Promise<MessageSource>,
): AsyncGenerator<unknown, void, undefined> {
  const span = begin();
  let unfinished: MessageSource | undefined;
  try {
    const source = await span.within(() => open(span));
    unfinished = source;
    for (;;) {
      // The source was created within the span, and within the contexts that inner interceptors have set.
      const result = await source.scope.runInAsyncScope(source.next, source);
      if (result.done === true) break;
      yield result.value;
    }
    unfinished = undefined;
    span.succeed();
  } catch (error) {
    unfinished = undefined;
    span.fail(error);
    throw error;
  } finally {
    if (unfinished !== undefined) {
      span.stop();
      await unfinished.return();
    }
  }
}

type OpenTelemetry = typeof import('@opentelemetry/api');

/**
 * Loads the optional OpenTelemetry API package. It shares its global tracer provider with all other copies of the
 * package in the process.
 *
 * @throws FlotillaError `PACKAGE_MISSING`
 */
function loadOpenTelemetry(load: NodeJS.Require = createRequire(import.meta.url)): OpenTelemetry {
  try {
    return load('@opentelemetry/api') as OpenTelemetry;
  } catch (cause) {
    const message =
      'tracing() needs the package @opentelemetry/api: run `npm install @opentelemetry/api`, and keep it external in bundles';
    throw new FlotillaError('PACKAGE_MISSING', message, { cause });
  }
}
