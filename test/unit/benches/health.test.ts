import { expect } from 'chai';
import { type ClusterState, Health } from '../../../benches/systems/default-cluster/health.js';

describe('the health of a benchmarked cluster', () => {
  const leader = { problem: undefined, isLeader: true, term: 1, registeredWorkers: 1 };
  const worker = { isRegistered: true, lostLeases: 0, failedRenewals: 0, handshakes: 1, failedHandshakes: 0 };
  const succeeded = { failures: 0, latest: { startedAtMs: 1_100 } };
  const failed = { failures: 1, latest: { startedAtMs: 1_100, error: 'DEADLINE' } };
  const client = { knownWorkers: 1, extendedLeases: 0, calls: succeeded, writes: succeeded };
  const healthy: ClusterState = { directors: [leader], workers: [worker], client };

  function healthySinceMs(change: Partial<ClusterState>, nowMs = 1_300): number | undefined {
    const health = new Health(1_000);
    health.update(healthy, 1_200);
    health.update({ ...healthy, ...change }, nowMs);
    return health.healthySinceMs;
  }

  it('dates from the first healthy state', () => {
    expect(healthySinceMs({})).to.equal(1_200);
  });

  const problems: Record<string, Partial<ClusterState>> = {
    'a director is down': { directors: [leader, undefined] },
    'a director is not ready': { directors: [{ ...leader, problem: 'draining' }] },
    'there is no leader': { directors: [{ ...leader, isLeader: false }] },
    'the leader lacks a worker': { directors: [{ ...leader, registeredWorkers: 0 }] },
    'a worker is down': { workers: [undefined] },
    'a worker is not registered': { workers: [{ ...worker, isRegistered: false }] },
    'the client lacks a worker': { client: { ...client, knownWorkers: 0 } },
    'a call fails': { client: { ...client, calls: failed } },
    'a write fails': { client: { ...client, writes: failed } },
    'the last write precedes the trigger': {
      client: { ...client, writes: { failures: 0, latest: { startedAtMs: 900 } } },
    },
  };
  for (const [problem, change] of Object.entries(problems)) {
    it(`ends if ${problem}`, () => {
      expect(healthySinceMs(change)).to.equal(undefined);
    });
  }

  it('ends if the client stops reporting', () => {
    expect(healthySinceMs({}, 10_000)).to.equal(undefined);
  });

  it('begins again after a failure between two reports', () => {
    expect(healthySinceMs({ workers: [{ ...worker, lostLeases: 1 }] })).to.equal(1_300);
    expect(healthySinceMs({ client: { ...client, calls: { ...succeeded, failures: 1 } } })).to.equal(1_300);
  });
});
