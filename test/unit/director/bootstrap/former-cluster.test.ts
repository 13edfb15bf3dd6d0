import { expect } from 'chai';
import { checkForeignCaller, formerPeersIn } from '../../../../src/director/bootstrap/former-cluster.js';
import type { NodeRecord, NodeRecordStore } from '../../../../src/director/node-record.js';
import type { ClusterStatus } from '../../../../src/entries/admin.js';
import type { ChannelPool } from '../../../../src/rpc/index.js';

/** The status of `caller`. A member is written as `ID NODE ROLE ADDRESS`. */
function statusOf(caller: string, members: readonly string[]): ClusterStatus {
  const parsed = members.map((text) => text.split(' '));
  const group = { members: parsed.map(([id, node, role, address]) => ({ id: Number(id), node, role, address })) };
  return { id: caller, groups: [group] } as unknown as ClusterStatus;
}

/** The record of d1, which has bootstrapped its cluster at `a:1`. */
function recordOf(addresses: Record<string, string>): NodeRecord {
  return { version: 1, node: 'd1', dataId: 'data', bootstrapAddress: 'a:1', addresses };
}

describe('a founder that is dialed by a director of another cluster', () => {
  const [d1, d2, d3] = ['1 d1 voter a:1', '2 d2 voter b:1', '9 d3 voter c:1'];
  const alone = { d1: 'a:1' };
  const cases: readonly [string, Record<string, string>, string[], string[] | undefined][] = [
    ['is a voter there', alone, [d1, d2, d3], ['b:1', 'c:1']],
    ['is a voter there, next to a malformed address', alone, [d1, '2 d2 voter b', d3], ['c:1']],
    ['was demoted there', alone, ['1 d1 learner a:1', d2, d3], ['b:1', 'c:1']],
    ['is a voter that joined later', alone, ['7 d1 voter a:1', d2, d3], ['b:1', 'c:1']],
    ['is a member there, as are all its peers', { d1: 'a:1', d2: 'b:1' }, [d1, d2, d3], ['c:1']],
    ['was only added there', alone, ['7 d1 learner a:1', d2, d3], undefined],
    ['was removed there', alone, [d2, d3], undefined],
    ['has moved to the address of a member with its id', { d1: 'x:1' }, ['1 d1 voter x:1', d2, d3], undefined],
    ['has a peer that is no member there', { d1: 'a:1', e2: 'b:1' }, [d1, d2, d3], undefined],
    ['has a peer whose id is at another address there', { d1: 'a:1', d2: 'x:1' }, [d1, d2, d3], undefined],
    ['has a peer with the id of the caller', { d1: 'a:1', d3: 'c:1' }, [d1, d2, d3], undefined],
  ];
  for (const [name, addresses, members, expected] of cases) {
    it(`${expected === undefined ? 'keeps running' : 'has lost its data'} if it ${name}`, () => {
      expect(formerPeersIn(statusOf('d3', members), recordOf(addresses))).to.deep.equal(expected);
    });
  }

  it('keeps running if the status of the caller is malformed', async () => {
    const memory = { record: recordOf(alone) } as NodeRecordStore;
    const channels = { ask: async () => ({ id: 'd2' }) } as unknown as ChannelPool;
    const caller = { id: undefined, address: { host: 'b', port: 1 } };
    expect(await checkForeignCaller(memory, channels, caller)).to.equal(undefined);
  });
});
