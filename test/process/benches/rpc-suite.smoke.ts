import { expect } from 'chai';
import { findValue } from '../../../benches/harness/row.js';
import { RPC_CASES } from '../../../benches/suites/rpc.js';
import { skip } from '../../support/skip.js';
import { runBench, runBenchIn, smokeRows } from './run-bench.js';

const COST = ['clientCpuUsPerCall', 'serverCpuUsPerCall', 'clientRssMiB', 'serverRssMiB'];
const METRICS: Readonly<Record<string, readonly string[]>> = {
  'transfer-1GiB': ['throughput', 'clientCpuUsPerMiB', 'serverCpuUsPerMiB', 'clientRssMiB', 'serverRssMiB'],
  'one-call-process': ['wallMs', 'clientCpuMs', 'clientRssMiB'],
  'one-call-client': ['wallMs', 'clientCpuMs', 'clientRssMiB'],
};

/** Runs cases, and checks that each participating system reports every metric. */
async function expectRows(test: Mocha.Context, cases: readonly string[], systems: readonly string[]): Promise<void> {
  const selection = ['--case', cases.join(), '--system', systems.join()];
  const { rows, outcome } = await smokeRows('rpc', '--seconds', '0.05', '--warmup', '0', ...selection);
  const [skipped] = /skipped: .*/.exec(outcome.stdout) ?? [];
  if (skipped !== undefined) skip(test, skipped);
  for (const name of cases) {
    expect(outcome.stdout).to.contain(name);
    for (const system of systems.filter((each) => each === 'flotilla' || RPC_CASES[name]?.peers.includes(each))) {
      for (const metric of METRICS[name] ?? ['rps', 'p50Ms', 'p99Ms', ...COST]) {
        expect(findValue(rows, name, system, metric), `${name} ${system} ${metric}`).to.be.greaterThan(0);
      }
    }
  }
  expect(rows.map((row) => row.case)).to.include(`${cases[0]}-cold`);
  for (const row of rows) expect(row).to.have.all.keys('suite', 'case', 'system', 'metric', 'value', 'unit');
  expect(outcome.stdout).to.match(/load .+ the host stole \d/);
  expect(outcome.stdout).to.match(/machine .+ cores/);
  expect(outcome.stdout).to.contain(`Node.js ${process.version}`);
}

describe('npm run bench -- rpc', () => {
  // RpcNet is left out because its build takes minutes. The timeout allows for the first build of the Go peers.
  it('reports every metric for each case on loopback', async function () {
    const cases = Object.keys(RPC_CASES).filter((name) => name !== 'transfer-1GiB');
    await expectRows(this, cases, ['flotilla', 'floor', 'grpc-go', 'grpc-go-tuned', 'http2', 'nats']);
  }).timeout(600_000);

  it('measures a transfer between network namespaces', async function () {
    await expectRows(this, ['transfer-1GiB'], ['flotilla', 'quic-go', 'http2']);
  }).timeout(600_000);

  it('skips a peer whose program is missing, and reports why', async () => {
    const environment = { PATH: '/nonexistent', NATS_SERVER: '/nonexistent/nats-server' };
    const { exitCode, stdout } = await runBenchIn(environment, 'rpc', '--smoke', '--system', 'grpc-go,rpcnet,nats');
    expect(exitCode).to.equal(0);
    expect(stdout).to.contain('skipped: grpc-go, because go is not on PATH');
    expect(stdout).to.contain('skipped: rpcnet, because cargo is not on PATH');
    expect(stdout).to.contain('skipped: nats, because /nonexistent/nats-server does not run');
    expect(stdout).to.contain('skipped: transfer-1GiB, because it needs');
  });

  it('isolation measures small calls during transfers', async () => {
    const { rows } = await smokeRows(
      'isolation',
      '--datagram',
      '1350',
      '--system',
      'sockets,single-stream,http2',
      '--case',
      'upload,download,calls-3MiB,download-alone,lossy-upload',
    );
    const metrics = (name: string, system: string) =>
      rows.filter((row) => row.case === name && row.system === system).map((row) => row.metric);
    expect(metrics('upload', 'flotilla')).to.include.members(['dataP99Ms', 'controlP99Ms', 'bulkMBs']);
    expect(metrics('download', 'single-stream')).to.include.members(['dataP99Ms', 'bulkMBs']);
    expect(metrics('lossy-upload', 'flotilla')).to.include.members(['dataP99Ms', 'bulkMBs']);
    expect(metrics('calls-3MiB', 'flotilla')).to.include.members(['dataP99Ms', 'bulkMBs']);
    expect(metrics('download-alone', 'http2')).to.include('bulkMBs').and.not.include('dataP99Ms');
    expect(metrics('download', 'http2')).to.include.members(['dataP99Ms', 'bulkMBs']);
  });

  it('isolation sends TCP through the lossy link', async function () {
    const { rows, outcome } = await smokeRows('isolation', '--system', 'http2', '--case', 'lossy-upload');
    const [, reason] = /skipped: (TCP.*)/.exec(outcome.stdout) ?? [];
    if (reason !== undefined) skip(this, reason);
    // No call is faster than the round trip of the link.
    expect(findValue(rows, 'lossy-upload', 'http2', 'dataP50Ms')).to.be.at.least(20);
  });

  it('isolation measures heartbeats, small writes and calls of directors during an upload, large entries and a snapshot', async () => {
    const names = ['directors-upload', 'directors-entries-1MB', 'directors-snapshot-100MB'];
    const rows = [
      ...(await smokeRows('isolation', '--system', 'single-tcp', '--case', names.slice(0, 2).join())).rows,
      ...(await smokeRows('isolation', '--system', 'tcp', '--case', 'directors-snapshot-100MB')).rows,
    ];
    const metrics = (name: string) => rows.filter((row) => row.case === name).map((row) => row.metric);
    for (const name of names)
      expect(metrics(name)).to.include.members(['controlP99Ms', 'dataP99Ms', 'callP99Ms', 'bulkMBs', 'leaderChanges']);
    expect(metrics('directors-snapshot-100MB')).to.include('snapshotSeconds');
  }).timeout(300_000);

  it('an unknown suite and an invalid flag exit with 2 and list the valid choices', async () => {
    const suite = await runBench('raft9');
    expect(suite.exitCode).to.equal(2);
    expect(suite.stderr).to.match(/unknown suite "raft9"; the suites are: application, rpc/);
    const flag = await runBench('rpc', '--case', 'unary');
    expect(flag.exitCode).to.equal(2);
    expect(flag.stderr).to.contain('unary-64B-c1');
  });

  it('a file that cannot be written exits with 1 before anything is measured', async () => {
    const outcome = await runBench('rpc', '--smoke', '--json', '/nonexistent/rows.json');
    expect(outcome.exitCode).to.equal(1);
    expect(outcome.stderr).to.contain('/nonexistent/rows.json');
  });
});
