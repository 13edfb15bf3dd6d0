import {
  CLOSE_CODES,
  IdleTimer,
  LIMITS,
  processHealth,
  showsConnectionLimit,
  showsSlowPeer,
  type Timer,
  unmapIpv4,
} from '../../base/index.js';
import type { CloseReason, ConnectTarget, StreamEndpoint } from '../../transport/index.js';
import { backoffMs } from '../retry.js';
import type { HelloAck } from '../wire/hello.js';
import { connectToHost } from './address-race.js';
import { ClientConnection, type ConnectionOwner } from './connection.js';
import { Dialer } from './dialer.js';
import type { ChannelOptions } from './options.js';
import { SuspectConnection } from './suspect-connection.js';

/**
 * - `idle`: there is no connection, and the channel does not connect until a call is made.
 * - `connecting`: the peer has not answered yet. Calls wait for the outcome, or are sent ahead of it.
 * - `ready`: the peer has answered the hello.
 * - `unavailable`: the last attempt to connect failed. Another one follows after a backoff. Until it succeeds, calls
 *   fail with `NOT_CONNECTED`, unless they set `waitForReady`.
 * - `closed`: the channel was closed, which is final.
 */
export type ChannelState = 'idle' | 'connecting' | 'ready' | 'unavailable' | 'closed';

export interface ChannelCounters {
  /** Connections on which the peer has answered the hello, and attempts that have failed before that. */
  connects: number;
  connectFailures: number;
  /** Established connections that were resumed with a session ticket, and attempts that offered 0-RTT data. */
  resumed: number;
  earlyData: number;
  /** Connections that were replaced because of their age, a changed certificate, the number of their streams, or a long pause of this process. */
  rotations: number;
  /** Calls that were retried after a failure. */
  retries: number;
}

/** The events that a {@link ConnectionManager} reports to its channel. */
export interface ConnectionListener {
  /** The state has changed, or the peer has begun to drain. */
  onChange(state: ChannelState): void;
  /** Calls can be sent. With `early`, only idempotent ones. */
  onUsable(early: boolean): void;
  /** An attempt to connect has failed, or the connection has ended. */
  onUnavailable(reason: CloseReason): void;
  /** Calls that wait for the bulk connection may be able to start. */
  onBulkSettled(): void;
  readonly onAnswer: ConnectionOwner['onAnswer'];
  readonly onLoad: ConnectionOwner['onLoad'];
  /** The last call on a connection has ended. */
  onIdle(): void;
  /** A new connection has replaced one that still works. */
  onReplaced(): void;
}

/**
 * Maintains a connection to one node. When it breaks, the manager reconnects with exponential backoff and jitter. When
 * it is worn out, as at its maximum age, a new one replaces it, and the old one is closed after its last call. The {@link Dialer}
 * decides when each handshake starts.
 */
export class ConnectionManager implements ConnectionOwner {
  readonly counters: ChannelCounters = {
    connects: 0,
    connectFailures: 0,
    resumed: 0,
    earlyData: 0,
    rotations: 0,
    retries: 0,
  };
  readonly onAnswer: ConnectionOwner['onAnswer'];
  readonly onLoad: ConnectionOwner['onLoad'];
  readonly dialer: Dialer;
  /** The connection for new calls; `undefined` while there is none. */
  current: ClientConnection | undefined;
  peerDraining = false;
  lastFailure: CloseReason | undefined;
  state: ChannelState = 'idle';
  /** See `RpcChannel.setConnectGate`. */
  gate: (() => string | undefined) | undefined;
  /** Why the gate keeps the manager idle. */
  delayedBy: string | undefined;
  private readonly options: ChannelOptions;
  private readonly listener: ConnectionListener;
  /** Replaced connections that still carry calls. */
  private readonly retiring = new Set<ClientConnection>();
  /** The connection that is waiting for the dialer or performing its handshake. */
  private dialing: ClientConnection | undefined;
  private bulk: ClientConnection | undefined;
  /** Why the bulk port could not be reached. While this is set, bulk streams use the main connection. */
  private bulkFailure: CloseReason | undefined;
  /** The previous bulk connection. While this is set, the next one takes no calls before its hello, because the peer may reject it. */
  private retiredBulk: ClientConnection | undefined;
  /** The bulk connection on which nothing has arrived in time. Calls do not wait for its handshake. */
  private overdueBulk: ClientConnection | undefined;
  /** When the bulk connection was last pinged after a quiet period. */
  private bulkPingedMs = Number.NEGATIVE_INFINITY;
  /** The IP address and the id of the peer that last answered a hello. A name may resolve to several nodes. */
  private lastPeer: { readonly host: string; readonly id: HelloAck['id'] } | undefined;
  /** For the methods with a recent large reply: how many further calls use the bulk connection. */
  private readonly bulkCallsLeft = new Map<string, number>();
  /** The number of consecutive failed attempts. */
  private attempt = 0;
  /** Whether a connection limit has been logged since the peer last accepted a hello. */
  private hasWarnedOfLimit = false;
  private timer: Timer | undefined;
  /** The connection that was `current` until the peer fell silent. */
  private suspect: SuspectConnection | undefined;

