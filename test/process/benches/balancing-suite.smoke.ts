import { expect } from 'chai';
import { checkGoals } from '../../../benches/harness/goal.js';
import { balancingSuite } from '../../../benches/suites/balancing.js';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- balancing', () => {
  it('measures every figure that has a goal', async () => {
    const { rows } = await smokeRows('balancing', '--system', 'leastConnections,roundRobin');
    expect(checkGoals(balancingSuite.goals, rows)).to.have.length(balancingSuite.goals.length);
  });
});
