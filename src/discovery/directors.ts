import {
  type Clock,
  formatAddress,
  isIp,
  Listeners,
  type Logger,
  type NodeId,
  type Random,
  type SocketAddress,
  validAddresses,
} from '../base/index.js';
import { ChannelPool, type ChannelTarget, type OpenChannel } from '../rpc/index.js';
import { Informants } from './informants.js';
import { anyDirectorAt, KnownDirector } from './known-director.js';
import { LeaderRoute } from './leader-route.js';
import { OwnCluster } from './own-cluster.js';
import { ProbeRace, SINGLE_DIRECTOR_MS } from './probe-race.js';
import { findBetterSeed } from './seed-vote.js';

export interface DirectorsDependencies {
  /** The addresses that the user has configured, at least one. Any of them will do, because it lists the others. */
  readonly seeds: readonly SocketAddress[];
  readonly open: OpenChannel;
  /** Returns workers that can be asked where the directors are, in case all of them have moved. */
  readonly workers?: (() => readonly { readonly id: NodeId; readonly address: SocketAddress }[]) | undefined;
  /** Returns where directors may be according to gossip. */
  readonly gossipedDirectors?: (() => readonly string[]) | undefined;
  /** Returns all IP addresses of a host name. */
  readonly resolve?: ((name: string) => Promise<readonly string[]>) | undefined;
  /** Whether to probe one director at a time. That can take long, but spares starved directors most handshakes. */
  readonly isPatient?: (() => boolean) | undefined;
  /** Called when a probe has failed because of a certificate, for example that of a worker. */
  readonly onRejection?: (() => void) | undefined;
  /** Called when a search has found a director that is in contact with the leader. */
  readonly onFound?: ((address: SocketAddress) => void) | undefined;
  readonly clock: Clock;
  readonly random: Random;
  readonly logger: Logger;
}

/**
 * A node's only view of the directors: where they are, which of them answer, and which cluster they belong to. The registration,
 * the registry watch, keys and jobs all use it, so what one of them observes benefits the others.
 *
 * The candidates are the seeds, which are never forgotten, the latest list from a director, and the latest suggestions from
 * gossip, other nodes or DNS.
 */
export class Directors {
  /** The node's channels. Those to directors connect only to the node's own cluster. */
  readonly channels: ChannelPool;
  readonly route: LeaderRoute;
  readonly cluster: OwnCluster;
  /** Whether the latest search has found a director that was ready. */
  hasFoundReady = false;
  private readonly deps: DirectorsDependencies;
  private readonly informants: Informants;
  private readonly newHistory = new Listeners();
  private readonly closed = new AbortController();
  private readonly known = new Map<string, KnownDirector>();
  /** The directors whose latest probe has failed with `NO_LEADER`, by address. */
  private readonly withoutLeader = new Set<string>();
  /** The addresses that each seed host name last resolved to, if there were several. */
  private readonly resolved = new Map<SocketAddress, readonly string[]>();
  private seeds: readonly SocketAddress[];
  private learned: readonly SocketAddress[] = [];
  private suggested: readonly SocketAddress[] = [];
  private addresses: readonly SocketAddress[] = [];
  private chosen: KnownDirector | undefined;
  private race: ProbeRace | undefined;
  private turns = 0;
  /** When a search last ended at another director than the one that it was waiting for. */
  private movedMs = 0;
  /** The searches of {@link search} that have failed in a row. */
  private failures = 0;
  private searchAtMs = Number.NEGATIVE_INFINITY;

  constructor(deps: DirectorsDependencies) {
    const { seeds, open, clock, random, logger } = deps;
    const cluster = new OwnCluster({ directorAt: (name) => this.known.get(name), clock, logger });
    this.deps = deps;
    this.cluster = cluster;
    this.channels = new ChannelPool((to) => open(to.role === 'director' ? { ...to, cluster } : to), clock);
    this.route = new LeaderRoute(this, clock);
    this.informants = new Informants({ ...deps, channels: this.channels });
    this.seeds = seeds;
    this.update();
    // Every node begins with a random director, so that they spread over all of them.
    const first = random.int(seeds.length);
    this.prefer([...seeds.slice(first), ...seeds.slice(0, first)]);
  }

