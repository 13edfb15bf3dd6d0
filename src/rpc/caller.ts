import type { StandardSchemaV1 } from '@standard-schema/spec';
import {
  type AbortSource,
  type NodeId,
  type NodeRole,
  operationError,
  type Settle,
  type SocketAddress,
} from '../base/index.js';
import type { DatagramSize, TrafficClass } from '../transport/index.js';
import type { ClassLatency } from './latency.js';
import type { QueueBudget } from './queue-budget.js';
import {
  type Accepted,
  type AnyMethod,
  type CallContext,
  type Headers,
  type MethodDefinition,
  type Methods,
  methodName,
  methodNames,
  type Service,
} from './service.js';
import { hasRequest, isSource, type Messages } from './stream-input.js';

/**
 * The options of a call. They are read when the call is made. An invalid value or a misspelt name fails the call with
 * `INPUT_INVALID`. Strings from configuration, such as `'5s'` or `'true'`, are accepted.
 */
export interface CallOptions {
  /** Cancels the call, including its handler. */
  readonly signal?: AbortSignal | undefined;
  /**
   * Timeout of the whole call with its retries, in milliseconds. Default: the client's `timeoutMs` (30,000). For a client stream,
   * that default limits only the time without progress.
   */
  readonly timeoutMs?: number | undefined;
  /**
   * The longest time that the call may wait in queues before its handler starts, in milliseconds; 0 for no limit. It then fails
   * with `OVERLOADED`, and its handler never starts. Default: as the method is declared.
   */
  readonly queueTimeoutMs?: number | undefined;
  /** What is left of `queueTimeoutMs`, once the call has begun. @internal */
  readonly queueBudget?: QueueBudget | undefined;
  readonly headers?: Headers | undefined;
  /**
   * The traffic class. By default it is `data`, and `bulk` for large messages and high-volume streams. Streaming calls
   * without a priority use the bulk connection. Set `data` for a stream of small messages that must not wait for
   * transfers.
   */
  readonly priority?: TrafficClass | undefined;
  /** Whether the call may be retried and sent as 0-RTT data. Default: as the method is declared. */
  readonly idempotent?: boolean | undefined;
  /** Waits for a connection until the deadline, instead of failing with `NOT_CONNECTED`. Default false. */
  readonly waitForReady?: boolean | undefined;
  /**
   * Whether messages to the server are compressed; a number is the size in bytes above which they are. Default: as set
   * in the `compression` option group.
   */
  readonly compress?: boolean | number | undefined;
  /** The context of the handler that makes this call. The call ends at its deadline, and is cancelled when it ends. */
  readonly context?: CallContext | undefined;
  /** Called with the headers of the reply, and with those of each attempt whose handler has failed. */
  readonly onHeaders?: ((headers: Headers) => void) | undefined;
  /**
   * Called with the connection that carries the call, for each attempt. The channel may use another one for its next calls.
   *
   * @internal
   */
  readonly onCarrier?: ((carrier: Carrier) => void) | undefined;
  /** An error with this reason answers the caller's question, so the channel does not retry it. @internal */
  readonly expectedReason?: string | undefined;
  /**
   * Whether someone outside the cluster has chosen the timeout. It then does not count against the worker, or an HTTP client
   * could have healthy workers ejected by sending short ones.
   *
   * @internal
   */
  readonly isTimeoutUntrusted?: boolean | undefined;
  /**
   * Set for a client stream with the default timeout: how long it may make no progress. Its `timeoutMs` then limits only the wait
   * until its stream opens.
   *
   * @internal
   */
  readonly stallMs?: number | undefined;
  /** Whether the input fails by itself when it stalls, so that waiting for it is no stall of the call. @internal */
  readonly isInputTimed?: boolean | undefined;
  /**
   * Ends a streaming call whose input has failed or whose reader has left, and the slower attempt of a hedged call. It is
   * separate from `signal`, which interceptors read and replace.
   *
   * @internal
   */
  readonly ownerSignal?: AbortSource | undefined;
}

/** The connection of a call. */
export interface Carrier {
  /** When the last packet from the peer arrived on it. */
  readonly heardMs: number;
  /** The address of the server. */
  readonly remote?: SocketAddress | undefined;
  /** `tcp` for TLS over TCP. Default: `quic`. */
  readonly protocol?: 'quic' | 'tcp' | undefined;
  /** The server's UDP port for bulk transfers, if it has advertised one and the connection uses QUIC. */
  readonly bulkPort?: number | undefined;
  /** The size of the datagrams to the server, if the transport has datagrams. */
  readonly datagramSize?: DatagramSize | undefined;
}

