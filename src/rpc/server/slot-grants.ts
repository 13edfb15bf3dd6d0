import { type Clock, RpcError, type Timer } from '../../base/index.js';
import type { CallPeer } from '../access-policy.js';
import { NO_KEY } from '../fairness-key.js';
import { type Implementation, implement } from '../service.js';
import {
  type KeyRequest,
  SLOTS_PER_MESSAGE_MAX,
  type SlotGrant,
  SlotOutbox,
  type SlotRequest,
  SlotService,
} from '../slot-service.js';
import type { CallSlots, PeerCalls } from './call-slots.js';
import type { SlotPool } from './method-slots.js';
import type { ServedMethod } from './method-table.js';
import { type DemandLimits, SlotDemands, type WaitingDemand } from './slot-demands.js';

/**
 * The worker's side of the queue. It keeps the clients' requests for slots, and reserves each free slot for one of them,
 * in the order of {@link SlotDemands}. A reserved slot counts against all limits like a call.
 */
export class SlotGrants {
  readonly service: Implementation;
  private readonly clock: Clock;
  private readonly slots: CallSlots;
  private readonly find: (method: string) => ServedMethod | undefined;
  private readonly mayCall: (peer: CallPeer, permission: string) => boolean;
  private readonly clients = new Set<SlotClient>();
  private readonly demands: SlotDemands<SlotDemand>;
  /** By id, the oldest first. */
  private readonly reservations = new Map<number, Reservation>();
  private lastId = NO_SLOT;
  /** Reservations age by ticks, so that a handler that blocks the event loop does not use up the clients' time. */
  private ticks = 0;
  private timer: Timer | undefined;
  private unready: string | undefined;

  constructor(
    clock: Clock,
    slots: CallSlots,
    find: (method: string) => ServedMethod | undefined,
    mayCall: (peer: CallPeer, permission: string) => boolean,
  ) {
    this.clock = clock;
    this.slots = slots;
    this.find = find;
    this.mayCall = mayCall;
    const limits: DemandLimits<SlotDemand> = {
      allowsPeer: (peer, priority) => slots.reached(peer, 'users', priority) === undefined,
      allows: ({ request, served: { calledName, capacity }, key }) =>
        (capacity === undefined || (capacity.isFreeFor(request.client.caller.role) && capacity.allowsKey(key))) &&
        request.client.outbox.get(calledName)?.slots.length !== SLOTS_PER_MESSAGE_MAX,
    };
    this.demands = new SlotDemands(limits);
    this.service = implement(SlotService, { exchange: (requests, context) => this.exchange(requests, context.peer) });
  }

  /**
   * Returns whether the slot that a call names was reserved for it. The slot is then free, and the caller
   * must take it or call {@link grantFree} before anything else runs.
   */
  redeem(id: string, served: ServedMethod, peer: PeerCalls): boolean {
    const reservation = this.reservations.get(Number(id));
    if (reservation?.demand.served !== served || reservation.demand.peer !== peer) return false;
    this.release(reservation);
    return true;
  }

  /** Must be called when a slot has become free. */
  grantFree(): void {
    while (!this.demands.isEmpty && this.unready === undefined) {
      const first = this.demands.next();
      if (first === undefined) return;
      this.reserve(first);
    }
  }

  /** While there is a reason, no slot is granted, and clients that wait for one are notified. */
  setUnready(reason: string | undefined): void {
    this.unready = reason;
    for (const { requests } of this.clients) for (const request of requests.values()) this.reportUnready(request);
    this.grantFree();
  }

  /** Whether a certificate holds slots of a method that are due to another one. */
  exceedsShare({ capacity }: ServedMethod, { fingerprint }: PeerCalls): boolean {
    return capacity?.isFreeFor('client') === false && this.demands.exceedsShare(capacity.pool, fingerprint);
  }

  /** Whether a client waits for a slot of a pool. */
  isWanted(pool: SlotPool): boolean {
    return this.demands.isWanted(pool);
  }

