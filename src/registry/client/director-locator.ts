import {
  type Clock,
  deferred,
  formatAddress,
  isIp,
  type NodeId,
  operationError,
  type Random,
  RpcError,
  type SocketAddress,
  sameAddress,
  validAddresses,
} from '../../base/index.js';
import { type ChannelPool, type ChannelTarget, methodRef } from '../../rpc/index.js';
import { RegistryService } from '../service.js';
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
  readonly clock: Clock;
  readonly random: Random;
}

/**
 * Finds a director for a client, a worker or a joining director. Candidates are the seed directors, which are never
 * forgotten, the latest list from a director, and the latest suggestions from gossip, other nodes or DNS.
 */
export class DirectorLocator {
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
    const first = this.next();
    // A single director needs no probe, unless it was lost: then it may have moved.
    if (this.size === 1 && !isLost) return first;
    const search = new DirectorProbeRace({ ...this.deps, directors: this, withoutLeader, failures }, first, isLost);
    const stop = (): void => search.found.resolve(first);
    signal.addEventListener('abort', stop, { once: true });
    try {
      const found = await search.found.promise;
      if (!signal.aborted) this.use(found);
      return found;
    } finally {
      signal.removeEventListener('abort', stop);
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

/** The target of a channel to whichever director is at an address. */
export function anyDirectorAt(address: SocketAddress): ChannelTarget {
  return { address, role: 'director', id: undefined };
}

interface SearchOptions extends Pick<LocatorDependencies, 'channels' | 'clock'> {
  readonly directors: DirectorLocator;
  readonly failures: number;
  /** The search updates it. */
  readonly withoutLeader: Set<string>;
}

/**
 * One search for a director that answers.
 *
 * While no director has a leader, all nodes search again and again, and their probes would delay the election. So a search
 * then ends when half of the directors, rounded down, have confirmed it. Two searches still reach any majority.
 */
class DirectorProbeRace {
  readonly found = deferred<SocketAddress>();
  private readonly options: SearchOptions;
  private readonly first: SocketAddress;
  private readonly ended = new AbortController();
  /** Known directors that were not probed yet. */
  private left: number;
  /** Probes in flight. */
  private waiting = 0;
  /** Whether the node has lost its director. */
  private readonly isLost: boolean;
  /** Whether no director had a leader before this search. */
  private readonly awaitsElection: boolean;
  private isAskingOthers = false;
  private readonly leaderless: SocketAddress[] = [];
  /** Why the first probe failed. */
  private error: RpcError | undefined;
  /** A rejected certificate at another address, which may be the real cause. */
  private rejection: RpcError | undefined;

  constructor(options: SearchOptions, first: SocketAddress, isLost: boolean) {
    this.options = options;
    this.first = first;
    this.isLost = isLost;
    this.left = options.directors.size;
    this.awaitsElection = options.directors.list().every((each) => options.withoutLeader.has(formatAddress(each)));
    this.ask(first);
  }

  end(): void {
    this.ended.abort();
  }

  private ask(address: SocketAddress): void {
    const { clock } = this.options;
    this.left -= 1;
    this.waiting += 1;
    let isNextDue = true;
    const askNext = (): void => {
      if (isNextDue) this.askNext();
      isNextDue = false;
    };
    const timer = clock.setTimer(this.attemptDelayMs, askNext, { unref: true });
    const failed = (error: RpcError): void => {
      timer.cancel();
      if (address === this.first) this.error = error;
      else if (error.reason === 'UNAUTHENTICATED') this.rejection ??= error;
      if (error.reason === 'NO_LEADER') this.onLeaderless(address);
      else this.options.withoutLeader.delete(formatAddress(address));
      askNext();
      this.onProbeEnded();
    };
    this.probe(address).catch((error: RpcError) => {
      failed(error);
      this.retryProbe(address, RETRY_MS);
    });
  }

  private get attemptDelayMs(): number {
    if (this.awaitsElection) return ATTEMPT_DELAY_MS_IN_ELECTION;
    return this.isLost ? ATTEMPT_DELAY_MS_WHEN_LOST : ATTEMPT_DELAY_MS;
  }

  private onLeaderless(address: SocketAddress): void {
    const { directors, withoutLeader } = this.options;
    this.leaderless.push(address);
    withoutLeader.add(formatAddress(address));
    const isConfirmed = this.awaitsElection && this.leaderless.length === Math.floor(directors.size / 2);
    // A pending probe delays the next search, so this one must then ask the others.
    if (isConfirmed && this.waiting === 1) this.left = 0;
  }

  /** Ends the search when the director replies successfully. Rejects with an `RpcError` otherwise. */
  private async probe(address: SocketAddress): Promise<void> {
    const { channels, failures } = this.options;
    const timeoutMs = Math.min(Math.max(1, failures) * PROBE_TIMEOUT_MS, PROBE_TIMEOUT_MS_MAX);
    // A director that refuses the connection is retried soon. The channel's backoff may be longer than a worker's
    // lease.
    const call = { priority: 'control', timeoutMs, signal: this.ended.signal, waitForReady: false } as const;
    try {
      await channels.ask(anyDirectorAt(address), READY, {}, { expectedReason: 'NO_LEADER', ...call });
    } catch (thrown) {
      const error = RpcError.from(thrown);
      // A director of an earlier version does not know the method. The error still shows that it is up.
      if (error.reason !== 'METHOD_UNKNOWN') throw error;
    }
    this.found.resolve(address);
  }

  /**
   * Retries a failed probe, while the search waits for others: they may be gone permanently, and this one may have
   * found the leader since.
   */
  private retryProbe(address: SocketAddress, afterMs: number): void {
    const again = (): void => {
      if (this.ended.signal.aborted) return;
      this.probe(address).catch(() => this.retryProbe(address, 2 * afterMs));
    };
    if (!this.ended.signal.aborted) this.options.clock.setTimer(afterMs, again, { unref: true });
  }

  private askNext(): void {
    if (this.ended.signal.aborted) return;
    if (this.left > 0) this.ask(this.options.directors.next());
    else if (this.isLost && !this.isAskingOthers) void this.askOthers();
  }

  /** Asks others for the addresses of directors, and keeps asking while the search continues. */
  private async askOthers(): Promise<void> {
    const { clock, directors } = this.options;
    this.isAskingOthers = true;
    this.waiting += 1;
    this.left = await directors.askOthers(this.leaderless);
    const proceed = (): void => {
      this.isAskingOthers = false;
      this.askNext();
    };
    if (this.left > 0) proceed();
    else clock.setTimer(ASK_OTHERS_MS, proceed, { unref: true });
    this.onProbeEnded();
  }

  private onProbeEnded(): void {
    this.waiting -= 1;
    if (this.waiting > 0) return;
    const { error, rejection } = this;
    if (!this.isLost || error === undefined) this.found.resolve(this.first);
    else if (rejection === undefined || error.reason === rejection.reason) this.found.reject(error);
    else this.found.reject(operationError(error.reason, `${error.message}; ${rejection.message}`, { cause: error }));
  }
}

const READY = methodRef(RegistryService, 'ready');
/**
 * The delay between attempts that RFC 8305 recommends (section 5), and the minimum. A worker that has lost its director
 * has little time.
 */
const ATTEMPT_DELAY_MS = 250;
const ATTEMPT_DELAY_MS_WHEN_LOST = 100;
/** The directors have just answered, so one that is late is more likely slow than gone. */
const ATTEMPT_DELAY_MS_IN_ELECTION = 1_000;
/** A director that needs longer is not worth waiting for as long as there are others. */
const PROBE_TIMEOUT_MS = 1_000;
const PROBE_TIMEOUT_MS_MAX = 5_000;
/** The delay before a probe is retried. It doubles each time. */
const RETRY_MS = 500;
/** A search looks for further addresses at this interval, because they change while directors move. */
const ASK_OTHERS_MS = 500;
/** As many directors as the largest cluster has, including learners and members that are joining or leaving. */
const NAMED_MAX = 32;
