import {
  abortError,
  CLOSE_CODES,
  certifies,
  formatAddress,
  LIMITS,
  LimitLog,
  LivenessTimer,
  RpcError,
  type Settle,
  type SocketAddress,
  setCalledMethod,
  type Timer,
} from '../../base/index.js';
import { queueMicrotask } from '../../system/index.js';
import type {
  CloseReason,
  Connection,
  ConnectionHandler,
  ConnectTarget,
  DatagramSize,
  Stream,
  StreamHandler,
  TrafficClass,
} from '../../transport/index.js';
import type { CallOptions, MethodRef } from '../caller.js';
import { DelayProbes } from '../messages/delay-probes.js';
import { encodeFor } from '../messages/encoding.js';
import { SMALL_MESSAGE_BYTES } from '../messages/flow/connection-memory.js';
import { FlowControl } from '../messages/flow/flow-control.js';
import { appendMessage } from '../messages/payload.js';
import type { QueueBudget } from '../queue-budget.js';
import { readErrorBody } from '../wire/error-body.js';
import {
  abandonFrame,
  beginFrame,
  endFrame,
  FLAG,
  FRAME,
  LANE_PAYLOAD_MAX,
  writeEmptyFrame,
  writeTimestamp,
} from '../wire/frame.js';
import type { FrameFault } from '../wire/frame-reader.js';
import {
  dialectOf,
  FEATURES,
  type HelloAck,
  isSameWorker,
  outdatedNode,
  PROTOCOL_VERSIONS,
  parseHelloAck,
} from '../wire/hello.js';
import type { Dialect } from '../wire/marks.js';
import { countedBytes, decodeMessage, type EncodedMessage, encodeMessage } from '../wire/message.js';
import { messageSize } from '../wire/packed-format.js';
import { CallTable, ClientCall, type InFlightCall, watchSignals } from './call.js';
import { lostCallError } from './connection-errors.js';
import { Dial, type StartHandshake } from './dial.js';
import type { Dialer } from './dialer.js';
import { type ClientLane, type ClientLaneOwner, ClientLanes } from './lane.js';
import type { ChannelOptions } from './options.js';
import { ReplyStream } from './reply-stream.js';
import { TimestampClock } from './timestamp-clock.js';

/**
 * The client's side of one connection: the hello, the lanes and the in-flight calls. It does not reconnect; that is the
 * task of its owner. The book's page about the wire protocol describes the frames.
 */
export class ClientConnection implements ConnectionHandler, ClientLaneOwner {
  readonly calls: CallTable<InFlightCall>;
  readonly options: ChannelOptions;
  /** Names the peer in error messages. */
  readonly name: string;
  readonly probes: DelayProbes;
  /** Set by {@link connect}. */
  dial: Dial | undefined;
  /** Set when the handshake starts. */
  connection: Connection | undefined;
  /** Both are set when calls can be sent. */
  lanes: ClientLanes | undefined;
  flow: FlowControl | undefined;
  ack: HelloAck | undefined;
  /** What the server decodes; `undefined` until its hello has arrived. */
  dialect: Dialect | undefined;
  state: 'connecting' | 'early' | 'open' | 'closed' = 'connecting';
  /** The arrival time of the frames that are being read. */
  readMs: number;
  /** Set by the owner once the connection is due for replacement. */
  isWornOut = false;
  /** The server's open streams by method, from its STREAMS frames. */
  private readonly peerStreams = new Map<string, number>();
  private ageTimer: Timer | undefined;
  private closeTimer: Timer | undefined;
  private isOld = false;
  /** Whether this side's hello has named a cluster. */
  private hasNamedCluster = false;
  private hasReleasedStreams = false;
  /** Whether a call has had to wait for the server's hello. */
  private hasWaitingCalls = false;
  private readonly owner: ConnectionOwner;
  private readonly deadlines: LivenessTimer;
  private readonly timestamps: TimestampClock;
  private readonly withdrawn = new WithdrawnIds();
  private readonly freeId = (id: number): void => void this.calls.remove(id);
  /** The number of calls with their own stream that this connection has carried. */
  private streamCalls = 0;

