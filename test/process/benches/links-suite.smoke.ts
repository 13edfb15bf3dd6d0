import { expect } from 'chai';
import { findValue } from '../../../benches/harness/row.js';
import { Link } from '../../../benches/systems/snapshot/link.js';
import { messageOf } from '../../../src/base/index.js';
import { skip } from '../../support/skip.js';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- links', function () {
  // This allows for the first build of the Go programs.
  this.timeout(600_000);

  it('the smoke size yields writes, renewals and large values of Flotilla and etcd', async function () {
    if (process.env.ETCD === undefined) skip(this, 'ETCD is not set: export $(.ci/tool etcd)');
    await Link.build().catch((error: unknown) => skip(this, messageOf(error)));
    const systems = ['flotilla', 'etcd'];
    const { rows, outcome } = await smokeRows('links', '--case', '10M', '--system', systems.join());
    for (const system of systems) {
      const figure = (metric: string) =>
        expect(findValue(rows, '10M', system, metric), `${system} ${metric} in\n${outcome.stdout}`);
      // Nothing is faster than the link.
      figure('writeP50Ms').to.be.at.least(50);
      figure('largeMs').to.be.at.least(800);
      figure('renewP99Ms').to.be.above(0);
      figure('failed').to.equal(0);
    }
  });
});