  constructor(options: ChannelOptions, listener: ConnectionListener) {
    this.options = options;
    this.listener = listener;
    this.dialer = options.dialer ?? new Dialer({ clock: options.clock, random: options.random, backoffMsMax: 0 });
    this.onAnswer = listener.onAnswer;
    this.onLoad = listener.onLoad;
  }

  /** The number of in-flight calls on all connections. */
  get inFlight(): number {
    let count = 0;
    for (const connection of this.connections()) count += connection.calls.size;
    return count;
  }

  get mayRetireAnother(): boolean {
    return this.retiring.size < LIMITS.retiredConnectionsMax;
  }

  /**
   * Returns the connection for a new call. If the current one may have expired or is untrusted, the call has to wait for its
   * replacement. In-flight calls stay on it.
   */
  forNewCall(): ClientConnection | undefined {
    const { current } = this;
    if (current?.takesNoCalls !== true) return current;
    if (this.dialing === undefined) this.rotate();
    return undefined;
  }

  /** Whether a new stream must wait, because the connection has none left and the first attempt to replace it is in progress. */
  awaitsReplacement(connection: ClientConnection): boolean {
    return connection.streamCallsLeft <= 0 && this.dialing !== undefined && this.attempt === 0;
  }

  /** Connects if the manager is idle. After a failure, the next attempt follows after the backoff. */
  start(): void {
    if (this.state !== 'idle') return;
    this.delayedBy = this.gate?.();
    if (this.delayedBy === undefined) this.startNow();
  }

  /** Connects, skipping the channel's backoff. Calls wait for the outcome, even if an attempt was already running. */
  startNow(): void {
    if (this.state !== 'idle' && this.state !== 'unavailable') return;
    this.delayedBy = undefined;
    this.timer?.cancel();
    this.setState('connecting');
    if (this.dialing === undefined) this.dial();
  }

  /**
   * Nothing has arrived from the peer since `sinceMs`, although a reply is outstanding. Further calls wait until
   * the peer answers a ping or a new handshake. A peer that was slow recently gets time for the ping before it is dialed.
   *
   * In-flight calls continue if packets arrive on the old connection again. Otherwise they fail when the new one shows
   * that the peer was restarted, or after `silenceMs`.
   */
  onSilence(sinceMs: number): void {
    const { current, dialing, options } = this;
    const latest = current ?? dialing;
    if (latest === undefined || latest.heardMs > sinceMs) return;
    if (latest !== current || current.ack === undefined) {
      // The peer has never responded here. After a partition, a new handshake completes sooner than an old one.
      if (this.isOverdue(latest)) this.dropHandshake(latest);
      if (this.suspect !== undefined && this.state === 'idle') this.startNow(); // Its calls wait for a new connection.
      return;
    }
    const { clock } = options;
    const patienceMs = this.dialer.patienceMs(options.target.address);
    // The owner of a standalone channel relies on its exact limit.
    const silenceMs = options.dialer === undefined ? options.silenceMs : Math.max(options.silenceMs, patienceMs);
    this.closeSuspect(this.suspect);
    this.current = undefined;
    this.suspect = new SuspectConnection(current, sinceMs, clock, silenceMs, (suspect) => this.closeSuspect(suspect));
    this.timer?.cancel();
    current.probes.ping(() => this.onSilenceEnded(current, sinceMs));
    // No ping can be answered once the suspect connection is closed, which counts from its last packet.
    const delayMs = Math.min(sinceMs + patienceMs, current.heardMs + options.silenceMs) - clock.nowMs();
    if (dialing === undefined && delayMs > 0) this.schedule(() => this.dial(), delayMs);
    else if (dialing === undefined) this.dial();
    this.setState('connecting');
  }

