import { expect } from 'chai';
import { RpcError, type RpcReason } from '../../../src/base/index.js';
import { etcdErrorOf } from '../../../src/etcd/errors.js';
import { retryableForm } from '../../../src/etcd/retries.js';

const OVERLOAD = ['OVERLOADED', 'PROPOSALS_FULL', 'CALLS_EXHAUSTED', 'STREAM_LIMIT'] as const;
const OUTAGE = [
  ...(['NO_LEADER', 'PROPOSAL_LOST', 'PROPOSAL_UNKNOWN', 'DEADLINE', 'CLOSED'] as const),
  ...(['CONNECT_FAILED', 'CONNECTION_LOST', 'NOT_CONNECTED', 'DRAINING', 'STARTING'] as const),
];

function answer(reason: RpcReason, call: string, needsLeader = false): string {
  const error = etcdErrorOf(RpcError.of(reason, 'cause'));
  const { status, message } = retryableForm(error, `/etcdserverpb.${call}`, needsLeader);
  return `${status} ${message}`;
}

describe('etcd: transient errors', () => {
  it('are unavailable, without a text that the Go client knows, for streams and logins', () => {
    for (const call of ['Watch/Watch', 'Lease/LeaseKeepAlive', 'Auth/Authenticate']) {
      for (const reason of [...OVERLOAD, ...OUTAGE])
        expect(answer(reason, call), reason).to.match(/^14 (?!etcdserver)/);
    }
  });

  it('are unavailable for the calls that it repeats', () => {
    for (const call of ['KV/Range', 'Lease/LeaseGrant', 'Lease/LeaseTimeToLive', 'Maintenance/Snapshot']) {
      for (const reason of OVERLOAD) expect(answer(reason, call)).to.equal('14 flotilla: too many requests');
      for (const reason of OUTAGE) expect(answer(reason, call), reason).to.match(/^14 /);
    }
  });

  it("are etcd's for writes, and for a caller that requires a leader", () => {
    for (const reason of OVERLOAD) expect(answer(reason, 'KV/Put')).to.equal('8 etcdserver: too many requests');
    expect(answer('CONNECTION_LOST', 'KV/Txn')).to.equal('14 etcdserver: request timed out');
    expect(answer('NO_LEADER', 'Watch/Watch', true)).to.equal('14 etcdserver: no leader');
  });

  it('do not include a full store or a denied call', () => {
    expect(answer('KV_FULL', 'Lease/LeaseGrant')).to.match(/^8 /);
    expect(answer('FORBIDDEN', 'Lease/LeaseKeepAlive')).to.match(/^7 /);
  });
});
