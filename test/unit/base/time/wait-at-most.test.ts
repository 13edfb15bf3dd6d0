import { expect } from 'chai';
import { pause, waitAtMost } from '../../../../src/base/index.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

describe('waiting with a time limit', () => {
  it('reports whether the work finished before the limit and the signal', async () => {
    const clock = new SimulatedClock();
    const stop = new AbortController();
    const waits = [
      waitAtMost(clock, 20, pause(clock, 10)),
      waitAtMost(clock, 20, pause(clock, 30)),
      waitAtMost(clock, 20, pause(clock, 10), stop.signal),
      waitAtMost(clock, 20, pause(clock, 10), AbortSignal.abort()),
      waitAtMost(clock, 20, Promise.reject(new Error('failed'))).catch(({ message }) => message),
    ];
    stop.abort();
    await clock.advance(40);
    expect(await Promise.all(waits)).to.deep.equal([true, false, false, false, 'failed']);
  });
});
