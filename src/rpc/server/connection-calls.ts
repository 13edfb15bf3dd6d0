import { AsyncResource } from 'node:async_hooks';
import {
  CLOSE_CODES,
  DeadlineTimer,
  deniedIn,
  LIMITS,
  type LimitLog,
  type PeerIdentity,
  RpcError,
  type SocketAddress,
  type Timer,
  unmappedAddress,
} from '../../base/index.js';
import type { CloseReason, Connection, TrafficClass } from '../../transport/index.js';
import { type AccessPolicy, CallingPeer, type CallPeer, forbidden } from '../access-policy.js';
import { FAIRNESS_HEADER, NO_KEY } from '../fairness-key.js';
import { setReplyHeader } from '../headers.js';
import type { ClassLatency } from '../latency.js';
import type { MessageReceiver } from '../messages/encoding.js';
import { MEMORY_WARNING } from '../messages/flow/connection-memory.js';
import type { FlowControl } from '../messages/flow/flow-control.js';
import { type CompressionPolicy, messageBytes, readPayload } from '../messages/payload.js';
import { movedError } from '../moved.js';
import { expiredError, overloaded } from '../overload/errors.js';
import { QUEUE_HEADER } from '../queue-budget.js';
import type { CallContext, Headers } from '../service.js';
import { ANY_SLOT, SLOT_HEADER } from '../slot-service.js';
import { unreadyError } from '../unready.js';
import type { CallHead } from '../wire/head-reader.js';
import { dialectOf, type Hello, isSameWorker } from '../wire/hello.js';
import type { Dialect } from '../wire/marks.js';
import type { AbandonedHandlers } from './abandoned-handlers.js';
import type { RootContext } from './async-context.js';
import type { Backlog } from './backlog.js';
import type { CallKind, CallSlots, PeerCalls } from './call-slots.js';
import type { CallStopper, StoppableCall } from './call-stopper.js';
import type { CallerClock } from './caller-clock.js';
import type { DrainSignals } from './drain-signals.js';
import { type FailureLog, LogScope } from './failure-log.js';
import { asRejection, endedByCaller } from './handler-error.js';
import type { HandlerOutput } from './handler-output.js';
import type { Heartbeats } from './heartbeats.js';
import type { JobCall } from './job-call.js';
import type { MethodCapacity } from './method-slots.js';
import type { MethodTable, ServedMethod } from './method-table.js';
import type { ServerCounters, ServerOptions } from './options.js';
import { parseQueueHeader, QueueTimer } from './queue-timer.js';
import type { SlotGrants } from './slot-grants.js';

/**
 * The calls of one connection whose hello was accepted. It decides which may start, counts the slots, streams and memory that they
 * use, and stops them at their deadline, on a cancellation, and when the connection ends.
 */
export class ConnectionCalls implements MessageReceiver {
  readonly id = String(++lastConnectionId);
  readonly server: CallServer;
  readonly origin: CallOrigin;
  /** The caller, with the permissions that the server's rules grant. */
  readonly peer: CallPeer;
  /** The resource usage of all connections with this client's certificate. */
  readonly peerCalls: PeerCalls;
  readonly messageBytesMax: number;
  /** Which marks the client decodes. */
  readonly dialect: Dialect;
  /** Whether the caller is this worker's own client. */
  readonly isOwn: boolean;
  private readonly hello: Hello;
  private readonly callerClock: CallerClock | undefined;
  private readonly flow: FlowControl | undefined;
  private readonly watched = new Map<number, StoppableCall>();
  private readonly deadlines: DeadlineTimer;
  private readonly streams = { control: 0, data: 0, bulk: 0 };
  private runningHandlers = 0;
  /** The slots taken by application calls. */
  private userCalls = 0;
  private hasEnded = false;
  private moveTimer: Timer | undefined;
  /** Also covers the node's deny file, which the access policy does not know. */
  private isClosedAsDenied = false;
  private pausedLanes = 0;
  private roundTrip = { ms: 0, validUntilMs: Number.NEGATIVE_INFINITY };

