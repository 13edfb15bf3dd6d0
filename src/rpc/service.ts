// Browsers load this file, so it imports single files of `base` instead of all of it.
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { BROWSER_LIMITS } from '../base/browser-limits.js';
import { FlotillaError } from '../base/errors/flotilla-error.js';
import type { SocketAddress } from '../base/index.js';
import { isError } from '../base/realms.js';
import type { CallPeer } from './access-policy.js';
import { isThenable } from './pending-answer.js';

/** The kind of a method: how many messages the client and the server send. */
export type MethodKind = 'unary' | 'serverStream' | 'clientStream' | 'bidiStream';

/**
 * `In` is what the handler receives, and `Out` what the caller receives. `RawIn` and `RawOut` are what the schemas take, before
 * their transforms and defaults.
 */
export interface MethodOptions<In, Out, RawIn = unknown, RawOut = unknown> {
  /**
   * Whether a call may be executed more than once without harm. Only such calls are retried after they may have been
   * executed, and sent as 0-RTT data. Default false.
   */
  readonly idempotent?: boolean;
  /**
   * Whether every client that may call the method may also read, list, change and reuse its jobs. Set it only if a job's outcome
   * is the same for every caller. The value in the workers' definition applies. Default false: a job belongs to its submitter.
   */
  readonly shared?: boolean;
  /**
   * Maximum number of calls of this method that one worker runs concurrently, a positive integer. Further calls of a
   * `ClusterClient` wait in the caller until their deadline, and go to the first worker with a free slot. The value in
   * the worker's definition applies. Default: no limit for the method.
   */
  readonly concurrency?: number;
  /**
   * Maximum number of concurrent calls with the same `fairnessKey`, a positive integer. Further calls wait. Each client
   * enforces it across all workers, and each worker across all clients. The value in the worker's definition applies.
   * Default: no limit.
   */
  readonly concurrencyPerKey?: number;
  /**
   * Whether its calls are shed in an overload. With false, they wait in order until their deadline, and their timeouts do not
   * count as a sign of overload. Use that for a long poll. Default: the node's `rpc.loadShedding`, which is true.
   */
  readonly loadShedding?: boolean;
  /**
   * The longest time that a call may wait in queues before its handler starts, in milliseconds. It then fails with `OVERLOADED`,
   * and its handler never starts. A call's own option overrides it, and jobs ignore it. Default 0: no limit.
   */
  readonly queueTimeoutMs?: number;
  /**
   * Whether the messages of a streaming method are compressed according to the settings of both sides. With false, only
   * a call that requests it is compressed. Use that for messages that are compressed already, or that must not be
   * delayed. Default true.
   */
  readonly compressible?: boolean;
  /**
   * The names that the method had before, as `method` in the same service or as `service.method`. Workers also serve calls and
   * stored jobs under them, with the same interceptors and slots, and accept the permission for any of the names.
   * `context.method` is always the current name. Default: none.
   */
  readonly earlierNames?: readonly string[];
  /**
   * Checks the input before the handler runs. Any Standard Schema validator can be used, such as zod, valibot or
   * arktype. The caller passes the schema's input type, and the handler receives its output type.
   */
  readonly input?: StandardSchemaV1<RawIn, In>;
  /** Checks the output before the reply is sent. The handler returns the schema's input type, and the caller receives its output type. */
  readonly output?: StandardSchemaV1<RawOut, Out>;
}

/** A method of a service: its kind and options. Its type also has the types of the messages. */
export interface MethodDefinition<
  Kind extends MethodKind = MethodKind,
  In = unknown,
  Out = unknown,
  RawIn = unknown,
  RawOut = unknown,
