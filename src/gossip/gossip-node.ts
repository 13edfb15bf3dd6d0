import {
  type Clock,
  DeadlineTimer,
  FlotillaError,
  formatAddress,
  LIVENESS_TIMER,
  type Logger,
  type NodeId,
  type NodeRole,
  processHealth,
  type Random,
  RpcError,
  type SocketAddress,
  sameAddress,
} from '../base/index.js';
import { countersOf, type Metric, PROTOCOL_COUNTER_HELP, single } from '../observability/index.js';
import type { ChannelPool, Implementation } from '../rpc/index.js';
import type { Endpoint } from '../transport/index.js';
import { ClusterEnvelope } from './cluster-envelope.js';
import {
  type ClusterMember,
  type MembershipEvent,
  type MembershipEventType,
  memberTags,
  roleOf,
  userTags,
} from './cluster-member.js';
import { GOSSIP_BOUNDS } from './core/bounds.js';
import type { GossipEvent, GossipMember } from './core/effects.js';
import { GossipCore } from './core/gossip-core.js';
import type { Alive, Datagram, MemberState, Tags } from './core/messages.js';
import type { GossipOptions } from './core/options.js';
import type { Keyring } from './core/sealing/keyring.js';
import { DatagramTransport } from './datagram-transport.js';
import { EventHub } from './event-hub.js';
import { implementGossip } from './handlers.js';
import { MemberCalls } from './member-calls.js';
import type { GossipSecrets } from './service.js';

/**
 * A member of the cluster's gossip. It connects a {@link GossipCore} to the clock, to encrypted datagrams on the node's
 * UDP port, and to calls over control lanes.
 *
 * It runs from its construction until `close`. Serve `service` with the node's other services, then call `join`.
 * Listeners are called synchronously when an event happens.
 */
export class GossipNode {
  /** The handlers for the calls of other members. Pass it to the node's `RpcServer`. @internal */
  service: Implementation;
  readonly options: GossipOptions;
  /** The keys that encrypt this node's gossip. */
  readonly keyring: Keyring;
  private readonly init: GossipNodeOptions;
  private readonly clock: Clock;
  private readonly logger: Logger;
  private core: GossipCore;
  private readonly transport: DatagramTransport;
  private calls: MemberCalls;
  private readonly hub: EventHub<MembershipEvent>;
  private readonly timer: DeadlineTimer;
  private readonly joinWaiters = new Set<() => void>();
  private readonly leftOrClosed = Promise.withResolvers<void>();
  private hasLeft = false;
  private isClosed = false;

  /** @throws FlotillaError `OPTION_INVALID` @hidden */
  constructor(init: GossipNodeOptions) {
    const { clock, logger, keyring } = init;
    this.init = init;
    this.clock = clock;
    this.logger = logger;
    this.keyring = keyring;
    this.options = init.options;
    const tags = memberTags(init.tags ?? {}, init.role);
    [this.core, this.calls, this.service] = this.newParts(tags);
    this.hub = new EventHub(logger);
    this.timer = new DeadlineTimer(processHealth(clock), () => this.tick(), LIVENESS_TIMER);
    this.transport = new DatagramTransport(init, (datagram, from) => this.receive(datagram, from));
    this.pump();
  }

  /** Creates everything that belongs to the keyring's cluster. */
  private newParts(tags: Tags): [GossipCore, MemberCalls, Implementation] {
    const { init, clock, keyring, options } = this;
    const { id, address, random } = init;
    const seed = Buffer.from(random.bytes(16)).toString('hex');
    const now = { nowMs: clock.nowMs(), wallMs: clock.wallMs() };
    const core = new GossipCore({ id, address, tags, options, seed, ...now });
    const envelope = new ClusterEnvelope(keyring.clusterId);
    const pump = (): void => this.pump();
    const calls = new MemberCalls({
      core,
      self: id,
      envelope,
      channels: init.channels,
      clock,
      pump,
      exchangeTimeoutMs: Math.max(EXCHANGE_TIMEOUT_MS_MIN, 2 * this.options.probeIntervalMs),
      roleOf: (peer) => {
        const member = core.member(peer);
        return member === undefined ? undefined : roleOf(member);
      },
    });
    const service = implementGossip({
      core,
      envelope,
      clock,
      pump,
      keyring,
      knowsDenied: init.knowsDenied ?? (() => true),
      checkOpen: () => {
        if (this.isClosed) throw new RpcError('UNAVAILABLE', 'gossip is closed at this node');
      },
    });
    return [core, calls, service];
  }

  get id(): NodeId {
    return this.init.id;
  }

  /** Members that are alive or suspect, this node included. */
  get liveCount(): number {
    return this.core.liveCount;
  }

  /** The local health score of this node; see `GossipCore.awareness`. 0 is healthy. @internal */
  get awareness(): number {
    return this.core.awareness;
  }

