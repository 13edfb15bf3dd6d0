import { expect } from 'chai';
import { findValue } from '../../../benches/harness/row.js';
import { Link } from '../../../benches/systems/snapshot/link.js';
import { messageOf } from '../../../src/base/index.js';
import { skip } from '../../support/skip.js';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- transfers', function () {
  // This allows for the first build of the link.
  this.timeout(600_000);

  it('the smoke size yields the transfers and small calls of Flotilla and node:https', async function () {
    await Link.build().catch((error: unknown) => skip(this, messageOf(error)));
    const cases = ['upload', 'download-public'];
    const systems = ['flotilla', 'https-cubic'];
    const selection = ['--case', cases.join(), '--system', systems.join()];
    const { rows, outcome } = await smokeRows('transfers', ...selection, '--seconds', '3');
    for (const name of cases) {
      for (const system of systems) {
        const figure = (metric: string) =>
          expect(findValue(rows, name, system, metric), `${name} ${system} ${metric} in\n${outcome.stdout}`);
        // Nothing is faster than the link.
        figure('throughput').to.be.above(0).and.below(20);
        figure('callP50Ms').to.be.at.least(50);
      }
    }
  });
});
