import { expect } from 'chai';
import { HttpScheduler } from '../../../src/system/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';

describe('the clients of an HTTP/1.1 server', () => {
  it('never wait under light load, and together get half of the time under heavy load', async () => {
    const clock = new SimulatedClock();
    const scheduler = new HttpScheduler(clock);
    let served = 0;
    const serve = (): void => {
      served += 1;
      scheduler.charge(1);
    };
    for (let at = 0; at < 100; at += 1) {
      scheduler.take(serve);
      expect(served).to.equal(at + 1);
      await clock.advance(5);
    }
    for (let at = 0; at < 1_000; at += 1) scheduler.take(serve);
    expect(served - 100, 'in one turn of the event loop').to.be.within(1, 3);
    await clock.advance(200);
    expect(served - 100, 'of 1 ms each, in 200 ms').to.be.within(80, 210);
    await clock.advance(2_000);
    expect(served).to.equal(1_100);
  });
});
