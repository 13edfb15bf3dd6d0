import {
  type Clock,
  FlotillaError,
  formatAddress,
  isError,
  messageOf,
  type NodeId,
  type NodeRole,
  RpcError,
  type SocketAddress,
} from '../base/index.js';
import { type Caller, type Carrier, type ChannelPool, type ChannelTarget, methodRef } from '../rpc/index.js';
import type { ClusterEnvelope } from './cluster-envelope.js';
import { GOSSIP_BOUNDS } from './core/bounds.js';
import { decodeDatagram, encodeDatagram } from './core/codec/datagram-codec.js';
import { decodeExchangeReply, encodeExchangePush, encodeExchangeRequest } from './core/codec/exchange-codec.js';
import type { FallbackProbe, OutgoingDatagram, PushPullExchange } from './core/effects.js';
import type { GossipCore } from './core/gossip-core.js';
import type { Datagram } from './core/messages.js';
import { entriesUnknownTo, mergeEntries } from './merge-entries.js';
import { type GossipSecrets, GossipService } from './service.js';

export interface MemberCallsOptions {
  readonly core: GossipCore;
  readonly self: NodeId;
  readonly envelope: ClusterEnvelope;
  /** May be shared with other users. Its owner closes it. */
  readonly channels: ChannelPool;
  readonly clock: Clock;
  readonly exchangeTimeoutMs: number;
  /** The role of a member, from its tags. */
  roleOf(id: NodeId): NodeRole | undefined;
  /** Carries out the effects of the core. Called after each input. */
  pump(): void;
}

/**
 * The calls to other members over control lanes: push-pull exchanges and fallback probes. Their concurrency is limited.
 */
export class MemberCalls {
  readonly counters = { exchanges: 0, exchangesFailed: 0, probes: 0, probesFailed: 0, overLimit: 0 };
  /** Address and error of the last exchange that failed. */
  lastFailure: string | undefined;
  private readonly options: MemberCallsOptions;
  /** The members whose latest call used TCP. */
  private readonly overTcp = new Set<NodeId>();
  /** The members that have answered the latest ping with a datagram, even if too late for its probe. */
  private readonly overUdp = new Set<NodeId>();
  private hasUdpWorked = false;
  /** The member that the latest fallback probe was for, and when its ack arrived as a datagram after all. */
  private overdue: { readonly peer: NodeId; ackedMs: number } | undefined;
  /** The addresses with which an exchange is running. A second one would transfer the same members. */
  private readonly exchanging = new Set<string>();
  private running = 0;
  private isClosed = false;

  constructor(options: MemberCallsOptions) {
    this.options = options;
  }

  /** @param role the peer's role, if it is not a member yet */
  exchange({ to, peer, cause }: PushPullExchange, role?: NodeRole): void {
    // When many nodes join together, most pings come from unknown ones, which gossip is about to introduce anyway.
    if (cause === 'unknownNode' && !this.options.channels.isAffordable({ address: to, role: 'worker', id: peer }))
      return;
    const address = formatAddress(to);
    if (this.exchanging.has(address) || !this.admit()) return;
    this.exchanging.add(address);
    this.counters.exchanges += 1;
    void this.run(to, peer, (channel) => this.pushPull(channel), role).then((error) => {
      this.exchanging.delete(address);
      if (error === undefined) return;
      this.counters.exchangesFailed += 1;
      this.lastFailure = `${address}: ${error.message}`;
    });
  }

  /**
   * Probes a member whose ack is overdue. It does not if the previous overdue ack was only late: CPU starvation
   * is then likelier than loss, and a handshake for each probe would keep the members starved.
   */
  fallBack(fallback: FallbackProbe): void {
    if (fallback.messages[0]?.type === 'ping') {
      const { overdue } = this;
      const { clock, exchangeTimeoutMs } = this.options;
      this.overdue = { peer: fallback.peer, ackedMs: Number.NEGATIVE_INFINITY };
      if (overdue !== undefined && clock.nowMs() - overdue.ackedMs < exchangeTimeoutMs) return;
    }
    this.probe(fallback);
  }

  private probe(fallback: FallbackProbe): void {
    if (!this.admit()) return;
    this.counters.probes += 1;
    void this.run(fallback.to, fallback.peer, (channel) => this.ask(channel, fallback)).then((error) => {
      if (error !== undefined) this.counters.probesFailed += 1;
    });
  }

