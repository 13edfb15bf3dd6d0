import { expect } from 'chai';
import type { ClusterMember } from '../../../src/admin/index.js';
import { askPaced, sampleOfNodes } from '../../../src/admin/many-nodes.js';
import { ShownNodes } from '../../../src/cli/commands/top.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { verdictOf } from '../../support/diagnose.js';

function membersOf(prefix: string, count: number, fields: Partial<ClusterMember> = {}): ClusterMember[] {
  const common = { role: 'worker', address: '10.0.0.1:7410', state: 'active', tags: {}, methods: [] } as const;
  return Array.from({ length: count }, (_, index) => ({ id: `${prefix}${index}`, ...common, ...fields }));
}

describe('queries of a large cluster', () => {
  const directors = membersOf('d', 3, { role: 'director' });
  const troubled = [...membersOf('s', 30, { liveness: 'suspected' }), ...membersOf('u', 5, { unready: 'loading' })];
  const members = [...directors, ...membersOf('a', 1_000), ...membersOf('b', 1_000), ...troubled];

  it('sample the directors, the workers with problems, and every pool', () => {
    const sample = sampleOfNodes(members);
    expect(sample)
      .to.have.length(200)
      .and.to.include.members([...directors, ...troubled]);
    expect(sample.filter(({ id }) => id.startsWith('b'))).to.have.length.within(60, 100);
  });

  it('keep their sample when a worker joins', () => {
    const before = new Set(sampleOfNodes(members));
    const after = sampleOfNodes([...membersOf('new', 1), ...members]);
    expect(after.filter((member) => !before.has(member))).to.have.length.below(2);
  });

  it('start one by one after the first 64, and stop waiting when they are cancelled', async () => {
    const clock = new SimulatedClock();
    const abort = new AbortController();
    let started = 0;
    const asking = askPaced(clock, members, { intervalMs: 5, signal: abort.signal }, async () => ++started);
    await clock.advance(52);
    expect(started).to.equal(74);
    abort.abort();
    await clock.advance(5);
    expect(await asking).to.have.length(members.length);
  });

  it('list only the first problems of each kind', () => {
    const survey = { answering: [], silent: [] };
    const lines = verdictOf(survey, members, 0).split('\n');
    expect(lines).to.have.length(11);
    expect(lines[1]).to.contain('20 similar problems not listed');
  });

  it('reuse the sample of `flotilla top` for 10 s, and omit no node for scripts', async () => {
    let requests = 0;
    const client = {
      members: async () => {
        requests += 1;
        return members;
      },
    };
    const shown = new ShownNodes(client, true);
    for (const nowMs of [0, 9_000, 10_000]) expect(await shown.list(1, nowMs)).to.have.length(200);
    expect(requests).to.equal(2);
    expect(await new ShownNodes(client, false).list(1, 0)).to.have.length(members.length);
  });
});