  constructor(owner: ConnectionOwner, options: ChannelOptions, target: ConnectTarget) {
    this.owner = owner;
    this.options = options;
    this.name = targetName(target);
    this.calls = new CallTable(options.allCalls);
    this.probes = new DelayProbes(options.clock, this);
    this.timestamps = new TimestampClock(options.clock);
    this.readMs = options.clock.nowMs();
    // Not `LIVENESS_TIMER`: a call must fail as soon as a test's fake time has passed its deadline.
    this.deadlines = new LivenessTimer(options.clock, (nowMs) => this.expire(nowMs), { unref: true });
  }

  /**
   * When the last packet from the peer arrived, or initially when the connection was created. After a stall of this
   * process, packets may be waiting unread, so the time of resumption counts instead.
   */
  get heardMs(): number {
    return Math.max(this.connection?.heardMs ?? this.readMs, this.deadlines.resumedMs);
  }

  /** Whether a new call could be lost, because the peer may have ended the connection at its idle timeout. */
  get mayHaveExpired(): boolean {
    return this.connection?.mayHaveExpired === true;
  }

  /** Whether new calls must wait for its replacement. One that is merely worn out takes calls until then. */
  get takesNoCalls(): boolean {
    return this.mayHaveExpired || this.connection?.standing === 'untrusted';
  }

  /** How many more streams it can open before quiche 0.18 could stall one. The server's streams are too short for that. */
  get streamCallsLeft(): number {
    if (this.protocol === 'tcp') return Number.POSITIVE_INFINITY;
    return LIMITS.quicStreamsToReplace + LIMITS.quicStreamsSpare - this.streamCalls;
  }

  /** Whether it is due for replacement because of its streams, and can carry another one meanwhile. */
  get hasSpareStream(): boolean {
    const left = this.streamCallsLeft;
    return left > 0 && left <= LIMITS.quicStreamsSpare && this.state === 'open' && !this.takesNoCalls;
  }

  get remote(): SocketAddress | undefined {
    return this.connection?.remote;
  }

  get protocol(): Connection['protocol'] {
    return this.connection?.protocol;
  }

  /** TCP needs no bulk port, because each traffic class has its own socket there. */
  get bulkPort(): number | undefined {
    return this.protocol === 'tcp' ? undefined : this.ack?.bulkPort;
  }

  get datagramSize(): DatagramSize | undefined {
    return this.connection?.datagramSize;
  }

  /** Until the server has advertised its limit, oversized messages are left for it to reject. */
  get messageBytesMax(): number {
    return this.ack?.messageBytesMax ?? LIMITS.messageBytesMax;
  }

  /** Calls `startHandshake` when the dialer allows it. */
  connect(address: SocketAddress, startHandshake: StartHandshake): void {
    this.dial = new Dial(address, (pace) => {
      this.connection = startHandshake(pace);
      return this.connection;
    });
    this.owner.dialer.add(this.dial);
  }

  /** Reports the connection as worn out at its maximum age, which counts from now. */
  startAging(): void {
    const { clock, random, connectionAgeMsMax } = this.options;
    const onOld = (): void => {
      this.isOld = true;
      this.onWornOut();
    };
    // Jitter keeps connections that were opened together from being replaced together.
    this.ageTimer ??= clock.setTimer(connectionAgeMsMax * (1 - 0.1 * random.float()), onOld, { unref: true });
  }

  /**
   * Lets the streams that can resume leave a replaced connection, if it is outdated. Moving restarts their handlers, so they stay
   * through the replacements that can be frequent, such as for another packet size.
   */
  releaseStreams(): void {
    const isOutdated = this.isOld || (this.connection?.standing ?? 'current') !== 'current';
    if (!isOutdated || this.hasReleasedStreams) return;
    this.hasReleasedStreams = true;
    this.sendEmpty(this.lanes?.control, FRAME.RETIRED, 0, 0);
  }