  /** An ack shows that datagrams arrive in both directions. */
  onDatagram({ sender, messages }: Datagram): void {
    if (!messages.some(({ type }) => type === 'ack')) return;
    this.hasUdpWorked = true;
    if (this.overdue?.peer === sender) this.overdue.ackedMs = this.options.clock.nowMs();
    if (this.options.core.member(sender) !== undefined) this.overUdp.add(sender);
  }

  /**
   * Resends the pings and updates of a datagram as a probe, if its receiver is called over TCP and datagrams do not
   * reach it. Without UDP, updates would otherwise use up their retransmissions on datagrams that never arrive.
   */
  resendOverTcp({ to, receiver: peer, messages }: OutgoingDatagram): void {
    const isNeeded = this.overTcp.has(peer) && this.isUdpBlocked(peer);
    if (messages.some(({ type }) => type === 'ping')) this.overUdp.delete(peer);
    if (!isNeeded || this.running >= RUNNING_MAX / 2) return;
    const timeoutMs = this.options.exchangeTimeoutMs;
    const useful = messages.filter((message) => message.type === 'ping' || 'incarnation' in message);
    if (useful.length > 0) this.probe({ to, peer, messages: useful, timeoutMs, accusedIncarnation: 0 });
  }

  /** The member has failed or left. */
  forget(id: NodeId): void {
    this.overTcp.delete(id);
    this.overUdp.delete(id);
  }

  close(): void {
    this.isClosed = true;
  }

  /**
   * A busy member misses probes too, and the handshake for a resend would make it busier, so a late ack counts. In a
   * large cluster most members have not been probed yet. They count as reachable once any member was.
   */
  private isUdpBlocked(peer: NodeId): boolean {
    return !this.hasUdpWorked || (this.options.core.pathTo(peer).missed > 0 && !this.overUdp.has(peer));
  }

  private admit(): boolean {
    if (this.isClosed) return false;
    if (this.running < RUNNING_MAX) return true;
    this.counters.overLimit += 1;
    return false;
  }

  /**
   * Runs `act` with a channel to a member. When its role is not known, it may be a director or a worker,
   * whose certificates differ, so both roles are tried. Resolves with the error, if there is one.
   */
  private async run(
    to: SocketAddress,
    peer: NodeId | undefined,
    action: (channel: Caller) => Promise<void>,
    role = peer === undefined ? undefined : this.options.roleOf(peer),
  ) {
    this.running += 1;
    try {
      let failure: Error | undefined;
      const possibleRoles = peer === undefined ? SEED_ROLES : MEMBER_ROLES;
      for (const each of role === undefined ? possibleRoles : [role]) {
        failure = await this.runAs({ address: to, role: each, id: peer }, action);
        if (failure === undefined || this.isClosed) return undefined;
        if (!mayHaveOtherRole(failure)) return failure;
      }
      return failure;
    } finally {
      this.running -= 1;
    }
  }

  private async runAs(target: ChannelTarget, action: (channel: Caller) => Promise<void>): Promise<Error | undefined> {
    const { channels } = this.options;
    // A worker registers with whichever director is at an address. That channel will do, as answers name their sender.
    const anyId = { ...target, id: undefined };
    const isShared = target.role === 'director' && (channels.isConnected(anyId) || channels.isInUse(anyId));
    try {
      await channels.use(isShared ? anyId : target, action);
      return undefined;
    } catch (error) {
      return isError(error) ? error : new Error(String(error));
    }
  }

  private async pushPull(channel: Caller): Promise<void> {
    const { core, envelope, clock, exchangeTimeoutMs } = this.options;
    const used: UsedProtocol = {};
    const options = { priority: 'control', timeoutMs: exchangeTimeoutMs, onCarrier: recordProtocolIn(used) } as const;
    for (let round = 0; round < EXCHANGE_ROUNDS_MAX; round += 1) {
      const request = envelope.wrap(encodeExchangeRequest(core.beginExchange()));
      const answer = await channel.unary(EXCHANGE, request, options);
      const reply = envelope.decode(answer, decodeExchangeReply);
      if (this.isClosed) return;
      this.noteProtocol(reply.sender, used);
      await mergeEntries(reply, this.options);
      if (this.isClosed) return;
      const push = core.finishExchange({ ...reply, entries: [] }, clock.nowMs());
      this.options.pump();
      const entries = entriesUnknownTo(reply, push?.entries ?? []);
      if (entries.length > 0) {
        await channel.unary(PUSH, envelope.wrap(encodeExchangePush({ sender: core.self.id, entries })), options);
      }
      // A large reply may have been truncated. Another exchange fetches the rest.
      if (!(answer instanceof Uint8Array) || answer.length < GOSSIP_BOUNDS.exchangeBytesMax / 2) return;
    }
  }

