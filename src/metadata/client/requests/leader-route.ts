import {
  type Clock,
  formatAddress,
  isTransient,
  type Logger,
  type Random,
  RpcError,
  type Settle,
  type SocketAddress,
  type Timer,
} from '../../../base/index.js';
import type { CommandSettle } from '../../../raft/index.js';
import {
  type CallOptions,
  type ChannelPool,
  type Headers,
  type MethodRef,
  methodRef,
  type NodeChannel,
} from '../../../rpc/index.js';
import { LEADER_HEADER, type LeaderReply, MetadataService } from '../../service.js';
import { DirectorSelector, type KnownDirector, type PendingAttempt } from './director-selector.js';

export interface LeaderRouteDependencies {
  /** The directors known to the rest of the client. These report the others on request. */
  readonly directors: () => readonly SocketAddress[];
  /** The channels to the directors. They may be shared, and their owner closes them. */
  readonly channels: ChannelPool;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * Sends a client's calls to directors, and finds the leader in two ways: followers name it in their replies, and when a reply is
 * slow, the client asks another director. If the leader has changed, calls pending on the old one are abandoned, so that they
 * are retried on the new one immediately, instead of after their timeout. Keys and jobs share one route, and so its evidence.
 */
export class LeaderRoute {
  /** Whether the director that was asked last knows no leader. */
  isLeaderless = false;
  /** Pass this as the `onHeaders` option of a call whose reply may name the leader. */
  readonly onHeaders = (headers: Headers): void => {
    const leader = headers[LEADER_HEADER];
    if (leader !== undefined) this.selector.follow(leader);
  };
  private readonly deps: LeaderRouteDependencies;
  private readonly selector: DirectorSelector;
  private keepsChannels = false;
  private checkTimer: Timer | undefined;
  private isAskingForLeader = false;
  private askedForDirectorsAtMs = Number.NEGATIVE_INFINITY;
  private knownDirectors: readonly SocketAddress[];
  private lastAsked: KnownDirector | undefined;
  /** The director that has taken over the relayed calls of a suspected one. */
  private substitute: { readonly director: KnownDirector; readonly untilMs: number } | undefined;

  constructor(deps: LeaderRouteDependencies) {
    this.deps = deps;
    this.knownDirectors = deps.directors();
    this.selector = new DirectorSelector(this.knownDirectors, deps.channels, deps.clock, deps.random);
  }

  get leader(): KnownDirector {
    return this.selector.leader;
  }

  get near(): KnownDirector {
    return this.selector.near;
  }

  /** Makes one attempt of a key-value request. If it is abandoned, it fails with `PROPOSAL_UNKNOWN`. */
  begin(
    director: KnownDirector,
    method: MethodRef,
    input: Uint8Array,
    options: CallOptions,
    settle: CommandSettle,
    isForLeader: boolean,
  ): void {
    const attempt = new DirectorAttempt(this, director, this.deps.clock.nowMs(), isForLeader, settle);
    director.channel.begin(method, input, options, attempt);
    this.askForDirectors(director);
    this.scheduleCheck();
  }

  /**
   * Makes a call that any director passes on to the leader. It starts at the `usual` director, unless that has a substitute. The
   * calls of a suspected director move together and in order, as soon as another director names a leader.
   *
   * @param send makes the call, and again after each move. `abandoned` aborts when it moves on.
   */
  relay(
    usual: () => SocketAddress,
    send: (channel: NodeChannel, abandoned: AbortSignal) => Promise<unknown>,
  ): Promise<unknown> {
    const { clock } = this.deps;
    const { substitute } = this;
    // A call that returned while the substitute has earlier ones could overtake them.
    if (substitute?.director.relayed.size === 0 && clock.nowMs() >= substitute.untilMs) this.substitute = undefined;
    return new Promise((resolve, reject) => {
      const sendTo = (director: KnownDirector): void => {
        const abandoned = new AbortController();
        const moveTo = (next: KnownDirector): void => {
          director.relayed.delete(call);
          abandoned.abort();
          sendTo(next);
        };
        const call = { startedMs: clock.nowMs(), moveTo };
        const onReply = (reply: unknown): void => {
          director.relayed.delete(call);
          director.isSuspected = false;
          resolve(reply);
        };
        director.relayed.add(call);
        send(director.channel, abandoned.signal).then(onReply, (error: unknown) => {
          if (!director.relayed.delete(call)) return;
          this.onRelayFailed(director, RpcError.from(error));
          reject(error);
        });
      };
      sendTo(this.substitute?.director ?? this.selector.add(usual()));
      this.scheduleCheck();
    });
  }

