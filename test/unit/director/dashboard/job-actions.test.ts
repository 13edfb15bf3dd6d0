import { expect } from 'chai';
import { messageOf, nodeId, RpcError } from '../../../../src/base/index.js';
import { LeaderJobActions } from '../../../../src/director/dashboard/job-actions.js';
import type { JobRequest } from '../../../../src/jobs/protocol/index.js';

const VIEWER = { role: 'client', id: nodeId('shop'), notAfterMs: 0, fingerprint: '' } as const;

describe("the dashboard's job actions", () => {
  function retryFailingAt(failing: string, maybeExecuted: boolean): Promise<unknown> {
    const request = async ({ operation }: JobRequest): Promise<unknown> => {
      if (operation === failing) throw RpcError.of('NO_LEADER', 'no leader', { maybeExecuted });
      return { status: { state: 'failed', atMs: 1 } };
    };
    const actions = new LeaderJobActions({ request }, VIEWER);
    return actions.apply({ action: 'retry', method: 'pay.charge', id: 'a', atMs: 1 }).catch(messageOf);
  }

  it('reports an uncertain outcome only if the leader may have received the change', async () => {
    expect(await retryFailingAt('change', true)).to.equal('no leader; the action may still have taken effect');
    expect(await retryFailingAt('change', false)).to.equal('no leader');
    expect(await retryFailingAt('get', true)).to.equal('no leader');
  });

  it('sends no cancellation for a job that has ended, because that would cancel its children', async () => {
    const operations: string[] = [];
    const request = async ({ operation }: JobRequest): Promise<unknown> => {
      operations.push(operation);
      return { status: { state: 'succeeded', submittedAtMs: 1 } };
    };
    const actions = new LeaderJobActions({ request }, VIEWER);
    const outcome = actions.apply({ action: 'cancel', method: 'mail.campaign', id: 'a', submittedAtMs: 1 });
    expect(await outcome.catch(messageOf)).to.equal('cannot cancel a job whose state is succeeded');
    expect(operations).to.deep.equal(['get']);
  });
});
