import { type Clock, certifies, formatAddress, RpcError, TokenBucket } from '../base/index.js';
import { type CallContext, type Implementation, implement } from '../rpc/index.js';
import type { ClusterEnvelope } from './cluster-envelope.js';
import { decodeDatagram, encodeDatagram } from './core/codec/datagram-codec.js';
import { decodeExchangePush, decodeExchangeRequest, encodeExchangeReply } from './core/codec/exchange-codec.js';
import type { GossipCore } from './core/gossip-core.js';
import type { Keyring } from './core/sealing/keyring.js';
import { mergeEntries } from './merge-entries.js';
import { GossipService } from './service.js';

export interface GossipHandlersDependencies {
  readonly core: GossipCore;
  readonly envelope: ClusterEnvelope;
  readonly keyring: Keyring;
  readonly clock: Clock;
  pump(): void;
  knowsDenied(): boolean;
  /** @throws RpcError `UNAVAILABLE` when gossip is closed, because a node that has left must not answer probes */
  checkOpen(): void;
}

/** The handlers of {@link GossipService}. A caller can act only as the node that its certificate names. */
export function implementGossip(deps: GossipHandlersDependencies): Implementation {
  const { core, envelope, clock, checkOpen } = deps;
  const limiters = new Map<string, TokenBucket>();
  const all = new TokenBucket(ALL_MS_PER_SECOND);
  // Gossip is how workers find directors that have moved, so those cannot wait for the deny list.
  const isTrusted = ({ peer }: CallContext): boolean => peer.role === 'director' || deps.knowsDenied();
  const admit = (context: CallContext, costMs: number): void => {
    if (!isTrusted(context)) throw withoutDenyList();
    const { peer } = context;
    if (limiters.size >= LIMITERS_MAX) limiters.clear();
    const own = limiters.getOrInsertComputed(peer.fingerprint, () => new TokenBucket(PEER_MS_PER_SECOND));
    // A large push puts only its sender's budget in debt, not the shared one.
    if (own.take(clock.nowMs(), costMs) && all.take(clock.nowMs(), Math.min(costMs, PEER_MS_PER_SECOND))) return;
    throw RpcError.of('OVERLOADED', 'the node has reached its rate limit for state exchanges');
  };
  return implement(GossipService, {
    exchange: (bytes, context) => {
      checkOpen();
      const request = envelope.decode(bytes, decodeExchangeRequest);
      checkSender(request.self.id, context);
      admit(context, 1 + core.memberCount / MEMBERS_PER_MS);
      const reply = core.answerExchange(request, clock.nowMs());
      deps.pump();
      return envelope.wrap(encodeExchangeReply(reply));
    },
    push: async (bytes, context) => {
      checkOpen();
      checkMember(context);
      admit(context, 1 + (bytes instanceof Uint8Array ? bytes.length / PUSHED_BYTES_PER_MS : 0));
      const push = envelope.decode(bytes, decodeExchangePush);
      checkSender(push.sender, context);
      await mergeEntries(push, deps);
      return new Uint8Array(0);
    },
    probe: (bytes, context) => {
      checkOpen();
      const datagram = envelope.decode(bytes, decodeDatagram);
      checkSender(datagram.sender, context);
      const accepted = isTrusted(context) ? datagram.messages : datagram.messages.filter(({ type }) => type === 'ping');
      const messages = core.answerFallback({ ...datagram, messages: accepted }, context.remote, clock.nowMs());
      deps.pump();
      const { id } = core.self;
      return envelope.wrap(encodeDatagram(id, messages));
    },
    secrets: (_input, context) => {
      checkOpen();
      checkMember(context);
      if (!deps.knowsDenied()) throw withoutDenyList();
      return { clusterId: deps.keyring.clusterId, keys: deps.keyring.keys(), observed: formatAddress(context.remote) };
    },
  });
}

function withoutDenyList(): RpcError {
  return new RpcError('UNAVAILABLE', 'the node does not know the deny list yet');
}

/** @throws RpcError `FORBIDDEN` */
function checkSender(sender: string, context: CallContext): void {
  checkMember(context);
  const { peer } = context;
  if (!certifies(peer, sender))
    throw RpcError.of('FORBIDDEN', `${peer.id} sent a gossip message that claims to be from ${sender}`);
}

/** @throws RpcError `FORBIDDEN` */
function checkMember({ peer }: CallContext): void {
  if (peer.role === 'client') throw RpcError.of('FORBIDDEN', `${peer.id} is a client; only members gossip`);
}

/** Estimated throughput per millisecond: members listed for a reply, and bytes merged from a push. */
const MEMBERS_PER_MS = 1_000;
const PUSHED_BYTES_PER_MS = 2_048;
/** Milliseconds per second for exchanges, per certificate and in total, so that a flood leaves time for calls. */
const PEER_MS_PER_SECOND = 200;
const ALL_MS_PER_SECOND = 500;
const LIMITERS_MAX = 4_096;
