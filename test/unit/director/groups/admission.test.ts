import { expect } from 'chai';
import { nodeId, RpcError } from '../../../../src/base/index.js';
import { askForGroup } from '../../../../src/director/groups/admission.js';
import { groupViewer, isFounderRemoved } from '../../../../src/director/groups/views.js';
import type { CallOptions } from '../../../../src/rpc/index.js';

const SELF = { node: nodeId('d4'), dataId: 'disk-four', address: '127.0.0.1:7404' };
const OTHERS = ['d1', 'd2', 'd3'].map((node) => nodeId(node));

describe('director: its query to the others about a group', () => {
  it('is abandoned when it closes, and goes to no further director', async () => {
    const ended = new AbortController();
    const asked: string[] = [];
    const deps = {
      others: () => OTHERS,
      call: async (to: string, _method: unknown, _request: unknown, { signal }: CallOptions) => {
        asked.push(to);
        if (to === 'd1') throw RpcError.of('NO_LEADER', 'not here');
        return await new Promise((_resolve, reject) => {
          signal?.addEventListener('abort', () => reject(RpcError.of('CANCELLED_BY_CALLER', 'cancelled')));
        });
      },
    };
    const asking = askForGroup(deps, 7, SELF, ended.signal).catch((error: RpcError) => error.reason);
    await new Promise((resolve) => setImmediate(resolve));
    ended.abort();
    expect(await asking).to.equal('CANCELLED_BY_CALLER');
    expect(asked).to.deep.equal(['d1', 'd2']);
  });

  it('asks all concurrently for the membership, whatever the others reply', async () => {
    const statuses: Record<string, unknown> = {
      d1: { clusterId: 'c', groups: [{ id: 7, commitIndex: 9, members: [{ id: 1, node: 'd1' }] }], more: true },
      d2: { clusterId: 'c', groups: [{ id: 0, commitIndex: 9, members: [] }] },
      d3: { groups: 'none' },
      d4: { clusterId: 'another', groups: [{ id: 7, commitIndex: 9, members: [{ id: 2, node: 'd2' }] }] },
    };
    const { signal } = new AbortController();
    const asked: string[] = [];
    const call = async (to: string) => {
      asked.push(to);
      return statuses[to];
    };
    const viewsOf = groupViewer({ others: () => [...OTHERS, nodeId('d4')], call }, 'c');
    const [views, others] = await Promise.all([viewsOf(7, signal), viewsOf(8, signal)]);
    expect(others).to.deep.equal({ answers: 2, views: [] });
    expect(asked, 'one question for both groups').to.deep.equal([...OTHERS, 'd4']);
    expect(views).to.deep.equal({ answers: 2, views: [{ commitIndex: 9, members: [1] }] });
    expect([1, 3].map((member) => isFounderRemoved(views, member, 3))).to.deep.equal([false, true]);
    const rejects = { others: () => OTHERS, call: async () => Promise.reject(RpcError.of('CONNECT_FAILED', 'gone')) };
    const none = await groupViewer(rejects, 'c')(7, signal);
    expect(() => isFounderRemoved(none, 3, 3)).to.throw(/it takes 1/);
    expect(isFounderRemoved(none, 1, 1), 'it is alone anyway').to.equal(false);
  });
});