  constructor(
    server: CallServer,
    origin: CallOrigin,
    peer: PeerIdentity,
    hello: Hello,
    callerClock?: CallerClock,
    flow?: FlowControl,
  ) {
    this.server = server;
    this.origin = origin;
    this.peer = new CallingPeer(peer, server.access);
    this.peerCalls = server.slots.join(peer.fingerprint);
    this.messageBytesMax = hello.messageBytesMax;
    this.dialect = dialectOf(hello);
    this.isOwn = isSameWorker(server.identity, hello);
    this.hello = hello;
    this.callerClock = callerClock;
    this.flow = flow;
    this.deadlines = new DeadlineTimer(server.clock, (nowMs) => this.expire(nowMs));
    server.callers.add(this);
  }

  /** Whether the connection has ended, so that no answer can be sent. */
  get closed(): boolean {
    return this.hasEnded;
  }

  /** Whether the client has replaced the connection. @internal */
  get isRetired(): boolean {
    return this.moveTimer !== undefined;
  }

  /** Whether no handler is running or about to start, so that no further answer can share a packet. */
  get isIdle(): boolean {
    return this.runningHandlers === 0 && !this.server.backlog.isInSlice;
  }

  /** The bytes that the transport has not accepted yet, including the messages that wait for room. */
  get unsentBytes(): number {
    return this.origin.unsentBytes + (this.flow?.queuedBytes ?? 0);
  }

  /** Whether a lane or a method has so many unsent replies that the backlog must start no more calls. */
  isCongested(method: string): boolean {
    return (this.pausedLanes > 0 || this.hasReplyBacklog(method)) && !this.hasEnded;
  }

  /** Whether so many replies of a method wait for room that further ones might be rejected. */
  hasReplyBacklog(method: string): boolean {
    return this.flow?.isBacklogged(method) === true;
  }

  /** Counts a lane that stops (1) or resumes (-1) reading. */
  countPausedLane(by: 1 | -1): void {
    this.pausedLanes += by;
    if (this.pausedLanes === 0) this.server.backlog.wake();
  }

  /** Cached, because reading it from the transport costs more than most calls. */
  roundTripMs(): number {
    const nowMs = this.server.clock.nowMs();
    if (nowMs >= this.roundTrip.validUntilMs && !this.hasEnded) {
      this.roundTrip = { ms: this.origin.rttMs(), validUntilMs: nowMs + ROUND_TRIP_VALID_MS };
    }
    return this.roundTrip.ms;
  }

  /** Whether the client has advertised a feature in its hello. */
  supports(feature: string): boolean {
    return this.hello.features.includes(feature);
  }

  /** The compression of a method's replies to this client. */
  compression({ compression: policy }: ServedMethod): CompressionPolicy | undefined {
    return this.supports(policy.algorithm) ? policy : undefined;
  }

  /** Yields the method of each call that waits for its handler to start, or for its replies to be sent. @internal */
  *waitingMethods(): Iterable<string> {
    for (const { call } of this.watched.values()) if (call?.served.isWork && !call.hasHandler) yield call.served.name;
  }

  // Starting and finishing

  /**
   * Creates the call for the head of a REQUEST or OPEN frame. It holds the slot of a method with `concurrency` until
   * {@link finish}, but no other slot or memory yet.
   *
   * @param isChild whether it is a job that may use the slot of a waiting parent
   * @throws RpcError why the call was rejected; the rejection is counted
   */
  admit(
    { methodName, methodNumber, sentMs, timeoutMs, headers, isNested }: CallHead,
    callId: number,
    trafficClass: TrafficClass,
    isChild = false,
  ): ServerCall {
    const { server } = this;
    this.requireTrust();
    const served = server.methods.find(methodName, methodNumber);
    if (served === undefined) {
      server.counters.refusedUnknownMethod++;
      const which = methodName === undefined ? 'with that number' : JSON.stringify(methodName);
      throw RpcError.of('METHOD_UNKNOWN', `${server.identity.id} serves no method ${which}`);
    }
    const isOwnWork = this.isOwn && this.isOfRunningWork(served, isNested);
    const isLate = this.isClosedTo(served);
    if (isLate && !isOwnWork) {
      server.counters.refusedDraining++;
      throw RpcError.of('DRAINING', `${server.identity.id} is draining`);
    }
    this.requireAccess(served);
    this.requireReady(served);
    if (this.origin.earlyData && served.definition.idempotent !== true) {
      server.counters.refusedEarlyData++;
      throw RpcError.of('EARLY_DATA_REFUSED', `${served.name} is not idempotent and arrived in 0-RTT data`);
    }
    const key = fairnessKeyOf(headers);
    const slotId = headers?.[SLOT_HEADER];
    const isGranted = slotId !== undefined && this.claimSlot(slotId, served, key, trafficClass);
    const { capacity } = served;
    const usesSlotOfParent = isChild && capacity?.allowsChild(key) === true;
    if (capacity !== undefined && !usesSlotOfParent) this.requireCapacity(served, capacity, key, isGranted);
    this.requireFreeSlot(served, trafficClass);
    const budget = headers?.[QUEUE_HEADER];
    const hasQueueHeaders = slotId !== undefined || key !== NO_KEY || budget !== undefined;
    const ownHeaders = hasQueueHeaders ? withoutQueueHeaders(headers as Headers) : headers;
    const call = new ServerCall(this, served, callId, trafficClass, timeoutMs, ownHeaders);
    if (Number.isFinite(sentMs)) this.deductWait(call, sentMs);
    if (budget !== undefined || served.definition.queueTimeoutMs !== undefined) this.limitWait(call, budget);
    if (key !== NO_KEY) call.fairnessKey = key;
    capacity?.count(1, this.peer.fingerprint, key);
    call.capacity = capacity;
    call.isGranted = isGranted;
    call.isOwnWork = isOwnWork;
    call.isOfBackgroundWork = isLate && served.isWork && !isNested;
    return call;
  }

