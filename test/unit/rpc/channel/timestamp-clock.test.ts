import { expect } from 'chai';
import { TimestampClock } from '../../../../src/rpc/channel/timestamp-clock.js';
import { SimulatedClock, SimulatedProcess } from '../../../../src/testing/index.js';

describe('TimestampClock', () => {
  function start() {
    const clock = new SimulatedClock();
    const process = new SimulatedProcess({ clock });
    return { clock, process, timestamps: new TimestampClock(process) };
  }

  it('gives calls no timestamp while they could overtake those before a step of the wall clock', async () => {
    const { clock, process, timestamps } = start();
    process.jumpWallClock(60_000);
    expect(timestamps.ofCall(0)).to.be.NaN;
    await clock.advance(4_999);
    expect(timestamps.ofCall(4_999)).to.be.NaN;
    expect(timestamps.at(4_999)).to.equal(4_999);
    await clock.advance(1);
    expect([timestamps.at(5_000), timestamps.ofCall(5_000)]).to.deep.equal([65_000, 65_000]);
  });

  it('ignores a wall clock that is set back, and still notices the next suspend', () => {
    const { process, timestamps } = start();
    process.jumpWallClock(-60_000);
    expect(timestamps.ofCall(0)).to.equal(0);
    process.jumpWallClock(1_000);
    expect(timestamps.ofCall(0)).to.be.NaN;
  });

  it('does not take a stall between its two readings for a suspend', async () => {
    const { clock, timestamps } = start();
    await clock.advance(300);
    expect([timestamps.ofCall(0), timestamps.ofCall(300)]).to.deep.equal([0, 300]);
  });
});
