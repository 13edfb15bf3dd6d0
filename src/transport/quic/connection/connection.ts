import { CLOSE_CODES, type PeerIdentity, type SocketAddress } from '../../../base/index.js';
import {
  type CloseReason,
  type Connection,
  type ConnectionHandler,
  type ConnectionState,
  SILENT_CONNECTION_HANDLER,
  type StreamHandler,
  type TrafficClass,
} from '../../connection.js';
import type { ConnectTarget } from '../../endpoint.js';
import { reasonToDisconnect } from '../../tls/peer-certificate.js';
import type { BufferAccount } from '../buffer-budget.js';
import type { QuicEndpoint } from '../endpoint.js';
import type { NativeConnection } from '../native.js';
import type { CostAccount } from '../peer-costs.js';
import type { InboxPlace } from '../socket/inbox.js';
import { StreamIds } from '../streams/ids.js';
import { StreamReader } from '../streams/reader.js';
import { QuicStream } from '../streams/stream.js';
import { StreamWriter } from '../streams/writer.js';
import { AckDelay } from './ack-delay.js';
import { ClientSession } from './client-session.js';
import * as reasons from './close-reason.js';
import { DatagramSender, type SendOutcome } from './datagram-sender.js';
import { guarded } from './guarded.js';
import { QuicHandshake } from './handshake.js';
import type { Reassembly } from './reassembly.js';
import { ConnectionTimer } from './timer.js';
import { ConnectionUpkeep } from './upkeep.js';

/**
 * A QUIC connection: it drives a connection of quiche, which does no I/O itself, and reports to a handler.
 *
 * - *Beginning*: the endpoint calls `start` once, when it has made the connection of quiche, and then
 *   `sender.unlimit` if the client has answered a Retry.
 * - *Input and output*: the endpoint calls `receive` for each datagram, and `runTurn` at the end of each turn of the
 *   event loop in which the connection has called `endpoint.schedule`. Datagrams leave in `runTurn` and when the timer
 *   fires; only messages whose sender asks for it and a close leave at once.
 * - *Upkeep*: the endpoint calls `housekeep` about once a second, and `recheckPeer` to see whether the peer's
 *   certificate is still valid.
 * - *Use*: the methods of {@link Connection} may be called at any time.
 * - *Streams*: streams, reader and writer call `requestFlush` and `requestRead` when they have work for a turn, and
 *   `adopt`, `shutdown` and `retire` when a stream begins and ends.
 * - *End*: `close`, `fail` and `refuse` tell the peer and the handler; only the first call counts. `abandon` follows
 *   when nothing is left to send, and frees the connection of quiche.
 *
 * An error closes only this connection: the endpoint catches what its calls throw, and the connection catches the rest.
 */
export class QuicConnection implements Connection {
  readonly initiator: boolean;
  readonly endpoint: QuicEndpoint;
  readonly streams = new Map<number, QuicStream>();
  readonly reader: StreamReader;
  readonly writer: StreamWriter;
  readonly buffers: BufferAccount;
  /** The connection ids under which the endpoint finds this connection. */
  readonly routes: string[] = [];
  remote: SocketAddress;
  state: ConnectionState = 'connecting';
  resumed = false;
  peer: PeerIdentity | undefined;
  handler: ConnectionHandler = SILENT_CONNECTION_HANDLER;
  native: NativeConnection | undefined;
  /** Whether the endpoint will call `runTurn` at the end of this turn. */
  scheduled = false;
  /** How many streams are paused. */
  pausedCount = 0;
  /** Whether the handshake is complete. On a server nothing that arrives from then on is a replay. */
  confirmed = false;
  wasOpen = false;
  private readonly session: ClientSession | undefined;
  private readonly handshake: QuicHandshake;
  /** The addresses of received datagrams, as quiche wants them. */
  readonly path: { from: SocketAddress; to: SocketAddress };
  private readonly timer: ConnectionTimer;
  readonly sender: DatagramSender;
  readonly upkeep: ConnectionUpkeep;
  /** What the native calls for this peer cost, once its certificate is known. */
  costs: CostAccount | undefined;
  inboxPlace: InboxPlace;
  /** Exists if the peer may send long packets. */
  reassembly: Reassembly | undefined;
  readonly ackDelay = new AckDelay();
  /** Whether datagrams have arrived since the last search for stopped streams. */
  private hasReceived = false;
  private readonly ids: StreamIds;