  /**
   * Sends a unary call. `settle` receives every failure, including an input that cannot be encoded.
   *
   * Returns the reason if the call has not started: its message is too large for a lane, its reply is likely to be, or
   * an earlier call waits for the server's hello.
   */
  start(
    method: MethodRef,
    input: unknown,
    options: CallOptions | undefined,
    deadlineMs: number,
    settle: Settle,
  ): 'needsStream' | 'largeReplyLikely' | 'needsHello' | undefined {
    // It must not overtake a call that waits for the hello.
    if (this.ack === undefined && this.hasWaitingCalls) return 'needsHello';
    let encoded: EncodedMessage;
    try {
      encoded = encodeFor(this, input, method, 'input');
    } catch (error) {
      settle.reject(RpcError.from(error));
      return undefined;
    }
    const sizeBytes = countedBytes(encoded);
    if (sizeBytes > LANE_PAYLOAD_MAX) return 'needsStream';
    if (options?.priority === undefined && this.owner.divertsToBulk(method.name)) return 'largeReplyLikely';
    const { memory } = this.flow as FlowControl;
    // Thousands of small requests add up, but one that finds the connection nearly idle always passes.
    const isSmall = sizeBytes + (this.connection as Connection).unsentBytes <= SMALL_MESSAGE_BYTES;
    if (isSmall || options?.priority === 'control' || memory.fits(sizeBytes))
      this.send(method, encoded, options, deadlineMs, settle);
    else settle.reject(memory.reject('unsent requests'));
    return undefined;
  }

  /** Whether a call must wait for the server's hello, because its `queueTimeoutMs` needs a timestamp. Later calls then wait too. */
  holdsUntilHello(options: CallOptions | undefined): boolean {
    if (this.ack !== undefined || options?.queueBudget === undefined) return false;
    this.hasWaitingCalls = true;
    return true;
  }

  private send(
    method: MethodRef,
    encoded: EncodedMessage,
    options: CallOptions | undefined,
    deadlineMs: number,
    settle: Settle,
  ): void {
    const nowMs = this.options.clock.nowMs();
    const call = new ClientCall(method.name, settle, deadlineMs, nowMs);
    let id = this.calls.add(call);
    if (id < 0 && this.withdrawn.release(this.freeId)) id = this.calls.add(call);
    if (id < 0) {
      settle.reject(
        RpcError.of('CALLS_EXHAUSTED', `${LIMITS.outstandingCallsMax} calls to ${this.name} are already in flight`),
      );
      return;
    }
    const lanes = this.lanes as ClientLanes;
    const isOnlyCall = this.calls.size === 1;
    let lane: ClientLane;
    if (options?.priority === 'control') lane = lanes.control;
    else if (method.definition.keepsLane === true) lane = lanes.fixed(options?.headers !== undefined);
    else lane = lanes.starter?.take(encoded) ?? lanes.next(isOnlyCall);
    const mark = lane.out.length;
    try {
      lanes.writeRequest(lane.out, id, method, encoded, options, deadlineMs, nowMs);
    } catch (error) {
      abandonFrame(lane.out, mark);
      this.calls.remove(id);
      settle.reject(RpcError.from(error));
      return;
    }
    call.queuedOn(lane, lane.out.length - mark);
    lane.requested(mark, isOnlyCall, this.calls.shared.count);
    if (deadlineMs !== Number.POSITIVE_INFINITY) this.deadlines.fireBy(this.calls.earliestMs, nowMs);
    if (options !== undefined) this.observe(call, id, options);
  }

  /** Adds a call that has its own stream. Returns its id, or -1 when all ids are in use. */
  addCall(call: InFlightCall): number {
    const id = this.calls.add(call);
    this.closeTimer?.cancel();
    this.streamCalls += 1;
    const hasFewStreamsLeft = this.streamCallsLeft <= LIMITS.quicStreamsSpare && this.owner.mayRetireAnother;
    if (hasFewStreamsLeft || this.streamCalls === this.options.connectionStreamsMax) this.onWornOut();
    if (id >= 0 && call.deadlineMs !== Number.POSITIVE_INFINITY) {
      this.deadlines.fireBy(this.calls.earliestMs);
    }
    return id;
  }

  /** Reports and returns the load at the start of the last frame of a call. */
  readLoad(bytes: Buffer, start: number, end: number): number | undefined {
    if (end - start < 2) return undefined;
    const load = bytes.readUInt16BE(start);
    this.owner.onLoad(load, this.peerStreams);
    return load;
  }

