import { nodeId } from '../../../../src/base/index.js';
import { GossipCore } from '../../../../src/gossip/core/gossip-core.js';
import type { Alive } from '../../../../src/gossip/core/messages.js';
import { testGossipOptions } from '../../../support/options.js';

/** A worker with the id, the address and the tags of a typical Kubernetes pod. */
export function podOf(index: number): Alive {
  return {
    type: 'alive',
    id: nodeId(`thumbs-7c9d8f6b54-x${index}`),
    incarnation: 1,
    address: { host: `10.1.${index >> 8}.${index & 255}`, port: 7_410 },
    tags: { '~role': 'worker', zone: 'a', version: '1' },
  };
}

export function podsOf(count: number): Alive[] {
  return Array.from({ length: count }, (_, index) => podOf(index));
}

/** The core of a pod at time 0. */
export function coreOfPod(index: number, known: readonly Alive[] = [], options = testGossipOptions()): GossipCore {
  return new GossipCore({ ...podOf(index), known, options, seed: index, nowMs: 0, wallMs: Date.UTC(2026, 0, 1) });
}