  /** @param target the peer that this side connects to; `undefined` for an accepted connection */
  constructor(endpoint: QuicEndpoint, remote: SocketAddress, target: ConnectTarget | undefined) {
    this.endpoint = endpoint;
    this.remote = remote;
    this.initiator = target !== undefined;
    this.session = target === undefined ? undefined : new ClientSession(endpoint.sessions, target);
    this.handshake = new QuicHandshake(this, target, this.session);
    this.ids = new StreamIds(this.initiator);
    this.path = { from: remote, to: endpoint.nativeAddress };
    this.upkeep = new ConnectionUpkeep(endpoint.options, endpoint.counters, endpoint.clock);
    this.sender = new DatagramSender(this);
    this.timer = new ConnectionTimer(endpoint.clock, this.onTimer);
    this.reader = new StreamReader(this);
    this.buffers = endpoint.buffers.open(this);
    this.inboxPlace = endpoint.inbox.strangers;
    this.writer = new StreamWriter(this, endpoint.scheduler());
  }

  get local(): SocketAddress {
    return this.endpoint.address;
  }

  get earlyData(): boolean {
    if (this.initiator) return this.handshake.offeredEarlyData;
    return !this.confirmed && this.native?.isInEarlyData() === true;
  }

  /** Whether streams may be opened, written and read. */
  get usable(): boolean {
    return this.state === 'open' || this.state === 'early';
  }

  /**
   * Whether the user knows the connection. An accepted one is unknown until the client's certificate has been checked.
   */
  get isListed(): boolean {
    return this.initiator || this.wasOpen;
  }

  /** Whether the last turn was too short to read everything. */
  get isBehind(): boolean {
    return this.usable && this.reader.isBehind;
  }

  get unsentBytes(): number {
    return this.writer.unsentBytes;
  }

  get heardMs(): number {
    return this.upkeep.lastReceivedMs;
  }

  readonly rttMs = (): number => this.native?.pathStats()[0]?.rtt ?? 0;
  readonly streamsLeft = () => this.ids.left(this.native);

  openStream(
    trafficClass: TrafficClass,
    handler: StreamHandler,
    options?: { readonly unidirectional?: boolean },
  ): QuicStream | undefined {
    const { native } = this;
    if (native === undefined || !this.usable) return undefined;
    const id = this.ids.next(native, options?.unidirectional === true);
    if (id === undefined) return undefined;
    const stream = new QuicStream(this, id, trafficClass, handler);
    this.adopt(native, stream);
    this.ids.opened(id);
    return stream;
  }

  close(code: number, reason: string): void {
    this.refuse({ by: 'local', code, message: reason, reason: 'CLOSED', wasOpen: this.wasOpen });
  }

  /** Ends the connection after an internal error, or because it could not be started. */
  fail(message: string): void {
    this.refuse(reasons.closedHere('transport', CLOSE_CODES.INTERNAL, message, this.wasOpen));
  }

  /** Takes over the connection of quiche. The connecting side then sends its first datagram. */
  start(native: NativeConnection, remote: SocketAddress, nativeRemote: SocketAddress): void {
    this.native = native;
    this.remote = remote;
    this.path.from = nativeRemote;
    if (this.session === undefined) this.sender.limitToReceived();
    else {
      this.session.offer(native);
      this.requestTurn();
    }
  }

  /**
   * Handles a datagram that came from the peer's address. If it is not the last of several that have arrived together, its
   * data is read with that of the last one.
   */
  receive(datagram: Buffer, isLast: boolean): void {
    const { native } = this;
    if (native === undefined) return;
    if (!this.confirmed) this.sender.onReceived(datagram.length);
    const startMs = this.costs?.begin() ?? 0;
    try {
      native.recv(datagram, this.path);
    } catch {
      this.onNativeError(native);
      return;
    }
    if (this.costs?.end(startMs, datagram.length) === true) this.endpoint.refusePeer(this);
    this.upkeep.onReceived(this.endpoint.clock.nowMs(), datagram.length);
    this.ackDelay.onDatagram(datagram.length, this.confirmed && this.usable);
    if (!this.confirmed) this.handshake.advance(native);
    if (this.usable) {
      if (!isLast) this.reader.isPending = true;
      else if (!this.reader.pump(native)) this.ackDelay.onNothingDelivered();
      this.hasReceived = true;
    }
    this.endpoint.schedule(this);
  }

