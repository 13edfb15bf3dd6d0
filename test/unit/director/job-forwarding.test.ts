import { expect } from 'chai';
import { NODE_ROLES, type NodeRole, type RpcError } from '../../../src/base/index.js';
import { DirectorJobs } from '../../../src/director/jobs.js';
import type { JobRequest } from '../../../src/jobs/protocol/index.js';
import { SimulatedClock, testIdentity } from '../../../src/testing/index.js';

const ANN = testIdentity('client', 'ann');

/** The id for which the leader serves a request that claims to be Ann's, or the reason of its rejection. */
async function servedFor(method: string, role: NodeRole): Promise<unknown> {
  const metadata = { group: { leadership: { leader: 'd1' }, onLeadership: () => () => undefined } };
  const jobs = new DirectorJobs({ node: 'd1', metadata, clock: new SimulatedClock() } as never);
  Object.assign(jobs, { serve: ({ peer }: JobRequest) => peer.id });
  try {
    const context = { peer: testIdentity(role, 'caller'), headers: {} };
    return await jobs.service.handlers[method]!({ operation: 'submit', input: {}, peer: ANN }, context as never);
  } catch (error) {
    return (error as RpcError).reason ?? error;
  }
}

describe("director: a job request in another's name", () => {
  for (const method of ['forward', 'forwardWork']) {
    it(`is accepted by ${method} only from a director`, async () => {
      for (const role of NODE_ROLES) {
        expect(await servedFor(method, role), role).to.equal(role === 'director' ? 'ann' : 'FORBIDDEN');
      }
    });
  }

  it("is the caller's own in any other method", async () => {
    for (const role of NODE_ROLES) expect(await servedFor('submit', role), role).to.equal('caller');
  });
});
