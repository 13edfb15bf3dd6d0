import { expect } from 'chai';
import { findValue } from '../../../benches/harness/row.js';
import { fleetSuite } from '../../../benches/suites/fleet.js';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- fleet', () => {
  it('counts the same deploy with real processes and in the simulation', async () => {
    const { rows } = await smokeRows('fleet', '--case', 'processes-100');
    for (const system of ['flotilla', 'simulation']) {
      const measured = (metric: string) => findValue(rows, 'processes-100', system, metric);
      for (const metric of ['calls', 'handshakes.deploy', 'registryBytes.deploy', 'directorCpu.deploy']) {
        expect(measured(metric), `${metric} of ${system}`).to.be.above(0);
      }
      // A client connects to a director and to the four workers that have its service.
      expect(measured('clientConnectionsPeak'), system).to.be.at.least(5);
    }
    expect(findValue(rows, 'processes-100', 'simulation', 'failedCalls')).to.equal(0);
    expect(findValue(rows, 'processes-100', 'simulation', 'lostLeases')).to.equal(0);
  });

  it('measures every figure that has a goal, at the requested size', async () => {
    const cases = ['workers-5000', 'balance-few-queued', 'pick-100'];
    const { rows } = await smokeRows('fleet', '--case', cases.join(','), '--workers', '6', '--clients', '3');
    for (const goal of fleetSuite.goals.filter((each) => cases.includes(each.case))) {
      for (const system of [goal.system, goal.against?.system ?? goal.system]) {
        expect(findValue(rows, goal.case, system, goal.metric), `${goal.metric} of ${system}`).to.be.a('number');
      }
    }
    expect(findValue(rows, 'workers-5000', 'flotilla', 'workers')).to.equal(6);
    expect(findValue(rows, 'workers-5000', 'flotilla', 'clients')).to.equal(3);
    expect(findValue(rows, 'pick-100', 'flotilla', 'pickNs.consistentHash.hashKey')).to.be.above(0);
  });
});
