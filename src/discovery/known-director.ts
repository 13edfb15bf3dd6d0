import { formatAddress, type SocketAddress } from '../base/index.js';
import type { ChannelLease, ChannelPool, ChannelTarget, NodeChannel } from '../rpc/index.js';

/** A director's address, with all that this node has observed there, and everything that waits for it. */
export class KnownDirector {
  readonly address: SocketAddress;
  /** `HOST:PORT` */
  readonly name: string;
  /** The calls whose replies are due, oldest first. */
  readonly calls = new Set<DirectorCall>();
  /** Abandon the watches and long polls, which are late by design. */
  readonly watches = new Set<(why: string) => void>();
  /** It has stopped answering, or has ended a watch. Only an answer to a probe or a renewal resets this. */
  isLost = false;
  /** It has failed a request, or has named no leader or an outdated one. */
  isSuspected = false;
  /** The cluster that it has named on its latest connection; empty if it had none yet. */
  cluster: string | undefined;
  clusterNamedMs = Number.NEGATIVE_INFINITY;
  /** When its latest probe was sent; `Infinity` while that is in flight. */
  probedMs = Number.NEGATIVE_INFINITY;
  /** Searches probe the directors in ascending order of this number. */
  turn = 0;
  private readonly channels: ChannelPool;
  private readonly target: ChannelTarget;
  private lease: ChannelLease | undefined;

  constructor(channels: ChannelPool, address: SocketAddress) {
    this.address = address;
    this.name = formatAddress(address);
    this.channels = channels;
    this.target = anyDirectorAt(address);
  }

  /** Stays open until {@link release}. */
  get channel(): NodeChannel {
    this.lease ??= this.channels.acquire(this.target);
    return this.lease.channel;
  }

  get isConnected(): boolean {
    return this.lease === undefined ? this.channels.isConnected(this.target) : this.lease.channel.state === 'ready';
  }

  /** Whether a request for the leader is expected to succeed here. */
  get isUsable(): boolean {
    return !this.isLost && !this.isSuspected && this.isConnected;
  }

  get isBusy(): boolean {
    return this.calls.size > 0 || this.watches.size > 0;
  }

  /** Abandons all calls in their order, and all watches, so that their owners can repeat them elsewhere. */
  abandon(why: string): void {
    for (const call of [...this.calls]) call.abandon(why);
    for (const abandon of [...this.watches]) abandon(why);
  }

  /**
   * Replaces the connection if nothing has arrived since `sinceMs`: only the idle timeout would reveal that the director's
   * process was killed. The calls are abandoned, because later ones would overtake them on the new connection.
   */
  onSilence(sinceMs: number): void {
    this.isLost = true;
    if (this.channel.heardMs > sinceMs) return;
    this.channel.onSilence(sinceMs);
    for (const call of [...this.calls]) call.abandon('it does not respond');
  }

  release(): void {
    this.lease?.release();
    this.lease = undefined;
  }
}

/** A call that waits for a director's reply. */
export interface DirectorCall {
  readonly startedMs: number;
  /** Whether the director passes it on to the leader, unless it leads itself. */
  readonly isForLeader: boolean;
  /** Whether the director answers it from its own state. */
  readonly isRead?: boolean;
  /** Stops waiting, removes the call from its director, and lets its owner repeat it. */
  abandon(why: string): void;
}

/** The target of a channel to whichever director is at an address. */
export function anyDirectorAt(address: SocketAddress): ChannelTarget {
  return { address, role: 'director', id: undefined };
}
