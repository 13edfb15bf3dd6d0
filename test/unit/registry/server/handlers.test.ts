import { expect } from 'chai';
import { leaseFor } from '../../../../src/registry/server/handlers.js';

describe('the lease of a worker whose timers are late', () => {
  it('has the usual length for a worker that is barely late', () => {
    for (const lateMs of [undefined, 0, 50, 750]) expect(leaseFor(3_000, lateMs)).to.equal(3_000);
  });

  it('lasts for several late renewals, and changes in steps', () => {
    expect([800, 1_500, 1_501, 4_750].map((lateMs) => leaseFor(3_000, lateMs))).to.deep.equal([
      6_000, 6_000, 12_000, 24_000,
    ]);
  });

  it('has a limit, whatever a worker claims', () => {
    expect(leaseFor(3_000, 1e9)).to.equal(24_000);
  });
});
