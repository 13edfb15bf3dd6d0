import { expect } from 'chai';
import type { RpcError } from '../../../../src/base/index.js';
import { ReplyBudget } from '../../../../src/metadata/store/reply-budget.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

const MiB = 2 ** 20;

describe('large metadata replies', () => {
  let clock: SimulatedClock;
  let budget: ReplyBudget;
  let entered: string[];
  let leave: (() => void)[];
  let errors: string[];

  beforeEach(() => {
    clock = new SimulatedClock();
    budget = new ReplyBudget(clock);
    entered = [];
    leave = [];
    errors = [];
  });

  /** Requests large replies, and returns their reader. */
  function ask(user: string, count: number, { bytes = 2 * MiB, requestBytes = 60, timeoutMs = 10_000 } = {}) {
    const reader = { user, unsentBytes: 0 };
    for (let i = 0; i < count; i += 1) {
      budget.acquire(reader, bytes, requestBytes, timeoutMs).then(
        (done) => {
          entered.push(user);
          leave.push(done);
        },
        (error: RpcError) => errors.push(error.reason),
      );
    }
    return reader;
  }

  it('do not wait behind those for a stalled connection with the same certificate', async () => {
    const stalled = { user: 'app', unsentBytes: 100 * MiB };
    void budget.acquire(stalled, MiB, 60, 10_000).then(() => entered.push('stalled'));
    ask('app', 1);
    await clock.advance(0);
    expect(entered).to.deep.equal(['app']);
    stalled.unsentBytes = 0;
    await clock.advance(10);
    expect(entered).to.deep.equal(['app', 'stalled']);
  });

  it('are built a few at a time, and leave capacity for other users', async () => {
    ask('greedy', 1_000);
    await clock.advance(100);
    expect(entered).to.have.length(4);
    ask('modest', 1);
    await clock.advance(0);
    expect(entered.at(-1)).to.equal('modest');
    for (let made = 5; made < 20; made += 1) {
      leave.shift()?.();
      await clock.advance(25);
    }
    expect(entered.filter((user) => user === 'greedy')).to.have.length(18);
  });

  it('keep a user without budget at the front when one of its requests times out', async () => {
    ask('first', 1, { bytes: 8 * MiB });
    ask('second', 1, { bytes: 4 * MiB });
    ask('large', 1, { bytes: 8 * MiB, timeoutMs: 10 });
    ask('large', 1, { bytes: 8 * MiB });
    ask('small', 1, { bytes: MiB });
    await clock.advance(100);
    expect(errors).to.deep.equal(['DEADLINE']);
    expect(entered).to.deep.equal(['first', 'second']);
    leave.shift()?.();
    await clock.advance(100);
    expect(entered).to.deep.equal(['first', 'second', 'large', 'small']);
  });

  it('wait until the client has read the earlier ones', async () => {
    const reader = ask('sleeper', 0);
    reader.unsentBytes = 5 * MiB;
    let hasEntered = false;
    void budget.acquire(reader, 2 * MiB, 60, 10_000).then(() => {
      hasEntered = true;
    });
    await clock.advance(1_000);
    expect(hasEntered).to.equal(false);
    reader.unsentBytes = 0;
    await clock.advance(10);
    expect(hasEntered).to.equal(true);
  });

  it('are not starved by smaller ones', async () => {
    for (const user of ['a', 'b', 'c', 'd', 'e', 'f']) ask(user, 100, { bytes: MiB });
    await clock.advance(0);
    ask('long', 1);
    for (let iterations = 0; iterations < 60 && !entered.includes('long'); iterations += 1) {
      leave.shift()?.();
      await clock.advance(15);
    }
    expect(entered).to.include('long');
  });

  it('fail on timeout, or when too many bytes of requests are queued', async () => {
    ask('a', 5, { timeoutMs: 1_000 });
    await clock.advance(1_010);
    expect(errors).to.deep.equal(['DEADLINE']);
    ask('b', 100, { requestBytes: MiB });
    await clock.advance(0);
    expect(errors.filter((reason) => reason === 'OVERLOADED')).to.have.length.above(50);
  });
});