  /** @throws RpcError as {@link accessError} returns it; the rejection is counted and audited @internal */
  requireAccess({ name, right }: ServedMethod): void {
    const error = this.accessError(right);
    if (error === undefined) return;
    if (error.reason === 'FORBIDDEN') this.server.counters.refusedForbidden++;
    if (error.reason === 'DRAINING') this.server.counters.refusedUnready++;
    this.reportForbidden(name, error);
    throw error;
  }

  /**
   * Why the caller may not use a permission now: `FORBIDDEN`, `STARTING` without rules, `DRAINING` with expired ones, or
   * `UNAUTHENTICATED`. A denied certificate loses its connections, but their calls are stopped only gradually.
   *
   * @internal
   */
  accessError(permission: string | undefined): RpcError | undefined {
    if (permission === undefined) return undefined;
    const { access, identity } = this.server;
    if (this.hasEnded && (this.isClosedAsDenied || access.isDenied?.(this.peer.fingerprint) === true)) {
      return RpcError.of('UNAUTHENTICATED', "the caller's certificate is on the deny list");
    }
    if (access.expired !== undefined) return unreadyError(access.expired);
    if (this.server.methods.allows(this.peer, permission)) return undefined;
    if (access.may(this.peer, permission) !== undefined) return forbidden(this.peer, permission);
    return RpcError.of('STARTING', `${identity.id} has not received the access rules yet`);
  }

  /** @throws RpcError `DRAINING` when the worker is not ready; the rejection is counted */
  requireReady({ right, definition }: ServedMethod): void {
    const { unready, counters } = this.server;
    if (unready === undefined || right === undefined || definition.isServedWhileDraining) return;
    counters.refusedUnready++;
    throw unreadyError(unready);
  }

  /** @throws RpcError `OVERLOADED` when no slot is free; the rejection is counted */
  requireFreeSlot(served: ServedMethod, trafficClass: TrafficClass): void {
    const { slots, counters, identity, limits } = this.server;
    const { connectionCallsMax } = limits;
    const reached =
      connectionCallsMax !== undefined && served.isOfUsers && this.userCalls >= connectionCallsMax
        ? `its limit connectionCallsMax (${connectionCallsMax}) of in-flight calls on one connection`
        : slots.reached(this.peerCalls, this.kindOf(served, trafficClass), trafficClass);
    if (reached === undefined) return;
    counters.refusedOverload++;
    // The call may have come with a reserved slot, which it leaves free.
    this.server.grants.grantFree();
    const message = `${identity.id} has ${reached}`;
    if (!served.isOfUsers) this.server.limitLog.warn('an internal call was rejected', this.peer, message);
    throw overloaded(message, limits.retryAfterMs);
  }

  /** Counts the call's slot, and its handler as running, until {@link finish}. */
  takeSlot(call: ServerCall): void {
    call.hasSlot = true;
    this.countSlot(1, call);
    this.startHandler(call);
  }

  /** See {@link ServerCall.setWaiting}. */
  setWaiting(call: ServerCall, isWaiting: boolean): void {
    // The counts of a closed connection's certificate may have been discarded.
    if (!call.hasHandler || call.hasSlot !== isWaiting || this.hasEnded) return;
    call.hasSlot = !isWaiting;
    this.countSlot(isWaiting ? -1 : 1, call);
  }

