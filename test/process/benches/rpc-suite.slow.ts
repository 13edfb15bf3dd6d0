import { expect } from 'chai';
import { findValue } from '../../../benches/harness/row.js';
import { rpcSuite } from '../../../benches/suites/rpc.js';
import { skip } from '../../support/skip.js';
import { runBench, smokeRows } from './run-bench.js';

const METRICS = ['rps', 'p50Ms', 'p99Ms', 'clientCpuUsPerCall', 'serverCpuUsPerCall'];

describe('npm run bench -- rpc', () => {
  it('the smoke size yields every metric of every case and system, all positive, and a table of them', async () => {
    const { rows, outcome } = await smokeRows('rpc', '--seconds', '0.1');
    const measured = new Set(rows.map((row) => `${row.case} ${row.system} ${row.metric}`));
    for (const caseName of rpcSuite.cases) {
      for (const system of rpcSuite.systems) {
        if (outcome.stdout.includes(`skipped: ${system},`)) continue;
        if (system === 'udp-echo' && !['unary-64B-c1', 'unary-64B-c64'].includes(caseName)) continue;
        for (const metric of METRICS) expect(measured).to.include(`${caseName} ${system} ${metric}`);
      }
    }
    for (const row of rows) {
      expect(row).to.have.all.keys('suite', 'case', 'system', 'metric', 'value', 'unit');
      expect(row.suite).to.equal('rpc');
      expect(row.value, JSON.stringify(row)).to.be.greaterThan(0);
    }
    expect(outcome.stdout).to.match(/machine .+ cores/);
    expect(outcome.stdout).to.contain(`Node.js ${process.version}`);
    for (const caseName of rpcSuite.cases) expect(outcome.stdout).to.contain(caseName);
  });

  it('isolation measures small calls beside transfers, and draws them', async () => {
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

  it('isolation measures heartbeats, small writes and calls of directors beside an upload, long entries and a snapshot', async () => {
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

  it('an unknown suite and a wrong flag exit with 2 and say what is allowed', async () => {
    const suite = await runBench('raft9');
    expect(suite.exitCode).to.equal(2);
    expect(suite.stderr).to.match(/unknown suite "raft9"; the suites are: rpc/);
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
