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

/** A call that waits for the answer of a director. */
export interface PendingCall {
  readonly startedMs: number;
  /** Whether only the leader can answer well. Otherwise the director was chosen for another reason. */
  readonly isForLeader: boolean;
  /** Ends the call with an error after which its command can be retried. */
  giveUp(why: string): void;
}

/** One director, with the attempts that wait for its answers. Its channel is acquired when it is first needed. */
export class DirectorLink {
  readonly address: string;
  readonly pending = new Set<PendingCall>();
  /** Until this time the director is not taken for the leader, because it could not be reached. */
  avoidedUntilMs = 0;
  /** It was asked whether it is alive, and has not answered yet. */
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

  /** Gives up all attempts that wait for an answer, so that their commands can be repeated. */
  giveUp(why: string): void {
    for (const attempt of [...this.pending]) attempt.giveUp(why);
  }

  /** Gives up what was sent here because this director led. Reads that any director can answer go on. */
  giveUpAsLeader(why: string): void {
    for (const attempt of [...this.pending]) if (attempt.isForLeader) attempt.giveUp(why);
  }

  /**
   * Gives up all attempts, and the connection too if nothing has come over it since `sinceMs`. A connection may be dead
   * without any sign: when the process at its other end was killed, only the idle timeout would show it.
   */
  onSilence(why: string, sinceMs: number): void {
    this.giveUp(why);
    this.lease?.channel.onSilence(sinceMs);
  }

  close(): void {
    this.lease?.release();
  }
}

/** Who names directors: the rest of the client, which also knows those that the user has given, or a director. */
export type DirectorSource = 'client' | 'director';

/**
 * All directors that a client knows. Two of them are chosen: `leader` gets everything that only the leader can do.
 * `near` gets the reads and watches that any director can serve. It is a director that this process is connected to
 * already, or else one chosen at random, so that clients spread over the directors.
 */
export class DirectorLinks {
  leader: DirectorLink;
  near: DirectorLink;
  private readonly channels: ChannelPool;
  private readonly clock: Clock;
  private readonly links = new Map<string, DirectorLink>();
  /** The addresses that each source has named last. */
  private readonly named = new Map<DirectorSource, readonly string[]>();
  /** The newest term in which the client has heard of a leader. */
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
   * Replaces what the source has named before. Addresses that no source names any longer are forgotten unless they are in use.
   * Otherwise a client would look for the leader at every address that a director has ever had.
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
   * Applies what a director says about the leader: its address, and its term if that is known. News from an older term
   * is ignored.
   *
   * @returns whether commands go to another director now
   */
  follow(address: string, term = this.term): boolean {
    const link = this.find(address);
    if (link === undefined || term < this.term || link.avoidedUntilMs > this.clock.nowMs()) return false;
    this.term = term;
    if (link === this.leader) return false;
    this.leader = link;
    return true;
  }

  /** Chooses other directors than `link`, and does not take it for the leader for a while. */
  avoidAsLeader(link: DirectorLink): void {
    link.avoidedUntilMs = this.clock.nowMs() + AVOID_MS;
    this.leave(link);
  }

  /** Called when an attempt at `link` has failed. Chooses another director if that may help. */
  onFailure(link: DirectorLink, error: RpcError): void {
    if (isBetterElsewhere(error)) this.leave(link);
  }

  /** Chooses other directors than `link`. */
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
 * Whether another director may do better: this one may be broken, refused the request before a handler saw it (it is
 * full, or older than the client), or knows no leader, perhaps because it is cut off.
 */
function isBetterElsewhere({ reason }: RpcError): boolean {
  const { arrived, againstPeer } = REASONS[reason];
  return againstPeer || arrived === 'no' || arrived === 'atNode' || reason === 'NO_LEADER';
}

const AVOID_MS = 5_000;
/** This is far above the number of directors in any cluster. */
const DIRECTORS_MAX = 64;
