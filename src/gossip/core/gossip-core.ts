/**
 * The membership protocol as a state machine without I/O: SWIM (Das, Gupta and Motivala, "SWIM: scalable
 * weakly-consistent infection-style process group membership protocol", DSN 2002) with Lifeguard (Dadgar, Phillips and
 * Currey, "Lifeguard: local health awareness for more accurate failure detection", DSN-W 2018).
 *
 * It adds to the papers:
 * - An ack carries the accusation that its sender holds against the receiver, if there is one. A member that was
 *   partitioned therefore refutes after its first successful probe.
 * - A node that receives an accusation which it has already refuted sends the refutation to that sender only.
 * - A push-pull exchange compares digests first and transfers only the buckets of members that differ. Pings carry
 *   a checksum of the digest, so members that agree skip the periodic exchange.
 * - A tick that comes too late means that the process was stopped or blocked. All deadlines then move by the delay,
 *   because answers may be waiting unread in the socket's buffer.
 * - A member that datagrams do not reach is probed over a control lane before it is suspected, like memberlist's TCP
 *   ping. If its answer comes after it was suspected, it is notified over the lane and can refute.
 */

import type { NodeId, SocketAddress } from '../../base/index.js';
import { GOSSIP_BOUNDS } from './bounds.js';
import { entrySize } from './codec/exchange-codec.js';
import { checkTags } from './codec/fields.js';
import { GossipContext } from './context.js';
import { healthScoreOf } from './detection/phi-accrual.js';
import { Prober } from './detection/prober.js';
import { Relays } from './detection/relays.js';
import { Dissemination } from './dissemination.js';
import type { FallbackProbe, GossipEffects, GossipMember } from './effects.js';
import type { IdTable } from './id-table.js';
import { STATE, stateName } from './member-table.js';
import { GossipMembership } from './membership.js';
import type {
  Alive,
  Datagram,
  ExchangePush,
  ExchangeReply,
  ExchangeRequest,
  GossipMessage,
  MemberState,
  MemberUpdate,
  Ping,
  Tags,
} from './messages.js';
import type { GossipOptions } from './options.js';

export interface GossipCoreInit {
  readonly id: NodeId;
  /** Where other members reach this node, both by datagrams and by control lanes. */
  readonly address: SocketAddress;
  readonly tags?: Tags;
  /** The core does not check these. A node gets them from `gossipNodeOptions`. */
  readonly options: GossipOptions;
  /** Seeds the random choices, such as the order of probes. It need not be secret, but must differ in each process. */
  readonly seed: string | number;
  readonly nowMs: number;
  /** The wall-clock time at `nowMs`. It bounds the incarnations that are accepted. */
  readonly wallMs: number;
  /**
   * Default 1. A node need not persist its incarnation: after a restart it learns the old one from others and exceeds
   * it.
   */
  readonly incarnation?: number;
  /** Members known from an earlier run. They count as alive until probes fail, and cause no `joined` events. */
  readonly known?: readonly Alive[];
  /** A simulation of many nodes passes one table to all cores, to save memory. Default: a new table. */
  readonly ids?: IdTable;
}

/**
 * One node's view of the cluster. It has no clock, timer or socket: the caller (in production `GossipNode`) passes in
 * messages and the time, and carries out the effects that come back.
 *
 * There are four kinds of methods:
 *
 * - A. Inputs from the network and the clock: `step` for a datagram, `tick` for a deadline. For a probe over a lane,
 *   `answerFallback` at the probed node, then `finishFallback` at the probing one. For a push-pull exchange,
 *   `beginExchange` at the node that starts it, `answerExchange` at the other, `finishExchange` at the first,
 *   `acceptPush` at the other.
 * - B. Commands of the application: `join`, `setTags`, `leave`.
 * - C. Outputs: `drain` for the effects, `nextDeadlineMs` for the next `tick`.
 * - D. Getters, such as `members` and `healthScore`. They change nothing.
 *
 * After each call of kind A or B, call `drain` once and carry out everything it returns. Then set a timer for
 * `nextDeadlineMs`, which replaces the previous timer.
 *
 * The caller also guarantees that
 * - `nowMs` comes from one monotonic clock;
 * - datagrams were opened and decoded, and the sender of a message on a lane is the one that its certificate names;
 * - the node keeps running after `leave` until the effect `leaveDone`.
 *
 * A datagram, exchange or fallback probe that is lost or fails need not be reported.
 *
 * Cost: `step` and `tick` are O(1) in the number of members N. An exchange takes O(N) time, but transfers only what
 * differs.
 */
