import { Rotation } from '../../base/index.js';
import { TRAFFIC_CLASSES, type TrafficClass } from '../../transport/index.js';
import { NO_KEY } from '../fairness-key.js';
import type { PeerCalls } from './call-slots.js';
import type { SlotPool } from './method-slots.js';
import type { ServedMethod } from './method-table.js';

/**
 * The demands that wait for slots, and the order in which they are served. A pool's next slot goes to the certificate
 * that holds the fewest of its slots, and round-robin among equals. Priority, fairness key and age are a client's own
 * claims, so they order the demands of one certificate: by priority, then round-robin by key, then by age.
 *
 * A certificate is ranked no better than its next key. So a key gains nothing from many certificates, and a certificate
 * nothing from many keys.
 */
export class SlotDemands<Demand extends WaitingDemand> {
  /** No map and no set is empty. */
  private readonly pools = new Map<Pool, Waiters<Demand>>();
  private readonly limits: DemandLimits<Demand>;
  private lastPosition = 0;

  constructor(limits: DemandLimits<Demand>) {
    this.limits = limits;
  }

  get isEmpty(): boolean {
    return this.pools.size === 0;
  }

  isWanted(pool: SlotPool): boolean {
    return this.pools.has(pool);
  }

  /** The number of a certificate's demands for the pool of a method. */
  countOf(served: ServedMethod, peer: PeerCalls): number {
    return this.pools.get(served.capacity?.pool)?.byPeer.get(peer)?.size ?? 0;
  }

  /**
   * A certificate that starts to wait joins as a key joins a {@link Rotation}, so it gains nothing from new streams or
   * connections.
   */
  add(demand: Demand): void {
    const { served, peer, priority, key } = demand;
    const pool = served.capacity?.pool;
    const waiters: Waiters<Demand> = this.pools.get(pool) ?? { byPeer: new Map(), lastServed: ++this.lastPosition };
    const waiter = waiters.byPeer.get(peer) ?? { keys: {}, size: 0, position: waiters.lastServed - 0.5 };
    waiter.keys[priority] ??= new Rotation();
    const ofKey = waiter.keys[priority].get(key) ?? { demands: new Set(), position: 0 };
    this.pools.set(pool, waiters);
    waiters.byPeer.set(peer, waiter);
    waiter.keys[priority].set(key, ofKey);
    ofKey.demands.add(demand);
    waiter.size += 1;
  }

  delete(demand: Demand): void {
    const { served, peer, priority, key } = demand;
    const pool = served.capacity?.pool;
    const byPeer = this.pools.get(pool)?.byPeer;
    const waiter = byPeer?.get(peer);
    const demands = waiter?.keys[priority]?.get(key)?.demands;
    if (waiter === undefined || demands?.delete(demand) !== true) return;
    if (demands.size === 0) waiter.keys[priority]?.delete(key);
    if (--waiter.size === 0) byPeer?.delete(peer);
    if (byPeer?.size === 0) this.pools.delete(pool);
  }

  /** Whether a certificate holds at least 2 slots more than another one that waits for the pool. */
  exceedsShare(pool: SlotPool, fingerprint: string): boolean {
    const held = pool.byCertificate.of(fingerprint);
    const waiting = [...(this.pools.get(pool)?.byPeer.keys() ?? [])];
    return waiting.some((other) => pool.byCertificate.of(other.fingerprint) + 1 < held);
  }

  /** Chooses the demand that gets the next slot, and moves its certificate and its key to the back. */
  next(): Demand | undefined {
    let first: Choice<Demand> | undefined;
    for (const [pool, { byPeer }] of this.pools) {
      if (pool?.isFull === true) continue;
      const choice = this.firstOf(pool, byPeer);
      if (choice !== undefined && (first === undefined || precedesAtNode(choice, first))) first = choice;
    }
    if (first !== undefined) this.markServed(first);
    return first?.demand;
  }

  private markServed({ waiter, demand: { served, priority, key } }: Choice<Demand>): void {
    const waiters = this.pools.get(served.capacity?.pool) as Waiters<Demand>;
    waiters.lastServed = ++this.lastPosition;
    waiter.position = waiters.lastServed;
    waiter.keys[priority]?.markServed(key);
    if (key === NO_KEY) return;
    for (const { keys } of waiters.byPeer.values()) {
      const ofKey = keys[priority]?.get(key);
      if (ofKey !== undefined) ofKey.position = waiters.lastServed;
    }
  }