/** Options of a call through a `ClusterClient`. */
export interface ClusterCallOptions extends CallOptions {
  /** Which workers may serve the call: `role=worker,zone in (a,b),!draining`. */
  readonly filter?: string | undefined;
  /**
   * The id of the only worker that may serve the call, also in retries. If that worker is absent, lacks the method or does not
   * match `filter`, the call fails with `NO_WORKER`. Calls that cannot choose their worker, such as those of actors, reject it.
   */
  readonly worker?: string | undefined;
  /**
   * Sends an idempotent unary call to a second worker if it has no answer after this time, in milliseconds. The first
   * reply wins, and the other attempt is cancelled. This uses the retry budget. By default no second attempt is made. A
   * value near the 95th percentile of the latency adds about 5 % of load and cuts tail latency. A smaller value adds
   * more load.
   */
  readonly hedgeAfterMs?: number | undefined;
  /** Selects the worker by consistent hashing, under every built-in strategy. */
  readonly hashKey?: string | undefined;
  /**
   * The tenant or user for whom the call is made, at most 256 characters. Within a priority, queued calls are served
   * round-robin by key. Default: the key of `context`. The empty string means no key.
   */
  readonly fairnessKey?: string | undefined;
}

/** What a {@link Caller} needs to know about a method. */
export interface MethodRef {
  /** `service.method`. */
  readonly name: string;
  readonly definition: AnyMethod;
  /** Whether no request precedes the messages. `undefined` if the caller knows the method only by name. @internal */
  readonly lacksRequest?: boolean | undefined;
  /** Set if the caller knows the shard of an actor or the partition whose owner must get the call. @internal */
  readonly shard?: number | undefined;
  /** Set for the method of one partition. @internal */
  readonly partition?: { readonly number: number; readonly count: number } | undefined;
}

/** Returns what a {@link Caller} needs to call one method of a service. */
export function methodRef<Name extends string>(service: Service<Record<Name, AnyMethod>>, method: Name): MethodRef {
  const ref = { name: methodName(service.name, method), definition: service.methods[method] };
  const { kind, streamRequest } = ref.definition ?? {};
  return kind === 'clientStream' || kind === 'bidiStream' ? { ...ref, lacksRequest: streamRequest === undefined } : ref;
}

/** Whether a call is safe to retry. The call's option takes precedence over the method's definition. */
export function isIdempotent(method: MethodRef, options: CallOptions | undefined): boolean {
  return options?.idempotent ?? method.definition.idempotent ?? false;
}

/** Makes calls. An `RpcChannel` makes them to one node, and a `ClusterClient` chooses a worker for each. */
export interface Caller<Options extends CallOptions = CallOptions> {
  unary(method: MethodRef, input: unknown, options?: Options): Promise<unknown>;
  serverStream(method: MethodRef, input: unknown, options?: Options): AsyncIterable<unknown>;
  clientStream(method: MethodRef, inputs: Messages, options?: Options): Promise<unknown>;
  bidiStream(method: MethodRef, inputs: Messages, options?: Options): AsyncIterable<unknown>;
}

/** The part of `RpcChannel` that other modules use. Tests have other implementations. */
export interface NodeChannel extends Caller {
  readonly state: NodeChannelState;
  /** The number of this channel's calls that have not ended. */
  readonly inFlight: number;
  /** The number of in-flight calls at the peer, from all its clients, according to its last reply. */
  readonly peerLoad: number;
  /** The open streams of replies within `peerLoad`, by method. @internal */
  readonly peerStreams?: ReadonlyMap<string, number> | undefined;
  /** Whether the peer accepts no new calls. */
  readonly peerDraining: boolean;
  /** Whether a request is still unsent, so that the next one would share its packet. @internal */
  readonly hasPendingFrame?: boolean;
  readonly latencyEwmaMs: number;
  /** When the last packet from the peer arrived on the connection; `-Infinity` without a connection. */
  readonly heardMs: number;
  /** The smoothed round-trip time of the connection in milliseconds; 0 when it is not known. */
  rttMs(): number;
  /** The latency of unary calls by traffic class. */
  readonly latency: ClassLatency;
  /** The hello of the peer; `undefined` until it has arrived on the current connection. */
  readonly hello?: object | undefined;
  /** Whether calls of a method wait behind other large requests. @internal */
  hasQueuedUploads?(method: string): boolean;
  /** Whether the connection was resumed with a session ticket. */
  readonly resumed: boolean;
  /** Whether the connection offered 0-RTT data. */
  readonly earlyData: boolean;
  /** Whether the connection has negotiated long packets. @internal */
  readonly longPackets?: boolean;
  /** Makes a unary call. `settle` gets its outcome exactly once, perhaps before this returns. */
  begin(method: MethodRef, input: unknown, options: CallOptions | undefined, settle: Settle): void;
  onState(listener: (state: NodeChannelState) => void): () => void;
  /** Calls `listener` when a new connection has replaced one that still works. Returns a function that removes it. */
  onReplaced(listener: () => void): () => void;
  /** Connects, unless the channel is connecting or connected. Skips the channel's backoff, but not the node's short one. */
  connect(): void;
  /** See `RpcChannel`. @internal */
  readonly isAffordable?: boolean;
  /** See `RpcChannel`. @internal */
  readonly isSending?: boolean;
  /** See `RpcChannel`. @internal */
  withdraw?(settle: Settle): boolean;
  /** See `RpcChannel`. @internal */
  setConnectGate?(gate: () => string | undefined): void;
  /** Call this when a reply from the peer has been outstanding since `sinceMs`; see `RpcChannel`. */
  onSilence(sinceMs: number): void;
  /** Suspends the idle timeout of the connections until this clock time, because the peer is alive but cannot send. */
  keepOpen?(untilMs: number): void;
  /** Replaces the connection immediately, because the process at its other end is known to be gone. */
  reconnect(): void;
  /** Closes the channel after its last call, at most `timeoutMs` later. Resolves to whether all calls had ended. */
  drain(options?: { readonly timeoutMs?: number | undefined }): Promise<boolean>;
  /** Closes the channel. In-flight calls fail with `CLOSED`. */
  close(): Promise<void>;
}

