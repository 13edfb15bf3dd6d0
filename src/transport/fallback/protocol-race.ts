import {
  CLOSE_CODES,
  type Clock,
  messageOf,
  type PeerIdentity,
  processHealth,
  SLOW_TCP_PEER,
  type SocketAddress,
  setLivenessTimer,
  showsSlowPeer,
  type Timer,
} from '../../base/index.js';
import { queueMicrotask } from '../../system/index.js';
import type { CloseReason } from '../close-reasons.js';
import type {
  Connection,
  ConnectionHandler,
  ConnectionState,
  DatagramSize,
  Stream,
  StreamsLeft,
} from '../connection.js';
import type { ConnectTarget, StreamEndpoint } from '../endpoint.js';
import { handshakeQueue } from '../handshake-queue.js';
import type { TcpPeers } from './tcp-peers.js';
import type { StartTcpProbe, TcpProbe } from './tcp-probe.js';

export interface RaceContext {
  readonly quic: Pick<StreamEndpoint, 'connect'>;
  /** Opens the TCP endpoint when it is first needed. */
  readonly tcp: () => Promise<Pick<StreamEndpoint, 'connect'>>;
  readonly probe: StartTcpProbe;
  readonly peers: TcpPeers;
  readonly clock: Clock;
  readonly handshakeTimeoutMs: number;
}

/**
 * Connects over QUIC, or over TCP if the peer responds only there. The handler receives the underlying connection, so
 * no message passes through this class; its members delegate to that connection.
 *
 * A missing response proves nothing: the peer may be starting or slow, or a packet may be lost. A slow peer must not get
 * further handshakes, so each step waits for the peer's answer to the previous one, and any QUIC packet cancels them all:
 *
 * 1. QUIC gets no response for `TCP_DELAY_MS`, or for longer if the peer was slow recently.
 * 2. The peer answers a {@link TcpProbe}. It answers in order of arrival, so the QUIC handshake has not reached it.
 * 3. A new QUIC handshake starts. Steps 2 and 3 run `QUIC_RETRIES` times, so that a single loss does not decide.
 * 4. A TLS handshake over TCP completes.
 *
 * In total, that takes 400 ms, six round trips and a TLS handshake. The 400 ms become 175 ms once another peer has
 * fallen back, and up to 2.3 s more if peers were slow recently.
 *
 * For a peer that is known to need the fallback, both protocols start together and the first to open wins.
 */
export class ProtocolRace implements Connection {
  readonly initiator = true;
  readonly startedMs: number;
  private readonly context: RaceContext;
  private readonly target: ConnectTarget;
  private readonly handler: ConnectionHandler;
  private readonly isKnown: boolean;
  private readonly first: Connection;
  /** The pending QUIC handshakes, each with its initial `heardMs`. */
  private readonly quicAttempts = new Map<Connection, number>();
  private probe: TcpProbe | undefined;
  private tcpAttempt: Connection | undefined;
  /** The connection passed to the handler. With 0-RTT data, that happens before the race is decided. */
  private chosen: Connection | undefined;
  private tcpAnsweredMs = 0;
  /** The probes that the peer has answered since TCP last failed. */
  private answeredProbes = 0;
  private tcpFailure: string | undefined;
  private tcpDelayMs = TCP_DELAY_MS;
  private timer: Timer | undefined;
  private isOver = false;

  constructor(context: RaceContext, target: ConnectTarget, handler: ConnectionHandler) {
    this.context = context;
    this.target = target;
    this.handler = handler;
    this.startedMs = context.clock.nowMs();
    this.isKnown = context.peers.has(target.address);
    this.first = this.tryQuic(!this.isKnown && target.earlyData !== false);
    if (this.isKnown) this.tryTcp();
    else {
      const delayMs = context.peers.isEmpty ? TCP_DELAY_MS : TCP_DELAY_MS_SHORT;
      // However slow the peer was, the probe must get its turn before the handshake times out.
      const patienceMs = Math.min(target.patienceMs ?? 0, context.handshakeTimeoutMs / 2);
      this.tcpDelayMs = Math.max(TCP_DELAY_MS, patienceMs);
      this.after(Math.max(delayMs, patienceMs), () => this.startProbe());
    }
  }