  /** The id of the node's cluster, once a director has named it. */
  get clusterId(): string | undefined {
    return this.cluster.id;
  }

  get size(): number {
    return this.addresses.length;
  }

  /** The address of {@link near}; `undefined` until the node has used a director. */
  get current(): SocketAddress | undefined {
    return this.chosen?.address;
  }

  /** The director for everything that any of them can serve. */
  get near(): KnownDirector {
    this.chosen ??= this.add(this.next());
    return this.chosen;
  }

  /** Whether most directors have reported that they have no leader, so that the others cannot have one either. */
  get lacksLeader(): boolean {
    return this.withoutLeader.size > this.size / 2;
  }

  list(): readonly SocketAddress[] {
    return this.addresses;
  }

  /** The latest list from a director, or else the seeds. */
  members(): readonly SocketAddress[] {
    return this.learned.length > 0 ? this.learned : this.seeds;
  }

  /** The candidates, and former ones that are still in use. */
  all(): Iterable<KnownDirector> {
    return this.known.values();
  }

  named(name: string): KnownDirector | undefined {
    return this.known.get(name);
  }

  /** The next director after `director` that is not lost; if there is none, the next one. */
  after(director: KnownDirector): KnownDirector {
    const known = [...this.known.values()];
    const at = known.indexOf(director);
    const others = [...known.slice(at + 1), ...known.slice(0, Math.max(0, at))];
    return others.find(({ isLost }) => !isLost) ?? others[0] ?? director;
  }

  /**
   * Calls `listener` when the node has moved to another cluster, before any reply from there arrives. Everything that the node has
   * read from its directors is void then. Returns a function that removes the listener.
   */
  onNewHistory(listener: () => void): () => void {
    return this.newHistory.add(listener);
  }

  /**
   * Returns a director that answers and is in contact with the leader. Concurrent callers share one search.
   *
   * A silent director costs at most 250 ms: then the next one is probed too, and the first successful reply wins.
   * Probing sequentially would take longer than the lease of a worker when two directors are gone.
   *
   * If there is no successful reply in the first search, one without a leader is returned, or else the one that was probed first, and
   * a call to it reports what is wrong. A later search means that the node has lost its director, so it also looks for further
   * addresses, and may move the node to another cluster.
   *
   * @param failures how many attempts in a row have failed; each gives directors more time to answer
   * @param signal aborts the search
   * @throws RpcError the rejection of a director, or else the error of the first probe, when a later search fails
   */
  async find(failures: number, signal: AbortSignal): Promise<SocketAddress> {
    const { channels, withoutLeader, deps } = this;
    if (deps.gossipedDirectors !== undefined) this.suggest(deps.gossipedDirectors());
    const isLost = this.chosen !== undefined;
    // A single director needs no probe, unless it was lost: then it may have moved.
    if (this.size === 1 && !isLost) return this.near.address;
    const isSequential = deps.isPatient?.() === true;
    const awaited = isSequential ? this.awaited() : undefined;
    if (this.race?.isRunning !== true) {
      const options = { ...deps, channels, directors: this, withoutLeader, failures, isSequential };
      this.race = new ProbeRace(options, awaited?.address ?? this.next(), isLost);
    }
    const { race } = this;
    try {
      const found = await race.wait(signal);
      const better = isLost || isSequential || signal.aborted ? undefined : await this.betterSeed(race.listed);
      if (signal.aborted) return found;
      if (better !== undefined) return this.moveTo(better);
      if (race.hasSucceeded) deps.onFound?.(found);
      this.use(found);
      return found;
    } catch (error) {
      const successor = this.successorAfter(race);
      if (successor === undefined) throw error;
      return this.moveTo(successor);
    } finally {
      this.hasFoundReady = race.hasSucceeded;
      if (this.chosen !== awaited) this.movedMs = deps.clock.nowMs();
    }
  }