  /** Suspends the idle timeout of all connections until this clock time. */
  keepOpen(untilMs: number): void {
    for (const { connection } of this.connections()) connection?.keepOpen?.(untilMs);
  }

  /** Closes all connections, because the process at their other end is gone. The next call makes a new one. */
  dropAll(): void {
    for (const connection of [...this.connections()]) this.drop(connection);
    this.dialer.forget(this.options.target.address);
  }

  /**
   * The connection for bulk streams. It is a separate one if the peer has a bulk port and this node has a bulk
   * endpoint, and otherwise `main`. `main` is also the fallback while the bulk port is silent. The result is
   * `undefined` until the peer's hello names the port, and during the handshake there. In that case, wait for
   * `onBulkSettled`.
   */
  bulkConnection(main: ClientConnection): ClientConnection | undefined {
    const { bulkEndpoint, target } = this.options;
    if (bulkEndpoint === undefined || this.bulkFailure !== undefined) return main;
    if (main.ack === undefined) return undefined;
    const { bulkPort } = main;
    const { id } = main.ack;
    if (bulkPort === undefined) return main;
    if (this.bulk?.takesNoCalls === true) this.onWornOut(this.bulk);
    if (this.bulk !== undefined) this.checkBulk(this.bulk, main);
    else {
      // Behind a port mapping, the same port of the same host may belong to another node.
      const address = { host: (main.remote ?? target.address).host, port: bulkPort };
      const rttMs = main.connection?.rttMs() ?? 0;
      this.bulk = this.open(bulkEndpoint, { ...target, id, address, mainPort: target.address.port });
      const isBetweenDirectors = this.options.identity.role === 'director' && target.role === 'director';
      this.awaitBulk(this.bulk, Math.max(isBetweenDirectors ? SNAPSHOT_WAIT_MS_MIN : BULK_WAIT_MS_MIN, 2 * rttMs));
    }
    if (this.bulk.state === 'open' && this.retiredBulk === undefined) return this.bulk;
    if (this.retiredBulk?.hasSpareStream === true) return this.retiredBulk;
    return this.bulk === this.overdueBulk ? main : undefined;
  }

  /**
   * A reply was too large for a lane. The next calls of its method use the bulk connection, so that their replies do
   * not delay small calls. This applies to several calls, because large and small replies may alternate.
   */
  onLargeReply(method: string): void {
    if (this.current === undefined || this.bulkConnection(this.current) === this.current) return;
    this.bulkCallsLeft.set(method, CALLS_AFTER_LARGE_REPLY);
  }

  /**
   * Whether the next call of a method uses the bulk connection because of an earlier reply; counts the call if so. Such a call
   * never waits for that connection, whose port may be blocked.
   */
  divertsToBulk(method: string): boolean {
    const left = this.bulkCallsLeft.size === 0 ? undefined : this.bulkCallsLeft.get(method);
    if (left === undefined || this.bulk?.ack === undefined || this.bulk.calls.size >= DIVERTED_CALLS_MAX) return false;
    if (this.bulk.takesNoCalls) return false;
    if (left > 1) this.bulkCallsLeft.set(method, left - 1);
    else this.bulkCallsLeft.delete(method);
    return true;
  }

  /** The bulk connection has no stream left for calls of the method, so they use lanes until the next large reply. */
  stopDiverting(method: string): void {
    this.bulkCallsLeft.delete(method);
  }

