import { expect } from 'chai';
import { type NodeRole, RpcError, type RpcReason, silentLogger } from '../../../src/base/index.js';
import type { ClusterRuntime } from '../../../src/director/cluster-runtime.js';
import { implementDirector } from '../../../src/director/handlers.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { settle } from '../../support/settle.js';

/** A director whose cluster records the requests to it; a step fails once for each of its reasons in `failures`. */
function setUp() {
  const clock = new SimulatedClock();
  const steps: string[] = [];
  const failures: Record<string, RpcReason[]> = {};
  const step = (name: string) => async () => {
    const reason = failures[name]?.shift();
    if (reason !== undefined) throw RpcError.of(reason, 'not now');
    steps.push(name);
  };
  const cluster = {
    access: { demandAdministrator: () => undefined },
    membership: { change: step('change'), check: async () => undefined },
    admission: { claimForFounders: step('claim') },
    groupRecords: { withdraw: step('withdraw') },
    directory: { remove: step('forget') },
  } as unknown as ClusterRuntime;
  const { handlers } = implementDirector({
    introduction: () => undefined,
    others: () => [],
    cluster: () => cluster,
    clock,
    logger: silentLogger,
  });
  const context = {
    peer: { role: 'client', id: 'operator' },
    remainingMs: () => 1_000,
  } as never;
  const change = async (action: 'add' | 'remove', group?: number): Promise<unknown> =>
    await handlers.changeMembers?.({ action, node: 'd2', group }, context);
  /** Its reason when it fails. */
  const ask = (action: 'add' | 'remove', group?: number): Promise<unknown> =>
    settle(
      clock,
      change(action, group).catch((error: RpcError) => error.reason),
    );
  return { clock, steps, failures, ask };
}

describe('director: a request to remove a director', () => {
  it('changes nothing while the director’s group announcements are still in effect', async () => {
    const { clock, steps, failures, ask } = setUp();
    failures.withdraw = Array<RpcReason>(1_000).fill('NO_LEADER');
    expect([await ask('remove'), steps]).to.deep.equal(['NO_LEADER', []]);
    expect(clock.nowMs(), 'it was tried as long as the caller waits').to.be.within(800, 1_000);
    failures.withdraw = [];
    await ask('remove');
    expect(steps).to.deep.equal(['withdraw', 'change', 'forget']);
    // Removed from one group only, it remains a director that may bootstrap others.
    await ask('remove', 7);
    expect(steps).to.deep.equal(['withdraw', 'change', 'forget', 'change']);
  });

  it('retries a withdrawal whose outcome is unknown', async () => {
    const { steps, failures, ask } = setUp();
    failures.withdraw = ['PROPOSAL_UNKNOWN', 'PROPOSAL_LOST'];
    await ask('remove');
    expect(steps).to.deep.equal(['withdraw', 'change', 'forget']);
  });
});

describe('director: a request to add a director', () => {
  it('retries the initial members’ claims when their outcome is unknown', async () => {
    const { steps, failures, ask } = setUp();
    failures.claim = ['PROPOSAL_UNKNOWN', 'NO_LEADER'];
    await ask('add');
    expect(steps).to.deep.equal(['claim', 'change']);
  });

  it('changes nothing when an initial member’s claim is rejected', async () => {
    const { clock, steps, failures, ask } = setUp();
    failures.claim = ['MEMBER_CLAIMED'];
    expect([await ask('add'), steps]).to.deep.equal(['MEMBER_CLAIMED', []]);
    expect(clock.nowMs()).to.equal(0);
  });
});

describe('director: the callers of its service', () => {
  /** The methods that accept a caller who names the director `d2`, and is no administrator. */
  async function acceptedFor(role: NodeRole, id: string): Promise<string[]> {
    const demandAdministrator = () => {
      throw RpcError.of('FORBIDDEN', 'no administrator');
    };
    const { handlers } = implementDirector({
      introduction: () => ({}) as never,
      others: () => [],
      cluster: () => ({ access: { demandAdministrator }, admission: { admit: () => ({}) } }) as never,
      clock: new SimulatedClock(),
      logger: silentLogger,
    });
    const accepted: string[] = [];
    for (const [method, handler] of Object.entries(handlers)) {
      try {
        await handler!({ node: 'd2' }, { peer: { role, id } } as never);
        accepted.push(method);
      } catch (error) {
        expect(error, method).to.have.property('reason', 'FORBIDDEN');
      }
    }
    return accepted;
  }

  it('may join only as the director in their certificate, and must be administrators for all else', async () => {
    expect(await acceptedFor('director', 'd2')).to.deep.equal(['introduce', 'admit']);
    expect(await acceptedFor('director', 'd')).to.deep.equal([]);
    expect(await acceptedFor('director', 'd3')).to.deep.equal([]);
    expect(await acceptedFor('worker', 'd2')).to.deep.equal([]);
    expect(await acceptedFor('client', 'd2')).to.deep.equal([]);
  });
});