  /** Ends the exchanges with all clients but those `spared`. Their calls then wait for other workers. */
  close(spared: ReadonlySet<CallPeer | undefined>): void {
    const leaving = [...this.clients].filter(({ caller }) => !spared.has(caller));
    // First, or the slots of one leaving client would go to the next.
    for (const { requests } of leaving) for (const request of requests.values()) this.withdraw(request);
    for (const client of leaving) this.remove(client);
  }

  /** Answers one client's requests for slots until they end. */
  async *exchange(requests: AsyncIterable<SlotRequest>, caller: CallPeer): AsyncGenerator<SlotGrant> {
    const peer = this.slots.peerOf(caller.fingerprint);
    const client: SlotClient = { caller, peer, outbox: new SlotOutbox(), requests: new Map() };
    this.clients.add(client);
    void this.read(requests, client);
    yield* client.outbox;
    if (client.error !== undefined) throw client.error;
  }

  private async read(requests: AsyncIterable<SlotRequest>, client: SlotClient): Promise<void> {
    try {
      for await (const request of requests) if (this.clients.has(client)) this.onRequest(client, request);
    } catch (error) {
      client.error = RpcError.from(error);
    }
    this.remove(client);
  }

  /** @throws RpcError `METHOD_UNKNOWN` */
  private onRequest(client: SlotClient, message: SlotRequest): void {
    const { method, count, priority, waitedMs, keys, isProbe, unused } = message;
    const served = this.find(method);
    if (served?.right === undefined) throw RpcError.of('METHOD_UNKNOWN', `no slots for ${JSON.stringify(method)}`);
    const request: OpenRequest = client.requests.get(served) ?? {
      client,
      served,
      count: 0,
      hasKeys: false,
      demands: [],
      seenMs: undefined,
    };
    client.requests.set(served, request);
    for (const id of unused) {
      const reservation = this.reservations.get(id);
      if (reservation?.demand.request === request) this.reclaim(reservation);
    }
    const wasWaiting = request.count > 0;
    request.count = count;
    request.hasKeys = keys !== undefined;
    if (count === 0) request.seenMs = undefined;
    const isAllowed = this.mayCall(client.caller, served.right);
    if (count > 0 && isAllowed) this.replaceDemands(request, keys ?? [{ key: NO_KEY, count, priority, waitedMs }]);
    else this.withdraw(request);
    // A client without the permission reserves nothing. It sends its calls, and they fail with the usual error.
    if (count > 0 && !isAllowed) client.outbox.put({ method, slots: new Array(count).fill(NO_SLOT), isFull: false });
    this.grantFree();
    if (isProbe && request.count > 0) pendingGrant(request).isFull = true;
    // Clients answer every grant with a request, so reporting it each time would never end.
    if (isProbe || !wasWaiting) this.reportUnready(request);
  }

  private reportUnready(request: OpenRequest): void {
    if (this.unready === undefined || request.count === 0) return;
    const grant = pendingGrant(request);
    grant.isFull = true;
    grant.unready = this.unready;
  }

  private replaceDemands(request: OpenRequest, keys: readonly KeyRequest[]): void {
    const {
      served,
      client: { peer },
      demands: before,
    } = request;
    const nowMs = this.clock.nowMs();
    request.seenMs ??= nowMs;
    request.demands = [];
    for (const { key, count, priority, waitedMs } of keys) {
      if (count === 0) continue;
      const demand = {
        request,
        peer,
        served,
        key,
        count,
        priority,
        sinceMs: Math.max(nowMs - waitedMs, request.seenMs),
      };
      request.demands.push(demand);
      this.demands.add(demand);
      if (this.demands.countOf(served, peer) - before.length >= DEMANDS_PER_PEER_MAX) break;
    }
    // Last, so that the certificate and the keys that still wait keep their positions.
    for (const demand of before) this.demands.delete(demand);
  }

  private withdraw(request: OpenRequest): void {
    request.count = 0;
    for (const demand of request.demands) this.demands.delete(demand);
    request.demands = [];
  }

