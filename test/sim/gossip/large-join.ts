import { decodeExchangeReply, encodeExchangeReply } from '../../../src/gossip/core/codec/exchange-codec.js';
import type { GossipCore } from '../../../src/gossip/core/gossip-core.js';
import { coreOfPod, podsOf } from '../../unit/gossip/core/many-members.js';

/** The two sides of a join without a network, at a seed that has seen two deploys replace all members. */
export function largeJoin(members: number) {
  const pods = podsOf(3 * members);
  const seed = coreOfPod(0, pods);
  const entries = pods.slice(members).map((lastAlive) => ({ state: 'left' as const, lastAlive }));
  seed.acceptPush({ sender: seed.self.id, entries }, 0);
  seed.drain();
  const request = coreOfPod(pods.length).beginExchange();
  const answer = (): Uint8Array => encodeExchangeReply(seed.answerExchange(request, 0));
  const encoded = answer();
  const join = (): GossipCore => {
    const core = coreOfPod(pods.length);
    const reply = decodeExchangeReply(encoded);
    if (typeof reply === 'string') throw new Error(reply);
    core.finishExchange(reply, 0);
    core.drain();
    return core;
  };
  return { answer, join };
}