  /** Closes all connections, after passing each to `visit`. */
  close(visit: (connection: ClientConnection) => void): void {
    this.timer?.cancel();
    const connections = [...this.connections()];
    this.suspect?.stop();
    this.suspect = undefined;
    this.setState('closed');
    this.current = undefined;
    this.dialing = undefined;
    this.bulk = undefined;
    this.retiring.clear();
    for (const connection of connections) {
      visit(connection);
      connection.close(CLOSE_CODES.NONE, 'closed by the client');
    }
  }

  // Methods of ConnectionOwner

  onReady(connection: ClientConnection, early: boolean): void {
    if (connection === this.bulk) {
      if (!early) this.listener.onBulkSettled();
      return;
    }
    if (early) this.counters.earlyData++;
    // Calls save round trips by not waiting for the hello, but 0-RTT data is sent before anything has arrived, and the peer may
    // still reject a completed handshake. So they do wait if there is an older connection, or the last attempt has failed.
    if (connection === this.dialing && this.newest === undefined && this.state === 'connecting')
      this.promote(connection);
    if (connection === this.current) this.listener.onUsable(early);
  }

  onHello(connection: ClientConnection, ack: HelloAck): void {
    if (connection === this.dialing) this.promote(connection);
    if (connection === this.bulk) {
      this.retiredBulk = undefined;
      connection.startAging();
      this.listener.onBulkSettled();
    }
    if (connection !== this.current) return;
    // Resetting this at the handshake would remove the backoff for a peer that rejects the hello.
    this.attempt = 0;
    this.hasWarnedOfLimit = false;
    this.lastFailure = undefined;
    this.counters.connects++;
    if (connection.connection?.resumed === true) this.counters.resumed++;
    this.onPeerIdentified(unmapIpv4((connection.remote ?? this.options.target.address).host), ack);
    this.setDraining(ack.draining);
    this.setState('ready');
    this.listener.onUsable(false);
  }

  onGoingAway(connection: ClientConnection): void {
    if (connection === this.newest) this.setDraining(true);
  }

  onWornOut(connection: ClientConnection): void {
    if (this.retiring.has(connection)) connection.releaseStreams();
    else if (connection === this.bulk) this.retireBulk(connection);
    else if (connection === this.newest && !connection.isWornOut) {
      // If this handshake fails, the next one follows after a backoff, however often the connection reports its wear.
      connection.isWornOut = true;
      if (connection === this.current && this.dialing === undefined) this.rotate();
    }
  }

  onIdle(connection: ClientConnection): void {
    if (this.retiring.has(connection)) connection.closeSoon(CLOSE_CODES.REPLACED, 'replaced by a newer connection');
    this.listener.onIdle();
  }

  onClosed(connection: ClientConnection, reason: CloseReason): void {
    this.retiring.delete(connection);
    if (this.state === 'closed') return;
    if (connection === this.suspect?.connection) {
      this.suspect.stop();
      this.suspect = undefined;
      if (this.state === 'connecting' && this.dialing === undefined) this.dial();
    } else if (connection === this.bulk) {
      this.onBulkClosed(connection, reason);
    } else if (connection === this.dialing) {
      this.dialing = undefined;
      this.counters.connectFailures++;
      this.retireIfUnusable();
      // Another process has answered at the address, so the calls on a silent connection need not wait any longer.
      if (reason.code === CLOSE_CODES.OTHER_CLUSTER) this.suspect?.decideSoon();
      if (this.current !== undefined) {
        this.schedule(() => this.dial());
        this.listener.onUsable(false);
      } else if (this.suspect?.hasReceived === true) this.restore(this.suspect);
      else this.unavailable(reason);
    } else if (connection === this.current) {
      this.onCurrentClosed(connection, reason);
    }
    this.listener.onIdle(); // The calls of the connection have failed.
  }

  // Private

  /** The connection for new calls, or else the suspect one that may become it again. */
  private get newest(): ClientConnection | undefined {
    return this.current ?? this.suspect?.connection;
  }