  /** See {@link ServerCall.chargeTo}. */
  chargeTo(call: ServerCall, fingerprint: string): void {
    const { slots, counters, identity, limits } = this.server;
    if (!call.hasSlot) return;
    this.countSlot(-1, call);
    call.chargedPeer = slots.peerOf(fingerprint);
    const reached = slots.reached(call.chargedPeer, this.kindOf(call.served, call.trafficClass), call.trafficClass);
    // A rejected call also keeps its slot until it is finished.
    this.countSlot(1, call);
    if (reached === undefined) return;
    counters.refusedOverload++;
    throw asRejection(overloaded(`${identity.id} has ${reached}`, limits.retryAfterMs));
  }

  /** Counts the call's handler as running until {@link finish}. */
  startHandler(call: ServerCall): void {
    if (call.hasHandler || !call.served.isWork) return;
    call.hasHandler = true;
    this.runningHandlers += 1;
    this.server.countHandler(1, call.trafficClass);
    call.served.handlers.running += 1;
    call.served.running?.count(1);
  }

  /**
   * Counts the stream of an application call until {@link finish}.
   *
   * @throws RpcError `STREAM_LIMIT`
   */
  takeStream(call: ServerCall): void {
    const { limits, identity } = this.server;
    const { trafficClass } = call;
    const streamsMax = limits.classStreamsMax[trafficClass] ?? Number.POSITIVE_INFINITY;
    if (this.streams[trafficClass] >= streamsMax) {
      const limit = `network.${trafficClass}.streamsMax (${streamsMax})`;
      throw RpcError.of('STREAM_LIMIT', `the limit ${limit} of ${identity.id} is reached`);
    }
    call.hasStream = true;
    this.streams[trafficClass] += 1;
  }

  /**
   * Decodes a message of a call, and counts its memory.
   *
   * @throws RpcError `OVERLOADED`, `MESSAGE_UNDECODABLE`, `MESSAGE_TOO_LARGE`
   */
  readMessage(call: ServerCall, flags: number, bytes: Buffer, start: number, end: number): unknown {
    const bytesMax = this.server.limits.messageBytesMax;
    const sizeBytes = messageBytes(flags, bytes, start, end);
    if (sizeBytes <= bytesMax) this.hold(call, sizeBytes);
    return readPayload(flags, bytes, start, end, bytesMax);
  }

  /**
   * Adjusts the memory accounted to a call's messages by `bytes`, which may be negative. Small messages do not count,
   * because the number of calls is limited.
   *
   * @throws RpcError `OVERLOADED` when the node has none left for this client
   */
  hold(call: ServerCall, bytes: number): void {
    const { requestMemory: memory, identity, limits, counters } = this.server;
    // Traffic between directors has separate limits, and the cluster depends on it.
    if (memory === undefined || this.hello.role === 'director') return;
    const heldBytes = call.messageBytes + bytes;
    const change = heldBytes - (heldBytes % COUNTED_BYTES) - call.countedBytes;
    if (change < 0) memory.give(this.peerCalls.fingerprint, -change);
    else if (
      change > 0 &&
      (this.flow?.memory.hasFree(change) === false || !memory.take(this.peerCalls.fingerprint, change))
    ) {
      counters.refusedOverload++;
      const cause = `${identity.id} has no memory left for messages from this certificate`;
      this.server.limitLog.warn(MEMORY_WARNING, this.peer, `${cause} (see network.bufferMemoryShare)`);
      throw overloaded(cause, limits.retryAfterMs);
    }
    call.messageBytes = heldBytes;
    call.countedBytes += change;
  }

  /** Frees all that a call uses. Call it when the handler has finished, or will not start. Idempotent. */
  finish(call: ServerCall): void {
    call.queueTimer?.close();
    if (call.messageBytes > 0) this.hold(call, -call.messageBytes);
    this.stopCounting(call);
    call.capacity?.count(-1, this.peer.fingerprint, call.fairnessKey ?? NO_KEY);
    call.capacity = undefined;
    this.server.grants.grantFree();
  }

  /**
   * Stops counting a handler that outlives its call against the limits on calls and against a drain. Until {@link finish}, it
   * keeps what it still uses: the memory of its messages, and its slot of the method's `concurrency`.
   */
  abandon(call: ServerCall): void {
    this.stopCounting(call);
    this.server.grants.grantFree();
  }