  /** Removes a call that has ended. */
  removeCall(id: number): void {
    if (this.calls.remove(id) !== undefined && this.calls.size === 0) this.owner.onIdle(this);
  }

  close(code: number, reason: string): void {
    if (this.connection !== undefined) this.connection.close(code, reason);
    else if (this.dial?.isEnded === false) {
      const closed: CloseReason = { by: 'local', code, message: reason, reason: 'CLOSED', wasOpen: false };
      this.owner.dialer.onClosed(this.dial, closed);
      queueMicrotask(() => this.onClosed(undefined, closed));
    }
  }

  /** Closes shortly, unless a stream opens first. The last call may just have been cancelled, and the peer must be notified. */
  closeSoon(code: number, reason: string): void {
    this.closeTimer?.cancel();
    this.closeTimer = this.options.clock.setTimer(CLOSE_DELAY_MS, () => this.close(code, reason), { unref: true });
  }

  // Methods of ConnectionHandler

  onOpen(connection: Connection): void {
    this.connection = connection;
    const early = connection.state === 'early';
    this.state = early ? 'early' : 'open';
    if (!early && this.dial !== undefined) this.owner.dialer.onOpen(this.dial, connection.startedMs);
    if (this.lanes === undefined) {
      const lanes = ClientLanes.open(connection, this, this.options.lanes, this.options.compression, this.timestamps);
      if (lanes === undefined) {
        connection.close(CLOSE_CODES.EXCESSIVE_LOAD, 'the peer allows too few streams');
        return;
      }
      lanes.isOwn = isSameWorker(this.options.identity, this.options.target);
      this.lanes = lanes;
      const { identity, clock, logger } = this.options;
      this.flow = new FlowControl(
        { identity, clock, limitLog: new LimitLog(clock, logger) },
        connection,
        lanes.control,
      );
      this.sendHello(lanes.control, this.flow.windows.wideBytes);
    }
    this.owner.onReady(this, early);
  }

  onStream(_connection: Connection, stream: Stream): StreamHandler {
    return new ReplyStream(this, stream, this.options.messageBytesMax, this.flow?.memory);
  }

  onWornOut(): void {
    this.owner.onWornOut(this);
  }

  onClosed(_connection: Connection | undefined, closed: CloseReason): void {
    // Callers must not wait for a node that is too old, whichever side has noticed it.
    const hasRefused = closed.by === 'local' && closed.code === CLOSE_CODES.VERSION_UNSUPPORTED;
    const reason: CloseReason = hasRefused ? { ...closed, reason: 'UNAUTHENTICATED' } : closed;
    this.state = 'closed';
    if (this.dial !== undefined) this.owner.dialer.onClosed(this.dial, reason);
    this.ageTimer?.cancel();
    this.deadlines.stop();
    this.probes.close();
    this.flow?.close();
    const hasHelloAck = this.ack !== undefined;
    // A server reads no call from a node that has named another cluster.
    const isUnread = reason.code === CLOSE_CODES.OTHER_CLUSTER && this.hasNamedCluster;
    this.calls.clear((call) => call.fail(lostCallError(reason, this.name, call.withdraw() && !isUnread, hasHelloAck)));
    this.owner.onClosed(this, reason);
  }

  // Frames from the lanes

  /** Called before each batch of frames, which share one clock reading. */
  onBatch(): void {
    this.readMs = this.options.clock.nowMs();
  }

  onFrame(type: number, flags: number, callId: number, bytes: Buffer, start: number, end: number): boolean {
    switch (type) {
      case FRAME.REPLY:
        return this.onReply(flags, callId, bytes, start, end);
      case FRAME.ERROR:
        return this.onError(callId, bytes, start, end);
      case FRAME.HELLO_ACK:
        return this.onHelloAck(bytes, start, end);
      case FRAME.CLUSTER:
        return this.onCluster(bytes.toString('utf8', start, Math.min(end, start + LIMITS.methodNameBytesMax)));
      case FRAME.GOING_AWAY:
        this.owner.onGoingAway(this);
        return true;
      case FRAME.PING:
        this.probes.onPing();
        return true;
      case FRAME.PONG:
        return this.probes.onPong(bytes, start, end) || this.violation('a truncated pong');
      case FRAME.CREDIT:
      case FRAME.WINDOW:
        return this.flow?.onFrame(type, callId, bytes, start, end) || this.violation('a truncated flow-control frame');
      case FRAME.CLOCK:
        this.sendClock();
        return true;
      case FRAME.STREAMS:
        return this.onStreams(callId, bytes, start, end);
      default:
        // A frame type of a later version. It does not concern a call, so it is skipped.
        return true;
    }
  }

