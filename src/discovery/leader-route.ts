import { type Clock, processHealth, REASONS, type RpcError, type Timer } from '../base/index.js';
import { type CallOptions, type Carrier, type Headers, LEADER_HEADER, type MethodRef, unary } from '../rpc/index.js';
import type { DirectorCall, KnownDirector } from './known-director.js';

/** What a route uses of its `Directors`. */
export interface RoutedDirectors {
  readonly near: KnownDirector;
  all(): Iterable<KnownDirector>;
  named(name: string): KnownDirector | undefined;
  after(director: KnownDirector): KnownDirector;
  learn(names: readonly string[]): void;
  /** Begins a search for a director that answers. */
  search(): void;
}

/**
 * Chooses the director for requests that only the leader can execute, and moves overdue calls to a better one instead of
 * waiting for their timeout. Any director passes such a request on, so the route leads directly to the leader only while that
 * answers this node.
 */
export class LeaderRoute {
  /** Whether the director that was asked last knows no leader. */
  isLeaderless = false;
  private readonly directors: RoutedDirectors;
  private readonly clock: Clock;
  /** The leader according to the directors. Only its name is kept, because a director that leaves the cluster is forgotten. */
  private leaderName = '';
  /** The highest term for which a director has named a leader. */
  private term = 0;
  /** Whether a late or failed call makes the node ask other directors. Jobs do not, or all workers would connect to them together. */
  private isEager = false;
  /** Takes the reads that another director has rejected, for example at its watch limit. That is no reason to move anything else. */
  private detourName = '';
  private checkTimer: Timer | undefined;
  private lastAsked: KnownDirector | undefined;
  private isAsking = false;

  constructor(directors: RoutedDirectors, clock: Clock) {
    this.directors = directors;
    this.clock = clock;
  }

  /** The director that receives the next request. */
  get director(): KnownDirector {
    const first = this.leaderOrNear;
    return first.isUsable ? first : ([...this.directors.all()].find(({ isUsable }) => isUsable) ?? first);
  }

  /** The leader while it answers this node, or else the node's usual director. */
  get leaderOrNear(): KnownDirector {
    const { leader } = this;
    return leader?.isUsable === true ? leader : this.directors.near;
  }

  /** The director that receives the next watch or stale read. */
  get reader(): KnownDirector {
    const detour = this.directors.named(this.detourName);
    return detour?.isLost === false ? detour : this.directors.near;
  }

  /** Whether the directors name this one as their leader. */
  leads({ name }: KnownDirector): boolean {
    return name === this.leaderName;
  }

  /** Watches a call until it is removed from `director.calls`. */
  track(director: KnownDirector, call: DirectorCall): void {
    director.calls.add(call);
    this.scheduleCheck();
  }

  /** Makes the route eager, and asks `director` for the leader and the others every few seconds. */
  refresh(director: KnownDirector): void {
    this.isEager = true;
    this.probe(director, REFRESH_MS);
  }

  /** The option of a request for the leader, with which the node follows the {@link LEADER_HEADER} of the reply. */
  readonly onHeaders = (headers: Headers): void => this.follow(headers[LEADER_HEADER] ?? '');

  /** Call this when a request for the leader has failed at `director`. */
  onFailure(director: KnownDirector, error: RpcError): void {
    if (!mayWorkElsewhere(error) || this.checkLost(director, error)) return;
    // Slowness is no reason to move: another director would pass the calls on to the same leader, which then has them twice.
    if (error.reason === 'DEADLINE' || (error.reason === 'OVERLOADED' && director === this.leader)) return;
    // An overloaded leader rejects the jobs of all workers, whose handshakes with other directors would add to the load.
    if (!this.isEager && error.reason !== 'NO_LEADER') return;
    director.isSuspected = true;
    this.askAnother(director);
  }