export type NodeChannelState = 'idle' | 'connecting' | 'ready' | 'unavailable' | 'closed';

/** Creates a channel, which connects when it is first used. */
export type OpenChannel = (target: ChannelTarget) => NodeChannel;

export interface ChannelTarget {
  readonly address: SocketAddress;
  readonly role: NodeRole;
  /** The expected node id; `undefined` accepts any node of the role. */
  readonly id: NodeId | undefined;
  /** Restricts a channel to the nodes of one cluster. @internal */
  readonly cluster?: ClusterCheck | undefined;
  /** The worker process that the registry has named. It accepts the channel even from another cluster. @internal */
  readonly instance?: string | undefined;
}

/** Decides whether a director belongs to the right cluster. */
export interface ClusterCheck {
  /** The cluster that hellos name. A node of another one reads no call. */
  readonly id: string | undefined;
  /** Receives the cluster of the director at `address`, which is empty until it has one. False closes the connection. */
  accepts(address: SocketAddress, cluster: string): boolean;
}

/** The type of a method of a {@link ServiceClient}. */
export type ClientMethod<D, Options> =
  D extends MethodDefinition<'unary', infer In, infer Out, infer RawIn>
    ? (input: Accepted<RawIn, In>, options?: Options) => Promise<Out>
    : D extends MethodDefinition<'serverStream', infer In, infer Out, infer RawIn>
      ? (input: Accepted<RawIn, In>, options?: Options) => AsyncIterable<Out>
      : D extends MethodDefinition<'clientStream', infer In, infer Out, infer RawIn>
        ? (inputs: SentStream<D, Accepted<RawIn, In>>, options?: Options) => Promise<Out>
        : D extends MethodDefinition<'bidiStream', infer In, infer Out, infer RawIn>
          ? (inputs: SentStream<D, Accepted<RawIn, In>>, options?: Options) => AsyncIterable<Out>
          : never;

type SentStream<D, Message> = D extends { readonly streamRequest: infer Schema extends StandardSchemaV1 }
  ? {
      readonly request: Accepted<StandardSchemaV1.InferInput<Schema>, StandardSchemaV1.InferOutput<Schema>>;
      readonly messages: Inputs<Message>;
    }
  : Inputs<Message>;

type Inputs<Message> = AsyncIterable<Message> | Iterable<Message>;

export type ServiceClient<M extends Methods, Options> = { readonly [Name in keyof M]: ClientMethod<M[Name], Options> };

/** Creates the typed client of a service. Its methods are plain functions that pass their calls to `caller`. */
export function serviceClient<M extends Methods, Options extends CallOptions>(
  service: Service<M>,
  caller: Caller<Options>,
): ServiceClient<M, Options> {
  const client: Record<string, unknown> = {};
  for (const name of methodNames(service, 'service')) client[name] = clientMethod(methodRef(service, name), caller);
  return client as ServiceClient<M, Options>;
}

/** The function of a typed client for one method. */
export function clientMethod<Options extends CallOptions>(ref: MethodRef, caller: Caller<Options>): unknown {
  switch (ref.definition.kind) {
    case 'unary':
      return (input: unknown, options?: Options) => caller.unary(ref, input, options);
    case 'serverStream':
      return (input: unknown, options?: Options) => caller.serverStream(ref, input, options);
    case 'clientStream':
      return async (inputs: unknown, options?: Options) =>
        await caller.clientStream(ref, requireStream(inputs, ref), options);
    case 'bidiStream':
      return (inputs: unknown, options?: Options) => caller.bidiStream(ref, requireStream(inputs, ref), options);
  }
}

/**
 * The library's callers also take `{ request, messages }`. {@link Caller} does not declare that, because programs implement it.
 *
 * @throws RpcError `INPUT_INVALID`
 */
function requireStream(input: unknown, { name, definition }: MethodRef): Messages {
  const needsRequest = definition.streamRequest !== undefined;
  const isValid = needsRequest ? hasRequest(input) && 'request' in input && isSource(input.messages) : isSource(input);
  if (isValid) return input as Messages;
  const form = needsRequest ? '{ request, messages }, with ' : '';
  throw operationError('INPUT_INVALID', `${name} takes ${form}an iterable or async iterable of messages`);
}
