import { expect } from 'chai';
import { Heartbeats } from '../../../../src/rpc/server/heartbeats.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('the heartbeats of a connection', () => {
  let clock: SimulatedClock;
  let sentAt: number[];
  let heartbeats: Heartbeats;
  beforeEach(() => {
    clock = new SimulatedClock();
    sentAt = [];
    heartbeats = new Heartbeats(clock, () => sentAt.push(clock.nowMs()));
  });

  it('come once in an interval, however many calls need them, and end with the last of these', async () => {
    await clock.advance(10_000);
    expect(sentAt, 'without such a call').to.deep.equal([]);
    for (let call = 1; call <= 50; call += 1) heartbeats.startFor(call, 1_000);
    await clock.advance(4_100);
    expect(sentAt).to.deep.equal([11_000, 12_000, 13_000, 14_000]);
    for (let call = 1; call < 50; call += 1) heartbeats.stopFor(call);
    await clock.advance(1_000);
    expect(sentAt.length).to.equal(5);
    heartbeats.stopFor(50);
    await clock.advance(10_000);
    expect(sentAt.length).to.equal(5);
  });

  it('are replaced by whatever else is sent, and no pause is longer than the interval', async () => {
    heartbeats.startFor(1, 1_000);
    const heardAt: number[] = [];
    for (const pauseMs of [100, 300, 450, 700, 900, 999, 400, 1_700]) {
      await clock.advance(pauseMs);
      heartbeats.onSent();
      heardAt.push(clock.nowMs());
    }
    const all = [...heardAt, ...sentAt].sort((a, b) => a - b);
    const pauses = all.map((at, index) => at - (all[index - 1] ?? 0));
    expect(Math.max(...pauses)).to.be.at.most(1_000);
    expect(sentAt.length, 'one for each longer pause').to.equal(1);
  });

  it('follow the shortest interval that a call needs', async () => {
    heartbeats.startFor(1, 1_000);
    heartbeats.startFor(2, 200);
    await clock.advance(2_000);
    expect(sentAt.length).to.equal(10);
  });
});