> extends MethodOptions<In, Out, RawIn, RawOut> {
  readonly kind: Kind;
  /** Set by {@link batched}. */
  readonly batch?: BatchSettings;
  /** Set for Flotilla's own methods that carry application data. Their calls count against the application limits. */
  readonly forUsers?: boolean;
  /** Set for Flotilla's own methods whose requests share one lane, so that they arrive in order. @internal */
  readonly keepsLane?: boolean;
  /** Set for Flotilla's own endless streams, which their callers reopen, so that they can leave a retired connection. @internal */
  readonly isWatch?: boolean;
  /** Set if a `ClusterClient` sends the calls to its director instead of a worker. @internal */
  readonly isServedByDirectors?: boolean;
  /** Set if directors hold the calls until they have news, so that a late reply says nothing about the director. @internal */
  readonly isLongPoll?: boolean;
  /**
   * Set for a write that directors serve. Its copies name a session, so that the leader can reject a late one. They share
   * a `requestId` that is either `generated` for the call or `given` in the request.
   *
   * @internal
   */
  readonly requestId?: 'generated' | 'given';
  /** Set for the long poll for one job, which a `ClusterClient` merges with others and repeats until it has news. @internal */
  readonly isSharedPoll?: boolean;
  /** Set if `context.client` makes the calls without the handler's deadline and signal. @internal */
  readonly isCleanup?: boolean;
  /** Methods of a worker with the same group share their slots. @internal */
  readonly slotGroup?: string;
  /** Set if the handler also accepts its input as an `UnreadPayload`. @internal */
  readonly takesUnreadPayload?: boolean;
  /**
   * Set if only the owner of a shard accepts a call. Methods that share this function have the same owners. It is a
   * plain function of the input, so that browsers and other copies of the package can use the definition.
   *
   * @internal
   */
  readonly shardOf?: (input: unknown) => number;
  /** Set if only the owner of a partition accepts a call. @internal */
  readonly partitioning?: { readonly count: number };
  /** The option of {@link clientStream}. @internal */
  readonly bufferBytesMax?: number;
  /** Set by `withRequest`: the schema of the stream's first message. @internal */
  readonly streamRequest?: StandardSchemaV1;
  /** The option of {@link serverStream}, without its types. @internal */
  readonly resume?: (input: unknown, last: unknown) => unknown;
  /** The types of the messages. This field never has a value. */
  readonly types?: { readonly input: In; readonly output: Out };
}

/** How the calls of a {@link batched} method are grouped. */
export interface BatchSettings {
  /** Maximum number of calls in a batch, 1 to 1,024. */
  readonly sizeMax: number;
  /** How long a batch that is not full waits for more calls although it could start, in milliseconds. Default 0. */
  readonly waitMs: number;
}

/** A method with any messages. */
export type AnyMethod = MethodDefinition;

export type Methods = Readonly<Record<string, AnyMethod>>;

export interface Service<M extends Methods = Methods> {
  readonly name: string;
  readonly methods: M;
}

/** Defines a method with one request and one reply. */
export function unary<In, Out, RawIn = unknown, RawOut = unknown>(
  options: MethodOptions<In, Out, RawIn, RawOut> = {},
): MethodDefinition<'unary', In, Out, RawIn, RawOut> {
  return { ...options, kind: 'unary' };
}

/**
 * Defines a unary method whose handler gets the inputs of several calls as an array. It returns an array with an output or
 * an `Error` for each. Callers make single calls.
 *
 * `concurrency` counts batches, and defaults to 1, or to one per thread or process. Calls that arrive while that many are
 * running form the next batch.
 */
export function batched<In, Out, RawIn = unknown, RawOut = unknown>(
  options: MethodOptions<In, Out, RawIn, RawOut> & Pick<BatchSettings, 'sizeMax'> & Partial<BatchSettings>,
): MethodDefinition<'unary', In, Out, RawIn, RawOut> & { readonly batch: BatchSettings } {
  const { sizeMax, waitMs = 0, ...others } = { ...options };
  return { ...others, kind: 'unary', batch: { sizeMax, waitMs } };
}

