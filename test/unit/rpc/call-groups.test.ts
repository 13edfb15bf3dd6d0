import { expect } from 'chai';
import { CallGroups } from '../../../src/rpc/index.js';

describe('CallGroups', () => {
  const call = { startedAtMs: 0, deadlineMs: 1_000 };

  it('pools the losses of many keys, but only within their certificate and method', () => {
    const groups = new CallGroups();
    for (let key = 0; key < 100; key += 1) groups.of('render', 'gateway', `${key}`).onMiss(call, 1_000);
    expect(groups.of('render', 'gateway', 'new').affects(call, 1_000)).to.equal(true);
    expect(groups.of('render', 'other', 'new').affects(call, 1_000)).to.equal(false);
    expect(groups.of('count', 'gateway', 'new').affects(call, 1_000)).to.equal(false);
  });

  it('does not apply the losses of steady senders to a new one, however many they are', () => {
    const groups = new CallGroups();
    for (let nowMs = 1_000; nowMs <= 4_000; nowMs += 500) {
      for (let key = 0; key < 10; key += 1) groups.of('render', `${key}`).onMiss(call, nowMs);
    }
    expect(groups.of('render', '0').affects(call, 4_000)).to.equal(true);
    expect(groups.of('render', 'new').affects(call, 4_000)).to.equal(false);
  });

  it('forgets invented keys, and keeps those in use', () => {
    const groups = new CallGroups();
    const used = groups.of('render', 'used');
    for (let key = 0; key < 10_000; key += 1) {
      groups.of('render', `${key}`);
      if (key % 100 === 0) expect(groups.of('render', 'used')).to.equal(used);
    }
    expect(groups.of('render').children.size).to.be.below(3_000);
  });

  it('replaces an old estimate after one fast call', () => {
    const group = new CallGroups().of('render', 'key');
    for (let count = 0; count < 10; count += 1) group.onEnd(call, 200, 1_000);
    const later = { startedAtMs: 5_000, deadlineMs: 6_000 };
    expect(group.neededMs(later, 5_000)).to.be.above(800);
    group.onEnd(later, 5_000, 5_010);
    expect(group.neededMs(later, 5_010)).to.be.below(200);
  });

  it('lowers its estimate after a few fast calls in a row, and raises it again after a slow one', () => {
    const group = new CallGroups().of('render', 'key');
    for (let count = 0; count < 32; count += 1) group.onEnd(call, 200, 1_000);
    const later = { startedAtMs: 1_000, deadlineMs: 2_000 };
    const neededAfter = (...durationsMs: number[]) => {
      for (const durationMs of durationsMs) group.onEnd(later, 1_900 - durationMs, 1_900);
      return group.neededMs(later, 1_900);
    };
    expect(neededAfter(10, 10)).to.be.above(800);
    expect(neededAfter(10, 10)).to.be.below(200);
    expect(neededAfter(800)).to.be.above(800);
  });

  it('forgets an estimate by which no call can run', () => {
    const group = new CallGroups().of('render', 'key');
    for (let count = 0; count < 3; count += 1) group.onEnd(call, 200, 1_000);
    const verdicts: boolean[] = [];
    for (let startedAtMs = 1_000; startedAtMs <= 12_000; startedAtMs += 1_000) {
      const waiting = { startedAtMs, deadlineMs: startedAtMs + 1_000 };
      group.enter(waiting);
      verdicts.push(group.sheds(waiting, startedAtMs + 200));
      group.leave(waiting);
    }
    expect([verdicts[0], verdicts.at(-1)]).to.deep.equal([true, false]);
  });
});
