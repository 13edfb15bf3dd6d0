import { expect } from 'chai';
import { parseOptions, serverLimits } from '../../../../src/config/index.js';
import { CallSlots, type PeerCalls } from '../../../../src/rpc/server/call-slots.js';

describe('the slots of internal calls', () => {
  it('remain for others when a certificate keeps its calls and closes most of its connections', () => {
    const slots = new CallSlots(serverLimits(parseOptions()));
    const fill = (peer: PeerCalls): number => {
      while (slots.reached(peer, 'cluster', 'control') === undefined) slots.count(1, peer, 'cluster', 'control');
      return peer.cluster;
    };
    const shared = slots.join('shared');
    for (let count = 0; count < 2_000; count += 1) slots.join('shared');
    expect(fill(shared)).to.equal(10_048);
    for (let count = 0; count < 2_000; count += 1) slots.leave(shared);
    expect(['a', 'b', 'c', 'd'].map((name) => fill(slots.join(name)))).to.deep.equal([2_048, 2_048, 2_048, 16]);
    while (shared.cluster > 0) slots.count(-1, shared, 'cluster', 'control');
    expect(fill(slots.peerOf('d'))).to.equal(2_048);
  });
});
