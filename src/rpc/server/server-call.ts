import { AsyncResource } from 'node:async_hooks';
import { type RpcError, type SocketAddress, unmappedAddress } from '../../base/index.js';
import type { TrafficClass } from '../../transport/index.js';
import type { CallPeer } from '../access-policy.js';
import { setReplyHeader } from '../headers.js';
import type { HeapClaim } from '../messages/heap-claim.js';
import type { CallContext, Headers } from '../service.js';
import { type CallState, callOf, createContext } from './call-context.js';
import type { CallOrigin, CallServer } from './call-server.js';
import type { PeerCalls } from './call-slots.js';
import { LogScope } from './failure-log.js';
import { asRejection } from './handler-error.js';
import type { HandlerOutput } from './handler-output.js';
import type { Heartbeats } from './heartbeats.js';
import type { JobCall } from './job-call.js';
import type { MethodCapacity } from './method-slots.js';
import type { ServedMethod } from './method-table.js';
import type { QueueTimer } from './queue-timer.js';

/** The server's record of a call. The parts that few handlers use (signal, values, reply headers) are created at their first use. */
export class ServerCall implements CallState {
  readonly context = createContext(this);
  readonly served: ServedMethod;
  readonly callId: number;
  readonly trafficClass: TrafficClass;
  /** On the server's clock; `Infinity` for a call without a deadline. */
  deadlineMs: number;
  readonly headers: Headers;
  /** When the call was read, or has left the backlog, on the server's clock. */
  startedMs: number;
  /** How long the request had waited in buffers when it was read. */
  waitedMs = 0;
  /** How long the handler took; 0 while it runs. */
  durationMs = 0;
  readonly earlyData: boolean;
  /** For a job, its submitter. */
  peer: CallPeer;
  jobCall: JobCall | undefined = undefined;
  /** Set for a call with a `queueTimeoutMs`. @internal */
  queueTimer: QueueTimer | undefined = undefined;
  /** Set for a call whose handler returns a stream. @internal */
  handlerOutput: HandlerOutput | undefined = undefined;
  /** Set for a call that passes interceptors. @internal */
  readonly logScope: LogScope | undefined;
  replyHeaders: Record<string, string> | undefined = undefined;
  /**
   * Bytes of its messages that the handler holds or has not read yet. `countedBytes` of them count against the node's
   * memory.
   */
  messageBytes = 0;
  countedBytes = 0;
  heap: HeapClaim | undefined = undefined;
  /** Whether the metrics have counted its start. */
  hasStarted = false;
  /** Whether its input has passed its schema, and gone to the interceptors and the handler. */
  hasBegun = false;
  runs = 0;
  /** Whether its outcome is decided. Only `recordEnd` sets it. */
  done = false;
  /** Why the caller has stopped waiting. */
  abortReason: RpcError | undefined = undefined;
  /** What the call uses until its connection finishes it. */
  hasSlot = false;
  hasHandler = false;
  hasStream = false;
  capacity: MethodCapacity | undefined = undefined;
  fairnessKey: string | undefined = undefined;
  /** The certificate whose slot the call has, if not the caller's. @internal */
  chargedPeer: PeerCalls | undefined = undefined;
  /** Whether a slot was reserved for the call before it was sent. */
  isGranted = false;
  /** Whether this worker has made the call itself, for work that a drain lets finish. @internal */
  isOwnWork = false;
  /** Whether a draining worker has accepted the call only because it may belong to the run of a schedule. @internal */
  isOfBackgroundWork = false;
  /** Set for a call that has come from the backlog. */
  onFinish: (() => void) | undefined = undefined;
  /** Set for a call with a stream whose client accepts heartbeats. */
  heartbeats: Heartbeats | undefined = undefined;
  /** Whether its caller continues the stream at another server. @internal */
  isResumable = false;
  /** @internal */
  partition: CallState['partition'] = undefined;
  /** @internal */
  holder: CallState['holder'] = undefined;
  /** Set once `drainSignal` has been read. @internal */
  usedDrainSignal: AbortSignal | undefined = undefined;
  readonly connectionCalls: CallConnection;
  private controller: AbortController | undefined = undefined;
  /** The async context in which the signal was first used. An abort comes from a shared one, or from another call's. */
  private signalScope: AsyncResource | undefined = undefined;
  private contextValues: Map<unknown, unknown> | undefined = undefined;
  private abortListener: (() => void) | undefined = undefined;

  constructor(
    calls: CallConnection,
    served: ServedMethod,
    callId: number,
    trafficClass: TrafficClass,
    timeoutMs: number,
    headers: Headers | undefined,
  ) {
    const nowMs = calls.server.clock.nowMs();
    this.connectionCalls = calls;
    this.served = served;
    this.callId = callId;
    this.trafficClass = trafficClass;
    this.deadlineMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : nowMs + timeoutMs;
    this.headers = headers ?? NO_HEADERS;
    this.peer = calls.peer;
    this.startedMs = nowMs;
    this.earlyData = calls.origin.earlyData;
    this.logScope = served.isIntercepted ? new LogScope() : undefined;
  }