export class GossipCore {
  private readonly context: GossipContext;
  private readonly membership: GossipMembership;
  private readonly prober: Prober;
  private readonly relays: Relays;
  private readonly dissemination: Dissemination;
  private leaveEndMs = Number.POSITIVE_INFINITY;

  /** @throws FlotillaError `OPTION_INVALID` when the tags are too many or too long */
  constructor(init: GossipCoreInit) {
    const { id, address, tags = {}, incarnation = 1, options } = init;
    checkTags(tags);
    const self: Alive = { type: 'alive', id, incarnation, address, tags };
    this.context = new GossipContext(self, options, init.seed, init, init.ids);
    this.membership = new GossipMembership(this.context);
    for (const member of init.known ?? []) this.membership.addKnown(member);
    this.prober = new Prober(this.context, this.membership);
    this.relays = new Relays(this.context);
    this.dissemination = new Dissemination(this.context, this.membership);
  }

  /** This node's id, address, tags and incarnation, as it announces them. */
  get self(): Alive {
    return this.context.self;
  }

  /** Members that are alive or suspect, this node included. */
  get liveCount(): number {
    return this.context.table.liveCount;
  }

  /** Members in any state. */
  get memberCount(): number {
    return this.context.table.size;
  }

  /**
   * The local health score of this node (Lifeguard), from 0 to `awarenessMax - 1`. Its probe timeouts and its probe
   * interval are multiplied by this number plus one.
   */
  get awareness(): number {
    return this.context.awareness.score;
  }

  get isPartitionSuspected(): boolean {
    return this.membership.isPartitionSuspected;
  }

  get counters(): Readonly<GossipContext['counters']> & {
    datagrams: number;
    bytes: number;
    exchanges: number;
    fallbacks: number;
  } {
    return { ...this.context.counters, ...this.context.outbox.counters };
  }

  /**
   * Joins the cluster of the members at these addresses, and retries until one of them answers. Later, one of the
   * addresses is checked every `reconnectIntervalMs`, and contacted if no live member has it. Clusters that were
   * started separately merge in this way.
   */
  join(seeds: readonly SocketAddress[], nowMs: number): void {
    this.advanceTime(nowMs);
    if (!this.context.isLeaving) this.dissemination.join(seeds);
  }

  /** Processes a datagram. Never throws, whatever its content. */
  step(datagram: Datagram, from: SocketAddress, nowMs: number): void {
    this.advanceTime(nowMs);
    const { sender, messages } = datagram;
    if (sender === this.context.selfId) {
      this.membership.reportConflict('id', sender, this.context.self.address, sender, from);
      return;
    }
    this.prober.checkAddress(sender, from);
    let needsRefutation = false;
    for (const message of messages) {
      this.onMessage(message, sender, from);
      needsRefutation ||= this.membership.refutation.isNeededBySender;
      this.membership.refutation.isNeededBySender = false;
    }
    if (needsRefutation) this.send(from, sender, [this.context.self]);
  }

  /**
   * Runs the work that is due. An early call is harmless; a late one counts as a stall (see `stallToleranceMs`).
   *
   * @param starvation the `starvationFactor` of this process
   */
  tick(nowMs: number, starvation = 1): void {
    this.context.roundPace.starvation = starvation;
    this.advanceTime(nowMs);
    this.membership.tick();
    this.relays.tick();
    this.prober.tick();
    this.dissemination.tick();
  }

  /** When to call `tick` next. `Infinity` means that nothing is due until there is another input. */
  nextDeadlineMs(): number {
    return this.nextActiveMs() + this.context.stalledMs;
  }

  /** Returns the effects that have accumulated since the last call. It allocates nothing when there are none. */
  drain(): GossipEffects {
    this.checkLeave(); // Any input may have caused the last datagram with the update.
    return this.context.outbox.drain();
  }

  /** Announces that this node leaves the cluster. The effect `leaveDone` signals when the node may stop. */
  leave(nowMs: number): void {
    this.advanceTime(nowMs);
    const { context } = this;
    if (context.isLeaving) return;
    context.isLeaving = true;
    const { id, incarnation } = context.self;
    context.table.setState(context.selfSlot, STATE.left);
    this.prober.stop();
    this.dissemination.leave();
    context.announce({ type: 'left', id, incarnation }, true);
    this.leaveEndMs = context.activeMs + context.options.leaveTimeoutMs;
  }