  /** @internal */
  get isPartitionSuspected(): boolean {
    return this.core.isPartitionSuspected;
  }

  /** Counters of the protocol, of datagrams with the reasons why some were dropped, and of calls over lanes. */
  get counters() {
    const { sealer, counters } = this.transport;
    return {
      core: this.core.counters,
      datagrams: { ...counters, ...sealer.counters },
      lanes: { ...this.calls.counters },
    };
  }

  /**
   * Joins the cluster of the members at these addresses. The node's own address is ignored, so the first member of a
   * cluster can use the same list. After a timeout, the node continues to try in the background. See `GossipCore.join`.
   *
   * @throws FlotillaError `JOIN_FAILED` when no other member is known in time; RpcError `CLOSED`, `CANCELLED_BY_CALLER`
   */
  async join(seeds: readonly SocketAddress[], { timeoutMs = 30_000, signal }: JoinOptions = {}): Promise<void> {
    this.checkNotClosed();
    const { address } = this.init;
    const others = seeds.filter((seed) => !sameAddress(seed, address));
    this.core.join(others, this.clock.nowMs());
    this.pump();
    if (timeoutMs === 0 || others.length === 0) return;
    await this.untilJoined(timeoutMs, signal);
    this.checkNotClosed();
    if (this.core.liveCount > 1) return;
    if (signal?.aborted === true) throw RpcError.of('CANCELLED_BY_CALLER', 'the join was cancelled');
    const why = this.calls.lastFailure ?? 'no answer';
    throw new FlotillaError('JOIN_FAILED', `no member answered at ${others.map(formatAddress).join(', ')}: ${why}`);
  }

  /**
   * Replaces the keys. If they are those of another cluster, all members leave this node's view, so that it carries none of them
   * over; call `join` then. Listeners and iterators continue.
   *
   * @returns whether the node has changed its cluster
   * @internal
   */
  useSecrets({ clusterId, keys }: Pick<GossipSecrets, 'clusterId' | 'keys'>): boolean {
    const { core, keyring } = this;
    if (this.isClosed || core.member(this.id)?.state === 'left') return false;
    const isSameCluster = clusterId === keyring.clusterId;
    keyring.clusterId = clusterId;
    keyring.replace(keys);
    if (isSameCluster) return false;
    this.calls.close();
    [this.core, this.calls, this.service] = this.newParts(core.self.tags);
    const atMs = this.clock.nowMs();
    for (const member of core.membersWhere(({ id }, state) => id !== this.id && state !== 'left')) {
      this.publish({ type: 'left', member: { ...member, state: 'left' }, atMs });
    }
    if (core.isPartitionSuspected) this.publish({ type: 'partitionHealed', missing: [], share: 0, atMs });
    return true;
  }

  /**
   * Runs one push-pull exchange with each of these workers. Use it for workers that may have a stale address of this
   * node.
   * @internal
   */
  meet(workers: readonly NodeAddress[]): void {
    this.checkNotClosed();
    for (const { id, address } of workers) this.calls.exchange({ to: address, peer: id, cause: 'join' }, 'worker');
  }

  /**
   * Announces that this node leaves the cluster. Resolves when that was sent often enough or `leaveTimeoutMs` has
   * elapsed. Call `close` then.
   * @internal
   */
  async leave(): Promise<void> {
    if (this.isClosed || this.hasLeft) return;
    this.core.leave(this.clock.nowMs());
    this.pump();
    await this.leftOrClosed.promise;
  }

  /**
   * Stops immediately. Without an earlier `leave`, the others have to detect it by probing. Event iterators end.
   * Idempotent.
   */
  close(): void {
    if (this.isClosed) return;
    this.isClosed = true;
    this.timer.stop();
    this.transport.close();
    this.calls.close();
    this.hub.end();
    for (const wake of [...this.joinWaiters]) wake();
    this.leftOrClosed.resolve();
  }

  /**
   * Replaces this node's tags. Other members learn it within a few gossip rounds.
   *
   * @throws FlotillaError `OPTION_INVALID`
   */
  setTags(tags: Tags): void {
    this.core.setTags(memberTags(tags, this.init.role), this.clock.nowMs());
    this.pump();
  }

  /**
   * Refutes suspicions on behalf of the members for which `isAlive` returns true: those that cannot answer, but are
   * known to be alive.
   *
   * @internal
   */
  vouchFor(isAlive: (id: NodeId) => boolean): void {
    this.core.vouchFor(isAlive);
  }

  /** All known members in no particular order, including this node and those that failed or left. O(N). */
  members(): ClusterMember[] {
    return this.core.members().map((member) => this.toClusterMember(member));
  }