  private onBulkClosed(connection: ClientConnection, reason: CloseReason): void {
    this.bulk = undefined;
    // Without a hello, the bulk port is unreachable or has rejected this node. Bulk traffic then uses the main
    // connection.
    this.bulkFailure = connection.ack === undefined ? reason : undefined;
    if (this.bulkFailure?.by === 'timeout' && this.current !== undefined) {
      const warning = showsSlowPeer(reason.message) ? SLOW_PEER_WARNING : BULK_PORT_WARNING;
      this.options.logger.warn({ peer: connection.name, error: reason.message }, warning);
    }
    this.listener.onBulkSettled();
  }

  private onCurrentClosed({ ack, mayHaveExpired }: ClientConnection, reason: CloseReason): void {
    if (ack === undefined) this.counters.connectFailures++;
    this.current = undefined;
    this.bulkFailure = undefined;
    // A connection that has expired during a pause of this process says nothing about the peer.
    if (this.dialing === undefined && mayHaveExpired) this.rotate();
    if (this.dialing === undefined) this.unavailable(reason);
    else this.setState('connecting');
  }

  private *connections(): Generator<ClientConnection> {
    if (this.current !== undefined) yield this.current;
    if (this.dialing !== undefined) yield this.dialing;
    if (this.bulk !== undefined) yield this.bulk;
    if (this.suspect !== undefined) yield this.suspect.connection;
    yield* this.retiring;
  }

  private dial(): void {
    this.timer?.cancel();
    this.timer = undefined;
    this.dialing = this.open(this.options.endpoint, this.options.target);
  }

  private open(endpoint: StreamEndpoint, target: ChannelOptions['target'] & ConnectTarget): ClientConnection {
    const connection = new ClientConnection(this, this.options, target);
    const keepsOrder = this.options.lanes === 1;
    connection.connect(target.address, (pace) =>
      connectToHost(this.options, endpoint, { ...pace, ...target, keepsOrder }, connection, this.lastPeer?.host),
    );
    return connection;
  }

  /**
   * Lets calls use the main connection unless a packet arrives on `bulk` within `waitMs`. The wait has several steps, so that a
   * process that was paused reads its socket before it decides.
   */
  private awaitBulk(bulk: ClientConnection, waitMs: number, stepsLeft = BULK_WAIT_STEPS): void {
    if (bulk !== this.bulk || bulk.state === 'open' || bulk.dial?.isAnswered === true) return;
    if (stepsLeft > 0) {
      this.options.clock.setTimer(waitMs / BULK_WAIT_STEPS, () => this.awaitBulk(bulk, waitMs, stepsLeft - 1));
      return;
    }
    this.overdueBulk = bulk;
    this.listener.onBulkSettled();
  }

  /**
   * A quiet bulk connection may be half-open, because the peer was restarted or a firewall has forgotten it. Its calls would wait
   * for the idle timeout, so it is closed if it stays silent for `silenceMs` although the peer has answered on `main`.
   */
  private checkBulk(bulk: ClientConnection, main: ClientConnection): void {
    const { clock, silenceMs } = this.options;
    const sinceMs = clock.nowMs();
    if (bulk.ack === undefined || sinceMs - Math.max(bulk.heardMs, this.bulkPingedMs) < BULK_QUIET_MS) return;
    this.bulkPingedMs = sinceMs;
    const isSilent = (): boolean => bulk.state === 'open' && bulk.heardMs < sinceMs;
    let timer: IdleTimer | undefined;
    bulk.probes.ping(() => timer?.stop());
    main.probes.ping(() => {
      if (!isSilent()) return;
      timer = new IdleTimer(clock, silenceMs, () => {
        if (isSilent()) this.drop(bulk);
      });
    });
  }

  /** The bulk connection must not stay with one process when the main connection has moved to another. */
  private onPeerIdentified(host: string, { id, bulkPort }: HelloAck): void {
    const { bulk, lastPeer } = this;
    this.lastPeer = { host, id };
    if (lastPeer === undefined) return;
    if (lastPeer.host === host && lastPeer.id === id) {
      // The node has restarted with another bulk port. No process owns the old port, so no stateless reset will arrive.
      if (bulk?.ack !== undefined && bulk.ack.bulkPort !== bulkPort) this.drop(bulk);
      return;
    }
    this.bulk = undefined;
    this.retiredBulk = undefined;
    this.bulkFailure = undefined;
    if (bulk !== undefined) this.retire(bulk);
  }