  /** Reports the error with which a call was answered, if the peer had no permission to make the call. */
  reportForbidden(method: string, error: RpcError): void {
    if (error.reason !== 'FORBIDDEN') return;
    this.server.access.onForbidden?.({
      peer: this.peer,
      remote: unmappedAddress(this.origin.remote),
      method,
      error,
    });
  }

  // Stopping

  /** Closes the connection and returns false if the id is in use, or is 0, which marks frames without a call. */
  checkId(callId: number): boolean {
    if (callId !== 0 && !this.watched.has(callId)) return true;
    if (!this.hasEnded) closeForViolation(this.server, this.origin, CALL_ID_IN_USE);
    return false;
  }

  /**
   * Lets the deadline, a cancellation and the end of the connection stop the call from now on.
   *
   * @throws RpcError `PEER_VIOLATION` when another call has the id, or when it is 0
   */
  watch(callId: number, call: StoppableCall): void {
    if (!this.checkId(callId)) throw RpcError.of('PEER_VIOLATION', CALL_ID_IN_USE);
    this.watched.set(callId, call);
    if (call.deadlineMs !== Number.POSITIVE_INFINITY) this.deadlines.fireBy(call.deadlineMs);
  }

  /** Call it when the call has been answered, so that nothing can stop it any more. */
  forget(callId: number, call: StoppableCall): void {
    if (this.watched.get(callId) === call) this.watched.delete(callId);
  }

  /** Handles a CANCEL frame. */
  cancel(callId: number, hasTimedOut: boolean): void {
    this.watched.get(callId)?.stop(endedByCaller(hasTimedOut));
  }

  /** Ends a call that has not been answered. @internal */
  stop(callId: number, error: RpcError): void {
    this.watched.get(callId)?.stop(error);
  }

  /** Ends the streams for which the peer has lost its permission, or all if the rules have expired. Unary calls may finish. */
  stopForbidden(stopper: CallStopper): void {
    for (const call of this.watched.values()) {
      const error = this.accessError(call.streamPermission);
      if (error !== undefined) stopper.stop([call], error);
    }
  }

  /** Ends the streams that a drain does not wait for. A subscription would otherwise use up the whole drain timeout. */
  stopUnawaited(stopper: CallStopper): void {
    const unawaited = [...this.watched.values()].filter(({ isStoppedByDrain }) => isStoppedByDrain === true);
    if (unawaited.length > 0)
      stopper.stop(unawaited, RpcError.of('DRAINING', `${this.server.identity.id} is draining`));
  }

  /**
   * Ends the streams that their callers reopen on another connection. The client closes this one after its last call.
   *
   * @param delayMs how long the application's streams may take to finish instead, because a move restarts their handlers
   * @internal
   */
  retire(stopper: CallStopper, delayMs: number): void {
    if (this.isRetired) return;
    const move = (which: 'isWatch' | 'isMovable'): void => {
      const streams = [...this.watched.values()].filter((call) => call[which] === true);
      stopper.stop(streams, movedError());
    };
    this.moveTimer = this.server.clock.setTimer(delayMs, () => move('isMovable'), { unref: true });
    move('isWatch');
  }

  /** Stops all calls, because the connection has ended. */
  close(stopper: CallStopper, reason: CloseReason): void {
    this.hasEnded = true;
    this.isClosedAsDenied = reason.by === 'local' && deniedIn(reason.message) !== undefined;
    this.deadlines.stop();
    this.moveTimer?.cancel();
    const error = RpcError.of('CONNECTION_LOST', `the caller's connection ended (${reason.message})`);
    stopper.stop(this.watched.values(), error);
    this.watched.clear();
    this.server.callers.delete(this);
    this.server.slots.leave(this.peerCalls);
  }

  // Private

  /** @throws RpcError `NOT_CONNECTED`, which clients retry, because their next connection may have a new certificate */
  private requireTrust(): void {
    if (this.origin.standing !== 'untrusted') return;
    const cause = 'no longer trusts the authority of the certificate with which this connection began';
    throw RpcError.of('NOT_CONNECTED', `${this.server.identity.id} ${cause}`);
  }

  /** Whether a drain has ended new calls of the method. */
  private isClosedTo({ definition }: ServedMethod): boolean {
    return this.server.draining && definition.isServedWhileDraining !== true;
  }

