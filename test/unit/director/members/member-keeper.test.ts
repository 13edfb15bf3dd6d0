import { expect } from 'chai';
import * as fc from 'fast-check';
import { type NodeId, nodeId } from '../../../../src/base/index.js';
import { nextChange, type SeenMember } from '../../../../src/director/members/member-keeper.js';
import type { MemberId } from '../../../../src/raft/index.js';
import { failuresSurvived } from '../../../../src/raft/index.js';

const WISHES = { voters: 0, replaceAfterMs: 60_000, silenceMsMax: 1_000 };

const SILENT_MS: Readonly<Record<string, number>> = { '-': 5_000, x: 120_000 };

/**
 * `v` is a voter, `l` a learner that has caught up, `b` a lagging learner; `-` is briefly silent, `x` for two minutes.
 */
function seen(text: string): SeenMember[] {
  return text.split(' ').map((word, at) => ({
    id: (at + 1) as MemberId,
    node: nodeId(`d${at + 1}`),
    isVoter: word.startsWith('v'),
    isCaughtUp: word.startsWith('l') && word.length === 1,
    silentMs: SILENT_MS[word.slice(1)] ?? 0,
  }));
}

function planned(text: string, wishes: Partial<typeof WISHES> = {}): readonly (NodeId | undefined)[] | undefined {
  const next = nextChange(seen(text), { ...WISHES, ...wishes });
  return next === undefined ? undefined : [next.promoted, next.demoted];
}

describe('the next membership change', () => {
  it('replaces a lost voter with a learner that has caught up', () => {
    expect(planned('v v vx l')).to.deep.equal(['d4', 'd3']);
    expect(planned('v v vx b l')).to.deep.equal(['d5', 'd3']);
    expect(planned('v v vx b')).to.equal(undefined);
    expect(planned('v v v- l')).to.equal(undefined);
    expect(planned('v v vx l', { replaceAfterMs: 0 })).to.equal(undefined);
  });

  it('promotes learners, one at a time, while there are too few voters', () => {
    expect(planned('v l l', { voters: 3 })).to.deep.equal(['d2', undefined]);
    expect(planned('v v l', { voters: 3 })).to.deep.equal(['d3', undefined]);
    expect(planned('v v v l', { voters: 3 })).to.equal(undefined);
    expect(planned('v v l')).to.equal(undefined);
  });

  it('waits while too few voters answer', () => {
    expect(planned('v v- v- l', { voters: 5 })).to.equal(undefined);
    expect(planned('v vx v- l')).to.equal(undefined);
    expect(planned('v v v- l', { voters: 5 })).to.deep.equal(['d4', undefined]);
  });

  it('never reduces fault tolerance, and never demotes a responsive voter', async () => {
    const word = fc.constantFrom('v', 'v-', 'vx', 'l', 'lx', 'b');
    const wishes = fc.record({ voters: fc.nat(9), replaceAfterMs: fc.constantFrom(0, 60_000) });
    await fc.assert(
      fc.property(fc.array(word, { maxLength: 8 }), wishes, (words, wished) => {
        const members = seen(['v', ...words].join(' '));
        const next = nextChange(members, { ...WISHES, ...wished });
        if (next === undefined) return;
        const runs = ({ silentMs }: SeenMember): boolean => silentMs <= WISHES.silenceMsMax;
        const before = members.filter(({ isVoter }) => isVoter);
        const after = members.filter(({ node, isVoter }) => {
          return node === next.promoted || (isVoter && node !== next.demoted);
        });
        expect(failuresSurvived(after, runs)).to.be.at.least(Math.max(0, failuresSurvived(before, runs)));
        expect(before.find(({ node }) => node === next.demoted)?.silentMs ?? 120_000).to.equal(120_000);
        if (next.demoted !== undefined) expect(after).to.have.lengthOf(before.length);
      }),
    );
  });
});