  /** Does the work of one turn: reads what was put off, sends what waits, and sets the timer. */
  runTurn(): void {
    const { native } = this;
    if (this.reader.isPending) this.ackDelay.requestSend();
    const isReading = native !== undefined && this.usable && this.reader.runTurn(native);
    if (isReading) this.requestTurn();
    if (native !== undefined && this.usable && this.hasReceived) this.findStoppedStreams(native);
    // Data that arrived before the peer's CONNECTION_CLOSE is read first.
    if (!isReading && native?.isDraining() === true) this.finish(reasons.peerCloseReason(native, this.wasOpen));
    const next = this.ackDelay.next(this.writer.needsRoom, this.buffers.keptBytes > 0);
    if (next === 'send') this.transmit();
    else if (next === 'again') this.endpoint.schedule(this);
    else if (next === 'wait') this.endpoint.lateAcks.add(this);
    this.sender.allowBurst();
  }

  /** Sends at the end of this turn, together with everything else, or at once. */
  requestFlush(now: boolean): void {
    if (now && this.usable) this.transmitGuarded();
    else this.requestTurn();
  }

  /** Reads at the end of this turn. It cannot read at once, because the receive buffer may be in use. */
  requestRead(): void {
    this.reader.isPending = true;
    this.requestTurn();
  }

  /** Registers a new stream. */
  adopt(native: NativeConnection, stream: QuicStream): void {
    this.writer.add(native, stream);
    this.streams.set(stream.id, stream);
    this.reader.add(stream);
  }

  /** Forgets a stream if both of its directions have ended. */
  retire(stream: QuicStream): void {
    if (!stream.localDone || !stream.remoteDone) return;
    if (!this.streams.delete(stream.id)) return;
    stream.keep(Number.NEGATIVE_INFINITY);
    this.reader.remove(stream);
  }

  /** Sends STOP_SENDING (direction 0) or RESET_STREAM (direction 1). */
  shutdown(streamId: number, direction: 0 | 1, code: number): void {
    try {
      this.native?.streamShutdown(streamId, direction, code);
    } catch {
      // The stream has already ended, so there is nothing to tell the peer.
    }
    if (direction === 0) this.upkeep.stopped.add(streamId);
  }

  /** Ends an overdue or worn-out connection, and keeps a quiet one alive. */
  housekeep(nowMs: number): void {
    const { native, upkeep } = this;
    if (this.state === 'closed') return;
    const reason = upkeep.reasonToEnd(this, nowMs);
    if (reason !== undefined) this.refuse(reason);
    this.buffers.countHidden(upkeep.receivedBytes, this.reader.readBytes, this.sender.sentBytes);
    if (native === undefined || !this.usable) return;
    this.findStoppedStreams(native);
    if (upkeep.wantsToSend(native, nowMs, this)) this.requestTurn();
  }

  /** Closes the connection if the peer's certificate has expired or was put on the deny list. */
  recheckPeer(denied: ReadonlySet<string>, wallMs: number): void {
    if (this.peer === undefined || this.state === 'closed') return;
    if (this.endpoint.peerCosts.isRefused(this.peer.fingerprint)) this.refuse(reasons.tooCostly(this.wasOpen));
    const reason = reasonToDisconnect(this.peer, denied, wallMs);
    if (reason !== undefined) this.refuse(reasons.certificateRefused(reason, this.wasOpen));
  }

  /** Frees the connection of quiche. Datagrams that arrive later are dropped. */
  abandon(): void {
    this.timer.cancel();
    this.native = undefined;
    this.endpoint.forget(this);
  }

  /** quiche could not make a datagram: either TLS has failed, or there is an internal error. */
  sendFailed(native: NativeConnection, error: unknown): void {
    if (this.state === 'closed') this.abandon();
    else if (native.localError() === null) this.fail(`internal error: ${String(error)}`);
    else this.onNativeError(native);
  }

  /** Sends at the end of this turn. */
  private requestTurn(): void {
    this.ackDelay.requestSend();
    this.endpoint.schedule(this);
  }

  private readonly onTimer = (): void => {
    const startMs = this.costs?.begin() ?? 0;
    this.native?.onTimeout();
    this.sender.onTimeout();
    if (this.costs?.end(startMs, 0) === true) this.endpoint.refusePeer(this);
    this.transmitGuarded();
  };