  /** Call this when a watch or a stale read has failed at `director`. */
  onReadFailure(director: KnownDirector, error: RpcError): void {
    if (!mayWorkElsewhere(error) || this.checkLost(director, error)) return;
    if (director === this.reader) this.detourName = this.directors.after(director).name;
  }

  /** Forgets the leader of another history, whose terms may be higher. */
  reset(): void {
    this.leaderName = '';
    this.detourName = '';
    this.term = 0;
  }

  /** Lets the connections close that the node does not need between calls. */
  releaseIdle(): void {
    for (const director of this.directors.all()) {
      const isRouted = !director.isLost && [this.leaderName, this.detourName].includes(director.name);
      if (!isRouted && !director.isBusy && director !== this.directors.near) director.release();
    }
  }

  private get leader(): KnownDirector | undefined {
    return this.directors.named(this.leaderName);
  }

  /** Connects to the leader that a director has named. Requests go there once it has answered. */
  private follow(name: string): void {
    const leader = this.directors.named(name);
    if (leader === undefined) return;
    const isNew = name !== this.leaderName;
    this.leaderName = name;
    leader.isSuspected = false;
    if (!leader.isUsable) this.probe(leader, isNew ? 0 : REFRESH_MS);
  }

  /** Returns whether the director is gone or about to go, and then searches for another one. */
  private checkLost(director: KnownDirector, { reason }: RpcError): boolean {
    director.isLost ||= !director.isConnected || reason === 'DRAINING' || reason === 'STARTING';
    if (director.isLost) this.directors.search();
    return director.isLost;
  }

  private scheduleCheck(): void {
    this.checkTimer ??= this.clock.setTimer(CHECK_MS, () => this.check(), { unref: true });
  }

  /** Runs while calls are pending. */
  private check(): void {
    this.checkTimer = undefined;
    const { near } = this.directors;
    for (const director of [...this.directors.all()]) {
      if (director.calls.size > 0) this.scheduleCheck();
      if (this.isOverdue(director)) this.onOverdue(director);
    }
    if (near.isSuspected) this.probe(near, PROBE_PAUSE_MS);
    this.moveOverdueCalls();
    this.releaseIdle();
  }

  /** All calls are late while the leader is slow, so lateness alone must add little load, and no connection for jobs. */
  private onOverdue(director: KnownDirector): void {
    this.probe(director, PROBE_PAUSE_MS);
    if (!director.isConnected) director.isLost = true;
    if (director.isLost) this.directors.search();
    if (director.isSuspected || (this.isEager && director === this.director)) this.askAnother(director);
  }

  private isOverdue({ calls: [oldest] }: { readonly calls: Iterable<DirectorCall> }): boolean {
    return oldest !== undefined && this.clock.nowMs() - oldest.startedMs >= OVERDUE_MS;
  }

  private moveOverdueCalls(): void {
    const better = this.director;
    if (!better.isUsable) return;
    for (const director of [...this.directors.all()]) {
      if (director === better || !this.isOverdue(director)) continue;
      if (director.isUsable && !this.leads(better)) continue;
      // A usable follower passes writes on, so they are not restarted. But a read may wait for its lagging log.
      const moved = [...director.calls].filter((call) => call.isForLeader && (call.isRead || !director.isUsable));
      for (const call of moved) call.abandon(`${better.name} is used instead`);
    }
  }

  /** Checks whether a director answers, unless it was probed within `pauseMs`. */
  private probe(director: KnownDirector, pauseMs: number): void {
    const askedMs = this.clock.nowMs();
    if (askedMs - director.probedMs < pauseMs) return;
    director.probedMs = Number.POSITIVE_INFINITY;
    const timeoutMs = Math.round(processHealth(this.clock).scale(PROBE_TIMEOUT_MS));
    const endPacketWatch = watchPackets(director.channel, this.clock);
    const settle = {
      resolve: (reply: unknown) => {
        endPacketWatch();
        director.probedMs = askedMs;
        this.onReply(director, reply);
      },
      reject: (error: RpcError) => {
        const isTransferring = endPacketWatch();
        director.probedMs = askedMs;
        // The channel of a forgotten director would be acquired again, and never released.
        if (this.directors.named(director.name) !== director) return;
        if (error.reason === 'DEADLINE' && isTransferring) return;
        if (error.reason === 'DEADLINE') director.onSilence(askedMs);
        director.isLost = true;
        if (director === this.directors.near) this.directors.search();
      },
    };
    director.channel.connect();
    director.channel.begin(LEADER, {}, { timeoutMs, priority: 'control' }, settle);
  }

