import { expect } from 'chai';
import { nodeId } from '../../../../src/base/index.js';
import type { GossipOptions } from '../../../../src/gossip/core/options.js';
import { RoundPace } from '../../../../src/gossip/core/round-pace.js';

const OPTIONS = { gossipIntervalMs: 200, awarenessMax: 8, stallToleranceMs: 500 } as GossipOptions;

function intervalsAfter({ lateMs = 1, refutations = 0, members = 1, atMs = 0 }): number[] {
  const pace = new RoundPace(OPTIONS);
  for (let count = 0; count < 30; count += 1) pace.onDeadline(lateMs);
  for (let count = 0; count < refutations; count += 1) pace.onRefutation(nodeId(`n${count % members}`), 0);
  return Array.from({ length: 6 }, () => pace.nextIntervalMs(atMs));
}

describe('the pace of gossip rounds', () => {
  it('is the configured one among healthy members, also if packet loss causes false suspicions', () => {
    expect(intervalsAfter({ refutations: 60, members: 20 })).to.deep.equal(Array(6).fill(200));
  });

  it('slows down in a starved process, after the rounds for one failure', () => {
    expect(intervalsAfter({ lateMs: 100 })).to.deep.equal([200, 200, 200, 200, 1_600, 1_600]);
  });

  it('slows down while one member keeps refuting, and recovers', () => {
    expect(intervalsAfter({ refutations: 4 }).at(-1)).to.equal(600);
    expect(intervalsAfter({ refutations: 1_000, atMs: 45_000 }).at(-1)).to.equal(200);
  });
});
