import { decodeExchangeReply, encodeExchangeReply } from '../../../src/gossip/core/codec/exchange-codec.js';
import type { GossipCore } from '../../../src/gossip/core/gossip-core.js';
import { coreOfPod, podsOf } from '../../../test/unit/gossip/core/many-members.js';
import type { Figure } from '../../harness/row.js';

/** Measures a join without a network, at a seed that has seen two deploys replace all members. */
export function memberListCosts(members: number): Figure[] {
  const pods = podsOf(3 * members);
  const seed = coreOfPod(0, pods);
  const entries = pods.slice(members).map((lastAlive) => ({ state: 'left' as const, lastAlive }));
  seed.acceptPush({ sender: seed.self.id, entries }, 0);
  seed.drain();
  const request = coreOfPod(pods.length).beginExchange();
  const answer = (): Uint8Array => encodeExchangeReply(seed.answerExchange(request, 0));
  const encoded = answer();
  const joined: GossipCore[] = [];
  const join = (): void => {
    const core = coreOfPod(pods.length);
    const reply = decodeExchangeReply(encoded);
    if (typeof reply === 'string') throw new Error(reply);
    core.finishExchange(reply, 0);
    core.drain();
    joined.push(core);
  };
  const seedMs = meanCpuMs(answer);
  const heapBefore = heapBytes();
  const joinerMs = meanCpuMs(join);
  return [
    { metric: 'joinBytes', value: encoded.length, unit: 'B' },
    { metric: 'joinCpuMs.seed', value: seedMs, unit: 'ms' },
    { metric: 'joinCpuMs.joiner', value: joinerMs, unit: 'ms' },
    { metric: 'heapBytes', value: (heapBytes() - heapBefore) / joined.length, unit: 'B' },
  ];
}

function meanCpuMs(work: () => void): number {
  const before = process.cpuUsage();
  for (let round = 0; round < ROUNDS; round += 1) work();
  const { user, system } = process.cpuUsage(before);
  return (user + system) / 1_000 / ROUNDS;
}

function heapBytes(): number {
  globalThis.gc?.();
  return process.memoryUsage().heapUsed;
}

const ROUNDS = 40;
