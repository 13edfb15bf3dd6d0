import { type NodeId, type SocketAddress, sameAddress } from '../../base/index.js';
import { GOSSIP_BOUNDS } from './bounds.js';
import type { GossipContext } from './context.js';
import { type PartitionChange, PartitionDetector } from './detection/partition-detector.js';
import { Suspicions, suspicionMinMs } from './detection/suspicions.js';
import type { MemberEventType } from './effects.js';
import { STATE } from './member-table.js';
import {
  type Accusation,
  type Alive,
  type Dead,
  type Left,
  type MemberUpdate,
  type StateEntry,
  type Suspect,
  sameTags,
  type Tags,
} from './messages.js';

/**
 * Applies updates to the member table by the rules of SWIM (section 4.2): the higher incarnation wins, and at the same
 * one
 * `dead` overrides `suspect`, which overrides `alive`. Rules for addresses are those of memberlist. An update that
 * changes the table is queued for other members.
 */
export class GossipMembership {
  readonly suspicions: Suspicions;
  readonly refutation: Refutation;
  /** Slots of the members that failed or left, with the time at which they did, oldest first. */
  readonly goneSinceMs = new Map<number, number>();
  /** Number of members in the state `dead`. */
  failedCount = 0;
  /** Whether this node knows by other means that a member is alive. */
  isVouchedFor: (id: NodeId) => boolean = () => false;
  private readonly context: GossipContext;
  private readonly partition: PartitionDetector;
  /** Slots of the members that were added while the table was at least half full, oldest first. */
  private readonly lateSlots = new Set<number>();
  /** When a probe by this node last failed with a phi of `phiThreshold` or more. */
  private confirmedUnreachableAtMs = Number.NEGATIVE_INFINITY;
  private holdFailuresUntilMs = Number.NEGATIVE_INFINITY;
  private conflictReportedAtMs = Number.NEGATIVE_INFINITY;

  constructor(context: GossipContext) {
    this.context = context;
    this.suspicions = new Suspicions(context.options);
    this.partition = new PartitionDetector(context.options);
    this.refutation = new Refutation(context, (update) => this.reportSameId(update));
  }

  get isPartitionSuspected(): boolean {
    return this.partition.isSuspected;
  }

  /** Adds a member from an earlier run, without an event and without announcing it. */
  addKnown(member: Alive): void {
    const { table, probeOrder } = this.context;
    if (table.find(member.id) < 0) probeOrder.add(table.add(member));
  }

  /** @param sender the node at the other end of an exchange, whose certificate proves its id */
  applyUpdate(update: MemberUpdate, sender?: NodeId): void {
    this.refutation.isNeededBySender = false;
    if (update.incarnation > this.context.incarnationMax()) {
      this.context.counters.incarnationsRefused += 1;
      return;
    }
    if (update.id === this.context.selfId) {
      this.refutation.applyUpdate(update);
      return;
    }
    switch (update.type) {
      case 'alive':
        this.applyAlive(update, update.id === sender);
        return;
      case 'suspect':
        this.applySuspect(update);
        return;
      case 'dead':
        if (this.isAnnounced(update)) this.applyDead(update);
        else this.applySuspect({ ...update, type: 'suspect' });
        return;
      case 'left':
        if (this.isAnnounced(update)) this.applyLeft(update);
        else this.applySuspect({ ...update, type: 'suspect', by: update.id });
        return;
    }
  }

  /**
   * Whether the member itself announced the incarnation in an accusation. If not, the member may be alive and never
   * have used that incarnation, so it is suspected first and gets time to refute.
   */
  private isAnnounced({ id, incarnation }: Accusation): boolean {
    const { table } = this.context;
    const slot = table.find(id);
    return slot >= 0 && incarnation === table.lastAliveOf(slot).incarnation && !table.hasStaleAlive(slot);
  }