  onLaneFault(fault: FrameFault | 'reset' | 'ended'): void {
    this.close(CLOSE_CODES.PROTOCOL_VIOLATION, `a lane is ${fault}`);
  }

  /** There is no memory for the rest of a call's reply. */
  onReplyDropped(callId: number): void {
    const call = this.calls.remove(callId);
    if (call === undefined) return;
    call.fail((this.flow as FlowControl).memory.reject('partially received messages', { maybeExecuted: true }));
    if (this.calls.size === 0) this.owner.onIdle(this);
  }

  // Private

  private onReply(flags: number, callId: number, bytes: Buffer, start: number, end: number): boolean {
    if (end - start < 2) return this.violation('a truncated reply');
    const call = this.calls.remove(callId);
    if (call === undefined) return true;
    if (!(call instanceof ClientCall)) {
      call.fail(RpcError.of('PEER_VIOLATION', 'a reply arrived on a lane for a call with a dedicated stream'));
      return this.violation('a reply on a lane for a call with a dedicated stream');
    }
    if (replyBytes(flags, bytes, start, end) > LIMITS.laneFrameBytesMax) this.owner.onLargeReply(call.method);
    this.readLoad(bytes, start, end);
    this.owner.onAnswer(this.readMs - call.startedMs, call.trafficClass);
    call.onReply(flags, bytes, start + 2, end, this.options.messageBytesMax);
    if (this.calls.size === 0) this.owner.onIdle(this);
    return true;
  }

  private onError(callId: number, bytes: Buffer, start: number, end: number): boolean {
    const call = this.calls.remove(callId);
    if (call === undefined) return true;
    if (call instanceof ClientCall && this.readLoad(bytes, start, end) !== undefined) {
      this.owner.onAnswer(this.readMs - call.startedMs, call.trafficClass);
    }
    const unary = call instanceof ClientCall ? call : undefined;
    call.fail(setCalledMethod(readErrorBody(bytes, start, end, unary?.onHeaders), unary?.method));
    if (this.calls.size === 0) this.owner.onIdle(this);
    return true;
  }

  private onStreams(methodNumber: number, bytes: Buffer, start: number, end: number): boolean {
    if (end - start < 4) return this.violation('a truncated count of streams');
    const method = this.ack?.methods[methodNumber];
    if (method !== undefined) this.peerStreams.set(method, bytes.readUInt32BE(start));
    return true;
  }

  private onHelloAck(bytes: Buffer, start: number, end: number): boolean {
    let ack: HelloAck;
    try {
      ack = parseHelloAck(decodeMessage(bytes, start, end));
    } catch (error) {
      return this.violation(RpcError.from(error).message);
    }
    const peer = this.connection?.peer;
    if (!PROTOCOL_VERSIONS.includes(ack.version)) return this.violation('a protocol version that was not offered');
    if (peer !== undefined && (peer.role !== ack.role || !certifies(peer, ack.id))) {
      this.close(CLOSE_CODES.UNAUTHENTICATED, 'the node id in the hello does not match the certificate');
      return false;
    }
    // Workers that share a certificate can only be distinguished by the id in their hello.
    const { id } = this.options.target;
    if (id !== undefined && id !== ack.id) {
      this.close(CLOSE_CODES.UNAUTHENTICATED, `the node at this address is ${ack.id}, not ${id}`);
      return false;
    }
    if (ack.windowBytes === undefined) {
      this.close(CLOSE_CODES.VERSION_UNSUPPORTED, outdatedNode(ack));
      return false;
    }
    this.ack = ack;
    this.dial?.stopWatchingForPauses();
    this.dialect = dialectOf(ack);
    this.flow?.onHello(ack);
    this.lanes?.onHello(ack);
    if (this.lanes !== undefined) this.probes.onHello(ack.features, this.lanes.control);
    this.owner.onHello(this, ack);
    this.adoptLifetime(ack);
    return true;
  }

