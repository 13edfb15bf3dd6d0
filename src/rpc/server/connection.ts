import { CLOSE_CODES, certifies, DeadlineTimer, LIMITS, patientTimer, RpcError, type Timer } from '../../base/index.js';
import {
  type CloseReason,
  type Connection,
  type ConnectionHandler,
  SILENT_STREAM_HANDLER,
  type Stream,
  type StreamHandler,
  type TrafficClass,
} from '../../transport/index.js';
import { CallingPeer, type CallPeer, forbidden } from '../access-policy.js';
import { appendMessage, type CompressionPolicy } from '../messages/payload.js';
import {
  beginFrame,
  endFrame,
  FLAG,
  FRAME,
  type FrameType,
  PREAMBLE_BYTES,
  STREAM_KIND,
  writeEmptyFrame,
} from '../wire/frame.js';
import type { FrameFault } from '../wire/frame-reader.js';
import { chooseVersion, FEATURES, type Hello, parseHello, readsCollections } from '../wire/hello.js';
import { decodeMessage, encodeMessage } from '../wire/message.js';
import type { ServerCall } from './call.js';
import { type CallKind, newPeerCalls, overloaded, type PeerCalls } from './call-places.js';
import { endedByCaller } from './handler-error.js';
import { Heartbeats } from './heartbeats.js';
import type { CallHost, ServerHost, StoppableCall } from './host.js';
import { ServerLane } from './lane.js';
import type { ServedMethod } from './method-table.js';
import { ServerStreamCall } from './stream-call.js';
import { UnaryCalls } from './unary-calls.js';

/**
 * An accepted connection. It checks the hello, reads requests from the lanes and the heads of call streams, and runs the
 * handlers (book: wire protocol).
 */
export class ServerConnection implements ConnectionHandler, CallHost {
  readonly server: ServerHost;
  readonly connection: Connection;
  readonly heartbeats: Heartbeats;
  hello: Hello | undefined;
  messageBytesMax: number = LIMITS.messageBytesDefault;
  readsCollections = false;
  /** What all connections with the certificate of this client use. Set with the hello, before any call. */
  peerCalls: PeerCalls = NOBODY;
  private readonly callStreams = { control: 0, data: 0, bulk: 0 };
  private readonly calls = new Map<number, StoppableCall>();
  private readonly unary = new UnaryCalls(this);
  private readonly onEnd: (connection: ServerConnection) => void;
  private readonly deadlines: DeadlineTimer;
  private readonly lanes = new Set<ServerLane>();
  private heldStreams: Stream[] = [];
  private caller: CallPeer | undefined;
  private helloTimer: Timer | undefined;
  private control: ServerLane | undefined;
  /** The slots that users' calls on this connection have taken. */
  private userCalls = 0;
  inProgress = 0;
  closed = false;

  constructor(server: ServerHost, connection: Connection, onClosed: (connection: ServerConnection) => void) {
    this.server = server;
    this.connection = connection;
    this.onEnd = onClosed;
    this.heartbeats = new Heartbeats(server.clock, () => this.sendEmpty(FRAME.HEARTBEAT));
    this.deadlines = new DeadlineTimer(server.clock, (nowMs) => this.expire(nowMs));
    this.helloTimer = patientTimer(server.clock, server.limits.helloTimeoutMs, () =>
      connection.close(CLOSE_CODES.PROTOCOL_VIOLATION, 'no hello came in time'),
    );
  }

  // ConnectionHandler

  onOpen(): void {
    const { peer, earlyData } = this.connection;
    const { counters, identity, limits } = this.server;
    if (peer === undefined) return;
    const others = this.server.connectionsOf(peer.fingerprint) - (earlyData ? 0 : 1);
    if (others < limits.connectionsPerPeerMax) return;
    counters.refusedConnections++;
    const reason = `the limit rpc.connectionsPerPeerMax (${limits.connectionsPerPeerMax}) of ${identity.id} is reached`;
    this.connection.close(CLOSE_CODES.EXCESSIVE_LOAD, reason);
  }

  onStream(_connection: Connection, stream: Stream): StreamHandler {
    // Until the hello has been checked, only the control lane is read. The data of other streams stays in the transport.
    if (this.hello === undefined && stream.id !== CONTROL_STREAM_ID) {
      stream.pause();
      this.heldStreams.push(stream);
    }
    return new IncomingStream(this, stream);
  }

