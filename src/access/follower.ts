import {
  Backoff,
  type Clock,
  formatAddress,
  IdleTimer,
  type Logger,
  processHealth,
  type Random,
  RpcError,
  type SocketAddress,
  sameAddress,
  showsConnectionLimit,
  type Timer,
  waitAtMost,
} from '../base/index.js';
import { type BackoffOptions, CallCarrier, type ChannelPool, isMoved, methodRef, watchAnswer } from '../rpc/index.js';
import type { AccessControl, AccessState } from './access-control.js';
import { ACCESS_HEARTBEAT_MS, AccessService, decodeAccessState } from './service.js';

export interface AccessFollowerDependencies {
  /** Receives the state from the directors. */
  readonly control: AccessControl;
  /** The director that this node uses for other things, so that they share a connection. `undefined` before the first. */
  readonly director: () => SocketAddress | undefined;
  /** The channels to the directors. Others may use them too, and their owner closes them. */
  readonly channels: Pick<ChannelPool, 'acquire'>;
  /** Backoff between attempts while no director can be reached. */
  readonly reconnect: BackoffOptions;
  /** Are notified of each state and of each lost director, and closed with the follower. Default: the rules never expire. @internal */
  readonly expiries?: readonly { confirm(requestedMs: number): void; onLost?(): void; close(): void }[];
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * Keeps the rules and the deny list of a worker or client in sync with a director. While no director is reachable, the last known
 * state applies, unless it expires.
 */
export class AccessFollower {
  /** Whether the current watch has delivered a state. @internal */
  isFollowing = false;
  private receivedMs = 0;
  /** The connection of the latest watch. */
  private carrier: CallCarrier | undefined;
  private readonly deps: AccessFollowerDependencies;
  private readonly ended = new AbortController();
  private running: Promise<void> | undefined;
  private firstState = Promise.withResolvers<void>();
  /** The last state of the former history, which applies until the present one has sent its own. */
  private former: AccessState | undefined;
  private readonly backoff: Backoff;
  /** Ends the current attempt and the backoff after it. */
  private attempt = new AbortController();
  /** The director of the current attempt; `undefined` during the backoff. */
  private watched: SocketAddress | undefined;
  /** The error of the last attempt, if the director was at one of its limits. */
  private limitError: RpcError | undefined;

  constructor(deps: AccessFollowerDependencies) {
    this.deps = deps;
    this.backoff = new Backoff(deps, deps.reconnect);
  }

  /** The time since a director has last sent a state. @internal */
  get stateAgeMs(): number {
    return processHealth(this.deps.clock).leaseClock.nowMs() - this.receivedMs;
  }

  private get hasState(): boolean {
    return this.deps.control.state !== this.former;
  }

  start(): void {
    this.running ??= this.run();
  }

  /**
   * Resolves when the node knows the rules of the present history. Skips the current backoff.
   *
   * @throws RpcError `STARTING` after `timeoutMs`
   */
  async known(timeoutMs: number): Promise<void> {
    const { clock, director } = this.deps;
    if (this.hasState) return;
    this.skipBackoff();
    await waitAtMost(clock, timeoutMs, this.firstState.promise, this.ended.signal);
    if (this.hasState) return;
    const { limitError } = this;
    if (limitError !== undefined) throw RpcError.of('STARTING', limitError.message, { cause: limitError });
    const address = director();
    const where = address === undefined ? '' : ` at ${formatAddress(address)}`;
    throw RpcError.of('STARTING', `no director has answered${where}`);
  }

  /** Follows the director that the node has just found, instead of waiting for a silent one or for the backoff. @internal */
  onDirectorFound(address: SocketAddress): void {
    if (this.watched === undefined || !sameAddress(this.watched, address)) this.restart();
  }

  /** Asks the new cluster for its state now. @internal */
  onNewHistory(): void {
    if (this.hasState) this.firstState = Promise.withResolvers<void>();
    this.former = this.deps.control.state;
    this.restart();
  }

  /**
   * Enforces the deny list with which a registry watch has begun. That list may be older or newer than the messages of this
   * watch, so it only adds certificates, and a new watch settles the difference.
   *
   * The registry watch also notices a dead connection first, as after a suspend. If this watch has missed heartbeats too, it
   * would otherwise miss revocations until its own timeout.
   *
   * @internal
   */
  onDenied(fingerprints: readonly string[]): void {
    const silentMs = this.isFollowing ? this.deps.clock.nowMs() - (this.carrier?.heardMs ?? 0) : 0;
    if (this.deps.control.denyAlso(fingerprints) || silentMs > 2 * ACCESS_HEARTBEAT_MS) this.restart();
  }

  async close(): Promise<void> {
    this.ended.abort();
    this.attempt.abort();
    await this.running;
    for (const expiry of this.deps.expiries ?? []) expiry.close();
  }