  /** Whether a call of the worker's own client belongs to work that a drain lets finish. Queued calls need the slot exchange. */
  private isOfRunningWork({ isWork }: ServedMethod, isNested: boolean): boolean {
    return isNested || !isWork || this.server.hasBackgroundWork === true;
  }

  /**
   * Shortens the deadline of a call by the time that its request has waited in buffers.
   *
   * @throws RpcError `DEADLINE` if no time is left; the rejection is counted
   */
  private deductWait(call: ServerCall, sentMs: number): void {
    const waitedMs = this.callerClock?.waitedMs(sentMs, call.startedMs) ?? 0;
    // Internal calls, such as a lease renewal, are useful even if they are late.
    if (waitedMs === 0 || !call.served.isOfUsers) return;
    call.waitedMs = waitedMs;
    call.deadlineMs -= waitedMs;
    if (call.deadlineMs > call.startedMs) return;
    this.server.counters.callsShed++;
    this.server.grants.grantFree();
    throw expiredError();
  }

  /**
   * Applies the caller's `queueTimeoutMs`, or else the method's.
   *
   * @throws RpcError `OVERLOADED` if the call has waited too long already, which is counted; `INPUT_INVALID`
   */
  private limitWait(call: ServerCall, header: string | undefined): void {
    const { definition, isOfUsers } = call.served;
    // Only jobs have the id 0. They are stored in order to wait.
    if (call.callId === 0 || !isOfUsers) return;
    const sent = header === undefined ? undefined : parseQueueHeader(header);
    const limitMs = sent?.limitMs ?? definition.queueTimeoutMs ?? 0;
    if (limitMs === 0 || limitMs === Number.POSITIVE_INFINITY) return;
    call.queueTimer = new QueueTimer(this, call, limitMs, (sent?.waitedMs ?? 0) + call.waitedMs);
    const error = call.queueTimer.overdueError();
    if (error === undefined) return;
    this.server.counters.callsShed++;
    this.server.grants.grantFree();
    throw error;
  }

  /**
   * Returns whether a call is granted the slot that it names. A call for {@link ANY_SLOT} overtakes nobody, because a slot
   * that a waiting client can use is reserved as soon as it is free.
   *
   * @throws RpcError `OVERLOADED` if no slot is free for such a call; this is not counted, because its client queues it
   */
  private claimSlot(slotId: string, served: ServedMethod, key: string, trafficClass: TrafficClass): boolean {
    const { grants, slots, identity, limits } = this.server;
    if (slotId !== ANY_SLOT) return grants.redeem(slotId, served, this.peerCalls);
    const { name, capacity } = served;
    const isMethodFree = capacity === undefined || (capacity.isFreeFor(this.peer.role) && capacity.allowsKey(key));
    if (isMethodFree && slots.reached(this.peerCalls, 'users', trafficClass) === undefined)
      return capacity !== undefined;
    const concurrency = capacity?.pool.limit ?? limits.concurrentCallsMax;
    throw overloaded(`${identity.id} has no free slot for ${name}`, limits.retryAfterMs, { concurrency });
  }

  /** @throws RpcError `OVERLOADED` at a limit of the method; the rejection is counted */
  private requireCapacity(served: ServedMethod, capacity: MethodCapacity, key: string, isGranted: boolean): void {
    const { grants, counters, identity, limits } = this.server;
    const hasSlot =
      isGranted || capacity.isFreeFor(this.peer.role) || (capacity.canBuffer && !grants.isWanted(capacity.pool));
    if (hasSlot && capacity.allowsKey(key)) return;
    counters.refusedOverload++;
    if (isGranted) grants.grantFree();
    const concurrency = hasSlot ? served.definition.concurrencyPerKey : capacity.pool.limit;
    const limit = `${hasSlot ? 'concurrencyPerKey' : 'concurrency'} limit (${concurrency})`;
    throw overloaded(`${identity.id} has reached the ${limit} of ${served.name}`, limits.retryAfterMs, { concurrency });
  }

  private stopCounting(call: ServerCall): void {
    if (call.hasStream) this.streams[call.trafficClass] -= 1;
    if (call.hasSlot) this.countSlot(-1, call);
    if (call.hasHandler) {
      this.runningHandlers -= 1;
      this.server.countHandler(-1, call.trafficClass);
      call.served.handlers.running -= 1;
      call.served.running?.count(-1);
    }
    if (call.usedDrainSignal !== undefined) this.server.drainSignals.forget(call);
    call.onFinish?.();
    call.onFinish = undefined;
    call.hasStream = false;
    call.hasSlot = false;
    call.hasHandler = false;
  }

