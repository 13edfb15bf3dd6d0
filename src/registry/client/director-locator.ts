import {
  type Clock,
  formatAddress,
  isIp,
  type NodeId,
  type Random,
  type SocketAddress,
  sameAddress,
  validAddresses,
} from '../../base/index.js';
import type { ChannelPool, ChannelTarget } from '../../rpc/index.js';
import { anyDirectorAt, DirectorProbeRace, SINGLE_DIRECTOR_MS } from './director-probe-race.js';
import { Informants } from './informants.js';

export interface LocatorDependencies {
  /** The seed directors, at least one. Any of them will do, because it lists the others. */
  readonly directors: readonly SocketAddress[];
  /** The channels to other nodes. Their owner closes them. */
  readonly channels: ChannelPool;
  /** Returns workers that can be asked where the directors are, in case all of them have moved. */
  readonly workers?: (() => readonly { readonly id: NodeId; readonly address: SocketAddress }[]) | undefined;
  /** Returns where directors may be according to gossip. */
  readonly gossipedDirectors?: (() => readonly string[]) | undefined;
  /** Returns all IP addresses of a host name. */
  readonly resolve?: ((name: string) => Promise<readonly string[]>) | undefined;
  /** Whether to probe one director at a time. That can take long, but spares starved directors most handshakes. @internal */
  readonly isPatient?: (() => boolean) | undefined;
  /** Called when a probe has failed because of a certificate, for example that of a worker. @internal */
  readonly onRejection?: (() => void) | undefined;
  /** Called when a search has found a director that is in contact with the leader. @internal */
  readonly onFound?: ((address: SocketAddress) => void) | undefined;
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Finds a director for a client, a worker or a joining director. Candidates are the seed directors, which are never
 * forgotten, the latest list from a director, and the latest suggestions from gossip, other nodes or DNS.
 */
export class DirectorLocator {
  /** Whether the latest search has found a director that was ready. @internal */
  hasFoundReady = false;
  private readonly deps: LocatorDependencies;
  private readonly first: number;
  private learned: readonly SocketAddress[] = [];
  private suggested: readonly SocketAddress[] = [];
  private addresses: readonly SocketAddress[] = [];
  /** The addresses that each seed host name last resolved to, if there were several. */
  private readonly resolved = new Map<SocketAddress, readonly string[]>();
  /** When `next` returned each address last, as a number that grows with each call. */
  private readonly returned = new Map<string, number>();
  private last: SocketAddress | undefined;
  private calls = 0;
  /** When a search last ended at another director than the one that it was waiting for. */
  private movedMs = 0;
  /** The directors whose latest probe has failed with `NO_LEADER`, by address. */
  private readonly withoutLeader = new Set<string>();
  private readonly informants: Informants;

  /** @param first index of the seed director that is tried first */
  constructor(deps: LocatorDependencies, first = 0) {
    this.deps = deps;
    this.first = first;
    this.informants = new Informants(deps);
    this.update();
  }

  get size(): number {
    return this.addresses.length;
  }

  /** The director that was found, tried or used last. */
  get current(): SocketAddress | undefined {
    return this.last;
  }

  /** Whether most directors have reported that they have no leader, so that the others cannot have one either. @internal */
  get lacksLeader(): boolean {
    return this.withoutLeader.size > this.size / 2;
  }

  list(): readonly SocketAddress[] {
    return this.addresses;
  }

  /** The latest list from a director, or else the seed directors. */
  named(): readonly SocketAddress[] {
    return this.learned.length > 0 ? this.learned : this.deps.directors;
  }

  /**
   * Returns the address of a director that answers and is in contact with the leader. The channel to it stays open for
   * a while.
   *
   * A silent director costs at most 250 ms: then the next one is probed too, and the first successful reply wins.
   * Probing sequentially would take longer than the lease of a worker when two directors are gone.
   *
   * If there is no successful reply in the first search, the address that was probed first is returned, and a call to
   * it reports what is wrong. A later search means that the node has lost its director, so it also looks for further
   * addresses.
   *
   * @param failures how many attempts in a row have failed; each gives directors more time to answer
   * @param signal aborts the search
   * @throws RpcError that of the director that was probed first, when a later search fails
   */
  async find(failures: number, signal: AbortSignal): Promise<SocketAddress> {
    const { withoutLeader } = this;
    const { gossipedDirectors } = this.deps;
    if (gossipedDirectors !== undefined) this.suggest(gossipedDirectors());
    const isLost = this.last !== undefined;
    const isSequential = this.deps.isPatient?.() === true;
    const awaited = isSequential ? this.awaited() : undefined;
    const first = awaited ?? this.next();
    // A single director needs no probe, unless it was lost: then it may have moved.
    if (this.size === 1 && !isLost) return first;
    const search = new DirectorProbeRace(
      { ...this.deps, directors: this, withoutLeader, failures, isSequential },
      first,
      isLost,
    );
    const stop = (): void => search.found.resolve(first);
    signal.addEventListener('abort', stop, { once: true });
    try {
      const found = await search.found.promise;
      if (signal.aborted) return found;
      this.use(found);
      if (search.hasSucceeded) this.deps.onFound?.(found);
      return found;
    } finally {
      signal.removeEventListener('abort', stop);
      this.hasFoundReady = search.hasSucceeded;
      if (this.last !== awaited) this.movedMs = this.deps.clock.nowMs();
      search.end();
    }
  }