/** Defines a method with one request and a stream of replies. */
export function serverStream<In, Out, RawIn = unknown, RawOut = unknown>(
  options: MethodOptions<In, Out, RawIn, RawOut> & {
    /**
     * Returns the input that continues the stream after its message `last`. Clients then reopen the stream after any transient
     * error. It runs for each message and must not modify its arguments; `input` may be one of its earlier results. Default: an
     * interrupted stream fails.
     */
    readonly resume?: (input: Accepted<RawIn, In>, last: Out) => Accepted<RawIn, In>;
  } = {},
): MethodDefinition<'serverStream', In, Out, RawIn, RawOut> {
  return { ...(options as MethodOptions<In, Out, RawIn, RawOut>), kind: 'serverStream' };
}

/** Defines a method with a stream of requests and one reply. */
export function clientStream<In, Out, RawIn = unknown, RawOut = unknown>(
  options: MethodOptions<In, Out, RawIn, RawOut> & {
    /**
     * Makes a `ClusterClient` read the whole input before it picks a worker, so that a slow sender occupies no slot and no runner
     * of a pool. An input of more bytes than this, at most 64 MiB, fails with `MESSAGE_TOO_LARGE`. Default: messages are sent
     * as they are produced.
     *
     * If the caller's definition lacks the option, that of the workers applies. A direct `RpcChannel` does not buffer.
     */
    readonly bufferBytesMax?: number;
  } = {},
): MethodDefinition<'clientStream', In, Out, RawIn, RawOut> {
  return { ...options, kind: 'clientStream' };
}

/** Defines a method with a stream of requests and a stream of replies, which are independent of each other. */
export function bidiStream<In, Out, RawIn = unknown, RawOut = unknown>(
  options: MethodOptions<In, Out, RawIn, RawOut> = {},
): MethodDefinition<'bidiStream', In, Out, RawIn, RawOut> {
  return { ...options, kind: 'bidiStream' };
}

/**
 * Defines a service. The types of its clients and handlers are inferred from the definition.
 *
 * ```ts
 * const Text = defineService('text', {
 *   count: unary<{ text: string }, { total: number }>({ idempotent: true }),
 * });
 * ```
 *
 * On the wire a method is called `service.method`.
 *
 * @throws FlotillaError `SERVICE_INVALID` when a name is not an identifier (dots are allowed in the service's name), or
 * a limit of a method is out of range
 */
export function defineService<const M extends Methods>(name: string, methods: M): Service<M> {
  if (!SERVICE_NAME.test(name)) {
    throw new FlotillaError(
      'SERVICE_INVALID',
      `service name ${JSON.stringify(name)} is not made of identifiers and dots`,
    );
  }
  if (typeof methods !== 'object' || methods === null) {
    throw new FlotillaError('SERVICE_INVALID', `service ${name} needs its methods, such as { run: unary() }`);
  }
  for (const method of Object.keys(methods)) {
    if (!METHOD_NAME.test(method) || methodName(name, method).length > BROWSER_LIMITS.methodNameBytesMax) {
      throw new FlotillaError(
        'SERVICE_INVALID',
        `method name ${JSON.stringify(method)} of service ${name} is not an identifier`,
      );
    }
    checkDefinition(methodName(name, method), methods[method]);
    const resume = methods[method]?.resume;
    if (resume !== undefined && (typeof resume !== 'function' || methods[method]?.kind !== 'serverStream')) {
      throw new FlotillaError('SERVICE_INVALID', `resume of ${name}.${method} needs a function and a server stream`);
    }
    checkLimits(methodName(name, method), methods[method] ?? {});
  }
  // For `flotilla access needs`.
  (Reflect.get(globalThis, Symbol.for('flotilla-rpc.defined')) as Set<string> | undefined)?.add(name);
  return { name, methods };
}

