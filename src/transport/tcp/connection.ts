import type { Http2Stream, IncomingHttpHeaders, ServerHttp2Stream } from 'node:http2';
import {
  CLOSE_CODES,
  formatAddress,
  messageOf,
  type PeerIdentity,
  patientTimer,
  type SocketAddress,
  type Timer,
} from '../../base/index.js';
import { certificateRefused, closedHere } from '../close-reasons.js';
import {
  type CloseReason,
  type Connection,
  type ConnectionHandler,
  type ConnectionState,
  SILENT_CONNECTION_HANDLER,
  type Stream,
  type StreamHandler,
  type StreamsLeft,
  TRAFFIC_CLASSES,
  type TrafficClass,
} from '../connection.js';
import type { ConnectTarget } from '../endpoint.js';
import { reasonToDisconnect } from '../tls/peer-certificate.js';
import type { TcpContext } from './context.js';
import { Dial } from './dial.js';
import type { Link, LinkOwner } from './link.js';
import { type StreamCarrier, StreamSet } from './stream-set.js';
import type { Greeting } from './wire.js';

/**
 * A connection over TCP. It has one link per traffic class, so that control never waits behind other bytes in a socket
 * buffer. The first link carries control. The client opens the others on demand, to the same port. If that fails, for
 * example because a load balancer picks another node, the first link carries that class too. The connection ends when
 * any open link ends.
 */
export class TcpConnection implements Connection, LinkOwner, StreamCarrier {
  readonly protocol = 'tcp';
  readonly earlyData = false;
  readonly initiator: boolean;
  remote: SocketAddress;
  state: ConnectionState = 'connecting';
  peer: PeerIdentity | undefined;
  resumed = false;
  /** The secret with which additional links join the connection. */
  token: string | undefined;
  private readonly host: ConnectionHost;
  private readonly target: ConnectTarget | undefined;
  private readonly streams: StreamSet;
  private readonly startedMs: number;
  /** The open links, starting with the control link. */
  private readonly links: Link[] = [];
  private readonly byClass = new Map<TrafficClass, Link>();
  private readonly dials = new Map<TrafficClass, Dial>();
  private handler: ConnectionHandler;
  private idleTimeoutMs: number;
  private keptOpenUntilMs = 0;
  /** Set once the peer has closed a link, while the others may still deliver data. */
  private closing: { readonly reason: CloseReason; readonly timer: Timer } | undefined;

  /** An accepted connection has no `target`, and gets its handler from {@link accept}. */
  constructor(
    host: ConnectionHost,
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
    this.streams = new StreamSet(this, host);
  }

  get local(): SocketAddress {
    return this.host.address;
  }

  get heardMs(): number {
    let heardMs = Math.max(this.startedMs, this.dials.get('control')?.link.heardMs ?? this.startedMs);
    for (const link of this.links) heardMs = Math.max(heardMs, link.heardMs);
    return heardMs;
  }

  get unsentBytes(): number {
    return this.streams.unsentBytes;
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
    options?: { readonly unidirectional?: boolean },
  ): Stream | undefined {
    if (this.state !== 'open') return undefined;
    return this.streams.open(
      trafficClass,
      handler,
      options?.unidirectional === true ? 'unidirectional' : 'bidirectional',
    );
  }

  close(code: number, reason: string): void {
    this.refuse({ by: 'local', code, message: reason, reason: 'CLOSED', wasOpen: this.state === 'open' });
  }

  /** Opens the server's side with its first link. */
  accept(link: Link, notices: Http2Stream, peer: PeerIdentity, greeting: Greeting, accept: Accept): void {
    this.guarded(() => {
      this.add(link, notices, peer, greeting);
      this.handler = accept(this);
      this.open();
    });
  }

  /** Whether another link, authenticated with this identity, may join. */
  admits({ id, role }: PeerIdentity): boolean {
    return id === this.peer?.id && role === this.peer.role && this.links.length < TRAFFIC_CLASSES.length;
  }

  add(link: Link, notices: Http2Stream, peer: PeerIdentity, greeting: Greeting): void {
    if (this.links.push(link) === 1) {
      this.byClass.set('control', link);
      this.peer = peer;
      this.resumed = link.socket.isSessionReused();
      this.idleTimeoutMs = Math.min(this.idleTimeoutMs, greeting.idleTimeoutMs);
      this.streams.left.bidirectional = greeting.streamsMax;
      this.streams.left.unidirectional = greeting.streamsMax;
    }
    link.open(this, notices, peer);
  }