  private async ask(channel: Caller, fallback: FallbackProbe): Promise<void> {
    const { core, envelope, clock, self } = this.options;
    const request = envelope.wrap(encodeDatagram(self, fallback.messages));
    const used: UsedProtocol = {};
    const options = { priority: 'control', timeoutMs: fallback.timeoutMs, onCarrier: recordProtocolIn(used) } as const;
    const answer = envelope.decode(await channel.unary(PROBE, request, options), decodeDatagram);
    if (this.isClosed) return;
    this.noteProtocol(fallback.peer, used);
    core.finishFallback(fallback, answer, clock.nowMs());
    this.options.pump();
  }

  private noteProtocol(peer: NodeId, { by }: UsedProtocol): void {
    if (by?.protocol === 'tcp') this.overTcp.add(peer);
    else this.overTcp.delete(peer);
  }
}

interface UsedProtocol {
  by?: Carrier;
}

function recordProtocolIn(used: UsedProtocol): (carrier: Carrier) => void {
  return (carrier) => {
    used.by = carrier;
  };
}

/** Whether a certificate was rejected. After a timeout, the other role would only cost a slow node more handshakes. */
function mayHaveOtherRole(error: unknown): boolean {
  return error instanceof RpcError && error.reason === 'UNAUTHENTICATED';
}

const EXCHANGE = methodRef(GossipService, 'exchange');
const PUSH = methodRef(GossipService, 'push');
const PROBE = methodRef(GossipService, 'probe');
/** The possible roles of a seed and of any other member. The likelier is first, because a wrong one costs handshakes. */
const SEED_ROLES: readonly NodeRole[] = ['director', 'worker'];
const MEMBER_ROLES: readonly NodeRole[] = ['worker', 'director'];
/** Maximum number of concurrent calls. A node has only one probe in flight, so most of them are exchanges. */
const RUNNING_MAX = 32;
/** Enough to transfer the largest possible state: 16,384 members with the longest tags take 14 MiB. */
const EXCHANGE_ROUNDS_MAX = 8;

interface FetchSecretsOptions {
  readonly channels: ChannelPool;
  readonly seeds: readonly SocketAddress[];
  /** Timeout of each call, in milliseconds. Default 10,000. */
  readonly timeoutMs?: number | undefined;
}

interface FetchedSecrets extends GossipSecrets {
  /** The seed that has answered. */
  readonly source: SocketAddress;
  /** @internal */
  readonly sourceRole: NodeRole;
}

/**
 * Asks the members at these addresses, one after another, for the id and the gossip keys of the cluster. They answer
 * only directors and workers, which they recognize by their certificates.
 *
 * @throws FlotillaError `JOIN_FAILED` when no member answers
 */
export async function fetchGossipSecrets(options: FetchSecretsOptions): Promise<FetchedSecrets> {
  const { channels, seeds, timeoutMs = 10_000 } = options;
  let why = 'no address was given';
  for (const address of seeds) {
    for (const role of SEED_ROLES) {
      try {
        const options = { priority: 'control', timeoutMs } as const;
        const answer = await channels.use({ address, role, id: undefined }, (channel) =>
          channel.unary(SECRETS, {}, options),
        );
        return { source: address, sourceRole: role, ...checkSecrets(answer) };
      } catch (error) {
        why = `${formatAddress(address)}: ${messageOf(error)}`;
        if (!mayHaveOtherRole(error)) break;
      }
    }
  }
  throw new FlotillaError('JOIN_FAILED', `no member returned the gossip keys: ${why}`);
}

function checkSecrets(answer: unknown): GossipSecrets {
  const { clusterId, keys, observed } = (answer ?? {}) as Readonly<Record<string, unknown>>;
  const isWellFormed =
    typeof clusterId === 'string' && typeof observed === 'string' && Array.isArray(keys) && keys.length > 0;
  if (!isWellFormed || !keys.every((key) => key instanceof Uint8Array && key.length === KEY_BYTES)) {
    throw RpcError.of('PEER_VIOLATION', 'the reply lacks the cluster id, the gossip keys or the observed address');
  }
  const copies = keys.map((key: Uint8Array) => key.slice());
  return { clusterId, keys: copies, observed };
}

const SECRETS = methodRef(GossipService, 'secrets');
const KEY_BYTES = 32;