  /** Closes a suspect connection: after its last call if packets have arrived on it again, otherwise immediately. */
  private closeSuspect(suspect: SuspectConnection | undefined): void {
    if (suspect === undefined || this.suspect !== suspect) return;
    this.suspect = undefined;
    suspect.stop();
    if (suspect.hasReceived) this.retire(suspect.connection);
    else this.drop(suspect.connection);
  }

  /** The peer has answered the ping on a silent connection, so it was only slow, and needs no handshake. */
  private onSilenceEnded(connection: ClientConnection, sinceMs: number): void {
    const { suspect, options } = this;
    this.dialer.onAnswer(options.target.address, options.clock.nowMs() - sinceMs);
    if (suspect?.connection === connection && this.current === undefined) this.restore(suspect);
  }

  /** Uses a suspect connection for new calls again. */
  private restore(suspect: SuspectConnection): void {
    suspect.stop();
    this.suspect = undefined;
    this.current = suspect.connection;
    this.lastFailure = undefined;
    if (!suspect.connection.isWornOut) {
      this.dialing?.close(CLOSE_CODES.NONE, 'the connection is not needed');
      this.dialing = undefined;
      this.attempt = 0;
      this.timer?.cancel();
    } else if (this.dialing === undefined) this.schedule(() => this.dial());
    this.setState('ready');
    this.listener.onUsable(false);
  }

  /** Without a replacement, calls must fail or wait as they do without any connection. */
  private retireIfUnusable(): void {
    const { current } = this;
    if (current?.takesNoCalls !== true) return;
    this.current = undefined;
    this.retire(current);
  }

  /** A connection that has used up its streams is replaced immediately, and any other when a call needs it. */
  private retireBulk(bulk: ClientConnection): void {
    this.bulk = undefined;
    this.retiredBulk = bulk;
    this.retire(bulk);
    if (bulk.hasSpareStream && this.current !== undefined) this.bulkConnection(this.current);
    // Calls may be waiting for its hello.
    if (bulk.ack === undefined) this.listener.onBulkSettled();
  }

  /** What has ended the main connection, such as a restart of the peer, may have left the bulk connection half-open. */
  private closeIdleBulk(): void {
    const { bulk } = this;
    if (bulk?.ack === undefined || bulk.calls.size > 0) return;
    this.bulk = undefined;
    this.retire(bulk);
  }

  private retire(connection: ClientConnection): void {
    this.retiring.add(connection);
    if (connection.calls.size === 0) this.onIdle(connection);
    else connection.releaseStreams();
  }

  /** Uses a connection for new calls. The one that it replaces is closed after its last call. */
  private promote(connection: ClientConnection): void {
    const old = this.newest;
    if (this.current === undefined) this.closeIdleBulk();
    this.dialing = undefined;
    this.current = connection;
    if (this.suspect !== undefined) this.suspect.decideSoon();
    else if (old !== undefined) this.retire(old);
    // A bulk port that has answered may accept this node now, as after a change of certificates.
    if (this.bulkFailure?.by !== 'timeout') this.bulkFailure = undefined;
    this.timer?.cancel();
    connection.startAging();
    if (old !== undefined) this.listener.onReplaced();
  }

  /** The handshake is dropped before its timeout, which would report the cause, so the cause is recorded now. */
  private dropHandshake(handshake: ClientConnection): void {
    const message = handshake.connection?.whyNotOpen?.(Math.round(this.options.clock.nowMs() - handshake.readMs));
    if (message !== undefined) {
      this.lastFailure = { by: 'timeout', code: 0, reason: 'CONNECT_FAILED', wasOpen: false, message };
    }
    this.drop(handshake);
  }

