import { expect } from 'chai';
import type { NodeReport } from '../../../src/admin/index.js';
import { partitionedPairs } from '../../../src/admin/index.js';
import { problemsOf } from '../../support/diagnose.js';

const WALL_MS = 1_000_000_000;
type Paths = Readonly<Record<string, number>>;

/** @param missed how many consecutive probes each other node has missed */
function report(id: string, missed: Paths, more: { lateMs?: number; certificateNotAfterMs?: number } = {}): NodeReport {
  const { lateMs = 0, certificateNotAfterMs } = more;
  const paths = Object.entries(missed).map(([to, count]) => ({ to, missed: count }));
  const stats = { loopDelayMs: { p50Ms: 0, p99Ms: lateMs, maxMs: lateMs } };
  const role = id.startsWith('d') ? 'director' : 'worker';
  return { member: { id, role }, activity: { paths, certificateNotAfterMs, stats } } as unknown as NodeReport;
}

describe('problems that nodes report', () => {
  const problems = (...reports: NodeReport[]): string[] =>
    problemsOf({ answering: [], silent: [] }, [], WALL_MS, reports).map(({ what }) => what);

  it('shows a link that is cut, if other nodes reach both ends', () => {
    const cut = [report('d1', { d2: 0, d3: 0 }), report('d2', { d1: 0, d3: 4 }), report('d3', { d1: 0, d2: 3 })];
    expect(partitionedPairs(cut)).to.deep.equal([['d2', 'd3']]);
    expect(problems(...cut)).to.deep.equal(['no datagrams pass between d2 and d3, though other nodes reach them']);
  });

  it('does not mistake a lost datagram or a dead node for a cut link', () => {
    const lost = [report('d1', { d2: 0, d3: 0 }), report('d2', { d1: 0, d3: 1 }), report('d3', { d1: 0, d2: 1 })];
    expect(problems(...lost)).to.deep.equal([]);
    const dead = [report('d1', { d2: 0, d3: 9 }), report('d2', { d1: 0, d3: 9 }), report('d3', { d1: 9, d2: 9 })];
    expect(problems(...dead)).to.deep.equal([]);
  });

  it('does not mistake a starved node for a cut link', () => {
    const starved = report('d3', { d1: 0, d2: 3 }, { lateMs: 1_200 });
    expect(partitionedPairs([report('d1', { d2: 0, d3: 0 }), report('d2', { d1: 0, d3: 4 }), starved])).to.deep.equal(
      [],
    );
  });

  it('names a CPU-starved node, and an expiring certificate', () => {
    expect(problems(report('w1', {}, { lateMs: 1_200 }))).to.deep.equal([
      'worker w1 is starved of CPU: its event loop runs up to 1.2 s late',
    ]);
    expect(problems(report('w1', {}, { certificateNotAfterMs: WALL_MS + 3_600_000 }))).to.deep.equal([
      'the certificate of worker w1 expires in 1 h 0 min',
    ]);
  });
});
