import { type NodeId, type SocketAddress, sameAddress } from '../../../base/index.js';
import type { GossipContext } from '../context.js';
import type { FallbackProbe } from '../effects.js';
import type { GossipMembership } from '../membership.js';
import type { Ack, GossipMessage } from '../messages.js';
import { suspicionMinMs } from './suspicions.js';

/**
 * The failure detector of SWIM (section 3.1). It probes one member in each probe interval:
 *
 * 1. It sends a ping.
 * 2. Without an ack after `probeTimeoutMs`, it asks `indirectChecks` other members, the helpers, to ping the member
 *    too.
 * 3. Without an ack after another 25 % of that time, or immediately if there are no helpers, it sends a fallback probe
 *    over a control lane, which retransmits lost packets (like memberlist's TCP ping).
 * 4. Without an ack at the end of the interval, it suspects the member.
 *
 * All these times are multiplied by the factor of {@link Awareness} (Lifeguard, section IV-A).
 */
export class Prober {
  private readonly context: GossipContext;
  private readonly membership: GossipMembership;
  private readonly picked: number[] = [];
  private probe: Probe | undefined;
  private startMs: number;

  constructor(context: GossipContext, membership: GossipMembership) {
    this.context = context;
    this.membership = membership;
    this.startMs = context.activeMs + context.random.float() * context.options.probeIntervalMs;
  }

  nextMs(): number {
    const { probe } = this;
    return probe === undefined ? this.startMs : Math.min(probe.nextStepMs, this.startMs);
  }

  tick(): void {
    const nowMs = this.context.activeMs;
    const { probe } = this;
    if (probe !== undefined && probe.nextStepMs <= nowMs) this.advance(probe, nowMs);
    if (this.startMs > nowMs) return;
    if (probe !== undefined) this.fail(probe);
    this.start(nowMs);
  }

  /** Returns false when the ack does not belong to the in-flight probe. */
  onAck({ seq, isInSync }: Ack, sender: NodeId): boolean {
    const { probe, context } = this;
    if (probe?.seq !== seq) return false;
    this.probe = undefined;
    context.awareness.change(-1);
    context.isInSync = isInSync === true;
    if (sender === probe.id) context.phi.observe(probe.slot, context.activeMs - probe.startMs);
    else context.phi.observeIndirect(probe.slot);
    return true;
  }

  /**
   * Handles an ack that came over a lane. Its delay is not sampled, because the round-trip statistics cover datagrams
   * only.
   */
  onFallbackAck(seq: number): void {
    const { probe, context } = this;
    if (probe?.seq !== seq) return;
    this.probe = undefined;
    context.awareness.change(-1);
    context.isInSync = false;
    context.phi.observeIndirect(probe.slot);
  }

  /**
   * Handles the nack of a helper: it is alive, but got no ack either. Once all helpers have sent a nack, the probe
   * fails immediately.
   */
  onNack(seq: number, sender: NodeId): void {
    const { probe } = this;
    if (probe?.seq !== seq || !probe.helpers.includes(sender) || probe.nackedBy.includes(sender)) return;
    probe.nackedBy.push(sender);
    if (probe.nackedBy.length < probe.helpers.length) return;
    this.probe = undefined;
    this.fail(probe);
  }

  /** Called when a member has answered a fallback probe, after the messages of its answer were processed. */
  onFallbackAnswer(fallback: FallbackProbe): void {
    const { context } = this;
    const slot = context.table.find(fallback.peer);
    if (slot < 0) return;
    const accusation = this.membership.accusationOf(slot);
    if (accusation === undefined || accusation.type === 'left') return;
    // The member was suspected after this probe was sent. Notify it over the lane, which works, so that it can refute.
    if (accusation.incarnation > fallback.accusedIncarnation)
      this.sendFallback(slot, [accusation], accusation.incarnation);
  }

  /** Reports a conflict when a datagram comes from the probed address, but from a node with another id. */
  checkAddress(sender: NodeId, from: SocketAddress): void {
    const { probe } = this;
    if (probe === undefined || sender === probe.id || !sameAddress(from, probe.address)) return;
    this.membership.reportConflict('address', probe.id, probe.address, sender, from);
  }

  /** Time since the ping, if this member is the one being probed, else 0. */
  waitedMs(slot: number): number {
    return this.probe?.slot === slot ? this.context.activeMs - this.probe.startMs : 0;
  }

  /** Cancels the in-flight probe and stops probing. */
  stop(): void {
    this.probe = undefined;
    this.startMs = Number.POSITIVE_INFINITY;
  }

