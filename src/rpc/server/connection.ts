import {
  CLOSE_CODES,
  certifies,
  connectionLimitMessage,
  LIMITS,
  processHealth,
  RpcError,
  setLivenessTimer,
  type Timer,
} from '../../base/index.js';
import {
  type CloseReason,
  type Connection,
  type ConnectionHandler,
  SILENT_STREAM_HANDLER,
  type Stream,
  type StreamHandler,
} from '../../transport/index.js';
import type { CallPeer } from '../access-policy.js';
import { DelayProbes } from '../messages/delay-probes.js';
import { FlowControl } from '../messages/flow/flow-control.js';
import { appendMessage } from '../messages/payload.js';
import {
  beginFrame,
  endFrame,
  FLAG,
  FRAME,
  type FrameType,
  LANES_MAX,
  PREAMBLE_BYTES,
  STREAM_KIND,
  writeEmptyFrame,
} from '../wire/frame.js';
import type { FrameFault } from '../wire/frame-reader.js';
import { readTimestamp } from '../wire/head-reader.js';
import { CLUSTER_FEATURE, chooseVersion, FEATURES, type Hello, outdatedNode, parseHello } from '../wire/hello.js';
import { decodeMessage, encodeMessage } from '../wire/message.js';
import { type CallServer, closeForViolation } from './call-server.js';
import type { CallStopper } from './call-stopper.js';
import { CallerClock } from './caller-clock.js';
import { ConnectionCalls } from './connection-calls.js';
import { Heartbeats } from './heartbeats.js';
import { ServerLane, type ServerLaneOwner } from './lane.js';
import { ServerStreamCall } from './stream-call.js';
import { UnaryCalls } from './unary-calls.js';

/**
 * An accepted connection. It checks the hello, and then passes requests from the lanes and the streams of calls to the code that runs
 * them (book: wire protocol).
 */
export class ServerConnection implements ConnectionHandler, ServerLaneOwner {
  readonly connection: Connection;
  readonly heartbeats: Heartbeats;
  readonly probes: DelayProbes;
  private readonly server: ConnectionServer;
  private readonly onEnd: (connection: ServerConnection) => void;
  private readonly helloTimer: Timer;
  private readonly pausedStreams: Stream[] = [];
  private readonly callerClock = new CallerClock(() => this.sendEmpty(FRAME.CLOCK));
  /** These three are created at the hello. */
  private flow: FlowControl | undefined;
  private calls: ConnectionCalls | undefined;
  private unary: UnaryCalls | undefined;
  private control: ServerLane | undefined;
  private hello: Hello | undefined;
  private laneCount = 0;
  private closed = false;

  constructor(server: ConnectionServer, connection: Connection, onClosed: (connection: ServerConnection) => void) {
    this.server = server;
    this.connection = connection;
    this.onEnd = onClosed;
    this.heartbeats = new Heartbeats(server.clock, () => this.sendEmpty(FRAME.HEARTBEAT));
    this.probes = new DelayProbes(server.clock, connection);
    const helloTimeoutMs = processHealth(server.clock).scale(server.limits.helloTimeoutMs);
    this.helloTimer = setLivenessTimer(server.clock.forHandshakes?.() ?? server.clock, helloTimeoutMs, () =>
      connection.close(CLOSE_CODES.PROTOCOL_VIOLATION, 'timed out waiting for the hello'),
    );
  }

  // ConnectionHandler

  onOpen(): void {
    const { peer, earlyData } = this.connection;
    const { counters, identity, limits } = this.server;
    // Counting visits every connection, which is needless while all of them together are within the limit.
    if (peer === undefined || this.server.connectionCount <= limits.connectionsPerPeerMax) return;
    const others = this.server.connectionsOf(peer.fingerprint) - (earlyData ? 0 : 1);
    if (others < limits.connectionsPerPeerMax) return;
    counters.refusedConnections++;
    const reason = connectionLimitMessage('rpc.connectionsPerPeerMax', limits.connectionsPerPeerMax, identity.id);
    this.server.limitLog.warn('a connection was refused', peer, reason);
    this.connection.close(CLOSE_CODES.EXCESSIVE_LOAD, reason);
  }

  onStream(_connection: Connection, stream: Stream): StreamHandler {
    // Until the hello has been checked, only the control lane is read. The data of other streams stays in the transport.
    if (this.calls === undefined && stream.id !== CONTROL_STREAM_ID) {
      stream.pause();
      this.pausedStreams.push(stream);
    }
    return new IncomingStream(stream, this.server, (kind, classNumber) => this.handlerFor(stream, kind, classNumber));
  }

  onClosed(_connection: Connection, reason: CloseReason): void {
    this.closed = true;
    this.helloTimer.cancel();
    this.heartbeats.stop();
    this.probes.close();
    this.flow?.close();
    this.calls?.close(this.server.stopper, reason);
    this.onEnd(this);
  }

  // LaneOwner