  onClosed(_connection: Connection, reason: CloseReason): void {
    this.closed = true;
    this.helloTimer?.cancel();
    this.deadlines.stop();
    this.heartbeats.stop();
    const error = RpcError.of('CONNECTION_LOST', `the caller's connection ended (${reason.message})`);
    this.server.stopper.stop(this.calls.values(), error);
    this.calls.clear();
    if (this.hello !== undefined) this.server.places.leave(this.peerCalls);
    this.onEnd(this);
  }

  // Streams

  /** Makes an incoming stream a lane. Returns `undefined` when it cannot be one. */
  openLane(stream: Stream, kind: number): ServerLane | undefined {
    const isControl = kind === STREAM_KIND.CONTROL_LANE;
    if (isControl !== (stream.id === CONTROL_STREAM_ID) || this.lanes.size >= LANES_MAX) return undefined;
    stream.setClass(isControl ? 'control' : 'data');
    const lane = new ServerLane(stream, this);
    this.lanes.add(lane);
    if (isControl) this.control = lane;
    return lane;
  }

  violation(what: string): void {
    if (this.closed) return;
    this.server.counters.violations++;
    this.connection.close(CLOSE_CODES.PROTOCOL_VIOLATION, what);
  }

  // Frames of the lanes

  onLaneFrame(
    lane: ServerLane,
    type: number,
    flags: number,
    callId: number,
    bytes: Buffer,
    start: number,
    end: number,
  ): boolean {
    if (this.hello === undefined) return this.onHello(lane, type, bytes, start, end);
    if (type === FRAME.REQUEST && this.isTaken(callId)) this.violation(ID_TAKEN);
    else if (type === FRAME.REQUEST) this.unary.onRequest(lane, flags, callId, bytes, start, end);
    else if (type === FRAME.CANCEL) this.calls.get(callId)?.stop(endedByCaller((flags & FLAG.LATE) !== 0));
    else if (type === FRAME.HELLO) this.violation('a second hello');
    // Frames of unknown types are skipped, because later versions may send them.
    return !this.closed;
  }

  onLaneFault(fault: FrameFault | 'ended' | 'reset'): void {
    this.violation(`a lane is ${fault}`);
  }

  /** Tells the client that this node accepts no new calls. */
  sayGoingAway(): void {
    this.sendEmpty(FRAME.GOING_AWAY);
  }

  /** Returns the error for a call that must not start, and counts it. Returns `undefined` when the call may start. */
  refusal(
    served: ServedMethod | undefined,
    name: string | undefined,
    trafficClass: TrafficClass,
  ): RpcError | undefined {
    const { server } = this;
    if (served === undefined) {
      server.counters.refusedUnknownMethod++;
      return RpcError.of(
        'METHOD_UNKNOWN',
        `${server.identity.id} serves no method ${name === undefined ? 'of that number' : JSON.stringify(name)}`,
      );
    }
    if (server.draining) {
      server.counters.refusedDraining++;
      return RpcError.of('DRAINING', `${server.identity.id} is draining`);
    }
    if (served.right !== undefined && !this.peer.may(served.right)) return this.withoutRight(served.name, served.right);
    const overload = this.noPlaceFor(served, trafficClass);
    if (overload !== undefined) return overload;
    if (this.connection.earlyData && served.definition.idempotent !== true) {
      server.counters.refusedEarlyData++;
      return RpcError.of('EARLY_DATA_REFUSED', `${served.name} is not idempotent and came in 0-RTT data`);
    }
    return undefined;
  }

  /** Returns the error for a call for which there is no place, and counts it. */
  noPlaceFor(served: ServedMethod, trafficClass: TrafficClass): RpcError | undefined {
    const { places, counters, identity, limits } = this.server;
    const { connectionCallsMax } = limits;
    const reached =
      connectionCallsMax !== undefined && served.isOfUsers && this.userCalls >= connectionCallsMax
        ? `its limit connectionCallsMax (${connectionCallsMax}) of in-flight calls on one connection`
        : places.reached(this.peerCalls, this.kindOf(served), trafficClass);
    if (reached === undefined) return undefined;
    counters.refusedOverload++;
    return overloaded(`${identity.id} has ${reached}`, limits.retryAfterMs);
  }

  takeStream(trafficClass: TrafficClass): void {
    const { limits, identity } = this.server;
    const streamsMax = limits.classStreamsMax[trafficClass] ?? Number.POSITIVE_INFINITY;
    if (this.callStreams[trafficClass] >= streamsMax) {
      const limit = `network.${trafficClass}.streamsMax (${streamsMax})`;
      throw RpcError.of('STREAM_LIMIT', `the limit ${limit} of ${identity.id} is reached`);
    }
    this.callStreams[trafficClass] += 1;
  }

  returnStream(trafficClass: TrafficClass): void {
    this.callStreams[trafficClass] -= 1;
  }

