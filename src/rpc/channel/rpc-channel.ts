import { Listeners, RpcError, rejectAtCaller, type Settle } from '../../base/index.js';
import type { CloseReason } from '../../transport/index.js';
import type { Caller, CallOptions, ClusterCallOptions, MethodRef } from '../caller.js';
import { IdleWaiters } from '../idle-waiters.js';
import type { ClientInvoke, ClientRequest } from '../interceptor.js';
import { ClassLatency } from '../latency.js';
import { beginCapture, captureMessage, endCapture } from '../messages/encoding.js';
import type { Messages } from '../stream-input.js';
import type { HelloAck } from '../wire/hello.js';
import type { UnaryRequest } from './call.js';
import { CallAdmission, canCarry } from './call-admission.js';
import { CALL_OPTIONS, withQueueBudget, workerOptionError } from './call-options.js';
import { capturingChain } from './capture.js';
import { type ClientConnection, targetName } from './connection.js';
import { connectError } from './connection-errors.js';
import {
  type ChannelCounters,
  type ChannelState,
  type ConnectionListener,
  ConnectionManager,
} from './connection-manager.js';
import type { ChannelOptions } from './options.js';
import { failedCall } from './owned-stream.js';
import { RetriedCall, type RetryHost } from './retried-call.js';
import { StreamCalls } from './stream-calls.js';

/**
 * Makes calls to one node. The channel connects automatically, reconnects after a failure, and replaces old
 * connections.
 *
 * Calls need no setup. The methods form four groups:
 *
 * - *Calls*: `unary`, `serverStream`, `clientStream` and `bidiStream` make a call of each kind. `begin` makes a unary
 *   call without retries, interceptors and promises.
 * - *The connection*: `connect` begins to connect before the first call, and `ready` waits for the connection.
 *   `onSilence` replaces a connection that seems dead.
 * - *State*: `state`, `counters`, `latency`, `peerLoad`, `hello` and others return immediately. `onState` and
 *   `onReplaced` report changes.
 * - *Closing*: `drain` waits for in-flight calls and then closes the channel, `close` does not wait. One of the two is
 *   enough.
 *
 * When the connection breaks, its calls fail with `CONNECTION_LOST`. While there is no connection, new calls fail with
 * `NOT_CONNECTED`, unless they set `waitForReady`.
 */
export class CompleteRpcChannel implements Caller {
  /** The number of in-flight calls at the peer, according to its last reply. @internal */
  peerLoad = 0;
  /** @internal */
  peerStreams: ReadonlyMap<string, number> | undefined = undefined;
  /** The exponentially weighted mean latency of unary calls in milliseconds; 0 before the first answer. @internal */
  latencyEwmaMs = 0;
  /** The latency of unary calls by traffic class. Results and errors that the peer sent both count as answers. */
  readonly latency = new ClassLatency();
  /** Names the peer in error messages. */
  readonly target: string;
  private readonly options: ChannelOptions;
  private readonly connections: ConnectionManager;
  private readonly admission: CallAdmission;
  private readonly streams: StreamCalls;
  private readonly listeners = new Listeners<[state: ChannelState]>();
  private readonly replacedListeners = new Listeners();
  private readonly invoke: ClientInvoke;
  private readonly hasInterceptors: boolean;
  private readonly retries: RetryHost;
  private readonly idleWaiters = new IdleWaiters();
  private readonly closed = new AbortController();
  private interceptedCount = 0;

  constructor(options: ChannelOptions) {
    this.options = options;
    this.target = targetName(options.target);
    this.connections = new ConnectionManager(this.options, this.listener());
    this.admission = new CallAdmission(this.options, this.connections, () => this.wakeWhenIdle());
    this.streams = new StreamCalls(options.clock, this.connections, this.admission, this.latency);
    this.retries = this.retryHost();
    const interceptors = options.interceptors ?? [];
    this.hasInterceptors = interceptors.length > 0;
    const countIntercepted = (change: number): void => {
      this.interceptedCount += change;
      this.wakeWhenIdle();
    };
    const lifetime = { clock: options.clock, ended: this.closed.signal, countIntercepted };
    this.invoke = capturingChain(lifetime, interceptors, (request) => this.dispatch(request), isUnary);
  }

  get state(): ChannelState {
    return this.connections.state;
  }

  get counters(): Readonly<ChannelCounters> {
    return this.connections.counters;
  }