  /**
   * The first other members with this role in one of these states. In a large cluster it is much cheaper than `members`.
   *
   * @internal
   */
  peers(role: NodeRole, states: readonly MemberState[], countMax?: number): GossipMember[] {
    const matches = (lastAlive: Alive, state: MemberState): boolean =>
      states.includes(state) && roleOf(lastAlive) === role && lastAlive.id !== this.id;
    return this.core.membersWhere(matches, countMax);
  }

  member(id: NodeId): ClusterMember | undefined {
    const member = this.core.member(id);
    return member === undefined ? undefined : this.toClusterMember(member);
  }

  /** Two fields of `member`, which are cheap enough to read for thousands of members. @internal */
  healthOf(id: NodeId): Pick<ClusterMember, 'state' | 'health'> | undefined {
    const member = this.core.member(id);
    return member === undefined ? undefined : { state: member.state, health: this.core.healthScore(id) ?? 1 };
  }

  /** Calls `listener` for each event of one type. Returns a function that removes it. Its errors are logged. */
  on<T extends MembershipEventType>(type: T, listener: (event: EventOf<T>) => void): () => void {
    return this.hub.on(type, listener as (event: MembershipEvent) => void);
  }

  /** Calls `listener` for each event of any type. Returns a function that removes it. Its errors are logged. @internal */
  onEvent(listener: (event: MembershipEvent) => void): () => void {
    return this.hub.on(undefined, listener);
  }

  /**
   * Iterates over all events after this call, until the node closes. Call `members()` right after it to get the state
   * before the first event.
   *
   * @throws FlotillaError `EVENTS_MISSED` from `next()` when more than `queueMax` events were waiting
   */
  events({ queueMax = EVENTS_QUEUED_MAX, signal }: EventOptions = {}): AsyncIterableIterator<MembershipEvent> {
    return this.hub.read(queueMax, signal);
  }

  private receive(datagram: Datagram, from: SocketAddress): void {
    this.calls.onDatagram(datagram);
    this.core.step(datagram, from, this.clock.nowMs());
    this.pump();
  }

  private tick(): void {
    if (this.isClosed) return;
    this.core.tick(this.clock.nowMs(), processHealth(this.clock).starvationFactor);
    this.pump();
  }

  /** Carries out the effects of the core. A listener may call methods of this node, which call `pump` re-entrantly. */
  private pump(): void {
    if (this.isClosed) return;
    const { datagrams, exchanges, fallbacks, events, leaveDone } = this.core.drain();
    for (const datagram of datagrams) {
      this.transport.send(datagram);
      this.calls.resendOverTcp(datagram);
    }
    for (const exchange of exchanges) this.calls.exchange(exchange);
    for (const fallback of fallbacks) this.calls.fallBack(fallback);
    for (const event of events) this.publish(event);
    if (leaveDone) {
      this.hasLeft = true;
      this.leftOrClosed.resolve();
    }
    if (!this.isClosed) this.timer.fireAt(this.core.nextDeadlineMs(), this.clock.nowMs());
  }

  private publish(event: GossipEvent): void {
    const atMs = this.clock.wallMs() - (this.clock.nowMs() - event.atMs);
    if (!('member' in event)) {
      const hint = event.type === 'partitionSuspected' ? { hint: PARTITION_HINT } : {};
      const missing = 'missing' in event ? { missing: event.missing.slice(0, GOSSIP_BOUNDS.smallClusterMax) } : {};
      this.logger.warn({ ...event, ...missing, atMs, ...hint }, `gossip: ${event.type}`);
      this.hub.emit({ ...event, atMs });
      return;
    }
    const member = this.toClusterMember(event.member);
    const isGone = event.type === 'failed' || event.type === 'left';
    if (isGone) this.calls.forget(member.id);
    // If every worker logged every departure, replacing 5,000 workers would write 25 million lines.
    const logsDepartures = this.init.role === 'director' || this.core.liveCount <= GOSSIP_BOUNDS.smallClusterMax;
    const level = isGone && (logsDepartures || member.role === 'director') ? 'info' : 'debug';
    this.logger[level]({ member: member.id, at: formatAddress(member.address) }, `gossip: member ${event.type}`);
    if (event.type === 'joined') for (const wake of [...this.joinWaiters]) wake();
    this.hub.emit({ type: event.type, member, atMs });
  }

  private toClusterMember(member: GossipMember): ClusterMember {
    const { id, address, otherAddress, tags, incarnation, state } = member;
    const { meanMs, missed } = this.core.pathTo(id);
    return {
      id,
      address,
      otherAddress,
      incarnation,
      state,
      role: roleOf(member),
      tags: userTags(tags),
      health: this.core.healthScore(id) ?? 1,
      phi: this.core.phi(id) ?? 0,
      roundTripMs: meanMs,
      missedProbes: missed,
      isSelf: id === this.init.id,
    };
  }

