import { expect } from 'chai';
import { smokeRows } from './run-bench.js';

describe('the bench of lossy paths', () => {
  it('the smoke size yields a throughput for each algorithm', async () => {
    const { rows, outcome } = await smokeRows('loss', '--case', '1', '--datagram', '1400');
    expect(outcome.stdout).to.contain('datagrams at most 1400 bytes');
    expect(rows.map(({ system }) => system)).to.deep.equal(['cubic', 'reno', 'bbr']);
    for (const { value } of rows) expect(value).to.be.above(0);
  });
});
