import { expect } from 'chai';
import { findValue } from '../../../benches/harness/row.js';
import { CASES } from '../../../benches/systems/features/cases.js';
import { skip } from '../../support/skip.js';
import { runBenchIn, smokeRows } from './run-bench.js';

describe('npm run bench -- features', function () {
  this.timeout(480_000);

  it("the smoke size yields every case with its speed relative to the peer's, the worst first", async function () {
    for (const variable of ['REDIS_SERVER', 'ETCD', 'ETCDCTL']) {
      if (process.env[variable] === undefined)
        skip(this, `${variable} is not set: export $(.ci/tool redis) $(.ci/tool etcd)`);
    }
    const { rows, outcome } = await smokeRows('features');
    const speeds = CASES.flatMap(({ name, metrics, peer }) =>
      metrics.map((metric) => {
        const [ours = 0, theirs = 0] = ['flotilla', peer].map((system) => findValue(rows, name, system, metric));
        const speed = /PerS$|^throughput$/.test(metric) ? ours / theirs : theirs / ours;
        expect(speed, name)
          .to.be.above(0)
          .and.to.equal(findValue(rows, name, 'flotilla', `${metric}/speed`));
        return { name, speed };
      }),
    );
    const printed = outcome.stdout.split('\n').map((line) => line.split(' ')[0]);
    const names = speeds.toSorted((a, b) => a.speed - b.speed).map(({ name }) => name);
    expect(printed.filter((word) => names.includes(word ?? ''))).to.deep.equal(names);
  });

  it('skips a case whose peer is not installed, and names the command that installs it', async () => {
    const missing = { REDIS_SERVER: '/nonexistent' };
    const { exitCode, stdout } = await runBenchIn(missing, 'features', '--smoke', '--case=job-start');
    expect(exitCode).to.equal(0);
    expect(stdout).to.contain('skipped: job-start, because /nonexistent does not run').and.to.contain('.ci/tool redis');
  });
});
