import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { temporaryDirectory } from '../../support/certs.js';
import { MEASURES, runSoak } from './run-soak.js';
import { writeReport } from './write-report.js';

describe('a cluster of processes under a steady load', () => {
  it('is measured from inside, and serves everything', async () => {
    const report = await runSoak({ minutes: 0.25, intervalMs: 500, onProgress: () => undefined });
    expect(report.failed, report.lastError).to.equal(0);
    expect(report.done).to.be.above(0);
    const measured = (process: string) =>
      report.series.filter((one) => one.process === process && one.points.length > 1).map(({ measure }) => measure);
    for (const director of ['d1', 'd2', 'd3']) expect(measured(director), director).to.deep.equal(MEASURES);
    for (const other of ['w1', 'w2', 'clients']) expect(measured(other), other).to.deep.equal(MEASURES.slice(0, 4));
    const page = join(temporaryDirectory(), 'soak.html');
    writeReport(page, report);
    expect(readFileSync(page, 'utf8')).to.include('Resident memory (MiB)').and.to.include('"label":"clients');
  });
});