  /** Who calls, with the rights that the server's rules give. @throws RpcError `UNAUTHENTICATED` */
  get peer(): CallPeer {
    if (this.caller !== undefined) return this.caller;
    const { peer } = this.connection;
    if (peer === undefined) throw RpcError.of('UNAUTHENTICATED', 'the peer is not known');
    this.caller = new CallingPeer(peer, this.server.access);
    return this.caller;
  }

  /** Ends the streams that the peer has no right to any more. Calls with one answer may finish. */
  stopForbidden(): void {
    for (const call of this.calls.values()) {
      const { lastingRight: right } = call;
      if (right !== undefined && !this.peer.may(right)) this.server.stopper.stop([call], forbidden(this.peer, right));
    }
  }

  reportForbidden(method: string, error: RpcError): void {
    if (error.reason !== 'FORBIDDEN') return;
    this.server.access.onForbidden?.({ peer: this.peer, remote: this.connection.remote, method, error });
  }

  private withoutRight(method: string, right: string): RpcError {
    const { access, counters, identity } = this.server;
    if (access.may(this.peer, right) === undefined) {
      return RpcError.of('STARTING', `${identity.id} has not been told yet who may call it`);
    }
    counters.refusedForbidden++;
    const error = forbidden(this.peer, right);
    this.reportForbidden(method, error);
    return error;
  }

  /** The compression of a method's replies to this client. */
  compression({ compression: policy }: ServedMethod): CompressionPolicy | undefined {
    return this.hello?.features.includes(policy.algorithm) ? policy : undefined;
  }

  private sendEmpty(type: FrameType): void {
    const lane = this.control;
    if (lane === undefined || this.hello === undefined) return;
    writeEmptyFrame(lane.out, type, 0, 0);
    lane.flush(true);
  }

  // Private: hello

  private onHello(lane: ServerLane, type: number, bytes: Buffer, start: number, end: number): boolean {
    if (type !== FRAME.HELLO || end - start > LIMITS.helloBytesMax) {
      this.violation('the first frame is not a hello');
      return false;
    }
    const { peer } = this.connection;
    let hello: Hello;
    try {
      hello = parseHello(decodeMessage(bytes, start, end));
    } catch (error) {
      this.violation(RpcError.from(error).message);
      return false;
    }
    const version = chooseVersion(hello.versions);
    if (version === undefined) {
      this.connection.close(CLOSE_CODES.VERSION_UNSUPPORTED, 'no common version of the protocol');
      return false;
    }
    if (peer === undefined || peer.role !== hello.role || !certifies(peer, hello.id)) {
      this.connection.close(CLOSE_CODES.UNAUTHENTICATED, 'the hello names another node than the certificate');
      return false;
    }
    this.hello = hello;
    this.messageBytesMax = hello.messageBytesMax;
    this.readsCollections = readsCollections(hello);
    this.peerCalls = this.server.places.join(peer.fingerprint);
    this.helloTimer?.cancel();
    this.answerHello(lane, version, hello);
    for (const stream of this.heldStreams.splice(0)) stream.resume();
    return !this.closed;
  }

  private answerHello(lane: ServerLane, version: number, hello: Hello): void {
    const { server } = this;
    const mark = beginFrame(lane.out, FRAME.HELLO_ACK, 0, 0);
    const bulkPort = server.bulkPort();
    const ack = {
      version,
      features: FEATURES.filter((feature) => hello.features.includes(feature)),
      id: server.identity.id,
      role: server.identity.role,
      messageBytesMax: server.limits.messageBytesMax,
      draining: server.draining,
      ...(bulkPort === undefined ? {} : { bulkPort }),
    };
    appendMessage(lane.out, encodeMessage({ ...ack, methods: server.announcedMethods }));
    endFrame(lane.out, mark);
    lane.flush(true);
  }

  // Private: bookkeeping

  countHandler(by: 1 | -1, trafficClass: TrafficClass): void {
    this.inProgress += by;
    this.server.countHandler(by, trafficClass);
  }

  countPlace(by: 1 | -1, served: ServedMethod, trafficClass: TrafficClass): void {
    if (served.isOfUsers) this.userCalls += by;
    this.server.places.count(by, this.peerCalls, this.kindOf(served), trafficClass);
  }