  /** Searches on behalf of the calls to a lost director. They move when another one has answered. */
  search(): void {
    const { clock } = this.deps;
    if (clock.nowMs() < this.searchAtMs || this.closed.signal.aborted) return;
    this.searchAtMs = Number.POSITIVE_INFINITY;
    const end = (failures: number): void => {
      this.failures = failures;
      this.searchAtMs = clock.nowMs() + SEARCH_PAUSE_MS;
    };
    this.find(this.failures, this.closed.signal).then(
      () => end(0),
      () => end(this.failures + 1),
    );
  }

  /**
   * Call this when a director has answered. It takes over from those that are lost. It also replaces an idle {@link near}, but
   * moving watches costs more than a late answer.
   */
  use(address: SocketAddress): void {
    const director = this.add(address);
    director.isLost = false;
    this.informants.reset();
    this.withoutLeader.clear();
    if (this.chosen?.isBusy !== true || this.chosen.isLost) this.chosen = director;
    for (const other of [...this.all()]) if (other.isLost) other.abandon(`${director.name} is used instead`);
    this.route.releaseIdle();
  }

  /** Makes {@link next} return these directors first, in this order. */
  prefer(order: readonly SocketAddress[]): void {
    for (const director of this.all()) director.turn = Math.max(0, director.turn);
    for (const [index, address] of order.entries()) this.add(address).turn = index - order.length;
  }

  /**
   * Randomises the order in which the other directors are tried next. In a fixed order, all clients of a lost director
   * would move to the same one, and after a rolling restart one director would have them all.
   */
  shuffle(): void {
    const untried = this.addresses.filter((address) => this.add(address).turn <= 0);
    for (const director of [...untried, ...this.learned].map((address) => this.add(address))) {
      // A fraction sorts after the addresses that are added later, and before those that `next` has returned.
      if (director !== this.chosen) director.turn = this.deps.random.float();
    }
  }

  /** Returns the least recently returned director, so that new ones come first. */
  next(): SocketAddress {
    const candidates = this.addresses.map((address) => this.add(address));
    const director = candidates.reduce((best, each) => (each.turn < best.turn ? each : best));
    director.turn = ++this.turns;
    return director.address;
  }

  /** Replaces the previous list from a director. Malformed addresses are left out, and so are those beyond `NAMED_MAX`. */
  learn(names: readonly string[]): void {
    // Every renewal repeats the list.
    if (names.join() === this.learned.map(formatAddress).join()) return;
    this.learned = validAddresses(names.slice(0, NAMED_MAX));
    this.update();
  }

  /** Adds the directors that stand for a seed which has turned out to be a worker. */
  addSeeds(names: readonly string[]): void {
    this.seeds = [...this.deps.seeds, ...validAddresses(names.slice(0, NAMED_MAX))];
    this.update();
  }

  /**
   * Looks for further directors, and returns how many are new. Two nodes are asked, among the workers and the directors
   * in `leaderless`, which answer but are cut off or were removed. Their answers may be wrong: only its certificate
   * authenticates a director.
   */
  async askOthers(leaderless: readonly SocketAddress[]): Promise<number> {
    const { workers, gossipedDirectors, seeds } = this.deps;
    for (const address of seeds) void this.resolve(address);
    const nodes = [
      ...leaderless.map(anyDirectorAt),
      ...(workers?.() ?? []).map(({ id, address }): ChannelTarget => ({ address, role: 'worker', id })),
    ];
    const reported = await this.informants.ask(nodes);
    return this.suggest([...new Set([gossipedDirectors?.() ?? [], reported, ...this.resolved.values()].flat())]);
  }

  /** Ends the searches and closes all channels. Idempotent. */
  async close(): Promise<void> {
    this.closed.abort();
    await this.channels.close();
  }

  toString(): string {
    return this.addresses.map(formatAddress).join(', ');
  }

