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
export interface PendingCall {
  readonly startedMs: number;
  /** Whether the call was sent to this director because it is the leader. */
  readonly isForLeader: boolean;
  /** Ends the call with an error after which its command can be retried. */
  giveUp(why: string): void;
}

/** One director and the attempts that are waiting for its replies. The channel is acquired lazily. */
export class DirectorLink {
  readonly address: string;
  readonly pending = new Set<PendingCall>();
  /** Until this time the director is not considered the leader, because it was unreachable. */
  avoidedUntilMs = 0;
  /** A liveness probe is in flight. */
  isAsked = false;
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

  get isReachable(): boolean {
    return this.lease === undefined || this.lease.channel.state !== 'unavailable';
  }

  /** Abandons all pending attempts, so that their commands can be retried. */
  giveUp(why: string): void {
    for (const attempt of [...this.pending]) attempt.giveUp(why);
  }

  /** Abandons the attempts that were sent here because this director was the leader. Stale reads continue. */
  giveUpAsLeader(why: string): void {
    for (const attempt of [...this.pending]) if (attempt.isForLeader) attempt.giveUp(why);
  }

  /**
   * Abandons all attempts, and the connection too if nothing has been received since `sinceMs`. A connection can die
   * silently: if the peer process is killed, only the idle timeout would reveal it.
   */
  onSilence(why: string, sinceMs: number): void {
    this.giveUp(why);
    this.lease?.channel.onSilence(sinceMs);
  }

  close(): void {
    this.lease?.release();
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
export class DirectorLinks {
  leader: DirectorLink;
  near: DirectorLink;
  private readonly channels: ChannelPool;
  private readonly clock: Clock;
  private readonly links = new Map<string, DirectorLink>();
  /** The addresses that each source last reported. */
  private readonly named = new Map<DirectorSource, readonly string[]>();
  /** The highest term for which the client has learned of a leader. */
  private term = 0;

  constructor(directors: readonly SocketAddress[], channels: ChannelPool, clock: Clock, random: Random) {
    this.channels = channels;
    this.clock = clock;
    const links = directors.map((address) => this.add(address));
    this.named.set(
      'client',
      links.map(({ address }) => address),
    );
    const connected = links.find((link) => link.isConnected);
    this.near = connected ?? (links[random.int(links.length)] as DirectorLink);
    this.leader = this.near;
  }

  get size(): number {
    return this.links.size;
  }

  all(): Iterable<DirectorLink> {
    return this.links.values();
  }

  /**
   * Replaces the addresses from this source. Addresses that no source reports are dropped unless they are in use.
   * Otherwise a client would look for the leader at every address that any director ever had.
   */
  learn(source: DirectorSource, addresses: readonly string[]): void {
    this.named.set(
      source,
      addresses.flatMap((address) => this.find(address)?.address ?? []),
    );
    const present = new Set([...this.named.values()].flat());
    for (const [address, link] of this.links) {
      const isInUse = link === this.leader || link === this.near || link.pending.size > 0 || link.isConnected;
      if (isInUse || present.has(address)) continue;
      link.close();
      this.links.delete(address);
    }
  }

  /**
   * Applies a leader hint from a director: the leader's address, and its term if known. Hints from an older term are
   * ignored.
   *
   * @returns whether the leader changed
   */
  follow(address: string, term = this.term): boolean {
    const link = this.find(address);
    if (link === undefined || term < this.term || link.avoidedUntilMs > this.clock.nowMs()) return false;
    this.term = term;
    if (link === this.leader) return false;
    this.leader = link;
    return true;
  }

  /** Switches away from `link`, and ignores leader hints that point to it for a while. */
  avoidAsLeader(link: DirectorLink): void {
    link.avoidedUntilMs = this.clock.nowMs() + AVOID_MS;
    this.leave(link);
  }

  /** Called when an attempt on `link` has failed. Switches to another director if that may help. */
  onFailure(link: DirectorLink, error: RpcError): void {
    if (shouldSwitchDirector(error)) this.leave(link);
  }

  /** Switches away from `link`. */
  leave(link: DirectorLink): void {
    if (this.leader === link) this.leader = this.after(link);
    if (this.near === link) this.near = this.after(link);
  }

  /** The next director after `link` that seems to be reachable; if there is none, the next one. */
  after(link: DirectorLink): DirectorLink {
    const links = [...this.links.values()];
    const at = links.indexOf(link);
    const others = [...links.slice(at + 1), ...links.slice(0, at)];
    return others.find((other) => other.isReachable) ?? others[0] ?? link;
  }

  close(): void {
    for (const link of this.links.values()) link.close();
  }

  private find(text: string): DirectorLink | undefined {
    const known = this.links.get(text);
    if (known !== undefined || this.links.size >= DIRECTORS_MAX) return known;
    try {
      return this.add(parseAddress(text));
    } catch {
      return undefined;
    }
  }

  private add(address: SocketAddress): DirectorLink {
    const text = formatAddress(address);
    const known = this.links.get(text);
    if (known !== undefined) return known;
    const link = new DirectorLink(this.channels, address);
    this.links.set(text, link);
    return link;
  }
}

/**
 * Whether another director may do better: this one may be broken, have rejected the request before a handler saw it (it
 * is at capacity, or older than the client), or know no leader, perhaps because it is partitioned.
 */
function shouldSwitchDirector({ reason }: RpcError): boolean {
  const { arrived, againstPeer } = REASONS[reason];
  return againstPeer || arrived === 'no' || arrived === 'atNode' || reason === 'NO_LEADER';
}

const AVOID_MS = 5_000;
/** This is far above the number of directors in any cluster. */
const DIRECTORS_MAX = 64;
