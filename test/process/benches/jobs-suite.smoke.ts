import { expect } from 'chai';
import { findValue } from '../../../benches/harness/row.js';
import { skip } from '../../support/skip.js';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- jobs', function () {
  this.timeout(240_000);

  it('the smoke size yields rate and latency of all systems, and the cost of a backlog', async function () {
    if (process.env.REDIS_SERVER === undefined) skip(this, 'REDIS_SERVER is not set: export $(.ci/tool redis)');
    const { rows } = await smokeRows('jobs');
    for (const system of ['flotilla', 'flotilla-3', 'bullmq-fsync', 'bullmq-memory']) {
      expect(findValue(rows, 'empty', system, 'jobsPerSecond'), system).to.be.above(0);
      expect(findValue(rows, 'idle', system, 'p50Ms'), system).to.be.above(0);
    }
    for (const metric of ['timesShortQueue', 'leaderBytesPerJob', 'followerBytesPerJob', 'loadSeconds']) {
      expect(findValue(rows, 'backlog', 'flotilla-3', metric), metric).to.be.above(0);
    }
  });
});
