import type { Http2Stream, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import {
  CLOSE_CODES,
  formatAddress,
  isError,
  type LimitLog,
  messageOf,
  type PeerIdentity,
  type SocketAddress,
  setLivenessTimer,
  type Timer,
} from '../../base/index.js';
import { queueMicrotask } from '../../system/index.js';
import { type CloseReason, certificateRejected, closedLocally } from '../close-reasons.js';
import {
  type Connection,
  type ConnectionHandler,
  type ConnectionState,
  SILENT_CONNECTION_HANDLER,
  STANDINGS,
  type Standing,
  type Stream,
  type StreamHandler,
  type StreamsLeft,
  TRAFFIC_CLASSES,
  type TrafficClass,
} from '../connection.js';
import type { ConnectTarget } from '../endpoint.js';
import { IdleExpiry } from '../idle-expiry.js';
import { ConnectionLifetime } from '../tls/connection-lifetime.js';
import { reasonToDisconnect } from '../tls/peer-certificate.js';
import type { TcpContext } from './context.js';
import type { TcpLink, TcpLinkOwner } from './link.js';
import { OutboundHandshake } from './outbound-handshake.js';
import { type TcpStreamCarrier, TcpStreamSet } from './stream-set.js';
import { type Greeting, NOTICE } from './wire.js';

/**
 * A connection over TCP. It has one link per traffic class, so that control never waits behind other bytes in a socket
 * buffer. The first link carries control. The client opens the others on demand, to the same port. If that fails, for
 * example because a load balancer picks another node, the first link carries that class too. The connection ends when
 * any open link ends.
 */
export class TcpConnection implements Connection, TcpLinkOwner, TcpStreamCarrier {
  readonly protocol = 'tcp';
  readonly earlyData = false;
  readonly initiator: boolean;
  /** @internal */
  readonly startedMs: number;
  /** @internal */
  readonly lifetime: ConnectionLifetime;
  remote: SocketAddress;
  state: ConnectionState = 'connecting';
  peer: PeerIdentity | undefined;
  resumed = false;
  /** The secret with which additional links join the connection. */
  token: string | undefined;
  /** @internal */
  isReplaceable = true;
  private readonly host: TcpConnectionHost;
  private readonly target: ConnectTarget | undefined;
  private readonly streams: TcpStreamSet;
  private readonly expiry: IdleExpiry;
  /** The open links, starting with the control link. */
  private readonly links: TcpLink[] = [];
  private readonly byClass = new Map<TrafficClass, TcpLink>();
  private readonly dials = new Map<TrafficClass, OutboundHandshake>();
  private handler: ConnectionHandler;
  private idleTimeoutMs: number;
  private keptOpenUntilMs = 0;
  /** Set once the peer has closed a link, while the others may still deliver data. */
  private closing: { readonly reason: CloseReason; readonly timer: Timer } | undefined;

  /** An accepted connection has no `target`, and gets its handler from {@link accept}. */
  constructor(
    host: TcpConnectionHost,
    remote: SocketAddress,
    target?: ConnectTarget,
    handler = SILENT_CONNECTION_HANDLER,
  ) {
    this.host = host;
    this.remote = remote;
    this.target = target;
    this.handler = handler;
    this.initiator = target !== undefined;
    this.startedMs = host.clock.nowMs();
    this.idleTimeoutMs = host.options.idleTimeoutMs;
    this.expiry = new IdleExpiry(host.clock);
    this.lifetime = new ConnectionLifetime(host, this);
    this.streams = new TcpStreamSet(this, host);
  }

  get local(): SocketAddress {
    return this.host.address;
  }

  get heardMs(): number {
    let heardMs = Math.max(this.startedMs, this.dials.get('control')?.link.heardMs ?? this.startedMs);
    for (const link of this.links) heardMs = Math.max(heardMs, link.heardMs);
    return heardMs;
  }

  /** @internal */
  get isAnswered(): boolean {
    return this.links.length > 0 || this.dials.get('control')?.isAnswered === true;
  }

  /** @internal */
  get mayHaveExpired(): boolean {
    return this.expiry.hasPassed;
  }

  /** @internal */
  get buffers(): Connection['buffers'] {
    return this.streams.buffers;
  }

  /** @internal */
  get streamWindowBytes(): number {
    return this.host.options.streamWindowBytes;
  }

  get unsentBytes(): number {
    return this.streams.unsentBytes;
  }

  /** @internal */
  get standing(): Standing {
    return this.lifetime.standing;
  }

  /** @internal */
  discardSession(): void {
    if (this.target !== undefined) this.host.tls.forgetSession(this.target);
    // The links that are still connecting have resumed that session too.
    for (const dial of this.dials.values()) dial.savesSession = false;
    this.lifetime.onReport('outdated');
  }

  keepOpen(untilMs: number): void {
    this.keptOpenUntilMs = untilMs;
  }

  rttMs(): number {
    return this.links[0]?.rttMs ?? 0;
  }

  streamsLeft(): StreamsLeft {
    return { ...this.streams.left };
  }

  whyNotOpen(waitedMs: number): string {
    return this.dials.get('control')?.whyNotOpen(waitedMs) ?? `no connection within ${waitedMs} ms`;
  }

  openStream(
    trafficClass: TrafficClass,
    handler: StreamHandler,
    options?: Parameters<Connection['openStream']>[2],
  ): Stream | undefined {
    if (this.state !== 'open') return undefined;
    const kind = options?.unidirectional === true ? 'unidirectional' : 'bidirectional';
    const stream = this.streams.open(options?.mayBecomeBulk === true ? 'bulk' : trafficClass, handler, kind);
    stream?.setClass(trafficClass);
    return stream;
  }

  close(code: number, reason: string): void {
    this.closeWith({ by: 'local', code, message: reason, reason: 'CLOSED', wasOpen: this.state === 'open' });
  }

  /** Opens the server's side with its first link. */
  accept(link: TcpLink, notices: Http2Stream, peer: PeerIdentity, greeting: Greeting, accept: Accept): void {
    this.guarded(() => {
      this.isReplaceable = greeting.isReplaceable === true;
      this.add(link, notices, peer, greeting);
      this.handler = accept(this);
      this.open();
    });
  }

  /** Whether another link, authenticated with this identity, may join. */
  admits({ id, role }: PeerIdentity): boolean {
    return id === this.peer?.id && role === this.peer.role && this.links.length < TRAFFIC_CLASSES.length;
  }

  add(link: TcpLink, notices: Http2Stream, peer: PeerIdentity, greeting: Greeting): void {
    if (this.links.push(link) === 1) {
      this.byClass.set('control', link);
      this.peer = peer;
      this.resumed = link.socket.isSessionReused();
      this.idleTimeoutMs = Math.min(this.idleTimeoutMs, greeting.idleTimeoutMs);
      this.streams.left.bidirectional = greeting.streamsMax;
      this.streams.left.unidirectional = greeting.streamsMax;
    }
    this.lifetime.onHandshake(peer, link.ownChain);
    link.open(this, notices, peer);
  }

  linkFor(trafficClass: TrafficClass): TcpLink | undefined {
    if (!this.byClass.has(trafficClass) && !this.dials.has(trafficClass)) this.dial(trafficClass);
    return this.byClass.get(trafficClass);
  }

  onStream(stream: Stream): StreamHandler {
    return this.handler.onStream(this, stream);
  }

  onRequest(link: TcpLink, http2Stream: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    this.guarded(() => this.streams.onRequest(link, http2Stream, headers));
  }

  onNotice(link: TcpLink, type: number, id: number, value: number): void {
    if (this.state !== 'open') return;
    if (type === NOTICE.WORN_OUT && this.initiator) {
      this.lifetime.onReport(STANDINGS[value] ?? 'outdated');
      this.guarded(() => this.handler.onWornOut?.(this));
    } else this.guarded(() => this.streams.onNotice(link, type, id, value));
  }

  onBacklog(link: TcpLink, changeBytes: number): void {
    this.streams.countUnsent(changeBytes);
    if (changeBytes < 0 && !link.isCongested) this.streams.onLinkDrained();
  }

  onLinkEnded(link: TcpLink, reason: CloseReason): void {
    if (this.state === 'closed') return;
    if (reason.by !== 'peer' && this.closing === undefined) {
      this.closeWith(reason);
      return;
    }
    this.closing ??= { reason, timer: setLivenessTimer(this.host.clock, CLOSING_MS, () => this.closeWith(reason)) };
    this.streams.drainReceived(link);
  }

  onIterationEnd(): void {
    if (this.closing === undefined || this.streams.hasUndelivered) return;
    if (this.links.every(({ isEnded }) => isEnded)) this.closeWith(this.closing.reason);
  }

  /** Times out handshakes, closes the connection if it is idle, checks its wear, and sends keep-alives. */
  housekeep(nowMs: number): void {
    const { handshakeTimeoutMs } = this.host.options;
    for (const dial of this.dials.values()) {
      if (nowMs - dial.stepStartedMs <= handshakeTimeoutMs || this.target?.isWorthWaiting?.() === true) continue;
      dial.link.close(closedLocally('timeout', 0, dial.whyNotOpen(handshakeTimeoutMs), false));
    }
    for (const link of this.links) {
      link.checkSession();
      this.checkLiveness(link, nowMs);
    }
    this.renewExpiry();
    if (this.state === 'open') this.guarded(() => this.checkWear(nowMs));
  }

  /** Has the connection replaced if it is worn out, and closes it only if its peer is no longer trusted. */
  private checkWear(nowMs: number): void {
    const before = this.standing;
    const distrust = this.lifetime.check(nowMs);
    const { standing, links } = this;
    if (distrust !== undefined) this.closeWith(distrust);
    else if (this.initiator) {
      if (standing !== 'current' || links.some(({ isWornOut }) => isWornOut)) this.handler.onWornOut?.(this);
    } else if (standing !== before) links[0]?.notify(NOTICE.WORN_OUT, 0, STANDINGS.indexOf(standing));
  }

  /** Closes the connection if a certificate of the peer has expired or was put on the deny list. */
  recheckPeer(denied: ReadonlySet<string>, wallMs: number): void {
    for (const { peer } of this.links) {
      const why = peer && reasonToDisconnect(peer, denied, wallMs);
      if (why !== undefined) this.closeWith(certificateRejected(why, true));
    }
  }

  failWith(error: unknown): void {
    this.host.logger.error({ error: isError(error) ? error.stack : String(error) }, 'a connection failed');
    const message = `internal error: ${messageOf(error)}`;
    this.closeWith(closedLocally('transport', CLOSE_CODES.INTERNAL, message, this.state === 'open'));
  }

  /** The name under which the buffer budget calls {@link closeWith}. It is part of the released types. */
  refuse(reason: CloseReason): void {
    this.host.limitLog.warn('a connection was closed to free memory', this.peer, reason.message);
    this.closeWith(reason);
  }

  /** Closes the connection and notifies the peer and the handler. All closes go through here; only the first counts. */
  closeWith(reason: CloseReason): void {
    if (this.state === 'closed') return;
    const { host, handler, target } = this;
    if (this.state === 'open') host.counters.connectionsClosed += 1;
    else host.counters.handshakesFailed += 1;
    this.state = 'closed';
    this.handler = SILENT_CONNECTION_HANDLER;
    this.closing?.timer.cancel();
    this.streams.close(reason.code !== CLOSE_CODES.EXCESSIVE_LOAD);
    const links = [...this.links, ...[...this.dials.values()].map(({ link }) => link)];
    for (const link of links) link.close(reason);
    if (target !== undefined && reason.reason === 'UNAUTHENTICATED') host.tls.forgetSession(target);
    host.ended(this, links);
    queueMicrotask(() => this.guarded(() => handler.onClosed(this, reason)));
  }

  /** Opens the link for a class. The control link opens the connection. */
  dial(trafficClass: TrafficClass): void {
    const { target, host } = this;
    if (target === undefined || this.state === 'closed') return;
    const onFailed = (reason: CloseReason): void => this.guarded(() => this.onDialFailed(trafficClass, reason));
    const onGreeted = (link: TcpLink, notices: Http2Stream, peer: PeerIdentity, greeting: Greeting): void =>
      this.guarded(() => {
        this.dials.delete(trafficClass);
        this.byClass.set(trafficClass, link);
        this.add(link, notices, peer, greeting);
        if (trafficClass !== 'control') this.streams.onLinkSettled();
        else {
          this.token = greeting.token;
          this.remote = { host: link.socket.remoteAddress ?? this.remote.host, port: this.remote.port };
          this.open();
        }
      });
    try {
      const expected = { ...target, id: target.id ?? this.peer?.id };
      const purpose = { token: this.token, isBulk: trafficClass === 'bulk' };
      this.dials.set(
        trafficClass,
        new OutboundHandshake(host, expected, this.remote, purpose, { onGreeted, onFailed }),
      );
    } catch (error) {
      onFailed(closedLocally('transport', CLOSE_CODES.INTERNAL, messageOf(error), false));
    }
  }

  /**
   * Each link has its own idle timeout on both sides, because a middlebox can drop one and keep the others. TCP's
   * acknowledgements are invisible here, so a link must carry bytes in both directions. For example, while calls use
   * the bulk link, the control link carries only the server's credits, and without a PING the server would time it out.
   *
   * The client's keep-alives do that. They may be disabled, so while streams are in use, either side also pings a quiet link.
   */
  private checkLiveness(link: TcpLink, nowMs: number): void {
    const { idleTimeoutMs } = this;
    const keepAliveMs = this.initiator ? this.host.options.keepAliveMs : 0;
    const quietSinceMs = Math.min(link.heardMs, link.sentMs);
    const isNeeded = keepAliveMs > 0 || this.links.some(({ usedMs }) => usedMs > quietSinceMs);
    if (isNeeded && nowMs - quietSinceMs >= Math.min(keepAliveMs || idleTimeoutMs, idleTimeoutMs / 2)) link.ping();
    // A PING can be late, after a stall or when streams resume just before the timeout. The peer gets time to answer.
    const awaitsAnswer = link.pingedMs !== undefined && nowMs - link.pingedMs < idleTimeoutMs / 4;
    if (nowMs - link.heardMs <= idleTimeoutMs || awaitsAnswer || nowMs < this.keptOpenUntilMs) return;
    this.closeWith(closedLocally('timeout', 0, `nothing received from the peer for ${idleTimeoutMs} ms`, true));
  }

  /** The timeout of any link ends the whole connection. */
  private renewExpiry(): void {
    if (!this.initiator || this.state !== 'open') return;
    const activeMs = Math.min(...this.links.map(({ heardMs, sentMs }) => Math.min(heardMs, sentMs)));
    this.expiry.renew(activeMs, this.idleTimeoutMs, this.keptOpenUntilMs);
  }

  private onDialFailed(trafficClass: TrafficClass, reason: CloseReason): void {
    const [first] = this.links;
    if (first === undefined || this.state === 'closed') {
      this.closeWith(reason);
      return;
    }
    this.host.counters.handshakesFailed += 1;
    this.host.logger.info(
      { address: formatAddress(this.remote), trafficClass, cause: reason.message },
      'a traffic class shares the control TCP connection, because it could not open a dedicated one',
    );
    this.dials.delete(trafficClass);
    this.byClass.set(trafficClass, first);
    this.streams.onLinkSettled();
  }

  private open(): void {
    if (this.state === 'closed') return;
    this.state = 'open';
    this.renewExpiry();
    this.host.counters[this.initiator ? 'connectionsOpened' : 'connectionsAccepted'] += 1;
    this.handler.onOpen(this);
  }

  /** An error in a connection or its handlers must not crash the process. */
  private guarded(step: () => void): void {
    try {
      step();
    } catch (error) {
      this.failWith(error);
    }
  }
}

export type Accept = (connection: Connection) => ConnectionHandler;

/** The endpoint. */
export interface TcpConnectionHost extends TcpContext {
  readonly limitLog: LimitLog;
  /** The connection has ended for its handler. Its links are still closing. */
  ended(connection: TcpConnection, links: readonly TcpLink[]): void;
}

/** How long the other links may take to deliver their remaining data after the peer has closed one. */
const CLOSING_MS = 1_000;
