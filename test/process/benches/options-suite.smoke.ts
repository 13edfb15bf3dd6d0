import { expect } from 'chai';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- options', () => {
  it('the smoke size compares persistence modes', async () => {
    const systems = ['diskFirst', 'memFirst-batch-1000'];
    const { rows } = await smokeRows('options', '--case', 'persistence-c64', '--system', systems.join(','));
    expect([...new Set(rows.map(({ system }) => system))]).to.deep.equal(systems);
    for (const { metric, value } of rows) if (metric === 'opsPerS') expect(value).to.be.above(0);
  });

  it('the smoke size measures calls over a low-bandwidth path with and without compression', async () => {
    const { rows } = await smokeRows('options', '--case', 'compression-10Mbit', '--system', 'off,deflate-raw');
    const rates = rows.filter(({ metric }) => metric === 'rps');
    expect(rates.map(({ system }) => system)).to.deep.equal(['off', 'deflate-raw']);
    for (const { value } of rates) expect(value).to.be.above(0);
  });
});