  /**
   * Merges one entry of a push-pull exchange. A member that is dead for the other node becomes suspect here, as in
   * memberlist, so that it can refute before this node declares it dead too.
   *
   * @param relaysJoins whether to gossip about a member that is new to this node. A node that has joined thousands would
   *   need minutes for that. It would delay real news, and announce members that have left in the meantime.
   */
  mergeEntry(entry: StateEntry, peer: NodeId, relaysJoins: boolean): void {
    const { id, incarnation } = entry.lastAlive;
    const isSelf = id === this.context.selfId;
    const isNew = this.context.table.find(id) < 0;
    if (entry.state === 'alive' || (entry.state === 'suspect' && !isSelf)) this.applyUpdate(entry.lastAlive, peer);
    if (isNew && !relaysJoins) this.context.broadcasts.drop(id);
    if (entry.state === 'suspect' || entry.state === 'dead')
      this.applyUpdate({ type: 'suspect', id, incarnation, by: peer });
    if (entry.state === 'left') this.applyUpdate({ type: 'left', id, incarnation });
  }

  /**
   * The update that notifies a member that this node considers it suspect, dead or left; `undefined` if it is alive.
   */
  accusationOf(slot: number): Accusation | undefined {
    const { id, incarnation } = this.context.table.lastAliveOf(slot);
    const by = this.context.selfId;
    switch (this.context.table.stateOf(slot)) {
      case STATE.suspect:
        return { type: 'suspect', id, incarnation, by };
      case STATE.dead:
        return { type: 'dead', id, incarnation, by };
      case STATE.left:
        return { type: 'left', id, incarnation };
      default:
        return undefined;
    }
  }

  isAlive(slot: number): boolean {
    return this.context.table.stateOf(slot) === STATE.alive;
  }

  /** Declares members dead if they have not refuted their suspicion in time. */
  tick(): void {
    const { context } = this;
    for (;;) {
      const slot = this.suspicions.removeExpired(context.activeMs);
      if (slot < 0) return;
      const { id, incarnation } = context.table.lastAliveOf(slot);
      this.checkForPartition();
      this.reportPartition(this.partition.memberLost(id, context.table.liveCount - 1, context.activeMs));
      if (this.isHoldingFailures()) this.suspicions.start(slot, context.selfId, 2, context.activeMs);
      else this.applyDead({ type: 'dead', id, incarnation, by: context.selfId });
    }
  }

  /** Called when a probe by this node has failed with a phi of `phiThreshold` or more. */
  onConfirmedUnreachable(): void {
    this.confirmedUnreachableAtMs = this.context.activeMs;
    this.checkForPartition();
  }

  /**
   * Reports a partition when many members are suspected and do not refute, before their suspicions time out. One of
   * this node's own probes must have failed within the window too, because otherwise the connectivity problem lies with
   * other nodes.
   *
   * A refutation takes about `2 * log2(N)` gossip rounds: half for the suspicion to reach the suspect, and half for the
   * refutation to reach this node. Another 50 % is allowed for lost datagrams.
   */
  private checkForPartition(): void {
    const { context } = this;
    const { options, table, activeMs } = context;
    const isUnconfirmed = activeMs - this.confirmedUnreachableAtMs > options.partitionWindowMs;
    if (isUnconfirmed || this.partition.isSuspected || this.suspicions.size < 2) return;
    // This runs for each failure, so listing the suspects each time would be quadratic when many fail together.
    if (!this.partition.wouldSuspect(this.suspicions.size, table.liveCount, activeMs)) return;
    const refutationMs = 3 * Math.ceil(Math.log2(table.liveCount)) * options.gossipIntervalMs;
    const silent = this.suspicions.startedBefore(activeMs - refutationMs).map((slot) => table.lastAliveOf(slot).id);
    this.reportPartition(this.partition.membersUnresponsive(silent, table.liveCount, activeMs));
  }

  /** Removes members that failed or left more than `forgetAfterMs` ago. */
  forgetOld(): void {
    for (const [slot, sinceMs] of this.goneSinceMs) {
      if (this.context.activeMs - sinceMs < this.context.options.forgetAfterMs) return;
      this.forget(slot);
    }
  }