  /** Asks the directors other than `late` for the leader, one after another. */
  private askAnother(late: KnownDirector): void {
    const next = this.directors.after(this.lastAsked ?? late);
    const asked = next === late ? this.directors.after(late) : next;
    if (this.isAsking || asked === late) return;
    this.lastAsked = asked;
    this.isAsking = true;
    const settle = {
      resolve: (reply: unknown) => {
        this.isAsking = false;
        this.onReply(asked, reply);
      },
      reject: () => {
        this.isAsking = false;
      },
    };
    asked.channel.begin(LEADER, { waitMs: LEADER_WAIT_MS, former: late.name }, ASK_OPTIONS, settle);
    this.scheduleCheck();
  }

  /** Applies a director's report of the leader and the other directors. Malformed fields are ignored. */
  private onReply(director: KnownDirector, reply: unknown): void {
    const { leader, term, directors } = (reply ?? {}) as Readonly<Record<string, unknown>>;
    if (Array.isArray(directors)) this.directors.learn(directors.filter((name) => typeof name === 'string'));
    const isCurrent = typeof leader === 'string' && typeof term === 'number' && term >= this.term;
    this.isLeaderless = typeof leader !== 'string';
    director.isLost = false;
    director.isSuspected = !isCurrent;
    if (!isCurrent) return;
    // A deposed leader may not know it yet.
    const former = this.leader;
    if (former !== undefined && former !== director && former.name !== leader) former.isSuspected = true;
    this.term = term;
    if (this.isEager) this.follow(leader);
    this.moveOverdueCalls();
  }
}

/**
 * Returns a function that ends the watch, and reports whether packets were arriving for most of it. They do during a transfer in either
 * direction, however long the link's queue is. A single check could coincide with the heartbeat of a director that receives nothing
 * from this node.
 */
function watchPackets(channel: Carrier, clock: Clock): () => boolean {
  const vote = (): number => (clock.nowMs() - channel.heardMs < OVERDUE_MS ? 1 : -1);
  let votes = 0;
  const check = (): void => {
    votes += vote();
    timer = clock.setTimer(CHECK_MS, check, { unref: true });
  };
  let timer = clock.setTimer(CHECK_MS, check, { unref: true });
  return () => {
    timer.cancel();
    return votes + vote() > 0;
  };
}

/** Whether the director may be broken, knows no leader, or has rejected the request before a handler saw it. */
function mayWorkElsewhere({ reason, maybeExecuted }: RpcError): boolean {
  const { arrived, againstPeer } = REASONS[reason];
  // With `maybeExecuted`, the call was only interrupted by a change of the leader.
  return againstPeer || arrived === 'no' || arrived === 'atNode' || (reason === 'NO_LEADER' && !maybeExecuted);
}

const LEADER: MethodRef = { name: 'flotilla.metadata.leader', definition: unary({ idempotent: true }) };
const ASK_OPTIONS: CallOptions = { timeoutMs: 500, priority: 'control' };
/** A director that knows of no other leader replies as soon as one is elected, or after this time. */
const LEADER_WAIT_MS = 400;
/** Even a busy director replies sooner. */
const PROBE_TIMEOUT_MS = 1_000;
const PROBE_PAUSE_MS = 1_000;
const REFRESH_MS = 5_000;
const CHECK_MS = 100;
const OVERDUE_MS = 250;