  /** Requests the current state now. @internal */
  restart(): void {
    this.attempt.abort();
  }

  /** Tries again now, but does not interrupt an attempt. @internal */
  skipBackoff(): void {
    if (this.watched === undefined) this.restart();
  }

  private async run(): Promise<void> {
    const { logger, director } = this.deps;
    while (!this.ended.signal.aborted) {
      this.attempt = new AbortController();
      this.watched = director();
      try {
        if (this.watched !== undefined) await this.follow(this.watched, this.attempt.signal);
      } catch (thrown) {
        if (this.attempt.signal.aborted || isMoved(thrown)) continue;
        const error = RpcError.from(thrown);
        this.limitError = error.reason === 'OVERLOADED' || showsConnectionLimit(error.message) ? error : undefined;
        logger.debug({ error: error.message }, 'the access rules are not up to date');
      }
      this.watched = undefined;
      await this.backoff.wait(this.attempt.signal);
    }
  }

  /** Follows one director until that fails, or `signal` is aborted. */
  private async follow(address: SocketAddress, signal: AbortSignal): Promise<void> {
    const { channels, clock, control } = this.deps;
    const { channel, release } = channels.acquire({ address, role: 'director', id: undefined });
    const watch = new AbortController();
    signal.addEventListener('abort', () => watch.abort(), { once: true });
    const onSilence = (sinceMs: number): void => {
      watch.abort(RpcError.of('CONNECTION_LOST', 'the director has stopped sending heartbeats'));
      channel.onSilence(sinceMs);
    };
    const carrier = new CallCarrier(channel);
    this.carrier = carrier;
    const idle = new IdleTimer(clock, processHealth(clock).scale(SILENCE_MS_MAX), onSilence, () => carrier.heardMs);
    // Only a starting node is in a hurry. Later, a new handshake every second would add to the load of a slow director.
    const first = control.state === undefined ? watchAnswer(channel, clock) : undefined;
    const moving = this.restartOnMove(address);
    const requestedMs = processHealth(clock).leaseClock.nowMs();
    try {
      const options = {
        priority: 'control',
        signal: watch.signal,
        timeoutMs: 0,
        onCarrier: carrier.onCarrier,
      } as const;
      for await (const message of channel.serverStream(WATCH, {}, options)) {
        if (signal.aborted) return;
        idle.restart();
        first?.cancel();
        const state = decodeAccessState(message);
        if (state === undefined) continue;
        idle.setTimeoutMs(SILENCE_MS_MAX);
        this.use(state, requestedMs);
        this.backoff.reset();
      }
    } finally {
      this.isFollowing = false;
      for (const expiry of this.deps.expiries ?? []) expiry.onLost?.();
      idle.stop();
      first?.cancel();
      moving.cancel();
      release();
    }
  }

  /** Otherwise the director that all nodes were started with would keep a connection to each of them. */
  private restartOnMove(from: SocketAddress): Pick<Timer, 'cancel'> {
    const { clock, director } = this.deps;
    const check = (): void => {
      if (sameAddress(director() ?? from, from)) timer = clock.setTimer(MOVE_CHECK_MS, check, { unref: true });
      else this.restart();
    };
    let timer = clock.setTimer(MOVE_CHECK_MS, check, { unref: true });
    return { cancel: () => timer.cancel() };
  }

  /** @param requestedMs the state includes all changes that were made before this time of the lease clock */
  private use(state: AccessState, requestedMs: number): void {
    this.isFollowing = true;
    this.receivedMs = processHealth(this.deps.clock).leaseClock.nowMs();
    this.deps.control.replace(state);
    if (this.former !== undefined) this.warnOfDifference(this.former, state);
    this.former = undefined;
    for (const expiry of this.deps.expiries ?? []) expiry.confirm(requestedMs);
    this.firstState.resolve();
  }

  /**
   * A restore undoes later revocations. Keeping them here would only hide that, because the directors and every restarted node
   * accept those certificates. But running nodes are the only ones that can still name them.
   */
  private warnOfDifference(former: AccessState, state: AccessState): void {
    const noLongerDenied = former.denied.filter((fingerprint) => !this.deps.control.isDenied(fingerprint));
    if (noLongerDenied.length === 0 && former.digest === state.digest) return;
    const message =
      'the access rules or the deny list of the new cluster differ: repeat the grants and revocations that it lacks';
    this.deps.logger.warn(noLongerDenied.length === 0 ? {} : { noLongerDenied }, message);
  }
}

const WATCH = methodRef(AccessService, 'watch');
/** A shorter timeout would mistake a slow director for a dead one. */
const SILENCE_MS_MAX = 5 * ACCESS_HEARTBEAT_MS;
/** A worker may change its director with every renewal while directors are slow, which the watch need not follow. */
const MOVE_CHECK_MS = 10_000;