  /**
   * Reports that two nodes claim the same id or address. Returns false when there was a report within the probe
   * interval.
   */
  reportConflict(
    kind: 'id' | 'address',
    id: NodeId,
    known: SocketAddress,
    otherId: NodeId,
    other: SocketAddress,
  ): boolean {
    const { context } = this;
    context.counters.conflicts += 1;
    if (context.activeMs - this.conflictReportedAtMs < context.options.probeIntervalMs) return false;
    this.conflictReportedAtMs = context.activeMs;
    context.outbox.event({ type: 'conflict', kind, id, otherId, known, other, atMs: context.nowMs });
    return true;
  }

  private reportSameId({ id, address }: Alive): boolean {
    return this.reportConflict('id', id, this.context.self.address, id, address);
  }

  private applyAlive(update: Alive, isFirstHand: boolean): void {
    const { table } = this.context;
    const slot = table.find(update.id);
    if (slot < 0) {
      this.addMember(update, isFirstHand);
      return;
    }
    const known = table.lastAliveOf(slot);
    if (update.incarnation < known.incarnation) return;
    if (!sameAddress(update.address, known.address) && !this.mayChangeAddress(slot)) {
      table.setOtherAddress(slot, update.address);
      this.reportConflict('id', known.id, known.address, update.id, update.address);
      return;
    }
    if (update.incarnation > known.incarnation) this.acceptNewIncarnation(slot, known, update);
    else if (table.hasStaleAlive(slot) && table.isLive(slot)) this.refreshAlive(slot, known, update);
    else if (!sameTags(known.tags, update.tags)) this.sendLastAlive(slot);
  }

  /**
   * Answers a member that announces other tags under the same incarnation: it has restarted and forgotten the old ones.
   * When it gets its earlier `alive`, it raises its incarnation, and the new tags win everywhere.
   */
  private sendLastAlive(slot: number): void {
    const { context } = this;
    context.sendTo(slot, [context.table.lastAliveOf(slot)]);
  }

  private addMember(update: Alive, isFirstHand: boolean): void {
    const { context } = this;
    if (context.table.size >= GOSSIP_BOUNDS.membersMax && !this.evictMember(isFirstHand)) {
      context.counters.membersRefused += 1;
      return;
    }
    const slot = context.table.add(update);
    if (context.table.size > GOSSIP_BOUNDS.membersMax / 2) this.lateSlots.add(slot);
    context.probeOrder.add(slot);
    context.announce(update, false);
    this.emit('joined', slot);
  }

  /**
   * Frees a slot of a full table. Any member can invent others, and relayed updates do not name their origin. So only a
   * node that announces itself displaces a live member, and never one of the first half of the table.
   */
  private evictMember(isFirstHand: boolean): boolean {
    const slot = this.goneSinceMs.keys().next().value ?? (isFirstHand ? this.lateSlots.keys().next().value : undefined);
    if (slot !== undefined) this.forget(slot);
    return slot !== undefined;
  }

  private acceptNewIncarnation(slot: number, known: Alive, update: Alive): void {
    const { context } = this;
    const state = context.table.stateOf(slot);
    this.suspicions.end(slot);
    this.unmarkGone(slot);
    context.table.setAlive(slot, update);
    context.announce(update, state !== STATE.alive);
    this.reportPartition(this.partition.memberRecovered(update.id, context.table.liveCount));
    if (state === STATE.suspect || state === STATE.dead) {
      context.onRefutation(update.id);
      this.emit('recovered', slot);
    }
    if (state === STATE.left) this.emit('joined', slot);
    else if (!sameTags(known.tags, update.tags)) this.emit('tagsUpdated', slot);
  }

  /**
   * Accepts the `alive` of an incarnation that this node knows from an accusation only. It does not refute the
   * accusation, but its address and tags are newer than the stored ones.
   */
  private refreshAlive(slot: number, known: Alive, update: Alive): void {
    const { context } = this;
    context.table.refreshAlive(slot, update);
    if (!context.broadcasts.has(update.id)) context.announce(update, false);
    if (!sameTags(known.tags, update.tags)) this.emit('tagsUpdated', slot);
  }