function checkLimits(method: string, definition: Partial<AnyMethod>): void {
  const { kind, concurrency, concurrencyPerKey, batch, queueTimeoutMs = 0 } = definition;
  const invalid = (option: string, expected: string, value: unknown) =>
    new FlotillaError('SERVICE_INVALID', `${option} of ${method} must be ${expected}, not ${String(value)}`);
  const isCount = (value: number): boolean => Number.isSafeInteger(value) && value > 0;
  for (const [option, value] of Object.entries({ concurrency, concurrencyPerKey })) {
    if (value !== undefined && !isCount(value)) throw invalid(option, 'a positive integer', value);
  }
  if (!(Number.isFinite(queueTimeoutMs) && queueTimeoutMs >= 0))
    throw invalid('queueTimeoutMs', 'a number of milliseconds, or 0 for no limit', queueTimeoutMs);
  if (batch === undefined) return;
  const { sizeMax, waitMs } = { ...batch };
  if (kind !== 'unary' || waitMs === undefined)
    throw invalid('batching', 'declared with batched({ sizeMax })', 'as an option');
  if (!isCount(sizeMax) || sizeMax > BROWSER_LIMITS.batchCallsMax)
    throw invalid('sizeMax', `an integer from 1 to ${BROWSER_LIMITS.batchCallsMax}`, sizeMax);
  if (!(Number.isFinite(waitMs) && waitMs >= 0)) throw invalid('waitMs', 'a number from 0', waitMs);
}

/** Whether the calls of a method wait for slots. */
export function isLimited({ concurrency, concurrencyPerKey, batch }: AnyMethod): boolean {
  return (concurrency ?? concurrencyPerKey ?? batch) !== undefined;
}

function checkDefinition(method: string, definition: AnyMethod | undefined): void {
  if (typeof definition?.kind !== 'string') {
    throw new FlotillaError('SERVICE_INVALID', `${method} must be the result of unary(), serverStream() or the like`);
  }
  for (const flag of ['loadShedding', 'shared'] as const) {
    if (definition[flag] === undefined || typeof definition[flag] === 'boolean') continue;
    throw new FlotillaError('SERVICE_INVALID', `${flag} of ${method} must be true or false`);
  }
  for (const side of ['input', 'output'] as const) {
    if (definition[side] === undefined || definition[side]?.['~standard'] !== undefined) continue;
    throw new FlotillaError('SERVICE_INVALID', `${side} of ${method} is not a Standard Schema, such as one of zod`);
  }
}

/** @throws FlotillaError `SERVICE_INVALID` when `caller` was given something other than a service */
export function methodNames(service: Service, caller: string): string[] {
  if (service?.methods !== undefined) return Object.keys(service.methods);
  throw new FlotillaError('SERVICE_INVALID', `${caller} needs the result of defineService`);
}

/** The full name of a method, as it is sent to the server. */
export function methodName(service: string, method: string): string {
  return `${service}.${method}`;
}

/**
 * What a schema from `Raw` to `Parsed` accepts: `Raw`, and parsed values that are valid input again. `Parsed` is the
 * fallback where `Raw` is not known, as for a method without a schema.
 */
export type Accepted<Raw, Parsed> = unknown extends Raw
  ? Parsed
  : IsSame<Raw, Parsed> extends true
    ? Parsed
    : Raw | Extract<Parsed, DeepReadonly<Raw>>;

type IsSame<A, B> = (<T>() => T extends A ? 1 : 0) extends <T>() => T extends B ? 1 : 0 ? true : false;

/** Functions are kept, so that the type of a `Date`, for example, stays what it is. */
type DeepReadonly<T> = unknown extends T
  ? T
  : T extends (...parameters: never[]) => unknown
    ? T
    : { readonly [Key in keyof T]: DeepReadonly<T[Key]> };

/** The input that the handler of a method receives. */
export type InputOf<D> = D extends MethodDefinition<MethodKind, infer In, infer _Out> ? In : never;
/** The output that the caller of a method receives. */
export type OutputOf<D> = D extends MethodDefinition<MethodKind, infer _In, infer Out> ? Out : never;

/** Metadata of a call: small strings, with keys in lower case. */
export type Headers = Readonly<Record<string, string>>;

/**
 * What a handler knows about its call. A copy, such as `{ ...context, headers }` or `Object.create(context)`, is a complete context
 * too. Its `client` follows the changes of a copy that has passed through an interceptor's `next`. For any other copy, give the call
 * the option `{ context: copy }`. In a pool, that option takes only the copy's `signal` and propagated headers.
 */
