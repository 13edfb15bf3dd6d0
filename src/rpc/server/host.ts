import type { Clock, Logger, RpcError } from '../../base/index.js';
import type { Connection, Stream, TrafficClass } from '../../transport/index.js';
import type { AccessPolicy, CallPeer } from '../access-policy.js';
import type { ClassLatency } from '../latency.js';
import type { CompressionPolicy } from '../messages/payload.js';
import type { Hello } from '../wire/hello.js';
import type { ServerCall } from './call.js';
import type { CallPlaces, PeerCalls } from './call-places.js';
import type { CallStopper } from './call-stopper.js';
import type { Heartbeats } from './heartbeats.js';
import type { ServerLane } from './lane.js';
import type { MethodTable, ServedMethod } from './method-table.js';
import type { ServerCounters, ServerLimits, ServerOptions } from './options.js';

/** The part of the server that its connections and calls use. */
export interface ServerHost {
  readonly identity: ServerOptions['identity'];
  readonly clock: Clock;
  readonly nowMs: () => number;
  readonly logger: Logger;
  readonly limits: ServerLimits;
  readonly access: AccessPolicy;
  readonly methods: MethodTable;
  readonly announcedMethods: readonly string[];
  readonly counters: ServerCounters;
  /** How long the handlers of unary calls took. */
  readonly handlerLatency: ClassLatency;
  readonly bulkPort: () => number | undefined;
  readonly clientFor: NonNullable<ServerOptions['clientFor']>;
  readonly compressor: ServerOptions['compressor'];
  readonly requestMemory: ServerOptions['requestMemory'];
  readonly draining: boolean;
  /** Calls whose handler has not finished. */
  readonly inFlight: number;
  /** `inFlight`, but at most 65,535, as it is sent with every reply. */
  readonly load: number;
  /** Counts a call that was answered with an error. */
  countFailure(trafficClass: TrafficClass): void;
  /** Stops the calls of connections that have ended. */
  readonly stopper: CallStopper;
  /** Counts the calls in progress, and knows whether there is a place for another one. */
  readonly places: CallPlaces;
  /** Counts a handler that starts (1) or has ended (-1). */
  countHandler(by: 1 | -1, trafficClass: TrafficClass): void;
  /** Returns how many connections use a certificate, without those that are still in 0-RTT. */
  connectionsOf(fingerprint: string): number;
}

/** A call that a deadline, a cancellation or the end of the connection can stop. */
export interface StoppableCall {
  readonly deadlineMs: number;
  /** The right without which the call may not go on. `undefined` for calls that may finish without it. */
  readonly lastingRight?: string | undefined;
  stop(error: RpcError): void;
}

/** The part of a connection that its calls use. */
export interface CallHost {
  readonly server: ServerHost;
  readonly connection: Connection;
  /** Who calls. It is known before any call starts. @throws RpcError `UNAUTHENTICATED` */
  readonly peer: CallPeer;
  /** The hello of the client. It is set before any call starts. */
  readonly hello: Hello | undefined;
  /** The maximum size of a message that the client accepts. */
  readonly messageBytesMax: number;
  /** Whether the client decodes the marks of a `Set` and a `Map`. */
  readonly readsCollections: boolean;
  /** Whether the connection has ended, so that answers cannot be sent any more. */
  readonly closed: boolean;
  /** Calls of this connection whose handler has not finished. */
  readonly inProgress: number;
  /** Reports the error with which a call was answered, if the peer had no right to make the call. */
  reportForbidden(method: string, error: RpcError): void;
  readonly heartbeats: Heartbeats;
  /** Returns the error for a call that must not start, and counts it. Returns `undefined` when the call may start. */
  refusal(served: ServedMethod | undefined, name: string | undefined, trafficClass: TrafficClass): RpcError | undefined;
  /** What all connections with the certificate of this client use. */
  readonly peerCalls: PeerCalls;
  /** Counts a call of users with a stream of its own. @throws RpcError `STREAM_LIMIT` */
  takeStream(trafficClass: TrafficClass): void;
  returnStream(trafficClass: TrafficClass): void;
  /** Returns the error for a call for which there is no place, and counts it. */
  noPlaceFor(served: ServedMethod, trafficClass: TrafficClass): RpcError | undefined;
  /**
   * Lets the deadline, a cancellation and the end of the connection stop the call from now on.
   *
   * @throws RpcError `PEER_VIOLATION` when another call has the id
   */
  watch(callId: number, call: StoppableCall): void;
  /** Call it when the call has been answered, so that nothing can stop it any more. */
  forget(callId: number, call: StoppableCall): void;
  /** Counts a handler that starts (1) or ends (-1). */
  countHandler(by: 1 | -1, trafficClass: TrafficClass): void;
  /** Counts a place that a call takes (1) or leaves (-1). */
  countPlace(by: 1 | -1, served: ServedMethod, trafficClass: TrafficClass): void;
  /**
   * Counts memory for messages of a call: `bytes` more, or less. Short messages do not count, because the number of calls is
   * limited.
   *
   * @throws RpcError `OVERLOADED` when the node has none left for this client
   */
  hold(call: ServerCall, bytes: number): void;
  /** The compression of a method's replies to this client. */
  compression(served: ServedMethod): CompressionPolicy | undefined;
  /** Makes an incoming stream a lane. Returns `undefined` when it cannot be one. */
  openLane(stream: Stream, kind: number): ServerLane | undefined;
}