  /** Makes a director the current one, because it has answered. */
  use(address: SocketAddress): void {
    this.informants.reset();
    this.withoutLeader.clear();
    this.last = address;
  }

  /** Makes {@link next} return these directors first, in this order. @internal */
  prefer(order: readonly SocketAddress[]): void {
    for (const [index, address] of order.entries()) this.returned.set(formatAddress(address), index - order.length);
  }

  /**
   * Randomises the order in which the other directors are tried next. In a fixed order, all clients of a lost director
   * would move to the same one, and after a rolling restart one director would have them all.
   *
   * @internal
   */
  shuffle(): void {
    const { returned, last, deps } = this;
    const untried = this.addresses.filter((address) => !returned.has(formatAddress(address)));
    for (const address of [...untried, ...this.learned]) {
      // A fraction sorts after the addresses that are added later, and before those that `next` has returned.
      if (last === undefined || !sameAddress(address, last)) returned.set(formatAddress(address), deps.random.float());
    }
  }

  /** Returns the least recently returned director, so that new ones come first. */
  next(): SocketAddress {
    const { addresses, returned } = this;
    const start = this.first % addresses.length;
    const lastUseOf = (address: SocketAddress): number => returned.get(formatAddress(address)) ?? 0;
    const rotated = [...addresses.slice(start), ...addresses.slice(0, start)];
    this.last = rotated.reduce((best, address) => (lastUseOf(address) < lastUseOf(best) ? address : best));
    returned.set(formatAddress(this.last), ++this.calls);
    return this.last;
  }

  /**
   * Replaces the previous list from a director. Malformed addresses are left out, and so are those beyond `NAMED_MAX`.
   */
  learn(named: readonly string[]): void {
    // Every renewal repeats the list.
    if (named.join() === this.learned.map(formatAddress).join()) return;
    this.learned = validAddresses(named.slice(0, NAMED_MAX));
    this.update();
  }

  /** Replaces what was suggested before, as {@link learn} does. Returns how many addresses are new. */
  suggest(named: readonly string[]): number {
    const before = new Set(this.addresses.map(formatAddress));
    this.suggested = validAddresses(named.slice(0, NAMED_MAX));
    this.update();
    return this.addresses.filter((address) => !before.has(formatAddress(address))).length;
  }

  /**
   * Looks for further directors, and returns how many are new. Two nodes are asked, among the workers and the directors
   * in `leaderless`, which answer but are cut off or were removed. Their answers may be wrong: only its certificate
   * authenticates a director.
   */
  async askOthers(leaderless: readonly SocketAddress[]): Promise<number> {
    const { workers, gossipedDirectors, directors } = this.deps;
    for (const address of directors) void this.resolve(address);
    const nodes = [
      ...leaderless.map(anyDirectorAt),
      ...(workers?.() ?? []).map(({ id, address }): ChannelTarget => ({ address, role: 'worker', id })),
    ];
    const reported = await this.informants.ask(nodes);
    return this.suggest([...new Set([gossipedDirectors?.() ?? [], reported, ...this.resolved.values()].flat())]);
  }

  toString(): string {
    return this.addresses.map(formatAddress).join(', ');
  }

  /** The director at which a patient node keeps waiting for the election, because another one would cost a handshake. */
  private awaited(): SocketAddress | undefined {
    const { last } = this;
    if (!this.lacksLeader || last === undefined || !this.withoutLeader.has(formatAddress(last))) return undefined;
    return this.deps.clock.nowMs() - this.movedMs < SINGLE_DIRECTOR_MS ? last : undefined;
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

  private update(): void {
    const all = [...this.deps.directors, ...this.learned, ...this.suggested];
    const known = new Map(all.map((address) => [formatAddress(address), address]));
    this.addresses = [...known.values()];
    for (const name of this.returned.keys()) if (!known.has(name)) this.returned.delete(name);
    for (const name of this.withoutLeader) if (!known.has(name)) this.withoutLeader.delete(name);
  }
}

/** As many directors as the largest cluster has, including learners and members that are joining or leaving. */
const NAMED_MAX = 32;