  /** Sends, for callers whose errors the endpoint does not catch. */
  private transmitGuarded(): void {
    try {
      this.transmit();
    } catch (error) {
      this.fail(`internal error: ${String(error)}`);
    }
  }

  private transmit(): void {
    const { native } = this;
    if (native === undefined) return;
    this.ackDelay.onSent(this.buffers.keptBytes > 0);
    const outcome = this.send(native);
    if (this.initiator && this.state === 'connecting' && this.handshake.offerEarlyData(native)) this.send(native);
    if (this.native === undefined) return;
    // A failed handshake of a stranger is not worth a draining period, nor is a close that cannot be sent.
    const isWorthDraining = (this.confirmed || this.initiator) && native.isDraining();
    if (this.state === 'closed' && outcome !== 'blocked' && !isWorthDraining) this.abandon();
    else this.setTimer(native);
  }

  private send(native: NativeConnection): SendOutcome {
    const outcome = this.sender.send(native);
    if (outcome !== 'done') this.ackDelay.requestSend();
    if (outcome === 'more') this.endpoint.schedule(this);
    else if (outcome === 'blocked') this.endpoint.waitForSocket(this);
    return outcome;
  }

  private setTimer(native: NativeConnection): void {
    const delay = native.timeout();
    // `timeout` is rounded down to whole milliseconds. With one more the timer is never early.
    this.timer.set(delay === null ? undefined : delay + 1);
    if (delay !== null || !native.isClosed()) return;
    this.finish(reasons.nativeEndReason(native, this.wasOpen, this.endpoint.options.idleTimeoutMs));
    this.abandon();
  }

  /** quiche has no event for a stream that the peer has stopped, so all streams are checked now and then. */
  private findStoppedStreams(native: NativeConnection): void {
    if (!this.upkeep.isStopScanDue(this)) return;
    this.hasReceived = false;
    this.writer.checkAllStopped(native);
    if (this.confirmed) this.session?.save(native);
  }

  /** quiche or TLS has refused what the peer sent. The connection is closed, and the next datagram tells the peer why. */
  private onNativeError(native: NativeConnection): void {
    const error = native.localError();
    if (this.state !== 'closed' && error !== null) this.finish(reasons.closeReasonOf(error, 'local', this.wasOpen));
    // quiche 0.18 aborts the process if it has to send a transport error while it writes with 0-RTT keys.
    if (this.initiator && !this.confirmed && native.isInEarlyData()) this.abandon();
    else this.requestTurn();
  }

  /** Ends the connection by a decision of this node. The peer first gets what was written before, then the reason. */
  refuse(reason: CloseReason): void {
    if (this.state === 'closed') return;
    const { native } = this;
    this.sender.allowBurst();
    if (native !== undefined) {
      // During the handshake the peer needs our part of it before it can read the close.
      guarded(this.endpoint.logger, () => this.send(native));
      guarded(this.endpoint.logger, () => native.close(true, reason.code, reasons.peerText(reason.message)));
    }
    this.finish(reason);
    this.sender.allowBurst();
    // If a probe timer fired before the end of this turn, quiche would send a probe instead of the close.
    if (native !== undefined) guarded(this.endpoint.logger, () => this.send(native));
  }

  /** Tells the user that the connection has ended. Every end passes here, and only the first one counts. */
  private finish(reason: CloseReason): void {
    if (this.state === 'closed') return;
    const { native, handler, endpoint } = this;
    this.state = 'closed';
    if (reason.reason === 'UNAUTHENTICATED') this.session?.forget();
    else if (native !== undefined && this.confirmed)
      guarded(this.endpoint.logger, () => this.session?.saveLatest(native));
    for (const stream of this.streams.values()) stream.connectionEnded();
    this.streams.clear();
    this.buffers.close();
    if (this.wasOpen) endpoint.counters.connectionsClosed += 1;
    else endpoint.counters.handshakesFailed += 1;
    endpoint.ended(this);
    if (native === undefined) this.abandon();
    else this.requestTurn();
    this.handler = SILENT_CONNECTION_HANDLER;
    queueMicrotask(() => guarded(this.endpoint.logger, () => handler.onClosed(this, reason)));
  }
}
