import { type Clock, formatAddress, type NodeRole, processHealth, type Timer } from '../../base/index.js';
import type { CallOptions, ChannelTarget, MethodRef, NodeChannel, OpenChannel } from '../caller.js';
import { watchAnswer } from '../silence.js';

/** A reference-counted handle to a channel of a {@link ChannelPool}. */
export interface ChannelLease {
  readonly channel: NodeChannel;
  /**
   * Call this after the last call was started. The channel stays open for other users and for a few seconds afterwards.
   * Idempotent.
   */
  release(): void;
}

/**
 * The channels from this node to others. There is one for each address, role and id. Everything in the process that
 * calls a node shares the channel to it.
 *
 * ```ts
 * const lease = pool.acquire({ address, role: 'director', id });
 * await lease.channel.unary(method, input);
 * lease.release();
 * ```
 *
 * A channel reconnects automatically, with a backoff that all its users share, so a node that refuses connections is
 * not dialed more often when it has more users. A user that gets no answer calls the channel's `onSilence`, which
 * replaces a dead connection for all users. When a node has moved to another address, its users acquire a new channel
 * and release the old one, which is closed after its last call.
 */
export class ChannelPool {
  readonly clock: Clock;
  private readonly open: OpenChannel;
  private readonly channels = new Map<string, SharedChannel>();
  /** Channels without users whose last call has not ended. */
  private readonly draining = new Set<NodeChannel>();
  private isClosed = false;

  constructor(open: OpenChannel, clock: Clock) {
    this.open = open;
    this.clock = clock;
  }

  /**
   * Returns the channel to a node. It connects when it is first used. After `close`, the returned channel is closed.
   */
  acquire(target: ChannelTarget): ChannelLease {
    const key = keyOf(target);
    const shared = this.channels.get(key) ?? this.add(key, target);
    shared.users += 1;
    shared.idle?.cancel();
    let isReleased = false;
    return {
      channel: shared.channel,
      release: () => {
        if (isReleased) return;
        isReleased = true;
        shared.users -= 1;
        if (shared.users === 0 && !this.isClosed) this.closeLater(key, shared);
      },
    };
  }

  /** Whether another user is connected to a node. */
  isConnected(target: ChannelTarget): boolean {
    return this.channels.get(keyOf(target))?.channel.state === 'ready';
  }

  /** Whether another user holds the channel to a node, connected or not. @internal */
  isInUse(target: ChannelTarget): boolean {
    return (this.channels.get(keyOf(target))?.users ?? 0) > 0;
  }

  /** Whether to make a call that the node could do without. While peers answer slowly, it would add to their load. @internal */
  isAffordable(target: ChannelTarget): boolean {
    const { channel, release } = this.acquire(target);
    release();
    return channel.isAffordable !== false;
  }

  /** Acquires a channel until `work` has ended. */
  async use<Result>(target: ChannelTarget, work: (channel: NodeChannel) => Promise<Result>): Promise<Result> {
    const { channel, release } = this.acquire(target);
    try {
      return await work(channel);
    } finally {
      release();
    }
  }

  /**
   * Makes one unary call to a node that may not be running yet or may have been restarted. The call waits for a
   * connection, unless `waitForReady` is false. If the node stays silent, the channel reconnects.
   */
  async ask(target: ChannelTarget, method: MethodRef, input: unknown, options: CallOptions): Promise<unknown> {
    return await this.use(target, async (channel) => {
      const watch = watchAnswer(channel, this.clock);
      channel.connect();
      try {
        return await channel.unary(method, input, { waitForReady: true, ...options });
      } finally {
        watch.cancel();
      }
    });
  }

  /** Replaces the connections to all nodes of a role; see `RpcChannel.reconnect`. @internal */
  reconnect(role: NodeRole): void {
    for (const { channel, target } of [...this.channels.values()]) if (target.role === role) channel.reconnect();
  }

  /** Closes all channels, including those in use. In-flight calls fail with `CLOSED`. Idempotent. */
  async close(): Promise<void> {
    this.isClosed = true;
    const shared = [...this.channels.values()];
    for (const { idle } of shared) idle?.cancel();
    this.channels.clear();
    await Promise.all([...shared.map(({ channel }) => channel), ...this.draining].map((channel) => channel.close()));
  }

  private add(key: string, target: ChannelTarget): SharedChannel {
    const shared: SharedChannel = { channel: this.open(target), target, users: 0, idle: undefined };
    if (this.isClosed) void shared.channel.close();
    else this.channels.set(key, shared);
    return shared;
  }

  private closeLater(key: string, shared: SharedChannel): void {
    const close = (): void => {
      const { channel } = shared;
      this.channels.delete(key);
      this.draining.add(channel);
      void channel.drain().finally(() => this.draining.delete(channel));
    };
    // The channel would reconnect for nobody.
    const isWasteful = shared.channel.state === 'unavailable' && processHealth(this.clock).isStarved;
    shared.idle = this.clock.setTimer(isWasteful ? 0 : IDLE_MS, close, { unref: true });
  }
}

function keyOf({ address, role, id }: ChannelTarget): string {
  return `${role} ${id ?? ''} ${formatAddress(address)}`;
}

interface SharedChannel {
  readonly channel: NodeChannel;
  readonly target: ChannelTarget;
  users: number;
  /** Closes the channel when there are no users. */
  idle: Timer | undefined;
}

/** How long a channel without users stays open, because a node that was called is often called again soon. */
const IDLE_MS = 10_000;