  private onCluster(named: string): boolean {
    const { cluster, address } = this.options.target;
    if (cluster === undefined || cluster.accepts(address, named)) return true;
    this.close(CLOSE_CODES.OTHER_CLUSTER, `the director belongs to cluster ${named}, not to ${cluster.id}`);
    return false;
  }

  private adoptLifetime({ ageMsMax, fingerprint }: HelloAck): void {
    const { lifetime, peer } = this.connection as Connection;
    if (lifetime !== undefined && ageMsMax !== undefined) lifetime.ageMsMax = ageMsMax;
    if (fingerprint === undefined || peer === undefined || fingerprint === peer.fingerprint) return;
    // The server has restarted with a renewed certificate, and the resumed session would expire with the old one.
    this.connection?.discardSession?.();
    this.onWornOut();
  }

  private violation(what: string): false {
    this.close(CLOSE_CODES.PROTOCOL_VIOLATION, what);
    return false;
  }

  private sendHello(lane: ClientLane, windowBytes: number): void {
    const mark = beginFrame(lane.out, FRAME.HELLO, 0, 0);
    const { id, role } = this.options.identity;
    const { messageBytesMax } = this.options;
    const hello = { versions: PROTOCOL_VERSIONS, features: FEATURES, id, role, messageBytesMax, windowBytes };
    const { instance } = this.options.target;
    const cluster = this.options.target.cluster?.id;
    this.hasNamedCluster = cluster !== undefined;
    appendMessage(lane.out, encodeMessage(cluster === undefined ? hello : { ...hello, cluster, instance }));
    endFrame(lane.out, mark);
    lane.written(mark, false);
    // The first reading of this clock, to which the server relates the timestamps of calls.
    this.sendClock();
  }

  private sendClock(): void {
    const lane = (this.lanes as ClientLanes).control;
    const mark = beginFrame(lane.out, FRAME.CLOCK, 0, 0);
    writeTimestamp(lane.out, this.timestamps.at(this.options.clock.nowMs()));
    endFrame(lane.out, mark);
    lane.written(mark, true);
  }

  private observe(call: ClientCall, id: number, options: CallOptions): void {
    call.onHeaders = options.onHeaders;
    if (options.queueBudget !== undefined) this.limitUnsentWait(call, id, options.queueBudget);
    const signal = watchSignals(options);
    if (signal === undefined) return;
    call.watch(signal, () => {
      if (this.calls.abandon(id) === undefined) return;
      const maybeExecuted = call.withdraw();
      const error = abortError(signal, maybeExecuted);
      call.fail(error);
      if (maybeExecuted) this.cancel(call, id, error.reason === 'DEADLINE');
      else this.withdrawn.add(call, id);
      if (this.calls.size === 0) this.owner.onIdle(this);
    });
  }

  /** A request that flow control holds back is out of reach of the server's timer. */
  private limitUnsentWait(call: ClientCall, id: number, budget: QueueBudget): void {
    if (budget.endMs >= call.deadlineMs || call.unsentLane() === undefined) return;
    call.unsentTimer = this.options.clock.setTimer(Math.max(0, budget.endMs - call.startedMs), () => {
      const maybeExecuted = call.withdraw();
      if (maybeExecuted || this.calls.abandon(id) === undefined) return;
      this.withdrawn.add(call, id);
      call.fail(budget.error(`it was waiting to be sent to ${this.name}`));
      if (this.calls.size === 0) this.owner.onIdle(this);
    });
  }

  /** Notifies the peer that the call was cancelled. `hasTimedOut` means that the deadline of its parent call has passed. */
  private cancel(call: ClientCall, id: number, hasTimedOut: boolean): void {
    const flags = hasTimedOut ? FLAG.LATE : 0;
    const control = this.lanes?.control;
    // The control lane is faster, but a CANCEL frame has no effect if it overtakes a request that the server has not read.
    if (call.lane !== control && call.unsentLane() === undefined) this.sendEmpty(control, FRAME.CANCEL, flags, id);
    this.sendEmpty(call.lane, FRAME.CANCEL, flags, id);
  }

