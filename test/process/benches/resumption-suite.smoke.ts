import { expect } from 'chai';
import { findValue } from '../../../benches/harness/row.js';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- resumption', () => {
  it('the smoke size yields the time to the first reply of each case and its ratio to a full handshake', async () => {
    const { rows, outcome } = await smokeRows('resumption');
    const measured = (system: string) =>
      rows.filter((row) => row.system === system).map((row) => `${row.case} ${row.metric}`);
    const all = ['full', 'resumed', 'zeroRtt'].flatMap((name) => [`${name} p50Ms`, `${name} ratioToFull`]);
    expect(measured('addon')).to.deep.equal(outcome.stdout.includes('skipped: addon') ? [] : all);
    expect(measured('matrixai')).to.deep.equal(all);
    expect(measured('tcp')).to.deep.equal(all.slice(0, 4));
    expect(findValue(rows, 'full', 'matrixai', 'ratioToFull')).to.equal(1);
    // A call cannot be answered in less than the round trip of the proxy.
    for (const row of rows.filter(({ metric }) => metric === 'p50Ms')) expect(row.value).to.be.at.least(20);
  });
});