  /**
   * The director of another cluster to which the node moves after a failed search. Any other address than a configured one may
   * have been given to a stranger, and as long as a director of its own answers, the node's cluster exists.
   */
  private successorAfter({ startedMs, answering }: ProbeRace): KnownDirector | undefined {
    // A director that is still waiting for its peers belongs to no cluster.
    if (answering.some((address) => this.add(address).cluster !== '')) return undefined;
    if ([...this.all()].some((each) => this.cluster.isOwnAndAlive(each, startedMs))) return undefined;
    const configured = [...this.seeds.map(formatAddress), ...[...this.resolved.values()].flat()];
    return configured.flatMap((name) => this.named(name) ?? []).find((each) => this.cluster.isForeign(each, startedMs));
  }

  private async betterSeed(listed: readonly string[]): Promise<KnownDirector | undefined> {
    const { channels, clusterId } = this;
    if (clusterId === undefined) return undefined;
    const seed = await findBetterSeed({ channels, clusterId, listed, seeds: this.seeds.map((each) => this.add(each)) });
    // Another caller of the same search may have moved already.
    return this.clusterId === clusterId ? seed : undefined;
  }

  /** Returns the successor's address. */
  private moveTo(successor: KnownDirector): SocketAddress {
    const fields = { director: successor.name, cluster: successor.cluster, formerCluster: this.cluster.id };
    this.deps.logger.warn(fields, NEW_HISTORY_WARNING);
    this.cluster.id = successor.cluster;
    for (const director of this.all()) {
      director.isLost = director !== successor;
      director.isSuspected = false;
    }
    this.chosen = successor;
    this.route.reset();
    this.channels.reconnect('director');
    successor.channel.connect();
    successor.abandon('it belongs to another cluster');
    this.newHistory.emit();
    this.learned = [];
    this.suggest([]);
    this.deps.onFound?.(successor.address);
    this.use(successor.address);
    return successor.address;
  }

  /** Replaces what was suggested before, as {@link learn} does. Returns how many addresses are new. */
  suggest(names: readonly string[]): number {
    const before = new Set(this.addresses.map(formatAddress));
    this.suggested = validAddresses(names.slice(0, NAMED_MAX));
    this.update();
    return this.addresses.filter((address) => !before.has(formatAddress(address))).length;
  }

  /** The director at which a patient node keeps waiting for the election, because another one would cost a handshake. */
  private awaited(): KnownDirector | undefined {
    const { chosen } = this;
    if (!this.lacksLeader || chosen === undefined || !this.withoutLeader.has(chosen.name)) return undefined;
    return this.deps.clock.nowMs() - this.movedMs < SINGLE_DIRECTOR_MS ? chosen : undefined;
  }

  /**
   * A channel to a host name stays with the first address that answers, even if that director has no leader, so each
   * address is a candidate too. No search waits for the resolver.
   */
  private async resolve(given: SocketAddress): Promise<void> {
    if (isIp(given.host)) return;
    const hosts = (await this.deps.resolve?.(given.host).catch(() => [])) ?? [];
    this.resolved.set(given, hosts.length < 2 ? [] : hosts.map((host) => formatAddress({ host, port: given.port })));
  }

  private add(address: SocketAddress): KnownDirector {
    const director = this.known.get(formatAddress(address)) ?? new KnownDirector(this.channels, address);
    this.known.set(director.name, director);
    return director;
  }

  private update(): void {
    const candidates = new Set([...this.seeds, ...this.learned, ...this.suggested].map((each) => this.add(each)));
    this.addresses = [...candidates].map(({ address }) => address);
    for (const director of this.all()) {
      if (candidates.has(director)) continue;
      this.withoutLeader.delete(director.name);
      if (director === this.chosen || director.isBusy) continue;
      director.release();
      this.known.delete(director.name);
    }
  }
}

/** As many directors as the largest cluster has, including learners and members that are joining or leaving. */
const NAMED_MAX = 32;
/** A search fails immediately if all connections are refused. */
const SEARCH_PAUSE_MS = 250;
const NEW_HISTORY_WARNING =
  'moved to another cluster at a configured address, as after a restore: watches end, and locks and leases are lost';