  private reserve(demand: SlotDemand): void {
    const { request, served, key } = demand;
    this.lastId += 1;
    const reservation = { id: this.lastId, demand, tick: this.ticks };
    this.reservations.set(reservation.id, reservation);
    this.count(1, reservation);
    if (--request.count === 0) this.withdraw(request);
    else if (--demand.count === 0) this.demands.delete(demand);
    const grant = pendingGrant(request);
    const { concurrencyPerKey } = served.definition;
    if (concurrencyPerKey !== undefined) grant.concurrencyPerKey = concurrencyPerKey;
    if (request.hasKeys || concurrencyPerKey !== undefined) grant.keys ??= grant.slots.map(() => NO_KEY);
    grant.keys?.push(key);
    grant.slots.push(reservation.id);
    this.scheduleTick();
  }

  private scheduleTick(): void {
    this.timer ??= this.clock.setTimer(TICK_MS, () => this.expire(), { unref: true });
  }

  private release(reservation: Reservation): void {
    this.reservations.delete(reservation.id);
    this.count(-1, reservation);
  }

  /** Releases a slot that its client has not used. That client had no call waiting, whatever age it claims later. */
  private reclaim(reservation: Reservation): void {
    this.release(reservation);
    reservation.demand.request.seenMs = undefined;
  }

  private count(by: 1 | -1, { demand: { peer, served, key, priority } }: Reservation): void {
    served.capacity?.count(by, peer.fingerprint, key);
    this.slots.count(by, peer, 'users', priority);
  }

  /**
   * Reclaims the slots of clients that are paused or unreachable. Such a client gets no more until it sends a new
   * request.
   */
  private expire(): void {
    this.timer = undefined;
    this.ticks += 1;
    for (const reservation of this.reservations.values()) {
      if (this.ticks - reservation.tick < RESERVATION_TICKS) {
        this.scheduleTick();
        break;
      }
      this.reclaim(reservation);
      this.withdraw(reservation.demand.request);
      pendingGrant(reservation.demand.request).isFull = true;
    }
    this.grantFree();
  }

  private remove(client: SlotClient): void {
    if (!this.clients.delete(client)) return;
    client.outbox.close();
    for (const request of client.requests.values()) this.withdraw(request);
    for (const reservation of this.reservations.values()) {
      if (reservation.demand.request.client === client) this.release(reservation);
    }
    this.grantFree();
  }
}

/** The other end of one exchange. */
interface SlotClient {
  readonly caller: CallPeer;
  readonly peer: PeerCalls;
  readonly outbox: SlotOutbox<SlotGrant>;
  readonly requests: Map<ServedMethod, OpenRequest>;
  /** Why the exchange has ended. */
  error?: RpcError;
}

/** What remains of a client's latest request for a method. */
interface OpenRequest {
  readonly client: SlotClient;
  readonly served: ServedMethod;
  count: number;
  hasKeys: boolean;
  demands: SlotDemand[];
  /** Since when this node has seen the client wait without a break. No call counts as older. */
  seenMs: number | undefined;
}

/** The part of a request for one fairness key. */
interface SlotDemand extends WaitingDemand {
  readonly request: OpenRequest;
  count: number;
}

interface Reservation {
  readonly id: number;
  readonly demand: SlotDemand;
  readonly tick: number;
}

function pendingGrant({ client: { outbox }, served: { calledName: method } }: OpenRequest): SlotGrant {
  return outbox.get(method) ?? outbox.put({ method, slots: [], isFull: false });
}

/** The id of no reservation. */
const NO_SLOT = 0;
/** Beyond this many demands of a certificate for a pool, only the first key of each request counts. */
const DEMANDS_PER_PEER_MAX = 2_048;
const TICK_MS = 250;
/** How long a slot stays reserved. A call that arrives later still runs if a slot is free, and is rejected otherwise. */
const RESERVATION_TICKS = 8;