  /** A call to the director of `director` has failed. */
  onDirectorFailed(director: KnownDirector, error: RpcError): void {
    this.addKnownDirectors();
    this.selector.onFailure(director, error);
  }

  /** Keeps channels open between calls, as the key-value store needs. The route may be older than the present connections. */
  keepChannels(): void {
    const { selector } = this;
    this.keepsChannels = true;
    this.addKnownDirectors();
    selector.near = selector.connected ?? selector.near;
    selector.leader = selector.near;
  }

  releaseChannels(): void {
    this.keepsChannels = false;
    this.selector.close();
  }

  /** Asks a director for all directors and the leader, once every few seconds, because both may change. */
  askForDirectors(director: KnownDirector): void {
    const nowMs = this.deps.clock.nowMs();
    if (nowMs - this.askedForDirectorsAtMs < ASK_FOR_DIRECTORS_MS) return;
    this.askedForDirectorsAtMs = nowMs;
    const settle = {
      resolve: (reply: unknown) => this.onLeaderReply(director, reply),
      reject: () => {
        this.askedForDirectorsAtMs = Number.NEGATIVE_INFINITY;
      },
    };
    director.channel.begin(LEADER, {}, ASK_OPTIONS, settle);
  }

  private onRelayFailed(director: KnownDirector, error: RpcError): void {
    if (director === this.substitute?.director && isTransient(error)) this.substitute = undefined;
    // A call that may have been executed was only interrupted by a change of the leader.
    if (error.reason !== 'NO_LEADER' || error.maybeExecuted) return;
    director.isSuspected = true;
    this.askForLeader(director);
  }

  private scheduleCheck(): void {
    this.checkTimer ??= this.deps.clock.setTimer(CHECK_MS, () => this.checkPending(), { unref: true });
  }

  /** Runs while calls are pending, and checks the directors whose replies are overdue. */
  private checkPending(): void {
    this.checkTimer = undefined;
    this.addKnownDirectors();
    const nowMs = this.deps.clock.nowMs();
    let isBusy = false;
    for (const director of this.selector.all()) {
      if (director.isBusy) isBusy = true;
      else if (!this.keepsChannels) director.close();
      if (isOverdue(director.pending, nowMs)) {
        this.probeLiveness(director);
        if (director === this.selector.leader) this.askForLeader(director);
      }
      if (isOverdue(director.relayed, nowMs)) {
        // All relayed calls are late while the leader is slow, so lateness alone must add little load, and no connection.
        if (nowMs - director.probedMs >= RELAY_PROBE_MS) this.probeLiveness(director);
        if (director.isSuspected) this.askForLeader(director);
      }
    }
    if (isBusy) this.scheduleCheck();
  }

  /**
   * Probes a director whose reply is overdue. If it responds and is the leader, it is merely slow. If another director
   * is the leader, calls move there. If it does not respond, the connection or the process is gone, and the next call
   * reconnects.
   */
  private probeLiveness(silent: KnownDirector): void {
    if (silent.isProbing) return;
    silent.isProbing = true;
    const askedMs = this.deps.clock.nowMs();
    silent.probedMs = askedMs;
    const isForKeys = silent.pending.size > 0;
    const settle = {
      resolve: (reply: unknown) => {
        silent.isProbing = false;
        this.onLeaderReply(silent, reply);
        // It is alive but lags behind the leader, for example because its disk is full. Retry its calls on the leader.
        const { leader } = this.selector;
        if (silent !== leader && leader.isReachable) silent.abandonLeaderCalls(`${leader.address} is used instead`);
      },
      reject: () => {
        silent.isProbing = false;
        silent.isSuspected = true;
        // Relayed calls may have to stay, and later ones would overtake them on a new connection.
        if (!isForKeys) return;
        if (silent.pending.size > 0 && silent !== this.selector.leader) this.selector.leave(silent);
        silent.onSilence('it does not respond', askedMs);
      },
    };
    silent.channel.begin(LEADER, {}, ALIVE_OPTIONS, settle);
  }

  /** Adds the directors that the rest of the client has learned of. */
  private addKnownDirectors(): void {
    const known = this.deps.directors();
    if (known === this.knownDirectors) return;
    this.knownDirectors = known;
    this.selector.learn('client', known.map(formatAddress));
  }

