import { expect } from 'chai';
import { ALL_PER_S, SOURCE_PER_S, SourceBudget } from '../../../../../src/transport/quic/socket/acceptor.js';

describe('the budget for datagrams that open no connection', () => {
  function attempts(budget: SourceBudget, host: string, nowMs: number, isRefunded = false): number {
    for (let count = 0; count < 2 * ALL_PER_S; count += 1) {
      if (!budget.admits(host, nowMs)) return count;
      budget.spend(host, nowMs);
      if (isRefunded) budget.refund(host);
    }
    return Number.POSITIVE_INFINITY;
  }

  it('is limited for each source, and comes back with time', () => {
    const budget = new SourceBudget();
    expect(attempts(budget, 'a', 0)).to.equal(SOURCE_PER_S);
    expect(budget.admits('b', 0)).to.equal(true);
    expect(attempts(budget, 'a', 100)).to.equal(SOURCE_PER_S / 10);
    expect(attempts(budget, 'a', 60_000)).to.equal(SOURCE_PER_S);
  });

  it('is limited for all sources together, so that forged addresses gain little', () => {
    const budget = new SourceBudget();
    let count = 0;
    for (let i = 0; budget.admits(`forged ${i}`, 0); i += 1) {
      budget.spend(`forged ${i}`, 0);
      count += 1;
    }
    expect(count).to.equal(ALL_PER_S);
  });

  it('wants a Retry from a source that floods and from no other, until the flood is over', () => {
    const budget = new SourceBudget();
    const wantsProof = (host: string, nowMs: number) => budget.admits(host, nowMs) && budget.wantsProof(host);
    budget.spend('a', 0);
    expect(wantsProof('a', 0)).to.equal(false);
    attempts(budget, 'a', 0);
    expect([wantsProof('b', 0), wantsProof('a', 100), wantsProof('a', 1_100)]).to.deep.equal([false, true, false]);
  });

  it('wants a Retry from everybody while many sources flood', () => {
    const budget = new SourceBudget();
    for (let i = 0; i < ALL_PER_S / 2; i += 1) budget.spend(`forged ${i}`, 0);
    expect(budget.wantsProof('a')).to.equal(true);
  });

  it('is not used up by clients that answer their Retry', () => {
    expect(attempts(new SourceBudget(), 'a', 0, true)).to.equal(Number.POSITIVE_INFINITY);
  });
});
