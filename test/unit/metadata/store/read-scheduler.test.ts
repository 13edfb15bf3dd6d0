import { expect } from 'chai';
import type { RpcError } from '../../../../src/base/index.js';
import { ReadScheduler } from '../../../../src/metadata/store/read-scheduler.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('reads of the metadata', () => {
  let clock: SimulatedClock;
  let scheduler: ReadScheduler;
  let usedMs: number;
  let done: string[];

  beforeEach(() => {
    clock = new SimulatedClock();
    usedMs = 0;
    done = [];
    const nowMs = clock.nowMs.bind(clock);
    clock.nowMs = () => nowMs() + usedMs;
    scheduler = new ReadScheduler(clock);
  });

  /** A read that takes `ms`. */
  const read = (user: string, ms: number, timeoutMs = 10_000): unknown =>
    scheduler.run(user, timeoutMs, () => {
      usedMs += ms;
      done.push(user);
      return user;
    });

  it('run immediately while they take little time', () => {
    expect([read('a', 0.5), read('a', 0.5), read('b', 0.5)]).to.deep.equal(['a', 'a', 'b']);
  });

  it('of one user do not keep others waiting', async () => {
    const all = Array.from({ length: 50 }, () => read('greedy', 3));
    const other = read('b', 1);
    expect(done, 'at once, as long as such reads are short').to.deep.equal(['greedy', 'b']);
    const next = read('c', 1);
    expect(done).to.have.length(2);
    await clock.advance(1);
    await Promise.all([...all, other, next]);
    expect(done).to.have.length(52);
    expect(done.indexOf('c')).to.be.below(5);
  });

  it('are shared by time, so that many short ones do not wait for as many long ones', async () => {
    const all = [
      ...Array.from({ length: 50 }, () => read('greedy', 3)),
      ...Array.from({ length: 100 }, () => read('modest', 0.05)),
    ];
    await clock.advance(1);
    await Promise.all(all);
    const waited = done.slice(0, done.lastIndexOf('modest')).filter((user) => user === 'greedy');
    expect(waited).to.have.length.below(20);
  });

  it('leave time for the work that users do right after their read', async () => {
    const order: number[] = [];
    const all = Array.from({ length: 6 }, (_, at) => scheduler.take('a', 4).then(() => order.push(at)));
    await Promise.resolve();
    await Promise.resolve();
    await Promise.resolve();
    expect(order.length).to.be.below(3);
    await clock.advance(10);
    await Promise.all(all);
    expect(order).to.deep.equal([0, 1, 2, 3, 4, 5]);
  });

  it('are followed by a pause when they were slow, in which others continue', async () => {
    const all = Array.from({ length: 3 }, () => read('greedy', 20));
    await clock.advance(1);
    expect(done).to.have.length(2);
    await clock.advance(3);
    expect(done).to.have.length(2);
    expect(read('b', 0.1)).to.equal('b');
    await clock.advance(2);
    await Promise.all(all);
    expect(done).to.deep.equal(['greedy', 'greedy', 'b', 'greedy']);
  });

  it('end when nobody waits for them any more', async () => {
    const all = Array.from({ length: 10 }, () => read('a', 20, 50));
    const outcomes = Promise.allSettled(all.map(async (each) => each));
    await clock.advance(100);
    const reasons = (await outcomes).map((each) =>
      each.status === 'rejected' ? (each.reason as RpcError).reason : 'ok',
    );
    expect(reasons.slice(-3)).to.deep.equal(['DEADLINE', 'DEADLINE', 'DEADLINE']);
    expect(done.length).to.be.below(6);
  });

  it('of long histories leave the rest of each event-loop iteration to others', async () => {
    const eventLoop: (() => void)[] = [];
    clock.setTimer = (_, fire) => {
      eventLoop.push(fire);
      return { cancel: () => undefined };
    };
    const parts = ['greedy', 'greedy', 'greedy', 'b'].map((user) => scheduler.runPart(user, () => done.push(user)));
    const iterate = (): void => eventLoop.shift()?.();
    iterate();
    read('c', 1);
    expect(done).to.deep.equal(['greedy', 'c']);
    for (let left = 3; left > 0; left -= 1) iterate();
    await Promise.all(parts);
    expect(done).to.deep.equal(['greedy', 'c', 'b', 'greedy', 'greedy']);
  });
});
