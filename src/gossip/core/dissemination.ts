import { type NodeId, type SocketAddress, sameAddress } from '../../base/index.js';
import { GOSSIP_BOUNDS } from './bounds.js';
import type { GossipContext } from './context.js';
import { STATE } from './member-table.js';
import type { GossipMembership } from './membership.js';

/**
 * Spreads what this node knows: rounds of gossip while there are updates, and push-pull exchanges to join a cluster, to
 * correct what gossip missed, and to reconnect to failed members and unknown parts of the cluster.
 */
export class Dissemination {
  private readonly context: GossipContext;
  private readonly membership: GossipMembership;
  private readonly picked: number[] = [];
  private seeds: readonly SocketAddress[] = [];
  private joinAttempts = 0;
  private joinDueMs = Number.POSITIVE_INFINITY;
  private pushPullDueMs: number;
  private reconnectDueMs: number;
  private unknownNodeExchangeAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: GossipContext, membership: GossipMembership) {
    this.context = context;
    this.membership = membership;
    const { random, options, activeMs } = context;
    this.pushPullDueMs = activeMs + random.float() * options.pushPullIntervalMs;
    this.reconnectDueMs = activeMs + random.float() * options.reconnectIntervalMs;
  }

  nextMs(): number {
    const gossipMs = this.hasUpdatesToSend() ? this.context.gossipDueMs : Number.POSITIVE_INFINITY;
    return Math.min(gossipMs, this.pushPullDueMs, this.reconnectDueMs, this.joinDueMs);
  }

  tick(): void {
    const { context } = this;
    const nowMs = context.activeMs;
    if (this.hasUpdatesToSend() && context.gossipDueMs <= nowMs) this.gossip();
    if (this.joinDueMs <= nowMs) this.tryJoin();
    if (this.pushPullDueMs <= nowMs) this.pushPull();
    if (this.reconnectDueMs <= nowMs) this.reconnect();
  }

  /** Starts exchanges with these addresses until this node knows another member. See `GossipCore.join`. */
  join(seeds: readonly SocketAddress[]): void {
    this.seeds = seeds;
    this.joinAttempts = 0;
    this.joinDueMs = seeds.length === 0 ? Number.POSITIVE_INFINITY : this.context.activeMs;
  }

  /**
   * Starts an exchange with an unknown node that sent a ping, so that both learn of each other. At most one per probe
   * interval.
   */
  exchangeWithUnknownNode(id: NodeId, from: SocketAddress): void {
    const { context } = this;
    if (context.activeMs - this.unknownNodeExchangeAtMs < context.options.probeIntervalMs) return;
    this.unknownNodeExchangeAtMs = context.activeMs;
    context.outbox.exchange({ to: from, peer: id, cause: 'unknownNode' });
  }

  /** Stops all exchanges. Gossip rounds continue, to spread the departure. */
  leave(): void {
    this.joinDueMs = Number.POSITIVE_INFINITY;
    this.pushPullDueMs = Number.POSITIVE_INFINITY;
    this.reconnectDueMs = Number.POSITIVE_INFINITY;
  }

  private hasUpdatesToSend(): boolean {
    return this.context.broadcasts.size > 0 && this.context.probeOrder.size > 0;
  }

  /** Sends updates to some random members, among them recently failed ones, so that they can refute (memberlist). */
  private gossip(): void {
    const { context, picked } = this;
    const { options } = context;
    const intervalMs = context.isLeaving
      ? options.gossipIntervalMs
      : context.roundPace.nextIntervalMs(context.activeMs);
    context.gossipDueMs = context.activeMs + intervalMs;
    context.probeOrder.pick(options.gossipNodes, context.random, (slot) => this.shouldGetUpdates(slot), picked);
    for (const slot of picked) {
      const accusation = context.table.stateOf(slot) === STATE.dead ? this.membership.accusationOf(slot) : undefined;
      context.sendTo(slot, accusation === undefined ? NO_MESSAGES : [accusation]);
    }
  }

  private shouldGetUpdates(slot: number): boolean {
    const { table, options, activeMs } = this.context;
    if (table.isLive(slot)) return true;
    const isDead = table.stateOf(slot) === STATE.dead;
    return isDead && activeMs - (this.membership.goneSinceMs.get(slot) ?? activeMs) <= options.gossipToTheDeadMs;
  }

  private tryJoin(): void {
    const { context } = this;
    if (context.table.liveCount > 1) {
      this.joinDueMs = Number.POSITIVE_INFINITY;
      return;
    }
    const waitMs = context.options.probeIntervalMs * 2 ** Math.min(this.joinAttempts, JOIN_DOUBLINGS_MAX);
    this.joinAttempts += 1;
    this.joinDueMs = context.activeMs + waitMs;
    const first = context.random.int(this.seeds.length);
    for (let i = 0; i < Math.min(CONCURRENT_SEEDS, this.seeds.length); i += 1) {
      const to = this.seeds[(first + i) % this.seeds.length] as SocketAddress;
      context.outbox.exchange({ to, peer: undefined, cause: 'join' });
    }
  }

  private pushPull(): void {
    const { context } = this;
    const { table, options } = context;
    this.pushPullDueMs = context.activeMs + options.pushPullIntervalMs * pushPullScale(table.liveCount);
    // The last probe also went to a random member. An exchange with it would cost a handshake, and transfer nothing.
    if (!context.isInSync) this.exchangeWithOne('periodic', (slot) => table.stateOf(slot) === STATE.alive);
    this.membership.forgetOld();
  }

  /**
   * Tries a failed member with the probability failed / live members. All nodes together thus try each failed member
   * about once per interval, as in Serf.
   */
  private reconnect(): void {
    const { context } = this;
    const { table, options, random } = context;
    this.reconnectDueMs = context.activeMs + options.reconnectIntervalMs;
    this.trySeed();
    if (random.float() * table.liveCount >= this.membership.failedCount) return;
    this.exchangeWithOne('reconnect', (slot) => table.stateOf(slot) === STATE.dead);
  }

  /** Contacts a random seed if no live member has its address. It may belong to another part of the cluster. */
  private trySeed(): void {
    const { table, outbox, random } = this.context;
    if (this.seeds.length === 0 || this.joinDueMs !== Number.POSITIVE_INFINITY) return;
    // A seed that is given by name matches no member's address. All members have the same seeds, so in a large cluster
    // only some of them try in each interval.
    const { smallClusterMax } = GOSSIP_BOUNDS;
    if (table.liveCount > smallClusterMax && random.int(table.liveCount) >= smallClusterMax) return;
    const to = this.seeds[random.int(this.seeds.length)] as SocketAddress;
    let isMember = false;
    table.each((slot, lastAlive) => {
      isMember ||= sameAddress(lastAlive.address, to) && table.isLive(slot);
    });
    if (!isMember) outbox.exchange({ to, peer: undefined, cause: 'join' });
  }

  private exchangeWithOne(cause: 'periodic' | 'reconnect', isEligible: (slot: number) => boolean): void {
    const { context, picked } = this;
    context.probeOrder.pick(1, context.random, isEligible, picked);
    const slot = picked[0] ?? (cause === 'reconnect' ? this.firstFailed() : undefined);
    if (slot === undefined) return;
    const { id: peer, address: to } = context.table.lastAliveOf(slot);
    context.outbox.exchange({ to, peer, cause });
  }

  /** The member that failed first, in case the random choice misses the few failed ones among many. */
  private firstFailed(): number | undefined {
    return this.membership.goneSinceMs.keys().find((slot) => this.context.table.stateOf(slot) === STATE.dead);
  }
}

/** Factor of the push-pull interval: it grows by 1 with each doubling of the cluster above 32 members (memberlist). */
export function pushPullScale(liveCount: number): number {
  return liveCount <= 32 ? 1 : Math.ceil(Math.log2(liveCount) - 5) + 1;
}

const NO_MESSAGES: readonly never[] = [];
const CONCURRENT_SEEDS = 3;
const JOIN_DOUBLINGS_MAX = 5;