  private countSlot(by: 1 | -1, { served, trafficClass, chargedPeer = this.peerCalls }: ServerCall): void {
    if (served.isOfUsers) this.userCalls += by;
    this.server.slots.count(by, chargedPeer, this.kindOf(served, trafficClass), trafficClass);
  }

  private kindOf({ isOfUsers, definition, right, slots }: ServedMethod, trafficClass: TrafficClass): CallKind {
    if (!isOfUsers) return this.hello.role === 'client' ? 'following' : 'cluster';
    // The key-value watches of a process share one bidirectional stream, which stays open like a subscription.
    const subscriptionKind = right === undefined ? 'bidiStream' : 'serverStream';
    if (definition.kind !== subscriptionKind) return 'users';
    const { serverStreamsMax, classCallsMax } = this.server.limits;
    const isLimitedAsCall = slots !== undefined || classCallsMax[trafficClass] !== undefined;
    return serverStreamsMax === undefined || isLimitedAsCall ? 'users' : 'streams';
  }

  private expire(nowMs: number): void {
    let earliest = Number.POSITIVE_INFINITY;
    for (const call of this.watched.values()) {
      if (call.deadlineMs <= nowMs) call.stop(RpcError.of('DEADLINE', 'the call timed out on the server'));
      else if (call.deadlineMs < earliest) earliest = call.deadlineMs;
    }
    this.deadlines.fireBy(earliest);
  }
}

/** Where calls come from: a connection, or this process. */
export interface CallOrigin extends Pick<Connection, 'remote' | 'protocol' | 'earlyData' | 'unsentBytes' | 'rttMs'> {
  readonly close?: Connection['close'];
  /** @internal */
  readonly standing?: Connection['standing'];
}

/** The part of the server that the calls of its connections use. */
export interface CallServer
  extends Pick<ServerOptions, 'identity' | 'clock' | 'logger' | 'limits' | 'compressor' | 'requestMemory'> {
  /** @internal */
  readonly limitLog: LimitLog;
  /** @internal */
  readonly failureLog: FailureLog;
  /** @internal */
  readonly drainSignals: DrainSignals<ServerCall>;
  /** The calls of each open connection. @internal */
  readonly callers: Set<ConnectionCalls>;
  readonly access: AccessPolicy;
  readonly methods: MethodTable;
  readonly slots: CallSlots;
  readonly grants: SlotGrants;
  readonly backlog: Backlog;
  readonly rootContext: RootContext;
  readonly abandoned: AbandonedHandlers;
  readonly counters: ServerCounters;
  /** How long the handlers of unary calls took. */
  readonly handlerLatency: ClassLatency;
  readonly clientFor: NonNullable<ServerOptions['clientFor']>;
  readonly draining: boolean;
  /** Whether work outside handlers, such as the run of a schedule, may still call this worker through its own client. @internal */
  readonly hasBackgroundWork?: boolean;
  /** Why the application's methods accept no calls. */
  readonly unready?: string | undefined;
  /** The number of in-flight calls, but at most 65,535, as it is sent with every reply. */
  readonly load: number;
  /** Counts a call that was answered with an error. */
  countFailure(trafficClass: TrafficClass): void;
  /** Counts a call that begins (1) or ceases (-1) to wait for its first message. @internal */
  countAwaitedMessage(by: 1 | -1): void;
  /** Counts a handler that starts (1) or has ended (-1). */
  countHandler(by: 1 | -1, trafficClass: TrafficClass): void;
}

/** Closes a connection whose client has violated the protocol, and counts it. */
export function closeForViolation({ counters }: CallServer, origin: CallOrigin, what: string): void {
  counters.violations++;
  origin.close?.(CLOSE_CODES.PROTOCOL_VIOLATION, what);
}

/**
 * A call at the server, and the context of its handler. The parts that few handlers use (signal, values, reply headers)
 * are created at their first use.
 */