  /** Whether a request is still unsent, so that the next one would share its packet. @internal */
  get hasPendingFrame(): boolean {
    return this.connections.current?.lanes?.hasPendingFrame === true;
  }

  /** Whether the node has spare time for a call that it could do without. @internal */
  get isAffordable(): boolean {
    return this.connections.dialer.hasSpareTime;
  }

  /** Whether the peer accepts no new calls. */
  get peerDraining(): boolean {
    return this.connections.peerDraining;
  }

  /** The number of calls that have not ended. Some may wait for a connection, or for their next attempt. */
  get inFlight(): number {
    return this.connections.inFlight + this.admission.waitingCount + this.retries.backingOff.size;
  }

  /** Whether the current connection was resumed with a session ticket. */
  get resumed(): boolean {
    return this.connections.current?.connection?.resumed ?? false;
  }

  /** Whether the current connection offered 0-RTT data. */
  get earlyData(): boolean {
    return this.connections.current?.connection?.earlyData ?? false;
  }

  /** Whether the current connection has negotiated long packets. @internal */
  get longPackets(): boolean {
    return this.connections.current?.connection?.longPackets ?? false;
  }

  /** The hello of the peer; `undefined` until it arrives. */
  get hello(): HelloAck | undefined {
    return this.connections.current?.ack;
  }

  /** Whether calls are sent. That may begin before the peer has answered, so it does not show that it is reachable. @internal */
  get isSending(): boolean {
    return this.connections.current !== undefined;
  }

  /** @internal */
  get heardMs(): number {
    return this.connections.current?.heardMs ?? Number.NEGATIVE_INFINITY;
  }

  /** Whether calls of a method wait behind other large requests. @internal */
  hasQueuedUploads(method: string): boolean {
    return this.streams.uploads.hasWaiting(method);
  }

  rttMs(): number {
    return this.connections.current?.connection?.rttMs() ?? 0;
  }

  /**
   * Calls `listener` when the state changes or the peer begins to drain. Returns a function that removes the listener.
   */
  onState(listener: (state: ChannelState) => void): () => void {
    return this.listeners.add(listener);
  }

  /**
   * Calls `listener` when a new connection has replaced one that still works, because of its age. The old one stays
   * open until its last call has ended, so long-lived streams should be reopened. Returns a function that removes the
   * listener.
   * @internal
   */
  onReplaced(listener: () => void): () => void {
    return this.replacedListeners.add(listener);
  }

  /** Connects, unless the channel is connecting or connected. Skips any reconnect backoff. */
  connect(): void {
    this.connections.startNow();
  }

  /**
   * Lets the owner of many channels delay their connections. `gate` is asked when a call finds the channel idle. If it
   * returns a reason, the call waits until the owner calls {@link connect}.
   *
   * @internal
   */
  setConnectGate(gate: () => string | undefined): void {
    this.connections.gate = gate;
  }

  /**
   * Call this when the peer has not answered since `sinceMs`, a clock time. If no packet has arrived on the connection
   * since then, the channel opens a new one, and keeps the one that the peer answers on. Otherwise the death of the
   * peer's process is only noticed at the QUIC idle timeout. After `silenceMs` without packets the calls fail with
   * `CONNECTION_LOST`.
   * @internal
   */
  onSilence(sinceMs: number): void {
    this.connections.onSilence(sinceMs);
    if (this.admission.waitingCount > 0) this.connections.start();
  }

  /**
   * Call this when the process that the channel is connected to is known to be gone. Its calls fail with
   * `CONNECTION_LOST`, and the next call makes a new connection.
   */
  reconnect(): void {
    this.connections.dropAll();
    if (this.admission.waitingCount > 0) this.connections.start();
  }

  /**
   * Suspends the idle timeout of the connections until this clock time, because the peer is alive but cannot send.
   *
   * @internal
   */
  keepOpen(untilMs: number): void {
    this.connections.keepOpen(untilMs);
  }

  /**
   * Connects, and resolves when the peer has answered the hello.
   *
   * @throws RpcError `NOT_CONNECTED` after `timeoutMs`, with the last failure in its message; `CLOSED`
   */
  ready(timeoutMs: number): Promise<void> {
    this.connections.start();
    return new Promise((resolve, reject) => {
      const deadlineMs =
        this.options.clock.nowMs() + CALL_OPTIONS.argument('timeoutMs', timeoutMs ?? Number.POSITIVE_INFINITY);
      const wait = { idempotent: false, waitsForReady: true, deadlineMs, timeoutReason: 'NOT_CONNECTED' } as const;
      const proceed = (): void => {
        if (this.state === 'ready') resolve();
        else if (this.state === 'closed') reject(this.admission.closedError());
        else this.admission.wait({ ...wait, proceed, fail: reject });
      };
      proceed();
    });
  }