  /** Asks a director other than `silent` for the leader. */
  private askForLeader(silent: KnownDirector): void {
    if (this.isAskingForLeader || this.selector.size < 2) return;
    const next = this.selector.after(this.lastAsked ?? silent);
    const asked = next === silent ? this.selector.after(silent) : next;
    this.lastAsked = asked;
    if (asked === silent) return;
    this.isAskingForLeader = true;
    const settle = {
      resolve: (reply: unknown) => {
        this.isAskingForLeader = false;
        this.onLeaderReply(asked, reply);
        if (silent === this.selector.leader && silent.channel.state !== 'ready') this.selector.avoidAsLeader(silent);
        if (silent !== this.selector.leader) silent.abandon(`${this.selector.leader.address} is used instead`);
        // A silent leader may be slow, but a substitute may also be out of this client's reach.
        const mayLeave = silent !== this.selector.leader || silent === this.substitute?.director;
        if (silent.isSuspected && !asked.isSuspected && mayLeave) this.replace(silent, asked);
      },
      reject: () => {
        this.isAskingForLeader = false;
      },
    };
    asked.channel.begin(LEADER, { waitMs: LEADER_WAIT_MS, former: silent.address }, ASK_OPTIONS, settle);
  }

  /** `director` has just answered, so unlike the leader that it names, it is alive and needs no further handshake. */
  private replace(suspected: KnownDirector, director: KnownDirector): void {
    this.substitute = { director, untilMs: this.deps.clock.nowMs() + SUBSTITUTE_MS };
    for (const call of [...suspected.relayed]) call.moveTo(director);
  }

  /** Applies a director's report of the leader and the other directors. Malformed fields are ignored. */
  private onLeaderReply(director: KnownDirector, reply: unknown): void {
    const { leader, term, directors } = (reply ?? {}) as Partial<LeaderReply>;
    if (Array.isArray(directors)) {
      const named = directors.filter((director) => typeof director === 'string');
      this.selector.learn('director', named.slice(0, NAMED_MAX));
    }
    this.isLeaderless = typeof leader !== 'string';
    director.isSuspected = this.isLeaderless || Number(term) < this.selector.term;
    if (typeof leader !== 'string' || typeof term !== 'number') return;
    if (this.selector.follow(leader, term)) {
      this.deps.logger.debug({ leader, term, toldBy: director.address }, 'the metadata client follows another leader');
    }
  }
}

function isOverdue([oldest]: Iterable<{ readonly startedMs: number }>, nowMs: number): boolean {
  return oldest !== undefined && nowMs - oldest.startedMs >= ASK_AFTER_MS;
}

/** One call to one director. After `abandon` its answer is ignored. */
class DirectorAttempt implements Settle, PendingAttempt {
  private readonly director: KnownDirector;
  readonly startedMs: number;
  readonly isForLeader: boolean;
  private readonly route: LeaderRoute;
  private settle: CommandSettle | undefined;

  constructor(
    route: LeaderRoute,
    director: KnownDirector,
    startedMs: number,
    isForLeader: boolean,
    settle: CommandSettle,
  ) {
    this.route = route;
    this.director = director;
    this.startedMs = startedMs;
    this.isForLeader = isForLeader;
    this.settle = settle;
    director.pending.add(this);
  }

  resolve(value: unknown): void {
    const settle = this.end();
    if (settle === undefined) return;
    if (value instanceof Uint8Array) settle.resolve(value);
    else
      settle.reject(
        RpcError.of('PEER_VIOLATION', `director ${this.director.address} answered with something other than bytes`),
      );
  }

  reject(error: RpcError): void {
    const settle = this.end();
    if (settle === undefined) return;
    this.route.onDirectorFailed(this.director, error);
    settle.reject(error);
  }

  abandon(why: string): void {
    this.end()?.reject(RpcError.of('PROPOSAL_UNKNOWN', `no answer from director ${this.director.address}: ${why}`));
  }

  private end(): CommandSettle | undefined {
    const { settle } = this;
    this.settle = undefined;
    if (settle !== undefined) this.director.pending.delete(this);
    return settle;
  }
}

const LEADER = methodRef(MetadataService, 'leader');
const ASK_OPTIONS: CallOptions = { timeoutMs: 500, priority: 'control' };
/** A director that knows of no other leader replies as soon as one is elected, or after this time. */
const LEADER_WAIT_MS = 400;
/** Timeout of a liveness probe. Even a busy director replies sooner. */
const ALIVE_OPTIONS: CallOptions = { timeoutMs: 1_000, priority: 'control' };
const CHECK_MS = 100;
const ASK_FOR_DIRECTORS_MS = 5_000;
/** When a reply takes longer, the client probes the director and asks another one for the leader. */
const ASK_AFTER_MS = 250;
/** The interval between the probes of a director whose relayed calls are late. */
const RELAY_PROBE_MS = 1_000;
/** Long enough for the client to notice that its usual director is lost. */
const SUBSTITUTE_MS = 5_000;
/** More directors than any cluster has. Further addresses in a reply are ignored. */
const NAMED_MAX = 32;
