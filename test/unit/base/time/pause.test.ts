import { expect } from 'chai';
import { pause, pollUntil } from '../../../../src/base/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('pause', () => {
  it('ends after its time, or as soon as its signal is aborted', async () => {
    const clock = new SimulatedClock();
    const abort = new AbortController();
    const ended: string[] = [];
    void pause(clock, 100).then(() => ended.push('time'));
    void pause(clock, 100, abort.signal).then(() => ended.push('signal'));
    await clock.advance(50);
    abort.abort();
    await clock.advance(1);
    expect(ended).to.deep.equal(['signal']);
    void pause(clock, 100, abort.signal).then(() => ended.push('aborted before'));
    await clock.advance(49);
    expect(ended).to.deep.equal(['signal', 'aborted before', 'time']);
    expect(clock.timersPending).to.equal(0);
  });
});

describe('pollUntil', () => {
  it('polls immediately and then at intervals, until the condition holds', async () => {
    const clock = new SimulatedClock();
    const askedAt: number[] = [];
    const polling = pollUntil(clock, 10, () => askedAt.push(clock.nowMs()) === 3);
    await clock.advance(100);
    await polling;
    expect(askedAt).to.deep.equal([0, 10, 20]);
  });
});