  private firstOf(pool: Pool, waiters: ReadonlyMap<PeerCalls, Waiter<Demand>>): Choice<Demand> | undefined {
    let first: Choice<Demand> | undefined;
    for (const [peer, waiter] of waiters) {
      const ownHeld = pool?.byCertificate.of(peer.fingerprint) ?? peer.users;
      const isBehind = first !== undefined && (ownHeld - first.held || waiter.position - first.position) > 0;
      if (isBehind) continue;
      const demand = this.nextOf(peer, waiter);
      if (demand === undefined) continue;
      const held = Math.max(ownHeld, demand.served.capacity?.byKey.of(demand.key) ?? 0);
      const position = Math.max(waiter.position, waiter.keys[demand.priority]?.get(demand.key)?.position ?? 0);
      const choice = { demand, waiter, held, position };
      if (first === undefined || precedesInPool(choice, first)) first = choice;
    }
    return first;
  }

  private nextOf(peer: PeerCalls, { keys }: Waiter<Demand>): Demand | undefined {
    for (const priority of TRAFFIC_CLASSES) {
      const rotation = keys[priority];
      const demand = rotation !== undefined && this.limits.allowsPeer(peer, priority) && rotation.find(this.oldestOf);
      if (demand) return demand;
    }
    return undefined;
  }

  private readonly oldestOf = ({ demands }: KeyWaiter<Demand>): Demand | undefined => {
    let oldest: Demand | undefined;
    for (const demand of demands) {
      if ((oldest === undefined || demand.sinceMs < oldest.sinceMs) && this.limits.allows(demand)) oldest = demand;
    }
    return oldest;
  };
}

/** What decides the order of a demand: the waiting calls of one client, method and fairness key. */
export interface WaitingDemand {
  readonly peer: PeerCalls;
  readonly served: ServedMethod;
  readonly key: string;
  readonly priority: TrafficClass;
  /** When the first of the calls began, on this node's clock. */
  readonly sinceMs: number;
}

export interface DemandLimits<Demand> {
  /** Whether the node's limits leave a slot for a certificate. */
  allowsPeer(peer: PeerCalls, priority: TrafficClass): boolean;
  /** Whether the method's limits leave a slot for a demand. */
  allows(demand: Demand): boolean;
}

/** `undefined` stands for all methods without `concurrency`, which compete only for the node's slots. */
type Pool = SlotPool | undefined;

interface Waiters<Demand> {
  readonly byPeer: Map<PeerCalls, Waiter<Demand>>;
  /** The position of the certificate that was served last. */
  lastServed: number;
}

/** The demands of one certificate for one pool. */
interface Waiter<Demand> {
  readonly keys: Partial<Record<TrafficClass, Rotation<KeyWaiter<Demand>>>>;
  /** The number of demands. */
  size: number;
  /** The lowest is next in the round-robin order. */
  position: number;
}

interface KeyWaiter<Demand> {
  readonly demands: Set<Demand>;
  /** The position of the last certificate that was served with this key. */
  position: number;
}

interface Choice<Demand> {
  readonly demand: Demand;
  readonly waiter: Waiter<Demand>;
  /** The slots and the position of the certificate or of the key, whichever is higher. */
  readonly held: number;
  readonly position: number;
}

function precedesInPool(a: Choice<WaitingDemand>, b: Choice<WaitingDemand>): boolean {
  return (a.held - b.held || a.position - b.position || a.waiter.position - b.waiter.position) < 0;
}

/** Orders the first demands of two pools, which matters when the node has fewer free slots than they do. */
function precedesAtNode(a: Choice<WaitingDemand>, b: Choice<WaitingDemand>): boolean {
  if (a.demand.peer === b.demand.peer) return precedesByClaims(a, b);
  return (a.demand.peer.users - b.demand.peer.users || a.waiter.position - b.waiter.position) < 0;
}

function precedesByClaims({ demand: a, waiter }: Choice<WaitingDemand>, other: Choice<WaitingDemand>): boolean {
  const b = other.demand;
  const byTurn = waiter.position - other.waiter.position;
  const byPriority = TRAFFIC_CLASSES.indexOf(a.priority) - TRAFFIC_CLASSES.indexOf(b.priority);
  return (byPriority || (a.key === b.key ? a.sinceMs - b.sinceMs : byTurn)) < 0;
}