  private sendEmpty(lane: ClientLane | undefined, type: number, flags: number, id: number): void {
    if (lane === undefined || this.state === 'closed') return;
    const mark = lane.out.length;
    writeEmptyFrame(lane.out, type, flags, id);
    lane.written(mark, false);
  }

  private expire(nowMs: number): void {
    this.calls.expire(nowMs, (call, id) => {
      const maybeExecuted = call.withdraw();
      call.fail(RpcError.of('DEADLINE', `no answer from ${this.name} in time`, { maybeExecuted }));
      // No CANCEL frame is needed, because the server has the same deadline and answers then. A call with its own stream
      // gets no answer on a lane.
      if (!(call instanceof ClientCall)) this.calls.remove(id);
      else if (!maybeExecuted) this.withdrawn.add(call, id);
      if (this.calls.size === 0) this.owner.onIdle(this);
    });
    this.withdrawn.release(this.freeId);
    this.deadlines.fireBy(this.calls.earliestMs);
  }
}

/** What a connection reports to its owner. */
export interface ConnectionOwner {
  readonly dialer: Dialer;
  /** Whether few enough replaced connections are open. Each long-lived stream can keep one. */
  readonly mayRetireAnother: boolean;
  /** Calls can be sent. Called again with `early` false when 0-RTT data was possible before. */
  onReady(connection: ClientConnection, early: boolean): void;
  onHello(connection: ClientConnection, ack: HelloAck): void;
  onGoingAway(connection: ClientConnection): void;
  /** The connection should be replaced, for whatever reason. It may report that repeatedly. */
  onWornOut(connection: ClientConnection): void;
  /** The last call has ended. */
  onIdle(connection: ClientConnection): void;
  /** A call on a lane was answered after `latencyMs`, with a reply or an error. */
  onAnswer(latencyMs: number, trafficClass: TrafficClass): void;
  /** An answer has reported the server's in-flight calls. `streams` has the open streams among them, by method. */
  onLoad(load: number, streams: ReadonlyMap<string, number>): void;
  /** The reply to a call of the method was too large for a lane. */
  onLargeReply(method: string): void;
  /** Whether the next call of the method uses the bulk connection instead of a lane. */
  divertsToBulk(method: string): boolean;
  onClosed(connection: ClientConnection, reason: CloseReason): void;
}

/** Names a peer in error messages. */
export function targetName({ id, role, address }: ConnectTarget): string {
  return `${id ?? role} (${formatAddress(address)})`;
}

/** Longer than a typical one-way trip to the peer. */
const CLOSE_DELAY_MS = 50;

/**
 * The ids of withdrawn requests whose frames are still queued in a lane. They stay in use until the frames are sent.
 * Otherwise a client that abandons calls while its peer is unreachable could fill its memory with dead requests.
 */
class WithdrawnIds {
  private waiting: { readonly call: ClientCall; readonly id: number }[] = [];

  add(call: ClientCall, id: number): void {
    this.waiting.push({ call, id });
  }

  /** Calls `free` for each id whose frame was sent. Returns whether there was one. */
  release(free: (id: number) => void): boolean {
    const [oldest] = this.waiting;
    if (oldest === undefined || oldest.call.unsentLane() !== undefined) return false;
    const { waiting } = this;
    this.waiting = waiting.filter(({ call }) => call.unsentLane() !== undefined);
    for (const { call, id } of waiting) if (call.unsentLane() === undefined) free(id);
    return true;
  }
}

/** The size of a reply's body, including the keys that a packed payload omits. */
function replyBytes(flags: number, bytes: Buffer, start: number, end: number): number {
  let payloadStart = start + 2;
  if ((flags & FLAG.HEADERS) !== 0 && payloadStart + 2 <= end) payloadStart += 2 + bytes.readUInt16BE(payloadStart);
  return payloadStart - start + messageSize(bytes, payloadStart, end);
}
