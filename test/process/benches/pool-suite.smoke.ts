import { expect } from 'chai';
import { idealMs } from '../../../benches/suites/pool.js';
import { skip } from '../../support/skip.js';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- pool', function () {
  this.timeout(240_000);

  it('compares with a queue that gives each job to the first free slot', () => {
    expect(idealMs([10, 1, 1, 1, 9], 2)).to.equal(12);
  });

  it('the smoke size yields the cases for Flotilla and BullMQ', async function () {
    if (process.env.REDIS_SERVER === undefined) skip(this, 'REDIS_SERVER is not set: export $(.ci/tool redis)');
    const { rows } = await smokeRows('pool');
    const values = new Map(rows.map((row) => [`${row.system} ${row.metric}`, row.value]));
    expect(values.get('flotilla timesPlain')).to.be.above(0);
    for (const system of ['flotilla', 'bullmq']) {
      for (const metric of ['timesIdeal', 'jobsPerSecond']) expect(values.get(`${system} ${metric}`)).to.be.above(0);
    }
  });
});