  /** A member that left may return at any address, one that failed only after `reclaimAfterMs`. */
  private mayChangeAddress(slot: number): boolean {
    const { table, options, activeMs } = this.context;
    const state = table.stateOf(slot);
    if (state === STATE.left) return true;
    return state === STATE.dead && activeMs - (this.goneSinceMs.get(slot) ?? activeMs) >= options.reclaimAfterMs;
  }

  private applySuspect(update: Suspect): void {
    const { context } = this;
    const { table } = context;
    const slot = table.find(update.id);
    if (slot < 0 || !table.isLive(slot) || update.incarnation < table.lastAliveOf(slot).incarnation) return;
    if (this.refutesFor(slot, update)) return;
    const isRefuted = update.incarnation > table.lastAliveOf(slot).incarnation;
    table.raiseIncarnation(slot, update.incarnation);
    if (table.stateOf(slot) === STATE.suspect && !isRefuted) {
      if (this.suspicions.confirm(slot, update.by, context.activeMs)) context.announce(update, true);
      return;
    }
    // A suspicion of a higher incarnation means that the member refuted the earlier one, even if that refutation has
    // not arrived here. Its time to refute therefore starts again. memberlist counts a confirmation instead.
    const isNew = table.stateOf(slot) === STATE.alive;
    context.counters.suspicions += 1;
    this.suspicions.end(slot);
    this.suspicions.start(slot, update.by, table.liveCount, context.activeMs);
    table.setState(slot, STATE.suspect);
    context.announce(update, true);
    if (isNew) this.emit('suspected', slot);
  }

  private applyDead(update: Dead): void {
    const { context } = this;
    const { table } = context;
    const slot = table.find(update.id);
    if (slot < 0 || !table.isLive(slot) || update.incarnation < table.lastAliveOf(slot).incarnation) return;
    if (this.refutesFor(slot, update)) return;
    this.checkForPartition();
    if (this.isHoldingFailures()) {
      this.applySuspect({ type: 'suspect', id: update.id, incarnation: update.incarnation, by: update.by });
      return;
    }
    table.raiseIncarnation(slot, update.incarnation);
    this.markGone(slot, STATE.dead);
    context.announce(update, true);
    this.emit('failed', slot);
    this.reportPartition(this.partition.memberLost(update.id, table.liveCount, context.activeMs));
  }

  /** Refutes an accusation on behalf of a member that this node vouches for. Returns whether it did. */
  private refutesFor(slot: number, { id, incarnation }: Suspect | Dead): boolean {
    if (!this.isVouchedFor(id)) return false;
    const { context } = this;
    const known = context.table.lastAliveOf(slot);
    const alive = { ...known, incarnation: incarnation + 1 };
    this.acceptNewIncarnation(slot, known, alive);
    context.announce(alive, true);
    // The member reads this when it resumes. Otherwise its next updates would carry a lower incarnation and be ignored.
    context.sendTo(slot, [alive]);
    return true;
  }

  private applyLeft(update: Left): void {
    const { context } = this;
    const { table } = context;
    const slot = table.find(update.id);
    if (slot < 0 || table.stateOf(slot) === STATE.left || update.incarnation < table.lastAliveOf(slot).incarnation)
      return;
    table.raiseIncarnation(slot, update.incarnation);
    this.unmarkGone(slot);
    this.markGone(slot, STATE.left);
    context.announce(update, true);
    this.emit('left', slot);
    this.reportPartition(this.partition.memberRecovered(update.id, table.liveCount));
  }

  private markGone(slot: number, state: typeof STATE.dead | typeof STATE.left): void {
    this.suspicions.end(slot);
    this.context.table.setState(slot, state);
    this.goneSinceMs.set(slot, this.context.activeMs);
    if (state === STATE.dead) this.failedCount += 1;
  }

