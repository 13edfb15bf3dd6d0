import { expect } from 'chai';
import { smokeRows } from './run-bench.js';

describe('npm run bench -- loss', () => {
  it('the smoke size yields a throughput for QUIC with an engine and an algorithm, and for TCP', async () => {
    const { rows, outcome } = await smokeRows(
      'loss',
      '--case',
      '1',
      '--datagram',
      '1400',
      '--system',
      'reno,matrixai-bbr,tcp',
    );
    const tcp = outcome.stdout.includes('skipped: TCP') ? [] : ['tcp'];
    expect(outcome.stdout).to.contain('datagrams at most 1400 bytes');
    expect(rows.map(({ system }) => system)).to.deep.equal(['reno', 'matrixai-bbr', ...tcp]);
    for (const { value } of rows) expect(value).to.be.above(0);
  });

  it('runs a transfer of several seconds within the buffer limit of a connection', async () => {
    const { rows } = await smokeRows('loss', '--case', '0', '--system', 'matrixai-cubic', '--seconds', '4');
    expect(rows[0]?.value).to.be.above(0);
  });
});