export interface CallContext {
  /** `service.method`. */
  readonly method: string;
  /** The caller, as identified by its certificate. `peer.may('...')` checks a permission. */
  readonly peer: CallPeer;
  readonly remote: SocketAddress;
  /**
   * `tcp` if the call arrived by TLS over TCP, where the port in `remote` is only what the caller claims.
   */
  readonly protocol?: 'quic' | 'tcp' | undefined;
  /** The headers that the caller sent. */
  readonly headers: Headers;
  /** The `fairnessKey` that the caller claims. Calls of other methods that are made with this context inherit it. */
  readonly fairnessKey?: string | undefined;
  /**
   * Sets a header of the reply or error. After a stream's first message, it fails the call with `OUTPUT_INVALID`. Each
   * `set-cookie` is kept; other names keep their last value.
   */
  setHeader(name: string, value: string): void;
  /** The remaining time in whole milliseconds, or `undefined` without a deadline. Once it is 0, a call with it as `timeoutMs` fails. */
  remainingMs(): number | undefined;
  /** The clock time at which the call ends, or `undefined`. Calls that are made with this context end then too. */
  readonly deadline: number | undefined;
  /**
   * Aborted with an `RpcError` when the caller cancels the call (`CANCELLED_BY_CALLER`), the deadline passes
   * (`DEADLINE`) or the connection ends (`CONNECTION_LOST`). It is created when it is first used.
   */
  readonly signal: AbortSignal;
  /**
   * Aborted with the `RpcError` `DRAINING` when the worker drains. It asks the handler to finish soon, and cancels nothing.
   * `untilDraining` ends a loop with it. It is optional only so that a context which a program builds may omit it.
   */
  readonly drainSignal?: AbortSignal | undefined;
  /** Values that interceptors pass to handlers. */
  readonly values: Map<unknown, unknown>;
  /** Bytes of replies and messages that are queued for the caller's connection. @internal */
  readonly unsentBytes: number;
  /** Whether the request came as 0-RTT data and may be a replay. This only happens to idempotent methods. */
  readonly earlyData: boolean;
  /**
   * For a stream that may be idle for a long time: sends something on the caller's connection at least every
   * `intervalMs` until the call ends, so that the caller can distinguish an idle node from a dead one. All calls of a
   * connection share these heartbeats.
   *
   * Returns false if the caller's version does not support them. The stream must then send its own keep-alive messages.
   */
  heartbeat(intervalMs: number): boolean;
}

/**
 * What the handler of a {@link batched} method knows about its batch. `deadline` is the latest of its calls, and `signal` is
 * aborted when all of them have been.
 */
export interface BatchContext
  extends Pick<CallContext, 'method' | 'deadline' | 'remainingMs' | 'signal' | 'drainSignal' | 'client'> {
  /** The context of each call, in the order of the inputs. */
  readonly calls: readonly CallContext[];
}

/** For each input of a batch: its output, or the error with which only that call fails. */
type BatchResults<Out> = readonly (Out | Error | PromiseLike<Out | Error>)[];

/** The function that handles the calls of a method. */
export type Handler<D> =
  D extends MethodDefinition<'unary', infer In, infer Out, unknown, infer RawOut>
    ? D extends { readonly batch: BatchSettings }
      ? (
          inputs: In[],
          context: BatchContext,
        ) => BatchResults<Accepted<RawOut, Out>> | PromiseLike<BatchResults<Accepted<RawOut, Out>>>
      : (input: In, context: CallContext) => Accepted<RawOut, Out> | PromiseLike<Accepted<RawOut, Out>>
    : D extends MethodDefinition<'serverStream', infer In, infer Out, unknown, infer RawOut>
      ? (input: In, context: CallContext) => Replies<Accepted<RawOut, Out>> | SyncReplies<Accepted<RawOut, Out>>
      : D extends MethodDefinition<'clientStream', infer In, infer Out, unknown, infer RawOut>
        ? (
            inputs: ReceivedStream<D, In>,
            context: CallContext,
          ) => Accepted<RawOut, Out> | Promise<Accepted<RawOut, Out>>
        : D extends MethodDefinition<'bidiStream', infer In, infer Out, unknown, infer RawOut>
          ? (inputs: ReceivedStream<D, In>, context: CallContext) => Replies<Accepted<RawOut, Out>>
          : never;