  onLaneFrame(
    lane: ServerLane,
    type: number,
    flags: number,
    callId: number,
    bytes: Buffer,
    start: number,
    end: number,
  ): boolean {
    const { calls } = this;
    // The frames of a node of another cluster are skipped until it closes the connection, or the hello times out.
    if (calls === undefined) return this.hello !== undefined || this.onHello(lane, type, bytes, start, end);
    if (type === FRAME.REQUEST) this.unary?.onRequest(lane, flags, callId, bytes, start, end);
    else if (type === FRAME.CANCEL) calls.cancel(callId, (flags & FLAG.LATE) !== 0);
    else if (FLOW_FRAMES.includes(type)) this.onFlowFrame(type, callId, bytes, start, end);
    else if (type === FRAME.RETIRED) calls.retire(this.server.stopper, this.connection.lifetime?.moveDelayMs ?? 0);
    else if (type === FRAME.HELLO) this.violation('a second hello');
    else if (type === FRAME.CLOCK) this.onClock(readTimestamp(bytes, start, end));
    else if (type === FRAME.PING) this.probes.onPing();
    else if (type === FRAME.PONG && !this.probes.onPong(bytes, start, end)) this.violation('a truncated pong');
    // Frames of unknown types are skipped, because later versions may send them.
    return !this.closed;
  }

  countPausedLane(by: 1 | -1): void {
    this.calls?.countPausedLane(by);
  }

  onLaneFault(fault: FrameFault | 'ended' | 'reset'): void {
    this.violation(`a lane is ${fault}`);
  }

  // Called by the server

  /** The bytes that the transport has not accepted yet, including the messages that wait for credit or room. */
  get unsentBytes(): number {
    return (this.calls?.unsentBytes ?? this.connection.unsentBytes) + (this.flow?.memory.heldBytes ?? 0);
  }

  /** The peer of the worker's own client; `undefined` for any other connection. */
  get ownPeer(): CallPeer | undefined {
    return this.calls?.isOwn === true ? this.calls.peer : undefined;
  }

  /** Notifies the client that this node accepts no new calls. The worker's own client may still make nested ones. */
  sendGoingAway(): void {
    if (this.ownPeer === undefined) this.sendEmpty(FRAME.GOING_AWAY);
    this.calls?.stopUnawaited(this.server.stopper);
  }

  /** Call this when the director has entered a cluster. */
  onClusterEntered(): void {
    if (this.calls === undefined) return;
    // Its next connection is rejected at the hello.
    if (this.isForeign) this.connection.close(CLOSE_CODES.GOING_AWAY, 'the director has entered another cluster');
    else this.nameCluster();
  }

  /** Ends the streams for which the peer has lost its permission. */
  stopForbidden(): void {
    this.calls?.stopForbidden(this.server.stopper);
  }

  // Private

  private get isForeign(): boolean {
    const { cluster } = this.server;
    return cluster !== undefined && (this.hello?.cluster ?? cluster) !== cluster;
  }

  private nameCluster(): void {
    const { control, server, hello } = this;
    if (control === undefined || server.identity.role !== 'director') return;
    if (hello?.features.includes(CLUSTER_FEATURE) !== true) return;
    const mark = beginFrame(control.out, FRAME.CLUSTER, 0, 0);
    control.out.append(Buffer.from(server.cluster ?? ''));
    endFrame(control.out, mark);
    control.flush(false);
  }

  /** Returns the handler for a stream with this preamble; `undefined` if the stream is not allowed. */
  private handlerFor(stream: Stream, kind: number, classNumber: number): StreamHandler | undefined {
    const { calls, flow } = this;
    if (kind === STREAM_KIND.CALL)
      return calls && flow && new ServerStreamCall(calls, flow, this.heartbeats, this.probes, stream, classNumber);
    const isControl = stream.id === CONTROL_STREAM_ID;
    if (kind !== (isControl ? STREAM_KIND.CONTROL_LANE : STREAM_KIND.DATA_LANE) || this.laneCount >= LANES_MAX)
      return undefined;
    stream.setClass(isControl ? 'control' : 'data');
    const lane = new ServerLane(stream, this);
    this.laneCount += 1;
    if (isControl) this.control = lane;
    return lane;
  }

  private onFlowFrame(type: number, callId: number, bytes: Buffer, start: number, end: number): void {
    if (this.flow?.onFrame(type, callId, bytes, start, end) === false) this.violation('a truncated flow-control frame');
  }

  private onClock(sentMs: number | undefined): void {
    if (sentMs === undefined) this.violation('an invalid clock frame');
    else this.callerClock.onProbeAnswer(sentMs, this.server.clock.nowMs());
  }

  private violation(what: string): void {
    if (!this.closed) closeForViolation(this.server, this.connection, what);
  }