  /**
   * Makes a unary call without retries, interceptors and promises. `settle` gets the outcome, perhaps before `begin`
   * returns. `ClusterClient` uses this for its calls.
   */
  begin(method: MethodRef, input: unknown, options: CallOptions | undefined, settle: Settle): void {
    let checked: CallOptions | undefined;
    try {
      checked = options === undefined ? undefined : CALL_OPTIONS.read(options);
    } catch (error) {
      settle.reject(RpcError.from(error));
      return;
    }
    checked = withQueueBudget(method, checked, this.options.clock);
    this.attempt({ method, input, options: checked, deadlineMs: this.admission.deadlineOf(checked), settle });
  }

  /**
   * Takes back a call of {@link begin} that still waits for a connection, and returns whether it did. `settle` then gets no
   * outcome.
   *
   * @internal
   */
  withdraw(settle: Settle): boolean {
    return this.admission.withdraw(settle);
  }

  unary(method: MethodRef, input: unknown, options?: CallOptions): Promise<unknown> {
    if (this.hasInterceptors) return this.invoke({ method, input, options: options ?? {} }) as Promise<unknown>;
    try {
      return this.unaryWithRetry(method, input, options === undefined ? undefined : CALL_OPTIONS.read(options));
    } catch (error) {
      return Promise.reject(RpcError.from(error));
    }
  }

  serverStream(method: MethodRef, input: unknown, options?: CallOptions): AsyncIterable<unknown> {
    return this.invoke({ method, input, options: options ?? {} }) as AsyncIterable<unknown>;
  }

  clientStream(method: MethodRef, inputs: Messages, options?: CallOptions): Promise<unknown> {
    return this.invoke({ method, input: inputs, options: options ?? {} }) as Promise<unknown>;
  }

  bidiStream(method: MethodRef, inputs: Messages, options?: CallOptions): AsyncIterable<unknown> {
    return this.invoke({ method, input: inputs, options: options ?? {} }) as AsyncIterable<unknown>;
  }

  /**
   * Waits until no call is in flight, at most `timeoutMs`, and closes the channel. Without `timeoutMs` it waits as long
   * as the calls take. Make no new calls meanwhile. Resolves to whether all calls had ended.
   */
  async drain(options: { readonly timeoutMs?: number | undefined } = {}): Promise<boolean> {
    const { timeoutMs } = CALL_OPTIONS.read(options);
    const { clock } = this.options;
    const endMs = clock.nowMs() + (timeoutMs ?? Number.POSITIVE_INFINITY);
    // A stream leaves its interceptors between two reads, so the channel can become busy again.
    while (!this.isIdle && this.state !== 'closed' && clock.nowMs() < endMs) {
      await this.idleWaiters.wait(clock, timeoutMs && endMs - clock.nowMs());
    }
    const idle = this.isIdle;
    await this.close();
    return idle;
  }

  /** Closes the channel. In-flight calls fail with `CLOSED`. Idempotent. */
  async close(): Promise<void> {
    if (this.state === 'closed') return;
    this.connections.close((connection) =>
      connection.calls.clear((call) => call.fail(this.admission.closedError(call.withdraw()))),
    );
    this.admission.failAll(this.admission.closedError());
    for (const wait of [...this.retries.backingOff.values()]) wait.fail(this.admission.closedError());
    this.idleWaiters.wake();
    this.closed.abort(this.admission.closedError());
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.close();
  }

  private listener(): ConnectionListener {
    return {
      onChange: (state) => this.listeners.emit(state),
      onUsable: (early) => this.admission.release(early),
      onUnavailable: (reason: CloseReason) => this.admission.failAll(connectError(reason, this.target), true),
      onBulkSettled: () => this.admission.release(false),
      onReplaced: () => this.replacedListeners.emit(),
      onIdle: () => this.wakeWhenIdle(),
      onLoad: (load, streams) => {
        this.peerLoad = load;
        this.peerStreams = streams;
      },
      onAnswer: (latencyMs, trafficClass) => {
        this.latency[trafficClass].record(latencyMs);
        const ewmaMs = this.latencyEwmaMs;
        this.latencyEwmaMs = ewmaMs === 0 ? latencyMs : ewmaMs + EWMA_WEIGHT * (latencyMs - ewmaMs);
      },
    };
  }