  private untilJoined(timeoutMs: number, signal: AbortSignal | undefined): Promise<void> {
    if (this.core.liveCount > 1 || signal?.aborted === true) return Promise.resolve();
    return new Promise((resolve) => {
      const wake = (): void => {
        timer.cancel();
        this.joinWaiters.delete(wake);
        signal?.removeEventListener('abort', wake);
        resolve();
      };
      const timer = this.clock.setTimer(timeoutMs, wake);
      this.joinWaiters.add(wake);
      signal?.addEventListener('abort', wake);
    });
  }

  private checkNotClosed(): void {
    if (this.isClosed) throw RpcError.of('CLOSED', 'the gossip node is closed');
  }
}

/** A node and where it listens. */
export interface NodeAddress {
  readonly id: NodeId;
  readonly address: SocketAddress;
}

/** The event with the type `T`. */
type EventOf<T extends MembershipEventType> = MembershipEvent extends infer E
  ? E extends { readonly type: infer Types }
    ? T extends Types
      ? E
      : never
    : never
  : never;

const EXCHANGE_TIMEOUT_MS_MIN = 10_000;
const EVENTS_QUEUED_MAX = 4_096;

/** Options and dependencies of a {@link GossipNode}. */
export interface GossipNodeOptions {
  readonly id: NodeId;
  /** The role in this node's certificate. Others expect it when they connect. */
  readonly role: NodeRole;
  /** Where other members reach this node. It must be a specific address, not `0.0.0.0`. */
  readonly address: SocketAddress;
  /** Labels that all members see. Names that begin with `~` are reserved. */
  readonly tags?: Tags | undefined;
  /** The cluster's id and keys. Messages from other clusters are rejected. The keys may be changed while the node runs. */
  readonly keyring: Keyring;
  readonly options: GossipOptions;
  /**
   * Maximum clock skew between two members, and maximum age of a datagram, in milliseconds. With a larger value, a node
   * has to remember datagrams for longer to detect replays. With a smaller one, a member whose clock is wrong cannot
   * exchange datagrams.
   */
  readonly clockToleranceMs: number;
  /** The endpoint of the node. Gossip datagrams use its port as soon as the node is constructed. */
  readonly endpoint: Pick<Endpoint, 'datagrams'>;
  /** Channels to other nodes, for push-pull exchanges and fallback probes. Its owner closes it. */
  readonly channels: ChannelPool;
  readonly clock: Clock;
  /** In production, `bytes` must come from the operating system. Otherwise nonces could be reused. */
  readonly random: Random;
  readonly logger: Logger;
  /** Whether the node has the deny list of the cluster yet. Until then it does not hand out the keys. Default: true. */
  readonly knowsDenied?: (() => boolean) | undefined;
}

export interface JoinOptions {
  /** How long to wait until another member is known, in milliseconds. Default 30,000. With 0, `join` does not wait. */
  readonly timeoutMs?: number | undefined;
  readonly signal?: AbortSignal | undefined;
}

export interface EventOptions {
  /** Number of events that may wait to be read. Default 4,096. With more, `next()` rejects with `EVENTS_MISSED`. */
  readonly queueMax?: number | undefined;
  /** Ends the iteration. */
  readonly signal?: AbortSignal | undefined;
}

/** The gossip counters and membership gauges of a node. */
export function gossipMetrics(gossip: GossipNode | undefined): Metric[] {
  if (gossip === undefined) return [];
  const { core, datagrams } = gossip.counters;
  return [
    single('gauge', 'gossip_members', 'Members that are alive or suspected, including this node.', gossip.liveCount),
    single(
      'gauge',
      'gossip_awareness',
      'Local health score of this node (Lifeguard); 0 is healthy, higher is slower.',
      gossip.awareness,
    ),
    ...countersOf(core, 'gossip_', undefined, PROTOCOL_COUNTER_HELP),
    ...countersOf(datagrams, 'gossip_datagrams_', undefined, PROTOCOL_COUNTER_HELP),
  ];
}

/**
 * Round-trip times and missed probes from this node to the first live members. Directors come first, because all nodes
 * see them.
 */
export function pathsOf(
  gossip: GossipNode | undefined,
  countMax: number,
): { readonly to: NodeId; readonly roundTripMs?: number; readonly missed: number }[] {
  if (gossip === undefined) return [];
  const live = ['alive', 'suspect'] as const;
  const directors = gossip.peers('director', live, countMax);
  return [...directors, ...gossip.peers('worker', live, countMax - directors.length)]
    .flatMap(({ id }) => gossip.member(id) ?? [])
    .map(({ id, roundTripMs, missedProbes }) => {
      return { to: id, ...(roundTripMs === undefined ? {} : { roundTripMs }), missed: missedProbes };
    });
}

/** Missed probes do not tell these causes apart. */
const PARTITION_HINT =
  'many nodes stopped answering together: the network is partitioned, or they or this node are starved of CPU';
