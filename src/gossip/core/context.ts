import { type NodeId, Prng } from '../../base/index.js';
import { GOSSIP_BOUNDS } from './bounds.js';
import { BroadcastQueue } from './broadcast-queue.js';
import { PhiAccrual } from './detection/phi-accrual.js';
import { ProbeOrder } from './detection/probe-order.js';
import type { GossipMember } from './effects.js';
import { IdTable } from './id-table.js';
import { MemberTable, stateName } from './member-table.js';
import type { Alive, GossipMessage, MemberUpdate } from './messages.js';
import type { GossipOptions } from './options.js';
import { GossipOutbox } from './outbox.js';
import { RoundPace } from './round-pace.js';

/** State that the parts of one {@link GossipCore} share. */
export class GossipContext {
  readonly options: GossipOptions;
  readonly random: Prng;
  readonly table: MemberTable;
  /** Holds all members except this node. */
  readonly probeOrder = new ProbeOrder();
  readonly broadcasts = new BroadcastQueue();
  readonly awareness: Awareness;
  readonly phi = new PhiAccrual();
  readonly outbox: GossipOutbox;
  readonly selfId: NodeId;
  readonly roundPace: RoundPace;
  readonly selfSlot: number;
  readonly counters = {
    probes: 0,
    probesFailed: 0,
    indirectProbes: 0,
    relayed: 0,
    relaysRefused: 0,
    nacksSent: 0,
    suspicions: 0,
    refutations: 0,
    conflicts: 0,
    membersRefused: 0,
    /** Updates with an implausibly high incarnation. */
    incarnationsRefused: 0,
    stalls: 0,
  };
  /** The current time, excluding stalls of this process. All deadlines of the core use this time base. */
  activeMs: number;
  /** The time that the caller passed last. Events carry it. */
  nowMs: number;
  /** Total time for which this process was stalled: `nowMs` minus `activeMs`. */
  stalledMs = 0;
  isLeaving = false;
  /** Whether the last completed probe found a member that knows the same live members as this node. */
  isInSync = false;
  /** When the next round of gossip is due. It has no meaning while no update is queued. */
  gossipDueMs = 0;
  private seq: number;
  /** The wall-clock time at which `nowMs` was 0. */
  private readonly wallStartMs: number;

  constructor(
    self: Alive,
    options: GossipOptions,
    seed: string | number,
    time: { readonly nowMs: number; readonly wallMs: number },
    ids: IdTable = new IdTable(),
  ) {
    const { nowMs, wallMs } = time;
    this.wallStartMs = wallMs - nowMs;
    this.options = options;
    this.random = new Prng(seed);
    this.table = new MemberTable(ids);
    this.awareness = new Awareness(options.awarenessMax);
    this.outbox = new GossipOutbox(options, this.broadcasts, self.id);
    this.roundPace = new RoundPace(options);
    this.selfId = self.id;
    this.selfSlot = this.table.add(self);
    this.activeMs = nowMs;
    this.nowMs = nowMs;
    this.seq = this.random.next();
  }

  get self(): Alive {
    return this.table.lastAliveOf(this.selfSlot);
  }

  /**
   * Sets the time. `dueMs` is the next deadline in active time. If it was missed by more than `stallToleranceMs`, this
   * process was not running, and `activeMs` excludes that time. Otherwise the in-flight probe and the suspicions would
   * time out before the answers in the socket's buffer are read.
   */
  advanceTime(nowMs: number, dueMs: number): void {
    const lateMs = nowMs - (dueMs + this.stalledMs);
    const isStall = lateMs > this.options.stallToleranceMs;
    if (lateMs >= 0) this.roundPace.onDeadline(lateMs);
    if (isStall) {
      this.stalledMs = nowMs - this.activeMs;
      this.counters.stalls += 1;
      this.awareness.change(1);
    }
    this.nowMs = nowMs;
    const activeMs = nowMs - this.stalledMs;
    // `nextDeadlineMs` adds `stalledMs` and this subtracts it, with different rounding. Without the maximum, a tick at
    // exactly the deadline could find nothing due yet.
    const isDue = lateMs >= 0 && !isStall;
    this.activeMs = Math.max(this.activeMs, isDue ? Math.max(activeMs, dueMs) : activeMs);
  }

  /**
   * The highest accepted incarnation: the number of seconds since 1970. Members start at 1 and raise it rarely, so only
   * forged updates come close. Because the bound rises each second, a member can exceed whatever was forged in its name
   * a second later.
   */
  incarnationMax(): number {
    return Math.min(GOSSIP_BOUNDS.incarnationMax, Math.floor((this.wallStartMs + this.nowMs) / 1_000));
  }

  /** The next sequence number for a probe, including relayed ones. It is never 0 and wraps after 2^32 probes. */
  nextSeq(): number {
    this.seq = this.seq === 0xffff_ffff ? 1 : this.seq + 1;
    return this.seq;
  }

  /** Queues an update for other members, and schedules a round of gossip unless one is pending. */
  announce(update: MemberUpdate, isCritical: boolean): void {
    this.broadcasts.put(update, isCritical);
    if (this.gossipDueMs <= this.activeMs) {
      this.gossipDueMs = this.activeMs + this.random.float() * this.options.gossipIntervalMs;
    }
  }

  /** A refutation races with the timeout of its suspicion, so it does not wait for a stretched round. */
  onRefutation(member: NodeId): void {
    this.roundPace.onRefutation(member, this.activeMs);
    this.gossipDueMs = Math.min(this.gossipDueMs, this.activeMs + this.options.gossipIntervalMs);
  }

  /** Sends a datagram to a member at its known address. */
  sendTo(slot: number, head: readonly GossipMessage[]): void {
    const { address, id } = this.table.lastAliveOf(slot);
    this.outbox.send(address, id, head, this.table.liveCount);
  }

  member(slot: number): GossipMember {
    const { id, address, tags, incarnation } = this.table.lastAliveOf(slot);
    const otherAddress = this.table.otherAddressOf(slot);
    return { id, address, otherAddress, tags, incarnation, state: stateName(this.table.stateOf(slot)) };
  }
}

/**
 * This node's estimate of its own health (the local health multiplier of Lifeguard, section IV-A). 0 is healthy. It
 * rises with events that suggest that this node is the slow one: a probe without an ack or nack, an accusation of this
 * node, a stall of its process.
 */
export class Awareness {
  private readonly max: number;
  private current = 0;

  /** `max` is the largest `factor`, at least 1. */
  constructor(max: number) {
    this.max = max;
  }

  /** From 0 to `max - 1`. */
  get score(): number {
    return this.current;
  }

  /** The factor for probe timeouts and the probe interval. */
  get factor(): number {
    return this.current + 1;
  }

  change(by: number): void {
    this.current = Math.min(this.max - 1, Math.max(0, this.current + by));
  }
}