  private retryHost(): RetryHost {
    const { clock, random, retry } = this.options;
    return {
      clock,
      random,
      retry,
      backingOff: new Map(),
      attempt: (request) => this.attempt(request),
      onRetry: () => {
        this.connections.counters.retries++;
      },
      onEnd: () => this.wakeWhenIdle(),
    };
  }

  private get isIdle(): boolean {
    return this.inFlight === 0 && this.interceptedCount === 0;
  }

  private wakeWhenIdle(): void {
    if (this.idleWaiters.count > 0 && this.isIdle) this.idleWaiters.wake();
  }

  private dispatch({ method, input, options }: ClientRequest): Promise<unknown> | AsyncIterable<unknown> {
    if (namesWorker(options)) return failedCall(method.definition.kind, workerOptionError(DIRECT_CALL));
    switch (method.definition.kind) {
      case 'unary':
        return this.unaryWithRetry(method, input, options);
      case 'clientStream':
        return this.streams.clientStream(method, input as Messages, options);
      case 'serverStream':
        return this.streams.serverStream(method, input, options);
      case 'bidiStream':
        return this.streams.bidiStream(method, input as Messages, options);
    }
  }

  private unaryWithRetry(method: MethodRef, value: unknown, given: CallOptions | undefined): Promise<unknown> {
    if (namesWorker(given)) return Promise.reject(workerOptionError(DIRECT_CALL));
    let input: unknown;
    try {
      input = beginCapture(value, method);
    } catch (error) {
      return Promise.reject(RpcError.from(error));
    }
    const options = withQueueBudget(method, given, this.options.clock);
    const deadlineMs = this.admission.deadlineOf(options);
    const result = new Promise((resolve) => {
      const settle = { resolve, reject: (error: RpcError) => resolve(rejectAtCaller(error)) };
      new RetriedCall(this.retries, { method, input, options, deadlineMs, settle }).start();
    });
    endCapture(input);
    return result;
  }

  private attempt(request: UnaryRequest): void {
    const { options, deadlineMs, settle } = request;
    const rejection = options === undefined ? undefined : this.admission.rejection(options, deadlineMs);
    if (rejection !== undefined) settle.reject(rejection);
    else this.startUnary(request);
  }

  private startUnary(request: UnaryRequest): void {
    const { method, input: given, options, deadlineMs, settle } = request;
    const current = this.connections.forNewCall();
    const isUsable = current !== undefined && canCarry(current, method, options);
    let obstacle: ReturnType<ClientConnection['start']>;
    if (isUsable && options?.priority === 'bulk') obstacle = 'needsStream';
    else if (isUsable) {
      options?.onCarrier?.(current);
      obstacle = current.start(method, given, options, deadlineMs, settle);
      if (obstacle === undefined) return;
    }
    // The call may have to wait, and `begin` has not captured its input.
    let input: unknown;
    try {
      input = captureMessage(given, method);
    } catch (error) {
      settle.reject(RpcError.from(error));
      return;
    }
    const captured = { method, input, options, deadlineMs, settle };
    const proceed = () => this.startUnary(captured);
    if (!isUsable || obstacle === 'needsHello') {
      this.admission.waitOrFail(method, options, deadlineMs, proceed, (error) => settle.reject(error), settle);
    } else if (obstacle === 'needsStream') {
      // A call that is classified as bulk by its size gets the default timeout of that class.
      const usesDefaults = options?.timeoutMs === undefined && options?.priority === undefined;
      const ownMs = usesDefaults
        ? this.admission.deadlineWithin(options, this.options.classTimeoutsMs.bulk)
        : deadlineMs;
      this.streams.unary(current, { method, input, options, deadlineMs: ownMs, settle });
    } else if (!this.streams.tryOnBulkConnection(current, captured)) proceed();
  }
}

function namesWorker(options: ClusterCallOptions | undefined): boolean {
  return options?.worker !== undefined;
}

const DIRECT_CALL = 'a call of a director, or over a channel to one node';

function isUnary({ definition }: MethodRef): boolean {
  return definition.kind === 'unary';
}

/** The weight of a new sample in the mean latency. */
const EWMA_WEIGHT = 0.05;