  private sendEmpty(type: FrameType): void {
    const lane = this.control;
    if (lane === undefined || this.calls === undefined) return;
    writeEmptyFrame(lane.out, type, 0, 0);
    lane.flush(true);
  }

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
      this.connection.close(CLOSE_CODES.VERSION_UNSUPPORTED, 'no common protocol version');
      return false;
    }
    if (peer === undefined || peer.role !== hello.role || !certifies(peer, hello.id)) {
      this.connection.close(CLOSE_CODES.UNAUTHENTICATED, 'the node id in the hello does not match the certificate');
      return false;
    }
    if (hello.role !== 'client' && hello.windowBytes === undefined) {
      this.server.limitLog.warn('refused a node of an earlier release', hello, outdatedNode(hello));
      this.connection.close(CLOSE_CODES.VERSION_UNSUPPORTED, outdatedNode(hello));
      return false;
    }
    if (this.server.isMisdirected?.(hello) === true) {
      this.connection.close(
        CLOSE_CODES.OTHER_CLUSTER,
        'the worker at this address is not in the cluster of the caller',
      );
      return false;
    }
    this.hello = hello;
    if (this.isForeign) {
      this.nameCluster();
      return true;
    }
    const control = { out: lane.out, written: (_mark: number, now: boolean): void => lane.flush(now) };
    const flow = new FlowControl(this.server, this.connection, control);
    this.flow = flow;
    this.calls = new ConnectionCalls(this.server, this.connection, peer, hello, this.callerClock, flow);
    this.unary = new UnaryCalls(this.calls, flow);
    this.helloTimer.cancel();
    this.answerHello(lane, version, hello, flow.windows.wideBytes);
    this.probes.onHello(hello.features, control);
    flow.onHello(hello);
    for (const stream of this.pausedStreams.splice(0)) stream.resume();
    return !this.closed;
  }

  private answerHello(lane: ServerLane, version: number, hello: Hello, windowBytes: number): void {
    const { server } = this;
    const mark = beginFrame(lane.out, FRAME.HELLO_ACK, 0, 0);
    const bulkPort = server.bulkPort();
    const { lifetime, resumed } = this.connection;
    const ack = {
      version,
      features: FEATURES.filter((feature) => hello.features.includes(feature)),
      id: server.identity.id,
      role: server.identity.role,
      messageBytesMax: server.limits.messageBytesMax,
      ...(hello.windowBytes === undefined ? {} : { windowBytes }),
      draining: server.draining && this.ownPeer === undefined,
      ...(bulkPort === undefined ? {} : { bulkPort }),
      ...(lifetime === undefined ? {} : { ageMsMax: lifetime.ageMsMax }),
      ...(lifetime !== undefined && resumed ? { fingerprint: lifetime.localFingerprint } : {}),
    };
    appendMessage(lane.out, encodeMessage({ ...ack, methods: server.announcedMethods }));
    endFrame(lane.out, mark);
    this.nameCluster();
    lane.flush(true);
  }
}

/** The part of the server that a connection uses, in addition to what its calls use. */
interface ConnectionServer extends CallServer {
  /** The methods named in the hello. */
  readonly announcedMethods: readonly string[];
  readonly bulkPort: () => number | undefined;
  readonly cluster: string | undefined;
  readonly isMisdirected: ((hello: Hello) => boolean) | undefined;
  readonly stopper: CallStopper;
  /** @internal */
  readonly connectionCount: number;
  /** Returns how many connections use a certificate, without those that are still in 0-RTT. */
  connectionsOf(fingerprint: string): number;
}

const CONTROL_STREAM_ID = 0;
const FLOW_FRAMES: readonly number[] = [FRAME.CREDIT, FRAME.WINDOW, FRAME.PAUSE, FRAME.CONTINUE];

type HandlerFor = (kind: number, classNumber: number) => StreamHandler | undefined;

/** Reads the preamble of a stream from the client, and passes the stream on to the handler for its kind. */
class IncomingStream implements StreamHandler {
  private readonly stream: Stream;
  private readonly server: CallServer;
  private readonly handlerFor: HandlerFor;
  private kind = 0;
  private timer: Timer | undefined;

  constructor(stream: Stream, server: CallServer, handlerFor: HandlerFor) {
    this.stream = stream;
    this.server = server;
    this.handlerFor = handlerFor;
  }

  onData(data: Buffer, fin: boolean): void {
    let at = 0;
    if (this.kind === 0) {
      if (data.length === 0) {
        if (fin) this.reject();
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
      this.reject();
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

  private waitForMore(fin: boolean): void {
    const { clock, limits } = this.server;
    if (fin) this.reject();
    else this.timer ??= clock.setTimer(limits.helloTimeoutMs, () => this.reject(), { unref: true });
  }

  /** Ends a stream without a preamble, or of a kind that this version does not know. The connection stays open. */
  private reject(): void {
    this.stream.setHandler(SILENT_STREAM_HANDLER);
    this.stream.stop(CLOSE_CODES.PROTOCOL_VIOLATION);
    this.stream.reset(CLOSE_CODES.PROTOCOL_VIOLATION);
  }
}
