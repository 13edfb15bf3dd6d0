import { expect } from 'chai';
import { nodeId, parseAddress } from '../../../../src/base/index.js';
import type { ClusterMember } from '../../../../src/gossip/index.js';
import { WorkerLiveness } from '../../../../src/registry/index.js';

describe('the liveness of workers', () => {
  /** Workers `w1`, `w2`, ... in the given gossip states. */
  function livenessOf(...states: ClusterMember['state'][]): WorkerLiveness {
    const address = parseAddress('127.0.0.1:7000');
    const members = states.map((state, at) => ({ id: nodeId(`w${at + 1}`), role: 'worker', state, address }));
    const liveness = new WorkerLiveness();
    for (const { id } of members) liveness.registered({ id, instance: id, address });
    liveness.follow({
      member: (id) => members.find((member) => member.id === id) as ClusterMember,
      onEvent: () => () => undefined,
    });
    return liveness;
  }

  it('counts the registered workers by their gossip state', () => {
    const liveness = livenessOf('alive', 'alive', 'suspect', 'dead');
    expect(liveness.counts()).to.deep.equal({ alive: 2, busy: 0, suspected: 1, failed: 1 });
    liveness.removed(nodeId('w4'));
    expect(liveness.counts()).to.include({ failed: 0 });
  });

  it('counts a busy worker only as busy, although it misses probes', () => {
    const liveness = livenessOf('dead');
    liveness.setBusy(nodeId('w1'), [0]);
    expect(liveness.counts()).to.deep.equal({ alive: 0, busy: 1, suspected: 0, failed: 0 });
  });
});