  get protocol(): 'quic' | 'tcp' {
    return this.chosen?.protocol ?? 'quic';
  }

  get state(): ConnectionState {
    return this.chosen?.state ?? (this.isOver ? 'closed' : 'connecting');
  }

  get local(): SocketAddress {
    return (this.chosen ?? this.first).local;
  }

  get remote(): SocketAddress {
    return (this.chosen ?? this.first).remote;
  }

  get resumed(): boolean {
    return this.chosen?.resumed ?? false;
  }

  get earlyData(): boolean {
    return this.chosen?.earlyData ?? false;
  }

  get peer(): PeerIdentity | undefined {
    return this.chosen?.peer;
  }

  get unsentBytes(): number {
    return this.chosen?.unsentBytes ?? 0;
  }

  get longPackets(): boolean | undefined {
    return this.chosen?.longPackets;
  }

  get datagramSize(): DatagramSize | undefined {
    return this.chosen?.datagramSize;
  }

  get heardMs(): number {
    return Math.max((this.chosen ?? this.first).heardMs, this.tcpAnsweredMs);
  }

  get isAnswered(): boolean {
    if (this.isOver) return this.chosen?.isAnswered === true;
    const isAccepted = this.probe?.isAccepted === true || this.tcpAttempt?.isAnswered === true;
    return isAccepted || this.isTcpLeading || this.hasQuicAnswer;
  }

  get mayHaveExpired(): boolean {
    return this.chosen?.mayHaveExpired === true;
  }

  rttMs(): number {
    return this.chosen?.rttMs() ?? 0;
  }

  keepOpen(untilMs: number): void {
    this.chosen?.keepOpen?.(untilMs);
  }

  streamsLeft(): StreamsLeft {
    return this.chosen?.streamsLeft?.() ?? { bidirectional: 0, unidirectional: 0 };
  }

  openStream(...stream: Parameters<Connection['openStream']>): Stream | undefined {
    return this.chosen?.openStream(...stream);
  }

  whyNotOpen(waitedMs: number): string {
    return this.withTcpCause(this.first.whyNotOpen?.(waitedMs) ?? 'no answer');
  }

  close(code: number, message: string): void {
    if (this.chosen !== undefined) this.chosen.close(code, message);
    else this.fail({ by: 'local', code, message, reason: 'CLOSED', wasOpen: false });
  }

  private get isTcpLeading(): boolean {
    return this.answeredProbes > 0;
  }

  private get hasQuicAnswer(): boolean {
    return [...this.quicAttempts].some(([{ heardMs = 0 }, startMs]) => heardMs > startMs);
  }

  private tryQuic(earlyData: boolean): Connection {
    const attempt = this.context.quic.connect(
      { ...this.target, earlyData },
      this.handlerWith(this.onQuicOpen, this.onQuicClosed),
    );
    this.quicAttempts.set(attempt, attempt.heardMs);
    return attempt;
  }

  private readonly onQuicOpen = (connection: Connection): void => {
    if (!this.isOver) {
      this.chosen ??= connection;
      if (connection.state === 'open') {
        this.end();
        this.context.peers.onQuic(this.target.address);
      }
    }
    if (connection === this.chosen) this.handler.onOpen(connection);
  };

  private readonly onQuicClosed = (connection: Connection, reason: CloseReason): void => {
    const wasPending = this.quicAttempts.delete(connection);
    if (connection === this.chosen) {
      const isLate = !this.isOver && reason.by === 'timeout';
      const explained = isLate ? { ...reason, message: this.withTcpCause(reason.message) } : reason;
      this.end();
      this.handler.onClosed(connection, explained);
      return;
    }
    if (!wasPending) return;
    // A probe has no timeout of its own, but the other steps towards TCP continue without a QUIC handshake.
    const isTcpAdvancing = this.isTcpLeading && this.probe === undefined;
    if (reason.by !== 'timeout') this.fail(reason);
    else if (this.quicAttempts.size === 0 && !isTcpAdvancing) {
      this.fail({ ...reason, message: this.withTcpCause(reason.message) });
    }
  };

