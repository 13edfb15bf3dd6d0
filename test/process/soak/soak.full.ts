import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'chai';
import { CURRENT } from '../../compat/releases.js';
import { temporaryDirectory } from '../../support/certs.js';
import { runSoak, type SoakReport } from './run-soak.js';
import { MEASURES } from './verdict.js';
import { writeReport } from './write-report.js';

const MINUTES = 4;
/** Failure detection is not the subject. */
const OPTIONS = { lease: { ttlMs: 30_000 }, rpc: { silenceMs: 30_000 } };

/** Never removes a call from its table of in-flight calls, and so retains about 1 KB per call. */
const LEAKING_SERVICE = `
import { defineService, implement, unary } from '${CURRENT.api}';
const inFlight = new Set();
function count(input) {
  const words = input.text.split(' ');
  inFlight.add({ input, words, startMs: Date.now() });
  return { total: words.length };
}
export const text = implement(defineService('text', { count: unary({ idempotent: true }) }), { count });
`;

describe('a cluster of processes under a steady load', () => {
  let report: SoakReport;

  // The leaking worker joins the same cluster, which proves that this very run was able to find a leak.
  before(async function () {
    this.timeout((MINUTES + 5) * 60_000);
    report = await runSoak({
      minutes: MINUTES,
      options: OPTIONS,
      extraWorker: { id: 'leaking', source: LEAKING_SERVICE },
    });
  });

  it('serves every operation, takes several snapshots and leaks nothing', () => {
    const faults = report.faults.filter((fault) => !/^leaking: (heap|memory)Bytes grows/.test(fault));
    expect(faults, [...faults, report.log].join('\n')).to.deep.equal([]);
  });

  it('fails the verdict for a worker that retains memory on each call', () => {
    expect(report.faults.join('\n')).to.include('leaking: heapBytes grows');
  });

  it('has all measures of every process', () => {
    const measured = (process: string) =>
      report.series.filter((one) => one.process === process).map(({ measure }) => measure);
    const diskless = MEASURES.filter((measure) => measure !== 'logBytes' && measure !== 'diskBytes');
    for (const director of ['d1', 'd2', 'd3']) expect(measured(director), director).to.deep.equal(MEASURES);
    for (const other of ['w1', 'w2', 'clients']) expect(measured(other), other).to.deep.equal(diskless);
  });

  it('is plotted on a page that marks the leak', () => {
    const page = join(temporaryDirectory(), 'soak.html');
    writeReport(page, report);
    expect(readFileSync(page, 'utf8')).to.include('Resident memory (MiB)').and.to.include('leaking (grows)');
  });
});