  get method(): string {
    return this.served.name;
  }

  get host(): CallServer {
    return this.connectionCalls.server;
  }

  get propagateHeaders(): readonly string[] | undefined {
    return this.host.limits.propagateHeaders;
  }

  get earlierNames(): readonly string[] {
    return this.served.earlierNames;
  }

  /** The headers that are sent with an error. Those of internal methods describe a reply. */
  get errorHeaders(): Headers | undefined {
    return this.served.isInternal ? undefined : this.replyHeaders;
  }

  get remote(): SocketAddress {
    return unmappedAddress(this.connectionCalls.origin.remote);
  }

  get protocol(): 'quic' | 'tcp' {
    return this.connectionCalls.origin.protocol ?? 'quic';
  }

  get unsentBytes(): number {
    const { unsentBytes, peerCalls } = this.connectionCalls;
    return unsentBytes + peerCalls.compressedBytes;
  }

  get deadline(): number | undefined {
    return this.deadlineMs === Number.POSITIVE_INFINITY ? undefined : this.deadlineMs;
  }

  get signal(): AbortSignal {
    if (this.controller === undefined) {
      this.controller = new AbortController();
      this.signalScope = new AsyncResource('FlotillaSignal');
      if (this.abortReason !== undefined) this.controller.abort(this.abortReason);
    }
    return this.controller.signal;
  }

  get drainSignal(): AbortSignal {
    this.usedDrainSignal ??= this.host.drainSignals.create(this);
    return this.usedDrainSignal;
  }

  get values(): Map<unknown, unknown> {
    this.contextValues ??= new Map();
    return this.contextValues;
  }

  /** Passes a valid input to the interceptors and the handler. */
  handle(input: unknown): unknown {
    this.hasBegun = true;
    return this.served.handler(input, this.context);
  }

  revocation(): RpcError | undefined {
    const error =
      this.connectionCalls.accessError(this.served.right) ??
      this.jobCall?.accessError?.() ??
      this.queueTimer?.overdueError();
    return error === undefined ? undefined : asRejection(error);
  }

  setHeader(name: string, value: string): void {
    this.replyHeaders ??= {};
    setReplyHeader(this.replyHeaders, name.toLowerCase(), value);
  }

  heartbeat(intervalMs: number): boolean {
    if (!this.done) this.heartbeats?.startFor(this.callId, intervalMs);
    return this.heartbeats !== undefined;
  }

  /** Frees the call's slot while it waits in a queue that has its own limit, such as a mailbox, and takes it back afterwards. */
  setWaiting(isWaiting: boolean): void {
    this.connectionCalls.setWaiting(this, isWaiting);
  }

  /**
   * Counts the slot of a forwarded call against the certificate of its original caller, instead of the forwarding node's.
   *
   * @throws RpcError `OVERLOADED` if that certificate has no free slot; the rejection is counted
   * @internal
   */
  chargeTo(fingerprint: string): void {
    this.connectionCalls.chargeTo(this, fingerprint);
  }

  /** Answers the call with an error, and aborts its `signal`. @internal */
  stop(error: RpcError): void {
    // The id of an answered call may be in use again.
    if (!this.done) this.connectionCalls.stop(this.callId, error);
  }

  /** Aborts the call's `drainSignal`. @internal */
  askToFinish(reason: RpcError): void {
    if (!this.drainSignal.aborted) this.host.drainSignals.abortOne(this, reason);
  }

  /** Notifies the handler that the caller has stopped waiting. */
  abort(reason: RpcError): void {
    if (this.abortReason !== undefined) return;
    this.abortReason = reason;
    this.queueTimer?.close();
    this.signalScope?.runInAsyncScope(() => this.controller?.abort(reason));
    this.abortListener?.();
  }

  /**
   * Calls `listener` when `context.signal` is aborted, if possible without creating that signal, which is expensive.
   *
   * @returns a function that removes the listener
   * @throws the signal's reason if it is aborted already
   * @internal
   */
  static onAbort(context: CallContext, listener: () => void): () => void {
    const call = callOf(context);
    // An interceptor may have given the context another signal.
    const isOriginal = call instanceof ServerCall && call.context === context && !Object.hasOwn(context, 'signal');
    if (isOriginal && !call.done && call.abortListener === undefined) {
      call.abortListener = listener;
      return () => {
        call.abortListener = undefined;
      };
    }
    context.signal.throwIfAborted();
    context.signal.addEventListener('abort', listener);
    return () => context.signal.removeEventListener('abort', listener);
  }
}

/** The part of `ConnectionCalls` that a call uses. */
interface CallConnection {
  readonly server: CallServer;
  readonly origin: CallOrigin;
  readonly peer: CallPeer;
  readonly peerCalls: PeerCalls;
  readonly unsentBytes: number;
  accessError(permission: string | undefined): RpcError | undefined;
  stop(callId: number, error: RpcError): void;
  setWaiting(call: ServerCall, isWaiting: boolean): void;
  chargeTo(call: ServerCall, fingerprint: string): void;
  reportForbidden(method: string, error: RpcError): void;
}

const NO_HEADERS: Headers = Object.freeze({});
