import {
  type Clock,
  formatAddress,
  parseAddress,
  type Random,
  REASONS,
  type RpcError,
  type SocketAddress,
} from '../../../base/index.js';
import type { ChannelLease, ChannelPool, ChannelTarget, NodeChannel } from '../../../rpc/index.js';

/** A call that is waiting for a director's reply. */
export interface PendingAttempt {
  readonly startedMs: number;
  /** Whether the call was sent to this director because it is the leader. */
  readonly isForLeader: boolean;
  /** Ends the call with an error after which its command can be retried. */
  abandon(why: string): void;
}

/** A call that its director passes on to the leader, so that any other director can take it over. */
export interface RelayedCall {
  readonly startedMs: number;
  moveTo(director: KnownDirector): void;
}

/** One director and the attempts that are waiting for its replies. The channel is acquired lazily. */
export class KnownDirector {
  readonly address: string;
  readonly pending = new Set<PendingAttempt>();
  readonly relayed = new Set<RelayedCall>();
  /** Until this time the director is not considered the leader, because it was unreachable. */
  avoidedUntilMs = 0;
  /** A liveness probe is in flight. */
  isProbing = false;
  probedMs = Number.NEGATIVE_INFINITY;
  /** When it was asked last, it was silent, or named no leader or an outdated one. */
  isSuspected = false;
  private readonly channels: ChannelPool;
  private readonly target: ChannelTarget;
  private lease: ChannelLease | undefined;

  constructor(channels: ChannelPool, address: SocketAddress) {
    this.address = formatAddress(address);
    this.channels = channels;
    this.target = { address, role: 'director', id: undefined };
  }

  get channel(): NodeChannel {
    this.lease ??= this.channels.acquire(this.target);
    return this.lease.channel;
  }

  /** Whether this process has a connection to the director, perhaps for another purpose. */
  get isConnected(): boolean {
    return this.channels.isConnected(this.target);
  }

  get isBusy(): boolean {
    return this.pending.size > 0 || this.relayed.size > 0;
  }

  get isReachable(): boolean {
    return this.lease === undefined || this.lease.channel.state !== 'unavailable';
  }

  /** Abandons all pending attempts, so that their commands can be retried. */
  abandon(why: string): void {
    for (const attempt of [...this.pending]) attempt.abandon(why);
  }

  /** Abandons the attempts that were sent here because this director was the leader. Stale reads continue. */
  abandonLeaderCalls(why: string): void {
    for (const attempt of [...this.pending]) if (attempt.isForLeader) attempt.abandon(why);
  }

  /**
   * Abandons all attempts, and the connection too if nothing has been received since `sinceMs`. A connection can die
   * silently: if the peer process is killed, only the idle timeout would reveal it.
   */
  onSilence(why: string, sinceMs: number): void {
    this.abandon(why);
    this.lease?.channel.onSilence(sinceMs);
  }

  close(): void {
    this.lease?.release();
    this.lease = undefined;
  }
}

/**
 * A source of director addresses: the rest of the client (which includes those configured by the user), or a director.
 */
export type DirectorSource = 'client' | 'director';

/**
 * All directors known to a client. Two are selected: `leader` receives everything that only the leader can do, and
 * `near` receives the reads and watches that any director can serve. `near` is a director that this process is already
 * connected to, or else a random one, which spreads clients across the directors.
 */
export class DirectorSelector {
  leader: KnownDirector;
  near: KnownDirector;
  /** The highest term for which the client has learned of a leader. */
  term = 0;
  private readonly channels: ChannelPool;
  private readonly clock: Clock;
  private readonly known = new Map<string, KnownDirector>();
  /** The addresses that each source last reported. */
  private readonly reported = new Map<DirectorSource, readonly string[]>();

  constructor(directors: readonly SocketAddress[], channels: ChannelPool, clock: Clock, random: Random) {
    this.channels = channels;
    this.clock = clock;
    const known = directors.map((address) => this.add(address));
    this.reported.set(
      'client',
      known.map(({ address }) => address),
    );
    this.near = this.connected ?? (known[random.int(known.length)] as KnownDirector);
    this.leader = this.near;
  }

  get size(): number {
    return this.known.size;
  }

  /** A director that this process is connected to. */
  get connected(): KnownDirector | undefined {
    return [...this.known.values()].find((director) => director.isConnected);
  }

  all(): Iterable<KnownDirector> {
    return this.known.values();
  }

  /**
   * Replaces the addresses from this source. Addresses that no source reports are dropped unless they are in use.
   * Otherwise a client would look for the leader at every address that any director ever had.
   */
  learn(source: DirectorSource, addresses: readonly string[]): void {
    this.reported.set(
      source,
      addresses.flatMap((address) => this.find(address)?.address ?? []),
    );
    const present = new Set([...this.reported.values()].flat());
    for (const [address, director] of this.known) {
      const isInUse = director === this.leader || director === this.near || director.isBusy || director.isConnected;
      if (isInUse || present.has(address)) continue;
      director.close();
      this.known.delete(address);
    }
  }

  /**
   * Applies a leader hint from a director: the leader's address, and its term if known. Hints from an older term are
   * ignored.
   *
   * @returns whether the leader changed
   */
  follow(address: string, term = this.term): boolean {
    const director = this.find(address);
    if (director === undefined || term < this.term || director.avoidedUntilMs > this.clock.nowMs()) return false;
    this.term = term;
    if (director === this.leader) return false;
    this.leader = director;
    return true;
  }

  /** Switches away from `director`, and ignores leader hints that point to it for a while. */
  avoidAsLeader(director: KnownDirector): void {
    director.avoidedUntilMs = this.clock.nowMs() + AVOID_MS;
    this.leave(director);
  }

  /** Called when an attempt on `director` has failed. Switches to another director if that may help. */
  onFailure(director: KnownDirector, error: RpcError): void {
    if (shouldSwitchDirector(error)) this.leave(director);
  }

  /** Switches away from `director`. */
  leave(director: KnownDirector): void {
    if (this.leader === director) this.leader = this.after(director);
    if (this.near === director) this.near = this.after(director);
  }

  /** The next director after `director` that seems to be reachable; if there is none, the next one. */
  after(director: KnownDirector): KnownDirector {
    const known = [...this.known.values()];
    const at = known.indexOf(director);
    const others = [...known.slice(at + 1), ...known.slice(0, at)];
    return others.find((other) => other.isReachable) ?? others[0] ?? director;
  }

  close(): void {
    for (const director of this.known.values()) director.close();
  }

  private find(text: string): KnownDirector | undefined {
    const known = this.known.get(text);
    if (known !== undefined || this.known.size >= DIRECTORS_MAX) return known;
    try {
      return this.add(parseAddress(text));
    } catch {
      return undefined;
    }
  }

  add(address: SocketAddress): KnownDirector {
    const text = formatAddress(address);
    const known = this.known.get(text);
    if (known !== undefined) return known;
    const director = new KnownDirector(this.channels, address);
    this.known.set(text, director);
    return director;
  }
}

/**
 * Whether another director may do better: this one may be broken, have rejected the request before a handler saw it (it
 * is at capacity, for example), or know no leader, perhaps because it is partitioned.
 */
function shouldSwitchDirector({ reason }: RpcError): boolean {
  const { arrived, againstPeer } = REASONS[reason];
  return againstPeer || arrived === 'no' || arrived === 'atNode' || reason === 'NO_LEADER';
}

const AVOID_MS = 5_000;
/** This is far above the number of directors in any cluster. */
const DIRECTORS_MAX = 64;
