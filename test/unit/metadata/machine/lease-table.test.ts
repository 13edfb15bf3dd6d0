import { expect } from 'chai';
import { nodeId, Prng } from '../../../../src/base/index.js';
import { LeaseTable } from '../../../../src/metadata/machine/lease-table.js';
import { drawLeaseId, preferredOwner } from '../../../../src/metadata/protocol/lease-id.js';

describe('the leases of the metadata', () => {
  const random = new Prng('leases');
  const [greedy, modest] = ['greedy', 'modest'].map((id) => preferredOwner({ role: 'client', id: nodeId(id) })) as [
    number,
    number,
  ];

  it('are never all taken by one user, and can be taken again when they end', () => {
    const table = new LeaseTable();
    const ids: number[] = [];
    while (table.isBelowQuota(greedy)) ids.push(table.open(drawLeaseId(greedy, random), 1_000).id);
    expect(ids.length).to.equal(37_500);
    expect([table.isBelowQuota(modest), table.isBelowQuota(undefined)]).to.deep.equal([true, true]);
    table.keepAlive(ids[0] as number, true);
    expect(table.isBelowQuota(greedy)).to.equal(false);
    table.end(ids[0] as number);
    expect(table.isBelowQuota(greedy)).to.equal(true);
  });

  it('without an owner share one quota, and those of the cluster count against none', () => {
    const table = new LeaseTable();
    while (table.isBelowQuota(undefined)) table.grant(1_000, false);
    expect(table.isBelowQuota(modest)).to.equal(true);
    const other = new LeaseTable();
    for (let granted = 0; granted < 40_000; granted += 1) other.grant(1_000, true);
    expect(other.isBelowQuota(undefined)).to.equal(true);
  });
});
