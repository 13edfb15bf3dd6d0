import { expect } from 'chai';
import { CallerClock } from '../../../../src/rpc/server/caller-clock.js';

describe('CallerClock', () => {
  let clock: CallerClock;
  let nowMs: number;
  let probes: number;

  beforeEach(() => {
    nowMs = 0;
    probes = 0;
    clock = new CallerClock(() => {
      probes += 1;
    });
    clock.onProbeAnswer(0, 0);
  });

  /** Receives a request every 50 ms, and returns the estimated wait of the last. */
  function receive(count: number, waitMs: number, clockLagMs = 0): number {
    let estimateMs = 0;
    for (let request = 0; request < count; request += 1) {
      const before = probes;
      nowMs += 50;
      estimateMs = clock.waitedMs(nowMs - waitMs - clockLagMs, nowMs);
      if (probes > before) clock.onProbeAnswer(nowMs + 1 - clockLagMs, nowMs + 1);
    }
    return estimateMs;
  }

  it('probes rarely while requests keep waiting', () => {
    expect(receive(200, 40)).to.be.closeTo(40, 2);
    expect(probes).to.equal(2);
  });

  it('still corrects each jump of the client’s clock quickly', () => {
    receive(10, 40);
    expect([receive(5, 0, 60_000), receive(5, 0, 61_000)]).to.deep.equal([0, 0]);
  });
});