  private unmarkGone(slot: number): void {
    if (this.context.table.stateOf(slot) === STATE.dead) this.failedCount -= 1;
    this.goneSinceMs.delete(slot);
  }

  private forget(slot: number): void {
    const { context } = this;
    const { id } = context.table.lastAliveOf(slot);
    this.unmarkGone(slot);
    this.suspicions.end(slot);
    this.lateSlots.delete(slot);
    context.probeOrder.remove(slot);
    context.broadcasts.drop(id);
    context.phi.forget(slot);
    context.table.remove(slot);
    this.reportPartition(this.partition.memberRecovered(id, context.table.liveCount));
  }

  private isHoldingFailures(): boolean {
    return this.context.activeMs < this.holdFailuresUntilMs;
  }

  private reportPartition(change: PartitionChange): void {
    if (change === undefined) return;
    const { options, outbox, table, activeMs, nowMs } = this.context;
    const report = this.partition.report(table.liveCount);
    const type = change === 'suspected' ? 'partitionSuspected' : 'partitionHealed';
    outbox.event({ type, missing: report.missing, share: report.share, atMs: nowMs });
    if (change === 'suspected') {
      if (options.partitionPolicy(report) === 'hold') this.holdFailuresUntilMs = activeMs + options.partitionHoldMs;
    } else {
      // Failures that are still held back get the maximum suspicion timeout before they take effect.
      const graceMs = suspicionMinMs(options, table.liveCount) * options.suspicionMaxTimeoutMult;
      this.holdFailuresUntilMs = Math.min(this.holdFailuresUntilMs, activeMs + graceMs);
    }
  }

  private emit(type: MemberEventType, slot: number): void {
    const { context } = this;
    context.outbox.event({ type, member: context.member(slot), atMs: context.nowMs });
  }
}

/**
 * Refutes a claim that this node is suspect, dead or left, by announcing it with a higher incarnation, which overrides
 * the claim everywhere (SWIM, section 4.2).
 */
class Refutation {
  /**
   * Set by `applyUpdate` when the update accused this node at an incarnation that it has already refuted. The sender
   * has not received the refutation, so it should get it in reply.
   */
  isNeededBySender = false;
  private readonly context: GossipContext;
  private readonly reportSameId: (update: Alive) => boolean;

  /** @param reportSameId reports another node with this node's id; returns false when there was a report recently */
  constructor(context: GossipContext, reportSameId: (update: Alive) => boolean) {
    this.context = context;
    this.reportSameId = reportSameId;
  }

  /** Handles an update about this node. */
  applyUpdate(update: MemberUpdate): void {
    const { context } = this;
    if (context.isLeaving) return;
    if (update.type === 'alive') {
      this.applyAlive(update);
    } else if (update.incarnation < context.self.incarnation) {
      this.isNeededBySender = true;
    } else {
      context.counters.refutations += 1;
      context.awareness.change(1);
      this.raiseIncarnation(update.incarnation);
    }
  }

  /** Raises this node's incarnation above `above` and announces it. */
  raiseIncarnation(above: number, tags: Tags = this.context.self.tags): void {
    const { context } = this;
    const incarnation = Math.min(GOSSIP_BOUNDS.incarnationMax, Math.max(context.self.incarnation, above) + 1);
    context.table.setAlive(context.selfSlot, { ...context.self, tags, incarnation });
    context.announce(context.self, true);
  }

  /**
   * Handles an `alive` about this node: it comes from an earlier run of this node, or from another node with the same
   * id.
   */
  private applyAlive(update: Alive): void {
    const { self } = this.context;
    if (update.incarnation < self.incarnation) return;
    const hasOtherAddress = !sameAddress(update.address, self.address);
    if (update.incarnation === self.incarnation && !hasOtherAddress && sameTags(update.tags, self.tags)) return;
    // Two running nodes with one id would outbid each other endlessly, so this node does it once per probe interval.
    if (hasOtherAddress && !this.reportSameId(update)) return;
    this.raiseIncarnation(update.incarnation);
  }
}
