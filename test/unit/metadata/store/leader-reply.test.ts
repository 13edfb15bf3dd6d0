import { expect } from 'chai';
import { Listeners } from '../../../../src/base/index.js';
import type { LeaderReply } from '../../../../src/metadata/service.js';
import { leaderReply } from '../../../../src/metadata/store/handlers.js';
import type { LeadershipView } from '../../../../src/raft/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('the reply to a leader query', () => {
  const clock = new SimulatedClock();
  const listeners = new Listeners<[view: LeadershipView]>();
  let leader: string | undefined;
  const lead = (address: string | undefined): void => {
    leader = address;
    listeners.emit({} as LeadershipView);
  };
  const ask = async (request: unknown): Promise<string | undefined> => {
    const now = (): LeaderReply => ({
      term: 1,
      directors: [],
      ignoresLateCopies: true,
      ...(leader === undefined ? {} : { leader }),
    });
    const group = { onLeadership: (listener: (view: LeadershipView) => void) => listeners.add(listener) };
    return (await leaderReply({ group, clock, now }, request)).leader;
  };

  it('is immediate when the client does not know the leader yet, or does not wait', async () => {
    lead('a:1');
    expect(await ask({ waitMs: 400, former: 'b:1' })).to.equal('a:1');
    expect(await ask({})).to.equal('a:1');
    expect(await ask({ waitMs: -1, former: 'a:1' })).to.equal('a:1');
    expect(await ask(null)).to.equal('a:1');
  });

  it('otherwise comes with the next leader, or on timeout', async () => {
    lead('a:1');
    const next = ask({ waitMs: 400, former: 'a:1' });
    lead(undefined);
    lead('b:1');
    expect(await next).to.equal('b:1');
    const startMs = clock.nowMs();
    const same = ask({ waitMs: 1e9, former: 'b:1' });
    await clock.advance(1_000);
    expect(await same).to.equal('b:1');
    expect([clock.nowMs() - startMs, clock.timersPending]).to.deep.equal([1_000, 0]);
  });
});