/** The result of a streaming handler. A value that its generator returns is the last message. */
type Replies<Message> = { [Symbol.asyncIterator](): AsyncIterator<Message, Returned<Message>> };
type SyncReplies<Message> = { [Symbol.iterator](): Iterator<Message, Returned<Message>> };
// biome-ignore lint/suspicious/noConfusingVoidType: a generator without `return` has this type, and not `undefined`.
type Returned<Message> = Message | void;

/** The first condition holds for `any`, which would otherwise require a handler that accepts both forms. */
type ReceivedStream<D, Message> = [D] extends [{ readonly kind: 'unary' }]
  ? AsyncIterable<Message>
  : D extends { readonly streamRequest: infer Schema extends StandardSchemaV1 }
    ? { readonly request: StandardSchemaV1.InferOutput<Schema>; readonly messages: AsyncIterable<Message> }
    : AsyncIterable<Message>;

export type Handlers<M extends Methods> = { readonly [Name in keyof M]: Handler<M[Name]> };

/** A handler without its types, which `implement` has checked. */
export type UntypedHandler = (input: unknown, context: CallContext) => unknown;

/** A service with its handlers. A server can serve it. */
export interface Implementation {
  readonly service: Service;
  readonly handlers: Readonly<Record<string, UntypedHandler>>;
}

/**
 * Combines a service with its handlers.
 *
 * @throws FlotillaError `SERVICE_INVALID` when a method has no handler or a handler has no method
 */
export function implement<M extends Methods>(service: Service<M>, handlers: Handlers<M>): Implementation {
  const given = (handlers ?? {}) as Readonly<Record<string, UntypedHandler | undefined>>;
  const bound: Record<string, UntypedHandler> = {};
  for (const name of methodNames(service, 'implement')) {
    const handler = given[name];
    if (typeof handler !== 'function') {
      throw new FlotillaError('SERVICE_INVALID', `service ${service.name} has no handler for ${name}`);
    }
    const own = handler.bind(handlers);
    bound[name] = service.methods[name]?.batch === undefined ? own : withSettledResults(own);
  }
  for (const name of Object.keys(given)) {
    if (!Object.hasOwn(service.methods, name)) {
      throw new FlotillaError('SERVICE_INVALID', `handler ${name} belongs to no method of service ${service.name}`);
    }
  }
  return { service, handlers: bound };
}

/** Awaits the promises among the results of a batch in the handler's own thread, which they cannot leave. */
function withSettledResults(handler: UntypedHandler): UntypedHandler {
  const asError = (thrown: unknown): Error => (isError(thrown) ? thrown : new Error(String(thrown), { cause: thrown }));
  return async (inputs, context) => {
    const results = await handler(inputs, context && new Proxy(context, WITHOUT_CALLER));
    if (!Array.isArray(results) || !results.some(isThenable)) return results;
    return await Promise.all(results.map((result) => Promise.resolve(result).catch(asError)));
  };
}

/** As in the type `BatchContext`. With the server's empty stand-ins, a JavaScript handler would take every caller for anonymous. */
const WITHOUT_CALLER: ProxyHandler<CallContext> = {
  get: (context, key) =>
    key === 'headers' || key === 'peer' || key === 'values' ? undefined : Reflect.get(context, key),
};

/** The prefix of the framework's own services. Workers do not advertise them. */
export const INTERNAL_PREFIX = 'flotilla.';
export const SERVICE_NAME = /^[A-Za-z_]\w*(?:\.[A-Za-z_]\w*)*$/;
const METHOD_NAME = /^[A-Za-z_]\w*$/;