  private tryTcp(): void {
    this.context.tcp().then(
      (tcp) => {
        if (this.isOver) return;
        this.tcpAttempt = tcp.connect(this.target, this.handlerWith(this.onTcpOpen, this.onTcpClosed));
      },
      (error: unknown) => this.onTcpFailure(messageOf(error)),
    );
  }

  private readonly onTcpOpen = (connection: Connection): void => {
    if (!this.isOver && !this.yieldsToQuic()) this.fallBack(connection);
  };

  private readonly onTcpClosed = (connection: Connection, reason: CloseReason): void => {
    if (connection === this.chosen) {
      this.context.peers.onClosed(this.target.address, connection);
      this.handler.onClosed(connection, reason);
    }
    if (this.isOver || connection !== this.tcpAttempt || this.yieldsToQuic()) return;
    // A rejection needs the same confirmation as a success, because another program may own the TCP port.
    if (reason.reason !== 'UNAUTHENTICATED') this.onTcpFailure(reason.message);
    else if (this.isTcpLeading) this.fail(reason);
    else this.startProbe();
  };

  private onTcpFailure(message: string): void {
    if (this.isOver) return;
    this.tcpFailure = message;
    this.answeredProbes = 0;
    if (this.first.state === 'closed') this.fail(connectFailed(this.withTcpCause('no answer over UDP')));
    // The peer may be starting.
    else this.after(this.tcpDelayMs, () => (this.isKnown ? this.tryTcp() : this.startProbe()));
    this.tcpDelayMs *= 2;
  }

  private startProbe(): void {
    const { probe, clock } = this.context;
    const sentMs = clock.nowMs();
    this.probe = probe(this.local, this.target.address, (failure) => {
      this.probe = undefined;
      if (this.yieldsToQuic()) return;
      if (failure !== undefined) return this.onTcpFailure(failure);
      this.tcpAnsweredMs = clock.nowMs();
      this.tcpFailure = undefined;
      this.answeredProbes += 1;
      // The QUIC answer may also be waiting in this process's socket.
      const { hasDatagramBacklog } = handshakeQueue(clock);
      const graceMs = hasDatagramBacklog ? QUIC_GRACE_MS_MAX : quicGraceMs(this.tcpAnsweredMs - sentMs, clock);
      this.after(graceMs, () => this.retryQuic(graceMs));
    });
  }

  /** Replaces the previous retry. The first handshake stays, because a proxy may have answered for a slow peer. */
  private retryQuic(graceMs: number): void {
    for (const attempt of this.quicAttempts.keys()) {
      if (attempt === this.first) continue;
      this.quicAttempts.delete(attempt);
      attempt.close(CLOSE_CODES.NONE, NOT_NEEDED);
    }
    this.tryQuic(false);
    this.after(graceMs, () => {
      // A probe ends with the QUIC handshakes, so a peer that is both slow and blocked gets fewer rounds.
      const { clock, handshakeTimeoutMs } = this.context;
      const hasTime = this.quicAttempts.size > 0 && clock.nowMs() - this.startedMs < 2 * handshakeTimeoutMs;
      if (this.answeredProbes < QUIC_RETRIES && hasTime) this.startProbe();
      else this.tryTcp();
    });
  }

  private fallBack(connection: Connection): void {
    const { chosen: early, handler, target } = this;
    if (early === undefined) {
      this.chosen = connection;
      this.end();
      this.context.peers.onTcp(target, { connection, handler });
      handler.onOpen(connection);
      return;
    }
    // The handler has written 0-RTT data to QUIC, so it must reconnect. By then the peer is known to need TCP.
    this.context.peers.onTcp(target, undefined);
    handler.onWornOut?.(early);
    this.fail(connectFailed('the peer answers over TCP, but not over UDP'));
  }

