import { expect } from 'chai';
import { NODE_ROLES, nodeId } from '../../../../src/base/index.js';
import { isSameWorker } from '../../../../src/rpc/wire/hello.js';

describe('the two ends of a connection', () => {
  it('are one worker only if both are workers with the same id', () => {
    const nodes = NODE_ROLES.flatMap((role) => ['a', 'a-1'].map((id) => ({ role, id: nodeId(id) })));
    const same = nodes.flatMap((own) =>
      nodes.filter((peer) => isSameWorker(own, peer)).map((peer) => `${own.role} ${own.id}, ${peer.role} ${peer.id}`),
    );
    expect(same).to.eql(['worker a, worker a', 'worker a-1, worker a-1']);
    expect(isSameWorker({ role: 'worker', id: nodeId('a') }, { role: 'worker' })).to.equal(false);
  });
});