  linkFor(trafficClass: TrafficClass): Link | undefined {
    if (!this.byClass.has(trafficClass) && !this.dials.has(trafficClass)) this.dial(trafficClass);
    return this.byClass.get(trafficClass);
  }

  onStream(stream: Stream): StreamHandler {
    return this.handler.onStream(this, stream);
  }

  onRequest(link: Link, wire: ServerHttp2Stream, headers: IncomingHttpHeaders): void {
    this.guarded(() => this.streams.onRequest(link, wire, headers));
  }

  onNotice(link: Link, type: number, id: number, value: number): void {
    if (this.state === 'open') this.guarded(() => this.streams.onNotice(link, type, id, value));
  }

  onBacklog(link: Link, changeBytes: number): void {
    this.streams.countUnsent(changeBytes);
    if (changeBytes < 0 && !link.isCongested) this.streams.onLinkDrained();
  }

  onLinkEnded(link: Link, reason: CloseReason): void {
    if (this.state === 'closed') return;
    if (reason.by !== 'peer' && this.closing === undefined) {
      this.refuse(reason);
      return;
    }
    this.closing ??= { reason, timer: patientTimer(this.host.clock, CLOSING_MS, () => this.refuse(reason)) };
    this.streams.salvage(link);
  }

  onTurnEnd(): void {
    if (this.closing === undefined || this.streams.isBehind) return;
    if (this.links.every(({ isEnded }) => isEnded)) this.refuse(this.closing.reason);
  }

  /** Times out handshakes, closes the connection if it is idle or too old, and sends keep-alives. */
  housekeep(nowMs: number): void {
    const { handshakeTimeoutMs, keepAliveMs, connectionAgeMsMax } = this.host.options;
    for (const dial of this.dials.values()) {
      if (nowMs - dial.startedMs <= handshakeTimeoutMs) continue;
      dial.link.close(closedHere('timeout', 0, dial.whyNotOpen(handshakeTimeoutMs), false));
    }
    for (const link of this.links) {
      link.checkSession();
      const silentMs = nowMs - link.heardMs;
      if (silentMs > this.idleTimeoutMs && nowMs >= this.keptOpenUntilMs) {
        this.refuse(closedHere('timeout', 0, `nothing received from the peer for ${this.idleTimeoutMs} ms`, true));
      } else if (this.initiator && keepAliveMs > 0 && silentMs >= Math.min(keepAliveMs, this.idleTimeoutMs / 2))
        link.ping();
    }
    if (this.initiator && this.links.some(({ isWornOut }) => isWornOut))
      this.guarded(() => this.handler.onWornOut?.(this));
    if (!this.initiator && connectionAgeMsMax > 0 && nowMs - this.startedMs > connectionAgeMsMax * AGE_GRACE) {
      this.refuse(closedHere('local', CLOSE_CODES.GOING_AWAY, 'the connection has reached its maximum age', true));
    }
  }

  /** Closes the connection if a certificate of the peer has expired or was put on the deny list. */
  recheckPeer(denied: ReadonlySet<string>, wallMs: number): void {
    for (const { peer } of this.links) {
      const why = peer && reasonToDisconnect(peer, denied, wallMs);
      if (why !== undefined) this.refuse(certificateRefused(why, true));
    }
  }

  failWith(error: unknown): void {
    this.host.logger.error({ error: error instanceof Error ? error.stack : String(error) }, 'a connection failed');
    const message = `internal error: ${messageOf(error)}`;
    this.refuse(closedHere('transport', CLOSE_CODES.INTERNAL, message, this.state === 'open'));
  }

  /** Closes the connection and notifies the peer and the handler. All closes go through here; only the first counts. */
  refuse(reason: CloseReason): void {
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
    const onGreeted = (link: Link, notices: Http2Stream, peer: PeerIdentity, greeting: Greeting): void =>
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
      this.dials.set(trafficClass, new Dial(host, expected, this.remote, this.token, { onGreeted, onFailed }));
    } catch (error) {
      onFailed(closedHere('transport', CLOSE_CODES.INTERNAL, messageOf(error), false));
    }
  }

  private onDialFailed(trafficClass: TrafficClass, reason: CloseReason): void {
    const [first] = this.links;
    if (first === undefined || this.state === 'closed') {
      this.refuse(reason);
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
export interface ConnectionHost extends TcpContext {
  /** The connection has ended for its handler. Its links are still closing. */
  ended(connection: TcpConnection, links: readonly Link[]): void;
}

/** How long the other links may take to deliver their remaining data after the peer has closed one. */
const CLOSING_MS = 1_000;
const AGE_GRACE = 1.1;
