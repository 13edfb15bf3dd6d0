import { type Clock, RpcError, type Timer } from '../../base/index.js';
import type { TrafficClass } from '../../transport/index.js';
import { type CallContext, type Headers, type Implementation, implement } from '../service.js';
import {
  SLOT_HEADER,
  SLOTS_PER_MESSAGE_MAX,
  type SlotGrant,
  SlotOutbox,
  type SlotRequest,
  SlotService,
} from '../slot-service.js';
import type { CallSlots, PeerCalls } from './call-slots.js';
import type { ServedMethod } from './method-table.js';
import { SlotDemands, type WaitingDemand } from './slot-demands.js';

/**
 * The worker's side of the queue. It keeps the clients' requests for slots, and reserves each free slot for one of them,
 * in the order of {@link SlotDemands}. A reserved slot counts against all limits like a call.
 */
export class SlotGrants {
  readonly service: Implementation;
  private readonly clock: Clock;
  private readonly slots: CallSlots;
  private readonly find: (method: string) => ServedMethod | undefined;
  private readonly clients = new Set<SlotClient>();
  private readonly demands = new SlotDemands<SlotDemand>();
  /** By id, the oldest first. */
  private readonly reservations = new Map<number, Reservation>();
  private lastId = NO_SLOT;
  /** Reservations age by ticks, so that a handler that blocks the event loop does not use up the clients' time. */
  private ticks = 0;
  private timer: Timer | undefined;

  constructor(clock: Clock, slots: CallSlots, find: (method: string) => ServedMethod | undefined) {
    this.clock = clock;
    this.slots = slots;
    this.find = find;
    this.service = implement(SlotService, { exchange: (requests, context) => this.exchange(requests, context) });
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
    while (!this.demands.isEmpty) {
      const first = this.demands.next(this.mayTake);
      if (first === undefined) return;
      this.reserve(first);
    }
  }

  /** Whether a certificate holds slots of a method that are due to another one. */
  exceedsShare({ slots }: ServedMethod, { fingerprint }: PeerCalls): boolean {
    return slots !== undefined && this.demands.exceedsShare(slots, fingerprint);
  }

  /** Ends the exchanges with all clients, whose calls then wait for other workers. */
  close(): void {
    this.demands.clear();
    for (const client of this.clients) this.remove(client);
  }

  private async *exchange(requests: AsyncIterable<SlotRequest>, context: CallContext): AsyncGenerator<SlotGrant> {
    const peer = this.slots.peerOf(context.peer.fingerprint);
    const client: SlotClient = { context, peer, outbox: new SlotOutbox(), demands: new Map() };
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
  private onRequest(client: SlotClient, { method, count, priority, waitedMs, isProbe, unused }: SlotRequest): void {
    const served = this.find(method);
    if (served?.right === undefined) throw RpcError.of('METHOD_UNKNOWN', `no slots for ${JSON.stringify(method)}`);
    const { peer } = client;
    const demand = client.demands.get(served) ?? { client, peer, served, count, priority, sinceMs: 0 };
    client.demands.set(served, demand);
    for (const id of unused) {
      const reservation = this.reservations.get(id);
      if (reservation?.demand === demand) this.reclaim(reservation);
    }
    const nowMs = this.clock.nowMs();
    demand.count = count;
    demand.priority = priority;
    demand.seenMs = count === 0 ? undefined : (demand.seenMs ?? nowMs);
    demand.sinceMs = Math.max(nowMs - waitedMs, demand.seenMs ?? nowMs);
    const isAllowed = client.context.peer.may(served.right);
    if (count > 0 && isAllowed) this.demands.add(demand);
    else this.demands.delete(demand);
    // A client without the permission reserves nothing. It sends its calls, and they fail with the usual error.
    if (count > 0 && !isAllowed) pendingGrant(demand).slots = new Array(count).fill(NO_SLOT);
    this.grantFree();
    if (isProbe && this.demands.has(demand)) pendingGrant(demand).isFull = true;
  }

  private readonly mayTake = ({ client, served, priority }: SlotDemand): boolean => {
    if (client.outbox.get(served.name)?.slots.length === SLOTS_PER_MESSAGE_MAX) return false;
    return this.slots.reached(client.peer, 'users', priority) === undefined;
  };

  private reserve(demand: SlotDemand): void {
    this.lastId += 1;
    const reservation = { id: this.lastId, demand, trafficClass: demand.priority, tick: this.ticks };
    this.reservations.set(reservation.id, reservation);
    this.count(1, reservation);
    demand.count -= 1;
    if (demand.count === 0) this.demands.delete(demand);
    pendingGrant(demand).slots.push(reservation.id);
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
    reservation.demand.seenMs = undefined;
  }

  private count(by: 1 | -1, { demand: { client, served }, trafficClass }: Reservation): void {
    served.slots?.count(by, client.peer.fingerprint);
    this.slots.count(by, client.peer, 'users', trafficClass);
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
      this.demands.delete(reservation.demand);
      pendingGrant(reservation.demand).isFull = true;
    }
    this.grantFree();
  }

  private remove(client: SlotClient): void {
    if (!this.clients.delete(client)) return;
    client.outbox.close();
    for (const demand of client.demands.values()) this.demands.delete(demand);
    for (const reservation of this.reservations.values()) {
      if (reservation.demand.client === client) this.release(reservation);
    }
    this.grantFree();
  }
}

/** Returns the headers of a call without its slot header; `undefined` if it has no others. */
export function withoutSlot(headers: Headers): Headers | undefined {
  if (Object.keys(headers).length === 1) return undefined;
  const { [SLOT_HEADER]: _slot, ...others } = headers;
  return others;
}

/** The other end of one exchange. */
interface SlotClient {
  readonly context: CallContext;
  readonly peer: PeerCalls;
  readonly outbox: SlotOutbox<SlotGrant>;
  readonly demands: Map<ServedMethod, SlotDemand>;
  /** Why the exchange has ended. */
  error?: RpcError;
}

/** What remains of a client's latest request for a method. */
interface SlotDemand extends WaitingDemand {
  readonly client: SlotClient;
  count: number;
  priority: TrafficClass;
  sinceMs: number;
  /** Since when this node has seen the client wait without a break. No call counts as older. */
  seenMs?: number | undefined;
}

interface Reservation {
  readonly id: number;
  readonly demand: SlotDemand;
  readonly trafficClass: TrafficClass;
  readonly tick: number;
}

function pendingGrant({ client: { outbox }, served: { name: method } }: SlotDemand): SlotGrant {
  return outbox.get(method) ?? outbox.put({ method, slots: [], isFull: false });
}

/** The id of no reservation. */
const NO_SLOT = 0;
const TICK_MS = 250;
/** How long a slot stays reserved. A call that arrives later still runs if a slot is free, and is rejected otherwise. */
const RESERVATION_TICKS = 8;
