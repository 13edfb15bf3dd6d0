import { TRAFFIC_CLASSES, type TrafficClass } from '../../transport/index.js';
import type { PeerCalls } from './call-slots.js';
import type { MethodSlots, ServedMethod } from './method-table.js';

/**
 * The demands that wait for slots, and the order in which they are served. A pool's next slot goes to the certificate
 * that holds the fewest of its slots, and round-robin among equals. Priority and age are a client's own claims, so they
 * only order the demands of one certificate.
 */
export class SlotDemands<Demand extends WaitingDemand> {
  /** No map and no set is empty. */
  private readonly pools = new Map<Pool, Map<PeerCalls, Waiter<Demand>>>();
  private lastPosition = 0;

  get isEmpty(): boolean {
    return this.pools.size === 0;
  }

  has(demand: Demand): boolean {
    return this.waiterOf(demand)?.demands.has(demand) === true;
  }

  /** A certificate that starts to wait joins at the back, so it gains nothing from new streams or connections. */
  add(demand: Demand): void {
    const pool = poolOf(demand);
    const waiters = this.pools.get(pool) ?? new Map<PeerCalls, Waiter<Demand>>();
    const waiter = waiters.get(demand.peer) ?? { demands: new Set(), position: ++this.lastPosition };
    this.pools.set(pool, waiters.set(demand.peer, waiter));
    waiter.demands.add(demand);
  }

  delete(demand: Demand): void {
    const pool = poolOf(demand);
    const waiters = this.pools.get(pool);
    const demands = waiters?.get(demand.peer)?.demands;
    if (demands?.delete(demand) !== true || demands.size > 0) return;
    waiters?.delete(demand.peer);
    if (waiters?.size === 0) this.pools.delete(pool);
  }

  clear(): void {
    this.pools.clear();
  }

  /** Whether a certificate holds at least 2 slots of a full pool more than another one that waits for it. */
  exceedsShare(pool: MethodSlots, fingerprint: string): boolean {
    const held = pool.heldBy(fingerprint);
    const waiting = [...(this.pools.get(pool)?.keys() ?? [])];
    return pool.isFull && waiting.some((other) => pool.heldBy(other.fingerprint) + 1 < held);
  }

  /**
   * Chooses the demand that gets the next slot, and moves its certificate to the back.
   *
   * @param mayTake whether the limits other than `concurrency` leave a slot for a demand
   */
  next(mayTake: (demand: Demand) => boolean): Demand | undefined {
    let first: Choice<Demand> | undefined;
    for (const [pool, waiters] of this.pools) {
      if (pool?.isFull === true) continue;
      const choice = this.firstOf(pool, waiters, mayTake);
      if (choice !== undefined && (first === undefined || precedesAtNode(choice, first))) first = choice;
    }
    if (first !== undefined) first.waiter.position = ++this.lastPosition;
    return first?.demand;
  }

  private firstOf(
    pool: Pool,
    waiters: ReadonlyMap<PeerCalls, Waiter<Demand>>,
    mayTake: (demand: Demand) => boolean,
  ): Choice<Demand> | undefined {
    let first: Choice<Demand> | undefined;
    for (const [peer, waiter] of waiters) {
      const held = pool?.heldBy(peer.fingerprint) ?? peer.users;
      if (first !== undefined && (held - first.held || waiter.position - first.waiter.position) > 0) continue;
      let demand: Demand | undefined;
      for (const other of waiter.demands) {
        if ((demand === undefined || precedes(other, demand)) && mayTake(other)) demand = other;
      }
      if (demand !== undefined) first = { demand, waiter, held };
    }
    return first;
  }

  private waiterOf(demand: Demand): Waiter<Demand> | undefined {
    return this.pools.get(poolOf(demand))?.get(demand.peer);
  }
}

/** What decides the order of a demand. */
export interface WaitingDemand {
  readonly peer: PeerCalls;
  readonly served: ServedMethod;
  readonly priority: TrafficClass;
  /** When the client's first waiting call began, on this node's clock. */
  readonly sinceMs: number;
}

/** `undefined` stands for all methods without `concurrency`, which compete only for the node's slots. */
type Pool = MethodSlots | undefined;

/** The demands of one certificate for one pool. */
interface Waiter<Demand> {
  readonly demands: Set<Demand>;
  /** The lowest is next in the round-robin order. */
  position: number;
}

interface Choice<Demand> {
  readonly demand: Demand;
  readonly waiter: Waiter<Demand>;
  /** The slots of the pool that the certificate holds. */
  readonly held: number;
}

function poolOf({ served }: WaitingDemand): Pool {
  return served.slots;
}

/** Orders the demands of one certificate. */
function precedes(a: WaitingDemand, b: WaitingDemand): boolean {
  if (a.priority === b.priority) return a.sinceMs < b.sinceMs;
  return TRAFFIC_CLASSES.indexOf(a.priority) < TRAFFIC_CLASSES.indexOf(b.priority);
}

/** Orders the first demands of two pools, which matters when the node has fewer free slots than they do. */
function precedesAtNode(a: Choice<WaitingDemand>, b: Choice<WaitingDemand>): boolean {
  if (a.demand.peer === b.demand.peer) return precedes(a.demand, b.demand);
  return (a.demand.peer.users - b.demand.peer.users || a.waiter.position - b.waiter.position) < 0;
}
