import { expect } from 'chai';
import { drawLoadCurves } from '../../../benches/harness/plot.js';
import { findValue, type Row } from '../../../benches/harness/row.js';
import { overloadSuite } from '../../../benches/suites/overload.js';
import { Link } from '../../../benches/systems/snapshot/link.js';
import { messageOf } from '../../../src/base/index.js';
import { skip } from '../../support/skip.js';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- overload', function () {
  // The timeout allows for the first build of the Go peers.
  this.timeout(600_000);

  it('the smoke size offers the same load to all systems in each case, and can be plotted', async function () {
    const { rows, outcome } = await smokeRows('overload', '--load', '3', '--case', 'compute,limited,pool,tiers');
    if (outcome.stdout.includes('go is not on PATH')) skip(this, 'go is not on PATH');
    for (const name of ['compute', 'limited', 'pool']) expectSameLoad(rows, name, overloadSuite.systems);
    expectSameLoad(rows, 'tiers', NODE_SYSTEMS);
    const curves = overloadSuite.curves?.(rows) ?? [];
    expect(curves.map(({ points }) => points.length)).to.deep.equal(new Array(11).fill(2));
    expect(drawLoadCurves(curves)).to.contain('grpc-go').and.not.contain('NaN');
  });

  it('reports the calls of a light tenant separately', async () => {
    const { rows } = await smokeRows('overload', '--load', '3', '--case', 'tenants', '--seconds', '1');
    expectSameLoad(rows, 'tenants', NODE_SYSTEMS);
    for (const system of NODE_SYSTEMS) {
      expect(findValue(rows, 'tenants-3x', system, 'lightSuccessful'), system)
        .to.be.above(0)
        .and.at.most(100);
      expect(findValue(rows, 'tenants-3x', system, 'lightP50Ms'), system).to.be.above(0);
    }
  });

  it('sends uploads over an emulated link', async function () {
    await Link.build().catch((error: unknown) => skip(this, messageOf(error)));
    const { rows } = await smokeRows('overload', '--load', '3', '--case', 'uploads');
    expectSameLoad(rows, 'uploads', NODE_SYSTEMS);
    // 10 Mbit/s carry at most 10.4 uploads of 120 kB per second.
    for (const system of NODE_SYSTEMS) expect(findValue(rows, 'uploads', system, 'capacity'), system).to.be.below(10.5);
  });
});

const NODE_SYSTEMS = ['flotilla', 'grpc-js'];

function expectSameLoad(rows: readonly Row[], name: string, systems: readonly string[]): void {
  const offered = findValue(rows, `${name}-3x`, 'flotilla', 'offered');
  for (const system of systems) {
    const figure = (suffix: string, metric: string) =>
      expect(findValue(rows, name + suffix, system, metric), `${metric} of ${system} in ${name}${suffix}`);
    figure('', 'capacity').to.be.above(0);
    figure('-0.5x', 'otherErrors').to.equal(0);
    figure('-3x', 'offered').to.be.above(0).and.equal(offered);
    figure('-3x', 'recoverySeconds').to.be.at.least(0);
    figure('-10x', 'offered').to.equal(undefined);
  }
}
