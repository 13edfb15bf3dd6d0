import { expect } from 'chai';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- gateway', function () {
  this.timeout(240_000);

  it('the smoke size delivers an event to all subscribers on each transport', async () => {
    const { rows } = await smokeRows('gateway');
    const delivered = rows.filter(({ metric, value }) => metric === 'publishMs' && value > 0);
    expect(delivered.map(({ system }) => system)).to.deep.equal(['flotilla', 'tcp', 'bare']);
  });
});
