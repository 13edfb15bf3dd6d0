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

  it('takes a cluster with default options through its start, a failover and a restart', async () => {
    const { rows } = await smokeRows('fleet', '--case', 'recovery-100');
    const measured = (metric: string) => findValue(rows, 'recovery-100', 'flotilla', metric);
    for (const { metric } of fleetSuite.goals.filter((goal) => goal.case === 'recovery-100')) {
      expect(measured(metric), metric).to.be.a('number');
    }
    expect(measured('collapsed')).to.equal(0);
    expect(measured('failedStarts')).to.equal(0);
    expect(measured('healthyMs.start')).to.be.above(measured('loadedMs')!);
    // Each of the five workers and the client connects to a director.
    expect(measured('handshakes.start')).to.be.at.least(6);
    expect(measured('handshakes.restart')).to.be.above(0);
    expect(measured('cpuPerWorker.idle')).to.be.above(0);
  });

  it('measures idle nodes and a plain Node.js peer', async () => {
    const { rows } = await smokeRows('fleet', '--case', 'idle');
    for (const { metric } of fleetSuite.goals.filter((goal) => goal.case === 'idle')) {
      expect(findValue(rows, 'idle', 'flotilla', metric), metric).to.be.a('number');
    }
    expect(findValue(rows, 'idle', 'flotilla', 'wakeUpsPerDirector.firstMinute')).to.be.above(0);
    expect(findValue(rows, 'idle', 'http2', 'cpuPerWorker.warm')).to.be.a('number');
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
