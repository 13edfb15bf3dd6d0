import { expect } from 'chai';
import { findValue } from '../../../benches/harness/row.js';
import { Link } from '../../../benches/systems/snapshot/link.js';
import { messageOf } from '../../../src/base/index.js';
import { skip } from '../../support/skip.js';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- snapshot', function () {
  // This allows for the first build of the Go programs.
  this.timeout(600_000);

  it('the smoke size yields heartbeats, writes, elections and the link share of Flotilla and etcd', async function () {
    if (process.env.ETCD === undefined) skip(this, 'ETCD is not set: export $(.ci/tool etcd)');
    await Link.build().catch((error: unknown) => skip(this, messageOf(error)));
    const [reads, writes] = ['10M-50ms', '10M-50ms-writes'];
    const systems = ['flotilla', 'single-stream', 'etcd'];
    const { rows, outcome } = await smokeRows('snapshot', '--case', `${reads},${writes}`, '--system', systems.join());
    for (const system of systems) {
      const figure = (name: string, metric: string) =>
        expect(findValue(rows, name, system, metric), `${system} ${metric} in\n${outcome.stdout}`);
      // Nothing is faster than the round trip of the link.
      figure(reads, 'idleP50Ms').to.be.at.least(20);
      figure(reads, 'heartbeatP50Ms').to.be.at.least(20);
      figure(writes, 'writeP50Ms').to.be.at.least(20);
      figure(reads, 'snapshotSeconds').to.be.above(0);
      figure(reads, 'linkShare').to.be.above(0);
      figure(reads, 'elections').to.be.a('number');
    }
  });
});
