import { DeadlineTimer, deniedIn, type PeerIdentity, RpcError, type Timer, unmappedAddress } from '../../base/index.js';
import { BufferBudget, type CloseReason, type TrafficClass } from '../../transport/index.js';
import { CallingPeer, type CallPeer, forbidden } from '../access-policy.js';
import { NO_KEY } from '../fairness-key.js';
import type { MessageReceiver } from '../messages/encoding.js';
import { BUFFER_SETTING, HEAP_SETTING, MEMORY_WARNING } from '../messages/flow/connection-memory.js';
import type { FlowControl } from '../messages/flow/flow-control.js';
import { COUNTED_BYTES, HeapClaim } from '../messages/heap-claim.js';
import { type CompressionPolicy, messageBytes, readPayload, UnreadPayload } from '../messages/payload.js';
import { movedError } from '../moved.js';
import { overloaded } from '../overload/errors.js';
import { unreadyError } from '../unready.js';
import { FRAME } from '../wire/frame.js';
import { dialectOf, type Hello, isSameWorker, STREAMS_FEATURE } from '../wire/hello.js';
import type { Dialect } from '../wire/marks.js';
import { lastDecoded } from '../wire/weights.js';
import { type CallOrigin, type CallServer, closeForViolation } from './call-server.js';
import type { CallKind, PeerCalls } from './call-slots.js';
import type { CallStopper, StoppableCall } from './call-stopper.js';
import type { CallerClock } from './caller-clock.js';
import { asRejection, endedByCaller } from './handler-error.js';
import type { ServedMethod } from './method-table.js';
import { recordStart } from './outcome.js';
import type { ServerCall } from './server-call.js';

/**
 * The calls of one connection whose hello was accepted. It counts the slots, streams and memory that they use, and stops them at
 * their deadline, on a cancellation, and when the connection ends.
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
  readonly callerClock: CallerClock | undefined;
  private readonly hello: Hello;
  private readonly flow: FlowControl | undefined;
  private readonly watched = new Map<number, StoppableCall>();
  private readonly deadlines: DeadlineTimer;
  private readonly streams = { control: 0, data: 0, bulk: 0 };
  /** The last STREAMS frames, by method number. */
  private readonly reportedStreams = new Map<number, number>();
  private runningHandlers = 0;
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

  /** Returns the load for an answer, and tells the client how the open streams within it have changed. @internal */
  reportLoad(): number {
    const { methods, load } = this.server;
    for (const number of methods.streamNumbers) {
      const { running } = (methods.find(undefined, number) as ServedMethod).handlers;
      if (running === (this.reportedStreams.get(number) ?? 0) || this.hasEnded) continue;
      this.reportedStreams.set(number, running);
      if (this.supports(STREAMS_FEATURE)) this.flow?.sendFrame(FRAME.STREAMS, number, running);
    }
    return load;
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

  /** @throws RpcError `OVERLOADED` when no slot is free; the rejection is counted */
  requireFreeSlot(served: ServedMethod, trafficClass: TrafficClass): void {
    const { slots, counters, identity, limits } = this.server;
    const reached = slots.reached(this.peerCalls, this.kindOf(served, trafficClass), trafficClass);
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
    if (call.served.definition.kind !== 'unary') recordStart(call);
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
   * Decodes a message of a call, unless only a pool's runner needs its value, and counts its memory.
   *
   * @throws RpcError `OVERLOADED`, `MESSAGE_UNDECODABLE`, `MESSAGE_TOO_LARGE`
   */
  readMessage(call: ServerCall, flags: number, bytes: Buffer, start: number, end: number): unknown {
    const bytesMax = this.server.limits.messageBytesMax;
    const sizeBytes = messageBytes(flags, bytes, start, end);
    if (sizeBytes <= bytesMax) this.hold(call, sizeBytes);
    const { definition, isIntercepted } = call.served;
    if (definition.takesUnreadPayload === true && !isIntercepted && sizeBytes <= bytesMax)
      return new UnreadPayload(flags, bytes, start, end);
    const message = readPayload(flags, bytes, start, end, bytesMax);
    // A stream of inputs has its claim already, and counts its messages as they are queued.
    if (lastDecoded.heapBytes >= COUNTED_BYTES && call.heap === undefined)
      this.heapOf(call)?.change(lastDecoded.heapBytes);
    return message;
  }

  /** Counts the decoded messages of a call until {@link finish}, unless the cluster depends on it. */
  heapOf(call: ServerCall): HeapClaim | undefined {
    const { requestMemory: memory } = this.server;
    if (!(memory instanceof BufferBudget) || (call.served.isInternal && this.hello.role === 'director'))
      return undefined;
    call.heap ??= new HeapClaim(memory.heap, this.peerCalls.fingerprint, () =>
      asRejection(this.rejectForMemory(HEAP_SETTING)),
    );
    return call.heap;
  }

  /**
   * Adjusts the memory accounted to a call's messages by `bytes`, which may be negative. Small messages do not count,
   * because the number of calls is limited.
   *
   * @throws RpcError `OVERLOADED` when the node has none left for this client
   */
  hold(call: ServerCall, bytes: number): void {
    const { requestMemory: memory } = this.server;
    // Traffic between directors has separate limits, and the cluster depends on it.
    if (memory === undefined || this.hello.role === 'director') return;
    const heldBytes = call.messageBytes + bytes;
    const change = heldBytes - (heldBytes % COUNTED_BYTES) - call.countedBytes;
    if (change < 0) memory.give(this.peerCalls.fingerprint, -change);
    else if (
      change > 0 &&
      (this.flow?.memory.hasFree(change) === false || !memory.take(this.peerCalls.fingerprint, change))
    ) {
      throw this.rejectForMemory(BUFFER_SETTING);
    }
    call.messageBytes = heldBytes;
    call.countedBytes += change;
  }

  /** Frees all that a call uses. Call it when the handler has finished, or will not start. Idempotent. */
  finish(call: ServerCall): void {
    call.queueTimer?.close();
    if (call.messageBytes > 0) this.hold(call, -call.messageBytes);
    call.heap?.release();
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

  private rejectForMemory(setting: string): RpcError {
    const { identity, limits, counters, limitLog } = this.server;
    counters.refusedOverload++;
    const cause = `${identity.id} has no memory left for messages from this certificate (see ${setting})`;
    limitLog.warn(MEMORY_WARNING, this.peer, cause);
    return overloaded(cause, limits.retryAfterMs);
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
    this.server.slots.count(by, chargedPeer, this.kindOf(served, trafficClass), trafficClass);
  }

  private kindOf({ isOfUsers, definition, isInternal, slots }: ServedMethod, trafficClass: TrafficClass): CallKind {
    if (!isOfUsers) return this.hello.role === 'client' ? 'following' : 'cluster';
    // The key-value watches of a process share one bidirectional stream, which stays open like a subscription.
    const subscriptionKind = isInternal ? 'bidiStream' : 'serverStream';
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

let lastConnectionId = 0;
const ROUND_TRIP_VALID_MS = 1_000;
const CALL_ID_IN_USE = 'a call has id 0, or the id of another in-flight call';