  /** Replaces the tags of this node. @throws FlotillaError `OPTION_INVALID` when they are too many or too long */
  setTags(tags: Tags, nowMs: number): void {
    checkTags(tags);
    this.advanceTime(nowMs);
    if (!this.context.isLeaving) this.membership.refutation.raiseIncarnation(this.context.self.incarnation, tags);
  }

  /** Refutes suspicions on behalf of the members for which `isAlive` returns true, and does not probe them. */
  vouchFor(isAlive: (id: NodeId) => boolean): void {
    this.membership.isVouchedFor = isAlive;
  }

  /** All known members in no particular order, including this node and those that failed or left. O(N). */
  members(): GossipMember[] {
    return this.membersWhere(() => true);
  }

  /** The first members that match. It allocates nothing for the others. O(N). */
  membersWhere(
    matches: (lastAlive: Alive, state: MemberState) => boolean,
    countMax = Number.POSITIVE_INFINITY,
  ): GossipMember[] {
    const members: GossipMember[] = [];
    this.context.table.each((slot, lastAlive, state) => {
      if (members.length < countMax && matches(lastAlive, stateName(state))) members.push(this.context.member(slot));
    });
    return members;
  }

  member(id: NodeId): GossipMember | undefined {
    const slot = this.context.table.find(id);
    return slot < 0 ? undefined : this.context.member(slot);
  }

  /**
   * From 1, when the member answers as fast as usual, to 0, when its phi reaches `phiThreshold`. `undefined` for an
   * unknown id.
   */
  healthScore(id: NodeId): number | undefined {
    const phi = this.phi(id);
    return phi === undefined ? undefined : healthScoreOf(phi, this.context.options.phiThreshold);
  }

  /**
   * How unusually late a member's answers are (see {@link PhiAccrual}): the larger of the phi of the last probe and
   * that of the in-flight probe. `undefined` for an unknown id.
   */
  phi(id: NodeId): number | undefined {
    const { table, phi } = this.context;
    const slot = table.find(id);
    if (slot < 0) return undefined;
    return Math.max(phi.lastPhi(slot), phi.phiAfter(slot, this.prober.waitedMs(slot)));
  }

  /**
   * The mean recent round-trip time to a member (`undefined` before the first sample), and the number of consecutive
   * probes that it has not acknowledged directly. A member that only other nodes can reach stays alive while this
   * number grows.
   */
  pathTo(id: NodeId): { readonly meanMs: number | undefined; readonly missed: number } {
    return this.context.phi.pathTo(this.context.table.find(id));
  }

  /**
   * Answers a {@link FallbackProbe} probe that came over a lane. The answer holds an ack, this node's own `alive`, the
   * accusation that this node holds against the sender, if any, and updates. Never throws, whatever the content.
   */
  answerFallback(datagram: Datagram, from: SocketAddress, nowMs: number): readonly GossipMessage[] {
    this.advanceTime(nowMs);
    const { context } = this;
    const head: GossipMessage[] = [];
    for (const message of datagram.messages) {
      if (message.type === 'ping' && message.target === context.selfId) head.push({ type: 'ack', seq: message.seq });
      else if (isUpdate(message)) this.membership.applyUpdate(message);
    }
    this.membership.refutation.isNeededBySender = false;
    if (!context.isLeaving) head.push(context.self);
    this.addAccusation(head, datagram.sender, from);
    return context.outbox.laneMessages(head, context.table.liveCount);
  }

  /**
   * Processes the answer to a {@link FallbackProbe} probe. An answer that comes after the member was suspected is
   * useful too: the member is then notified of the suspicion over a lane, and can refute it.
   */
  finishFallback(fallback: FallbackProbe, answer: Datagram, nowMs: number): void {
    this.advanceTime(nowMs);
    if (answer.sender !== fallback.peer) return;
    for (const message of answer.messages) {
      if (message.type === 'ack') this.prober.onFallbackAck(message.seq);
      else if (isUpdate(message)) this.membership.applyUpdate(message);
    }
    this.membership.refutation.isNeededBySender = false;
    this.prober.onFallbackAnswer(fallback);
  }

  /** The first message of a push-pull exchange that this node starts. */
  beginExchange(): ExchangeRequest {
    return { self: this.context.self, digest: this.context.table.digest.slice() };
  }