export class ServerCall implements CallContext {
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
  /** The call has been answered, or the caller has stopped waiting. */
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
  /** Makes it a `PropagatingContext`. Not a getter, which an interceptor's copy would lose. @internal */
  readonly propagateHeaders: readonly string[] | undefined;
  /** Leads from an interceptor's copy of the context back to the call. @internal */
  readonly originalCall: ServerCall = this;
  /** Whether its caller continues the stream at another server. @internal */
  isResumable = false;
  /** Set once `drainSignal` has been read. @internal */
  usedDrainSignal: AbortSignal | undefined = undefined;
  private readonly connectionCalls: ConnectionCalls;
  private controller: AbortController | undefined = undefined;
  /** The async context in which the signal was first used. An abort comes from a shared one, or from another call's. */
  private signalScope: AsyncResource | undefined = undefined;
  private contextValues: Map<unknown, unknown> | undefined = undefined;
  private abortListener: (() => void) | undefined = undefined;

  constructor(
    calls: ConnectionCalls,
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
    this.propagateHeaders = calls.server.limits.propagateHeaders;
    this.peer = calls.peer;
    this.startedMs = nowMs;
    this.earlyData = calls.origin.earlyData;
    this.logScope = served.isIntercepted ? new LogScope() : undefined;
  }

  get method(): string {
    return this.served.name;
  }

  /** The headers that are sent with an error. Those of internal methods describe a reply. */
  get errorHeaders(): Headers | undefined {
    return this.served.right === undefined ? undefined : this.replyHeaders;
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

  get client(): CallContext['client'] {
    return this.connectionCalls.server.clientFor(this);
  }

  get deadline(): number | undefined {
    return this.deadlineMs === Number.POSITIVE_INFINITY ? undefined : this.deadlineMs;
  }

  get signal(): AbortSignal {
    const call = this.originalCall;
    if (call.controller === undefined) {
      call.controller = new AbortController();
      call.signalScope = new AsyncResource('FlotillaSignal');
      if (call.abortReason !== undefined) call.controller.abort(call.abortReason);
    }
    return call.controller.signal;
  }

  get drainSignal(): AbortSignal {
    const call = this.originalCall;
    call.usedDrainSignal ??= call.connectionCalls.server.drainSignals.create(call);
    return call.usedDrainSignal;
  }

  /** An interceptor may assign a signal of its own. */
  set drainSignal(value: AbortSignal) {
    Object.defineProperty(this, 'drainSignal', { value, writable: true, enumerable: true, configurable: true });
  }

  get values(): Map<unknown, unknown> {
    const call = this.originalCall;
    call.contextValues ??= new Map();
    return call.contextValues;
  }

  remainingMs(): number | undefined {
    if (this.deadlineMs === Number.POSITIVE_INFINITY) return undefined;
    return Math.max(0, this.deadlineMs - this.connectionCalls.server.clock.nowMs());
  }

  setHeader(name: string, value: string): void {
    const call = this.originalCall;
    call.replyHeaders ??= {};
    setReplyHeader(call.replyHeaders, name.toLowerCase(), value);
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

  /** Notifies the handler that the caller has stopped waiting. */
  abort(reason: RpcError): void {
    if (this.done) return;
    this.done = true;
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
    // An interceptor may have derived a context with another signal.
    const isOriginal = Object.getPrototypeOf(context) === ServerCall.prototype && !Object.hasOwn(context, 'signal');
    const call = context as ServerCall;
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

/** Returns the headers that a handler sees; `undefined` if there are none. */
function withoutQueueHeaders(headers: Headers): Headers | undefined {
  if (Object.keys(headers).length === 1) return undefined;
  const { [SLOT_HEADER]: _slot, [FAIRNESS_HEADER]: _key, [QUEUE_HEADER]: _budget, ...others } = headers;
  return others;
}

let lastConnectionId = 0;
const ROUND_TRIP_VALID_MS = 1_000;
const NO_HEADERS: Headers = Object.freeze({});
/** Message memory is accounted in units of this size. */
export const COUNTED_BYTES = 16 * 1024;
const CALL_ID_IN_USE = 'a call has id 0, or the id of another in-flight call';

/** @throws RpcError `INPUT_INVALID` */
function fairnessKeyOf(headers: Headers | undefined): string {
  const key = headers?.[FAIRNESS_HEADER] ?? NO_KEY;
  if (key.length > LIMITS.fairnessKeyCharsMax) {
    throw RpcError.of('INPUT_INVALID', `the fairness key has more than ${LIMITS.fairnessKeyCharsMax} characters`);
  }
  return key;
}