  private dropTcp(): void {
    const attempt = this.tcpAttempt;
    this.probe?.cancel();
    this.probe = undefined;
    this.tcpAttempt = undefined;
    attempt?.close(CLOSE_CODES.NONE, NOT_NEEDED);
  }

  /** Abandons TCP if a QUIC packet has arrived from the peer, and returns whether one has. */
  private yieldsToQuic(): boolean {
    if (!this.hasQuicAnswer) return false;
    this.answeredProbes = 0;
    this.dropTcp();
    return true;
  }

  /** Schedules the next step towards TCP, which is skipped if QUIC has responded by then. */
  private after(delayMs: number, step: () => void): void {
    this.timer = setLivenessTimer(this.context.clock, delayMs, () => {
      if (!this.yieldsToQuic()) step();
    });
  }

  private handlerWith(onOpen: ConnectionHandler['onOpen'], onClosed: ConnectionHandler['onClosed']): ConnectionHandler {
    return {
      onOpen,
      onClosed,
      onStream: (connection, stream) => this.handler.onStream(connection, stream),
      onWornOut: (connection) => this.handler.onWornOut?.(connection),
    };
  }

  /** The kernel of a slow peer still accepts TCP connections, which also explains why QUIC gets no answer. */
  private withTcpCause(quicCause: string): string {
    const waitedMs = Math.round(this.context.clock.nowMs() - this.startedMs);
    const pending = this.tcpAttempt?.state === 'connecting' ? this.tcpAttempt.whyNotOpen?.(waitedMs) : undefined;
    const slow = [pending, this.tcpFailure].find((cause) => cause !== undefined && showsSlowPeer(cause));
    if (slow !== undefined) return slow;
    if (this.probe?.isAccepted === true) return `no connection within ${waitedMs} ms: ${SLOW_TCP_PEER}`;
    if (this.isTcpLeading) return `no connection within ${waitedMs} ms: the peer answers, but so far only over TCP`;
    return this.tcpFailure === undefined ? quicCause : `${quicCause} (over TCP: ${this.tcpFailure})`;
  }

  private fail(reason: CloseReason): void {
    if (this.isOver) return;
    const reported = this.chosen ?? this;
    this.chosen = undefined;
    this.end();
    queueMicrotask(() => this.handler.onClosed(reported, reason));
  }

  /** Closes all attempts but the chosen one. */
  private end(): void {
    this.isOver = true;
    this.timer?.cancel();
    if (this.chosen === undefined || this.tcpAttempt !== this.chosen) this.dropTcp();
    for (const attempt of this.quicAttempts.keys()) {
      if (attempt !== this.chosen) attempt.close(CLOSE_CODES.NONE, NOT_NEEDED);
    }
    this.quicAttempts.clear();
  }
}

/**
 * The pause before each step, in which QUIC may still answer. The network may reorder the two protocols, and a peer that
 * has answered after `delayMs` may have a backlog of datagrams too.
 */
function quicGraceMs(delayMs: number, clock: Clock): number {
  const shortestMs = QUIC_GRACE_MS_MIN + processHealth(clock).scale(QUIC_GRACE_MS_STARVED) - QUIC_GRACE_MS_STARVED;
  return Math.min(Math.max(shortestMs, 2 * (delayMs - TCP_DELAY_MS)), QUIC_GRACE_MS_MAX);
}

function connectFailed(message: string): CloseReason {
  return { by: 'timeout', code: 0, message, reason: 'CONNECT_FAILED', wasOpen: false };
}

/** The delay between attempts that RFC 8305 recommends (section 5). */
const TCP_DELAY_MS = 250;
/** Once one peer has fallen back, others probably will, and the first gossip probe of each must succeed in time. */
const TCP_DELAY_MS_SHORT = 25;
const QUIC_RETRIES = 3;
const QUIC_GRACE_MS_MIN = 25;
/** Per step of the starvation factor. */
const QUIC_GRACE_MS_STARVED = 100;
const QUIC_GRACE_MS_MAX = 2_000;
const NOT_NEEDED = 'the connection is not needed';
