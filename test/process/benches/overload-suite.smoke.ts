import { expect } from 'chai';
import { drawLoadCurves } from '../../../benches/harness/plot.js';
import { findValue } from '../../../benches/harness/row.js';
import { overloadSuite } from '../../../benches/suites/overload.js';
import { skip } from '../../support/skip.js';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- overload', function () {
  // The timeout allows for the first build of the Go peers.
  this.timeout(600_000);

  it('the smoke size offers the same load to all systems in each case, and can be plotted', async function () {
    const { rows, outcome } = await smokeRows('overload', '--load', '3');
    if (outcome.stdout.includes('go is not on PATH')) skip(this, 'go is not on PATH');
    for (const name of overloadSuite.cases) {
      const offered = findValue(rows, `${name}-3x`, 'flotilla', 'offered');
      for (const system of overloadSuite.systems) {
        const figure = (suffix: string, metric: string) => findValue(rows, name + suffix, system, metric);
        expect(figure('', 'capacity'), `${name} ${system}`).to.be.above(0);
        expect(figure('-0.5x', 'otherErrors')).to.equal(0);
        expect(figure('-3x', 'offered')).to.be.above(0).and.equal(offered);
        expect(figure('-3x', 'recoverySeconds')).to.be.at.least(0);
        expect(figure('-10x', 'offered')).to.equal(undefined);
      }
    }
    const curves = overloadSuite.curves?.(rows) ?? [];
    expect(curves.map(({ points }) => points.length)).to.deep.equal(new Array(9).fill(2));
    expect(drawLoadCurves(curves)).to.contain('grpc-go').and.not.contain('NaN');
  });
});