  private start(nowMs: number): void {
    const { context } = this;
    const { table, options } = context;
    const { factor } = context.awareness;
    this.probe = undefined;
    this.startMs = nowMs + options.probeIntervalMs * factor;
    const isProbed = (each: number) => table.isLive(each) && !this.membership.isVouchedFor(table.lastAliveOf(each).id);
    const slot = context.probeOrder.next(context.random, isProbed);
    if (slot < 0) return;
    const { id, incarnation, address } = table.lastAliveOf(slot);
    const seq = context.nextSeq();
    const nextStepMs = Math.min(this.startMs, nowMs + options.probeTimeoutMs * factor);
    this.probe = {
      slot,
      id,
      incarnation,
      address,
      seq,
      startMs: nowMs,
      nextStepMs,
      hasProbedIndirectly: false,
      helpers: [],
      nackedBy: [],
    };
    context.counters.probes += 1;
    const head: GossipMessage[] = [{ type: 'ping', seq, target: id, checksum: table.checksum }];
    // The ping notifies a suspected member of the suspicion, so that it can refute immediately (Lifeguard, section
    // IV-C).
    const accusation = this.membership.accusationOf(slot);
    if (accusation !== undefined) head.push(accusation);
    context.sendTo(slot, head);
  }

  /** Takes the next step of a probe that has no ack yet: first the helpers, then the lane. */
  private advance(probe: Probe, nowMs: number): void {
    const { options, awareness } = this.context;
    const hadProbedIndirectly = probe.hasProbedIndirectly;
    probe.nextStepMs = Number.POSITIVE_INFINITY;
    if (!hadProbedIndirectly) {
      this.probeIndirectly(probe);
      const waitMs = probe.helpers.length === 0 ? 0 : options.probeTimeoutMs * FALLBACK_SHARE * awareness.factor;
      if (options.fallbackProbes) probe.nextStepMs = nowMs + waitMs;
      if (waitMs > 0) return;
    }
    if (!options.fallbackProbes) return;
    probe.nextStepMs = Number.POSITIVE_INFINITY;
    const accusation = this.membership.accusationOf(probe.slot);
    const ping: GossipMessage = { type: 'ping', seq: probe.seq, target: probe.id };
    if (accusation === undefined) this.sendFallback(probe.slot, [ping], 0);
    else this.sendFallback(probe.slot, [ping, accusation], accusation.incarnation);
  }

  private sendFallback(slot: number, head: readonly GossipMessage[], accusedIncarnation: number): void {
    const { outbox, table, options } = this.context;
    const { id, address } = table.lastAliveOf(slot);
    const messages = outbox.laneMessages(head, table.liveCount);
    const timeoutMs = suspicionMinMs(options, table.liveCount);
    outbox.fallback({ to: address, peer: id, messages, timeoutMs, accusedIncarnation });
  }

  private probeIndirectly(probe: Probe): void {
    const { context, picked } = this;
    const { table, options } = context;
    probe.hasProbedIndirectly = true;
    const isHelper = (slot: number) => slot !== probe.slot && this.membership.isAlive(slot);
    context.probeOrder.pick(options.indirectChecks, context.random, isHelper, picked);
    for (const slot of picked) {
      probe.helpers.push(table.lastAliveOf(slot).id);
      context.counters.indirectProbes += 1;
      const { seq, id: target, address } = probe;
      context.sendTo(slot, [{ type: 'pingRequest', seq, target, address, wantsNack: options.nacks }]);
    }
  }

  /**
   * Suspects the member of a failed probe. The awareness score rises by 1, or, when helpers were asked for nacks, by
   * the number of missing nacks. The Lifeguard paper counts both; this follows memberlist.
   */
  private fail(probe: Probe): void {
    const { context } = this;
    const { helpers, nackedBy, id, incarnation } = probe;
    const expectsNacks = context.options.nacks && helpers.length > 0;
    context.awareness.change(expectsNacks ? helpers.length - nackedBy.length : 1);
    context.isInSync = false;
    context.counters.probesFailed += 1;
    if (context.table.find(id) === probe.slot) context.phi.miss(probe.slot, context.activeMs - probe.startMs);
    this.membership.applyUpdate({ type: 'suspect', id, incarnation, by: context.selfId });
    if (context.phi.lastPhi(probe.slot) >= context.options.phiThreshold) this.membership.onConfirmedUnreachable();
  }
}

interface Probe {
  readonly slot: number;
  readonly id: NodeId;
  /** The member's incarnation when the probe began. A failed probe accuses this one, not a later one. */
  readonly incarnation: number;
  readonly address: SocketAddress;
  readonly seq: number;
  readonly startMs: number;
  /** When `advance` is due. */
  nextStepMs: number;
  hasProbedIndirectly: boolean;
  readonly helpers: NodeId[];
  readonly nackedBy: NodeId[];
}

/**
 * Share of the probe timeout that helpers have before the lane is tried. Their acks take only a few round trips, while
 * a lane may need a handshake.
 */
const FALLBACK_SHARE = 0.25;
