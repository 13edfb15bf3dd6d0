import { expect } from 'chai';
import type { SweepReport } from '../../../src/cli/load/sweep-report.js';
import { Sandbox, type Started } from './flotilla.js';

const CLUSTER =
  /^flotilla: ready role=cluster id=local address=(\S+) directors=1 workers=3 http=\S+ dashboard=http:\S+$/m;

describe('flotilla up', () => {
  const sandbox = new Sandbox();
  let up: Started;
  let env: { FLOTILLA_CONNECT: string };

  before(async () => {
    up = sandbox.start(['up', '--listen', '127.0.0.1:0']);
    env = { FLOTILLA_CONNECT: (await up.sees(CLUSTER))[1] ?? '' };
  });

  after(async () => {
    await sandbox.clean();
  });

  it('makes certificates, and prints each ready line and then its own', () => {
    const lines = up.stdout.trimEnd().split('\n');
    expect(lines).to.have.length(5);
    expect(lines[0]).to.match(/^flotilla: ready role=director id=d1 address=127\.0\.0\.1:\d+ http=\S+ dashboard=\S+$/);
    for (const line of lines.slice(1, 4)) expect(line).to.match(/^flotilla: ready role=worker id=w[123] address=\S+$/);
    expect(lines[4]).to.match(CLUSTER);
    expect(up.stderr).to.equal('flotilla: created development certificates in certs\n');
  });

  it('serves text.count as the introduction shows it', async () => {
    const args = ['call', 'text.count', '{"text":"a b a"}', '--filter', 'role=worker', '--json'];
    expect(await sandbox.run(args, { env })).to.deep.equal({
      code: 0,
      stdout: '{"counts":{"a":2,"b":1},"total":3}\n',
      stderr: '',
    });
  });

  it('shows its members and status as text and as JSON', async () => {
    const table = await sandbox.run(['members'], { env });
    expect(table.stdout).to.match(/^ID +ROLE +VERSION +ADDRESS +STATE +HEALTH +TAGS +METHODS\nd1 +director /);
    expect(table.stdout).to.match(
      /^w3 +worker +\S+ +127\.0\.0\.1:\d+ +active +\d\.\d\d +role=worker +echo\.echo,text\.count$/m,
    );
    const status = JSON.parse((await sandbox.run(['status', '--json'], { env })).stdout);
    expect(status).to.include({ id: 'd1', address: env.FLOTILLA_CONNECT });
    expect(status.workers).to.deep.equal({ active: 3, draining: 0 });
    const hasLongPackets = status.segmentation === 'on' && status.transport.engine === 'matrixai';
    expect(status.longPackets.connections).to.equal(hasLongPackets ? 'bulk' : 'off');
    const { stdout } = await sandbox.run(['status'], { env });
    expect(stdout).to.match(/^workers +3 active, 0 draining$/m);
    expect(stdout).not.to.match(/feature level|GSO|long packets/);
    const { stdout: details } = await sandbox.run(['status', '--verbose'], { env });
    expect(details).to.match(/^feature level +\d+$/m);
    const longPackets = hasLongPackets ? 'on for bulk connections' : 'off \\((they need|.*with the addon)';
    expect(details).to.match(new RegExp(`^datagrams .*\nlong packets +${longPackets}`, 'm'));
  });

  it('gives `status` and `doctor` no cause for a warning', async () => {
    const { problems, warnings } = JSON.parse((await sandbox.run(['status', '--json'], { env })).stdout);
    const findings: { found: string; state: string }[] = JSON.parse(
      (await sandbox.run(['doctor', '--json'], { env })).stdout,
    );
    const warned = findings.filter(({ state }) => state === 'warning' || state === 'failed').map(({ found }) => found);
    const all: string[] = [...[...problems, ...warnings].map(({ what }) => what), ...warned];
    // Other tests use this machine too.
    expect(all.filter((what) => !what.includes('starved of CPU'))).to.deep.equal([]);
  });

  it('reports the error of a failed call', async () => {
    const unknown = await sandbox.run(['call', 'no.such'], { env });
    expect(unknown.code).to.equal(1);
    expect(unknown.stderr).to.match(/^flotilla: UNAVAILABLE \(NO_WORKER\): [^\n]+\n$/);
    const json = await sandbox.run(['call', 'text.count', '5', '--json'], { env });
    expect(json.code).to.equal(1);
    expect(JSON.parse(json.stderr).error).to.include({ code: 'INVALID_ARGUMENT', reason: 'INPUT_INVALID' });
  });

  it('measures metadata writes, and leaves no key behind', async () => {
    const test = await sandbox.run(['loadtest', 'kv.put', '--duration', '1', '--json'], { env });
    const report = JSON.parse(test.stdout) as { calls: number; failed: number };
    expect(report.calls, test.stderr).to.be.greaterThan(0);
    expect(report.failed).to.equal(0);
    expect((await sandbox.run(['kv', 'range', 'loadtest'], { env })).stdout).to.equal('');
  });

  it('is measured by loadtest in an open loop, with plain lines where there is no terminal', async () => {
    const args = ['loadtest', 'text.count', '--duration', '2', '--rate', '200', '--payload', '100', '--json'];
    const { code, stdout, stderr } = await sandbox.run(args, { env });
    expect(code).to.equal(0);
    const report = JSON.parse(stdout);
    expect(report).to.include({ method: 'text.count', failed: 0, calls: 400 - report.unsent });
    expect(stderr).to.match(/^(?:\d+\/2 s {2}[\d,.]+\/s {2}p50 .+ {2}p99 .+\n)+$/);
  });

  it('is measured by loadtest at each rate of a sweep', async () => {
    const args = ['loadtest', '--sweep', '50,100', '--duration', '0.1', '--timeout', '20s', '--json'];
    const report: SweepReport = JSON.parse((await sandbox.run(args, { env })).stdout);
    expect(report).to.deep.include({ method: 'echo.echo', timeoutMs: 20_000, errors: [] });
    expect(report.steps.map(({ perSecond }) => perSecond.offered)).to.deep.equal([50, 100]);
  });

  it('stops on Ctrl-C with exit code 0 and without a warning', async () => {
    expect(await up.signal('SIGINT')).to.include({
      code: 0,
      stderr: 'flotilla: created development certificates in certs\n',
    });
  });
});