  /** Counts memory for messages of a call: `bytes` more, or less. @throws RpcError `OVERLOADED` */
  hold(call: ServerCall, bytes: number): void {
    const { requestMemory: memory, identity, limits, counters } = this.server;
    // What directors send each other has limits of its own, and the cluster cannot do without it.
    if (memory === undefined || this.hello?.role === 'director') return;
    const heldBytes = call.messageBytes + bytes;
    const change = heldBytes - (heldBytes % COUNTED_BYTES) - call.countedBytes;
    if (change < 0) memory.give(this.peerCalls.fingerprint, -change);
    else if (change > 0 && !memory.take(this.peerCalls.fingerprint, change)) {
      counters.refusedOverload++;
      throw overloaded(`${identity.id} has no memory left for messages of this certificate`, limits.retryAfterMs);
    }
    call.messageBytes = heldBytes;
    call.countedBytes += change;
  }

  private kindOf(served: ServedMethod): CallKind {
    if (served.isOfUsers) return 'users';
    return this.hello?.role === 'client' ? 'following' : 'cluster';
  }

  /**
   * Lets the deadline, a cancellation and the end of the connection stop the call from now on.
   *
   * @throws RpcError `PEER_VIOLATION` when another call has the id, or when it is 0
   */
  watch(callId: number, call: StoppableCall): void {
    if (this.isTaken(callId)) {
      this.violation(ID_TAKEN);
      throw RpcError.of('PEER_VIOLATION', ID_TAKEN);
    }
    this.calls.set(callId, call);
    if (call.deadlineMs !== Number.POSITIVE_INFINITY) this.deadlines.fireBy(call.deadlineMs);
  }

  /** Call it when the call has been answered, so that nothing can stop it any more. */
  forget(callId: number, call: StoppableCall): void {
    if (this.calls.get(callId) === call) this.calls.delete(callId);
  }

  /** The id 0 belongs to frames without a call. */
  private isTaken(callId: number): boolean {
    return callId === 0 || this.calls.has(callId);
  }

  private expire(nowMs: number): void {
    let earliest = Number.POSITIVE_INFINITY;
    for (const call of this.calls.values()) {
      if (call.deadlineMs <= nowMs) call.stop(RpcError.of('DEADLINE', 'the call’s time ran out at the server'));
      else if (call.deadlineMs < earliest) earliest = call.deadlineMs;
    }
    this.deadlines.fireBy(earliest);
  }
}

const CONTROL_STREAM_ID = 0;
const NOBODY = newPeerCalls('');
const LANES_MAX = 64;
/** Memory for messages counts in steps of this size. */
const COUNTED_BYTES = 16 * 1024;
const ID_TAKEN = 'a call has the id 0, or that of another call in progress';

/** Reads the preamble of a stream from the client, and passes the stream on to the handler for its kind. */
class IncomingStream implements StreamHandler {
  private readonly owner: CallHost;
  private readonly stream: Stream;
  private kind = 0;
  private timer: Timer | undefined;

  constructor(owner: CallHost, stream: Stream) {
    this.owner = owner;
    this.stream = stream;
  }

  onData(data: Buffer, fin: boolean): void {
    let at = 0;
    if (this.kind === 0) {
      if (data.length === 0) {
        if (fin) this.refuse();
        return;
      }
      this.kind = data[0] ?? 0;
      at = 1;
    }
    if (data.length - at < PREAMBLE_BYTES - 1) {
      this.waitForMore(fin);
      return;
    }
    this.timer?.cancel();
    const handler = this.handlerFor(this.kind, data[at] ?? 0);
    if (handler === undefined) {
      this.refuse();
      return;
    }
    this.stream.setHandler(handler);
    handler.onData(data.subarray(at + 1), fin);
  }

  onReset(): void {
    this.timer?.cancel();
  }

  onStopped(): void {
    this.timer?.cancel();
  }

  onDrained(): void {}

  private handlerFor(kind: number, classNumber: number): StreamHandler | undefined {
    switch (kind) {
      case STREAM_KIND.CONTROL_LANE:
      case STREAM_KIND.DATA_LANE:
        return this.owner.openLane(this.stream, kind);
      case STREAM_KIND.CALL:
        return new ServerStreamCall(this.owner, this.stream, classNumber);
      default:
        return undefined;
    }
  }

  private waitForMore(fin: boolean): void {
    const { clock, limits } = this.owner.server;
    if (fin) this.refuse();
    else this.timer ??= clock.setTimer(limits.helloTimeoutMs, () => this.refuse(), { unref: true });
  }

  /** Ends a stream without a preamble, or of a kind that this version does not know. The connection stays open. */
  private refuse(): void {
    this.stream.setHandler(SILENT_STREAM_HANDLER);
    this.stream.stop(CLOSE_CODES.PROTOCOL_VIOLATION);
    this.stream.reset(CLOSE_CODES.PROTOCOL_VIOLATION);
  }
}
