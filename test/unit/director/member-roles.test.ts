import { expect } from 'chai';
import { roleOf } from '../../../src/director/cluster-handlers.js';
import type { ClusterConfig, MemberId } from '../../../src/raft/index.js';

const config = (voters: number[], outgoing: number[] = []) => ({ voters, outgoing }) as unknown as ClusterConfig;
const roles = (status: object) => [1, 2, 3, 4].map((id) => roleOf(status as never, { id: id as MemberId }));

describe('the roles of members in the status', () => {
  const replaced = {
    role: 'leader',
    config: config([1, 2, 4]),
    previousConfig: config([1, 2, 4], [1, 2, 3]),
    configIndex: 9,
  };

  it('show a replacement as complete only when its last entry is committed', () => {
    expect(roles({ ...replaced, commit: 8 })).to.deep.equal(['voter', 'voter', 'leaving', 'joining']);
    expect(roles({ ...replaced, commit: 9 })).to.deep.equal(['voter', 'voter', 'learner', 'voter']);
  });

  it('are those of the log on a follower, which knows no commit index after a restart', () => {
    expect(roles({ ...replaced, role: 'follower', commit: 0 })).to.deep.equal(['voter', 'voter', 'learner', 'voter']);
  });
});
