import { execFile, execFileSync } from 'node:child_process';
import { promisify } from 'node:util';
import { expect } from 'chai';
import { startGateway } from '../../integration/etcd/gateway.js';
import { skip } from '../../support/skip.js';

const H2SPEC = process.env.H2SPEC ?? 'h2spec';

describe('h2spec, the conformance suite for HTTP/2', function () {
  this.timeout(300_000);

  before(function () {
    try {
      execFileSync(H2SPEC, ['--version'], { stdio: 'ignore' });
    } catch {
      skip(this, 'h2spec is missing: export $(.ci/tool h2spec)');
    }
  });

  it('finds no violation on the etcd client port', async () => {
    const gateway = await startGateway();
    try {
      const { port } = gateway.director.etcdAddress!;
      const args = ['--strict', '--host', '127.0.0.1', '--port', String(port), '--timeout', '5'];
      const report = await promisify(execFile)(H2SPEC, args).catch((failure: { stdout: string }) => failure);
      const [, failures] = report.stdout.split('Failures:');
      expect(report.stdout, failures).to.match(/ passed, 0 skipped, 0 failed\s*$/);
    } finally {
      await gateway.close();
    }
  });
});
