import { expect } from 'chai';
import { SimulatedClock, SimulatedProcess } from '../../../src/testing/index.js';
import { IdleExpiry } from '../../../src/transport/idle-expiry.js';

describe('IdleExpiry', () => {
  function opened() {
    const clock = new SimulatedClock();
    const process = new SimulatedProcess({ clock });
    const expiry = new IdleExpiry(process);
    const renew = (activeMs: number, keptOpenUntilMs = 0) => expiry.renew(activeMs, 30_000, keptOpenUntilMs);
    renew(0);
    return { clock, process, expiry, renew };
  }

  it('never passes while packets are exchanged', async () => {
    const { clock, expiry, renew } = opened();
    for (let round = 0; round < 10; round += 1) {
      await clock.advance(20_000);
      renew(clock.nowMs());
    }
    expect(expiry.hasPassed).to.equal(false);
  });

  it('is not undone by packets that have waited in the socket', async () => {
    const { clock, expiry, renew } = opened();
    await clock.advance(33_000);
    renew(clock.nowMs());
    expect(expiry.hasPassed).to.equal(true);
  });

  it('counts a suspend together with the idle time after it', async () => {
    const { clock, process, expiry, renew } = opened();
    process.jumpWallClock(25_000);
    renew(0);
    expect(expiry.hasPassed).to.equal(false);
    await clock.advance(5_000);
    expect(expiry.hasPassed).to.equal(true);
  });

  it('waits for a peer that is kept open', async () => {
    const { clock, expiry, renew } = opened();
    renew(0, 60_000);
    await clock.advance(59_000);
    expect(expiry.hasPassed).to.equal(false);
  });
});
