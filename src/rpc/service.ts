// Browsers load this file, so it imports single files of `base` instead of all of it.
import type { StandardSchemaV1 } from '@standard-schema/spec';
import { FlotillaError } from '../base/errors/flotilla-error.js';
import type { SocketAddress } from '../base/index.js';
import { LIMITS } from '../base/limits.js';
import type { CallPeer } from './access-policy.js';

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
   * Maximum number of calls of this method that one worker runs concurrently, a positive integer. Further calls of a
   * `ClusterClient` wait in the caller until their deadline, and go to the first worker with a free slot. The value in
   * the worker's definition applies. Default: no limit for the method.
   */
  readonly concurrency?: number;
  /**
   * Whether the messages of a streaming method are compressed according to the settings of both sides. With false, only
   * a call that requests it is compressed. Use that for messages that are compressed already, or that must not be
   * delayed. Default true.
   */
  readonly compressible?: boolean;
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
  /** Set for Flotilla's own methods that carry application data. Their calls count against the application limits. */
  readonly forUsers?: boolean;
  /** Methods of a worker with the same group share their slots. @internal */
  readonly slotGroup?: string;
  /**
   * Set if only the owner of a shard accepts a call. Methods that share this function have the same owners. It is a
   * plain function of the input, so that browsers and other copies of the package can use the definition.
   *
   * @internal
   */
  readonly shardOf?: (input: unknown) => number;
  /** Returns the input with which a sharded stream continues after `last` at the next owner. @internal */
  readonly resume?: (input: unknown, last: unknown) => unknown;
  /** The types of the messages. This field never has a value. */
  readonly types?: { readonly input: In; readonly output: Out };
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

/** Defines a method with one request and a stream of replies. */
export function serverStream<In, Out, RawIn = unknown, RawOut = unknown>(
  options: MethodOptions<In, Out, RawIn, RawOut> = {},
): MethodDefinition<'serverStream', In, Out, RawIn, RawOut> {
  return { ...options, kind: 'serverStream' };
}

/** Defines a method with a stream of requests and one reply. */
export function clientStream<In, Out, RawIn = unknown, RawOut = unknown>(
  options: MethodOptions<In, Out, RawIn, RawOut> = {},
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
 * a `concurrency` is not a positive integer
 */
export function defineService<const M extends Methods>(name: string, methods: M): Service<M> {
  if (!SERVICE_NAME.test(name)) {
    throw new FlotillaError(
      'SERVICE_INVALID',
      `service name ${JSON.stringify(name)} is not made of identifiers and dots`,
    );
  }
  for (const method of Object.keys(methods)) {
    if (!METHOD_NAME.test(method) || methodName(name, method).length > LIMITS.methodNameBytesMax) {
      throw new FlotillaError(
        'SERVICE_INVALID',
        `method name ${JSON.stringify(method)} of service ${name} is not an identifier`,
      );
    }
    const concurrency = methods[method]?.concurrency;
    if (concurrency !== undefined && !(Number.isSafeInteger(concurrency) && concurrency > 0)) {
      throw new FlotillaError(
        'SERVICE_INVALID',
        `concurrency of ${methodName(name, method)} must be a positive integer, not ${String(concurrency)}`,
      );
    }
  }
  return { name, methods };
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

/** What a handler knows about its call. */
export interface CallContext {
  /** `service.method`. */
  readonly method: string;
  /** The caller, as identified by its certificate. `peer.may('...')` checks a permission. */
  readonly peer: CallPeer;
  readonly remote: SocketAddress;
  /**
   * `tcp` if the call arrived by TLS over TCP, where the port in `remote` is only what the caller claims. Missing in
   * threads.
   */
  readonly protocol?: 'quic' | 'tcp' | undefined;
  /** The headers that the caller sent. */
  readonly headers: Headers;
  /** Adds a header to the reply. Call it before the first message of the reply. */
  setHeader(name: string, value: string): void;
  /** The remaining time in milliseconds, at least 0; `undefined` when the call has no deadline. */
  remainingMs(): number | undefined;
  /** The clock time at which the call ends, or `undefined`. Calls that are made with this context end then too. */
  readonly deadline: number | undefined;
  /**
   * Aborted with an `RpcError` when the caller cancels the call (`CANCELLED_BY_CALLER`), the deadline passes
   * (`DEADLINE`) or the connection ends (`CONNECTION_LOST`). It is created when it is first used.
   */
  readonly signal: AbortSignal;
  /** Values that interceptors pass to handlers. */
  readonly values: Map<unknown, unknown>;
  /** Bytes of replies and messages that are queued for the caller's connection. */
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

/** The function that handles the calls of a method. */
export type Handler<D> =
  D extends MethodDefinition<'unary', infer In, infer Out, unknown, infer RawOut>
    ? (input: In, context: CallContext) => Accepted<RawOut, Out> | PromiseLike<Accepted<RawOut, Out>>
    : D extends MethodDefinition<'serverStream', infer In, infer Out, unknown, infer RawOut>
      ? (input: In, context: CallContext) => AsyncIterable<Accepted<RawOut, Out>> | Iterable<Accepted<RawOut, Out>>
      : D extends MethodDefinition<'clientStream', infer In, infer Out, unknown, infer RawOut>
        ? (inputs: AsyncIterable<In>, context: CallContext) => Accepted<RawOut, Out> | Promise<Accepted<RawOut, Out>>
        : D extends MethodDefinition<'bidiStream', infer In, infer Out, unknown, infer RawOut>
          ? (inputs: AsyncIterable<In>, context: CallContext) => AsyncIterable<Accepted<RawOut, Out>>
          : never;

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
  const given = handlers as Readonly<Record<string, UntypedHandler | undefined>>;
  const bound: Record<string, UntypedHandler> = {};
  for (const name of Object.keys(service.methods)) {
    const handler = given[name];
    if (typeof handler !== 'function') {
      throw new FlotillaError('SERVICE_INVALID', `service ${service.name} has no handler for ${name}`);
    }
    bound[name] = handler.bind(handlers);
  }
  for (const name of Object.keys(given)) {
    if (!Object.hasOwn(service.methods, name)) {
      throw new FlotillaError('SERVICE_INVALID', `handler ${name} belongs to no method of service ${service.name}`);
    }
  }
  return { service, handlers: bound };
}

/** The prefix of the framework's own services. Workers do not advertise them. */
export const INTERNAL_PREFIX = 'flotilla.';
const SERVICE_NAME = /^[A-Za-z_]\w*(?:\.[A-Za-z_]\w*)*$/;
const METHOD_NAME = /^[A-Za-z_]\w*$/;