  /** The answer to the other node's `beginExchange`: all members in the buckets in which the digests differ. */
  answerExchange(request: ExchangeRequest, nowMs: number): ExchangeReply {
    this.advanceTime(nowMs);
    const { table, selfId } = this.context;
    this.membership.applyUpdate(request.self, request.self.id);
    const buckets = table.differingBuckets(request.digest);
    return { sender: selfId, ...table.entriesIn(buckets, ENTRIES_LIMIT, request.digest) };
  }

  /**
   * Merges the other node's `answerExchange`. Returns this node's members of the same buckets, or `undefined` when none
   * differ.
   */
  finishExchange(reply: ExchangeReply, nowMs: number): ExchangePush | undefined {
    this.acceptPush(reply, nowMs);
    if (reply.buckets.length === 0) return undefined;
    const { table, selfId } = this.context;
    return { sender: selfId, entries: table.entriesIn(reply.buckets, ENTRIES_LIMIT).entries };
  }

  /**
   * Merges what `finishExchange` returned at the node that started the exchange.
   *
   * @param entryCount the number of entries in the whole message, if it is merged in parts
   */
  acceptPush(push: ExchangePush, nowMs: number, entryCount = push.entries.length): void {
    this.advanceTime(nowMs);
    const relaysJoins = entryCount <= GOSSIP_BOUNDS.smallClusterMax;
    for (const entry of push.entries) this.membership.mergeEntry(entry, push.sender, relaysJoins);
  }

  private onMessage(message: GossipMessage, sender: NodeId, from: SocketAddress): void {
    const { context } = this;
    switch (message.type) {
      case 'ping':
        this.onPing(message, sender, from);
        return;
      case 'ack':
        if (!this.prober.onAck(message, sender)) this.relays.onAck(message.seq);
        return;
      case 'nack':
        this.prober.onNack(message.seq, sender);
        return;
      case 'pingRequest':
        if (message.target === context.selfId) this.send(from, sender, [{ type: 'ack', seq: message.seq }]);
        else this.relays.onPingRequest(message, sender, from);
        return;
      default:
        this.membership.applyUpdate(message);
    }
  }

  private onPing(ping: Ping, sender: NodeId, from: SocketAddress): void {
    const { context } = this;
    if (ping.target !== context.selfId) {
      // The sender has a wrong id for this address: reply with this node's identity.
      this.send(from, sender, [context.self]);
      return;
    }
    const { seq, checksum } = ping;
    const isInSync = checksum === context.table.checksum;
    const head: GossipMessage[] = [isInSync ? { type: 'ack', seq, isInSync } : { type: 'ack', seq }];
    this.addAccusation(head, sender, from);
    this.send(from, sender, head);
  }

  /**
   * Notifies the sender of a probe if this node considers it suspect, dead or left. An unknown sender gets an exchange
   * instead.
   */
  private addAccusation(head: GossipMessage[], sender: NodeId, from: SocketAddress): void {
    const slot = this.context.table.find(sender);
    if (slot >= 0) {
      const accusation = this.membership.accusationOf(slot);
      if (accusation !== undefined) head.push(accusation);
    } else if (!this.context.isLeaving) this.dissemination.exchangeWithUnknownNode(sender, from);
  }

  private send(to: SocketAddress, receiver: NodeId, head: readonly GossipMessage[]): void {
    this.context.outbox.send(to, receiver, head, this.context.table.liveCount);
  }

  private checkLeave(): void {
    const { context } = this;
    if (this.leaveEndMs === Number.POSITIVE_INFINITY) return;
    if (context.broadcasts.has(context.selfId) && context.table.liveCount > 0 && this.leaveEndMs > context.activeMs)
      return;
    this.leaveEndMs = Number.POSITIVE_INFINITY;
    context.outbox.leaveDone();
  }

  private nextActiveMs(): number {
    const { membership, prober, relays, dissemination } = this;
    return Math.min(
      membership.suspicions.nextMs(),
      relays.nextMs(),
      prober.nextMs(),
      dissemination.nextMs(),
      this.leaveEndMs,
    );
  }

  private advanceTime(nowMs: number): void {
    this.context.advanceTime(nowMs, this.nextActiveMs());
  }
}

const ENTRIES_LIMIT = { bytesMax: GOSSIP_BOUNDS.exchangeBytesMax, sizeOf: entrySize };

function isUpdate(message: GossipMessage): message is MemberUpdate {
  return 'incarnation' in message;
}