  private drop(connection: ClientConnection): void {
    if (connection.ack === undefined) this.attempt += 1;
    const isMain = connection === this.current || connection === this.dialing;
    if (connection === this.current) this.current = undefined;
    if (connection === this.dialing) this.dialing = undefined;
    if (connection === this.bulk) this.bulk = undefined;
    if (isMain) {
      this.bulkFailure = undefined;
      if (this.dialing === undefined) this.timer?.cancel();
      if (this.current === undefined) this.setState(this.dialing === undefined ? 'idle' : 'connecting');
    }
    connection.close(CLOSE_CODES.REPLACED, 'the peer stopped responding');
  }

  /**
   * Whether a handshake is taking so long that a new one may help, which it does only if packets were lost. Without an
   * answer, a slow peer looks the same, so the limit doubles with each abandoned handshake.
   */
  private isOverdue({ dial, state, heardMs }: ClientConnection): boolean {
    const { clock, reconnect, silenceMs, target } = this.options;
    const nowMs = clock.nowMs();
    const health = processHealth(clock);
    if (dial === undefined || dial.hasJustResumed(health)) return false;
    // Only the hello is missing, which the transport's handshake timeout does not cover.
    if (state === 'open') return nowMs - heardMs >= silenceMs + this.dialer.patienceMs(target.address);
    if (dial.isAnswered || nowMs < dial.overdueMs) return false;
    const longestMs = Math.max(HANDSHAKE_MS, reconnect.maxMs);
    return nowMs - heardMs >= health.scale(Math.min(HANDSHAKE_MS * 2 ** this.attempt, longestMs));
  }

  private rotate(): void {
    if (this.current !== undefined) this.current.isWornOut = true;
    this.counters.rotations++;
    this.dial();
  }

  private unavailable(reason: CloseReason): void {
    const isNewLimit = showsConnectionLimit(reason.message) && !this.hasWarnedOfLimit;
    this.hasWarnedOfLimit ||= isNewLimit;
    this.lastFailure = reason;
    this.options.logger[isNewLimit ? 'warn' : 'debug']({ reason: reason.message }, 'not connected');
    this.setState('unavailable');
    this.listener.onUnavailable(reason);
    this.schedule(() => this.dial());
  }

  private schedule(action: () => void, delayMs?: number): void {
    if (this.state === 'closed') return;
    this.timer?.cancel();
    const pauseMs = delayMs ?? backoffMs(this.options.reconnect, this.attempt++, this.options.random.float());
    this.timer = this.options.clock.setTimer(pauseMs, action, { unref: true });
  }

  private setDraining(draining: boolean): void {
    if (this.peerDraining === draining) return;
    this.peerDraining = draining;
    this.listener.onChange(this.state);
  }

  private setState(state: ChannelState): void {
    if (this.state === state) return;
    this.state = state;
    this.listener.onChange(state);
  }
}

/** A handshake without an answer for this long may be abandoned. */
const HANDSHAKE_MS = 1_000;
/**
 * Calls wait two round trips for the bulk port's first response, and at least this long, because the peer has to sign
 * it.
 */
const BULK_WAIT_MS_MIN = 50;
/**
 * A snapshot stays on the connection on which it begins, and the main one would share its congestion window with
 * heartbeats. So directors also wait for the retransmission of a lost first flight (RFC 9002, section 6.2.2).
 */
const SNAPSHOT_WAIT_MS_MIN = 1_500;
const BULK_WAIT_STEPS = 5;
/** After this time without a packet, a bulk connection is pinged before it is trusted again. */
const BULK_QUIET_MS = 1_000;
const BULK_PORT_WARNING =
  'the bulk port of a peer is unreachable, so bulk transfers use its main port: open the port, or set bulkPort and advertiseBulkPort on that peer';
const SLOW_PEER_WARNING =
  'a peer was too slow to connect at its bulk port, so bulk transfers use its main port: check the load on its machine';
const CALLS_AFTER_LARGE_REPLY = 16;
/** With this many calls on the bulk connection, no further one is diverted. It is well below the stream limits of all presets. */
const DIVERTED_CALLS_MAX = 64;
