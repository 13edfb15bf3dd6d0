import { expect } from 'chai';
import { SuspendAwareClock } from '../../../src/base/time/suspend-aware-clock.js';
import { nextIteration, systemClock } from '../../../src/system/index.js';

const HOUR_MS = 3_600_000;

describe('the system clock', () => {
  it('shows a suspend when the machine’s monotonic clock falls behind the date', async () => {
    const clock = new SuspendAwareClock(systemClock);
    // The date moves in every suspend.
    for (const startMs = Date.now(); Date.now() === startMs;) await nextIteration();
    const { bigint } = process.hrtime;
    process.hrtime.bigint = () => bigint() - BigInt(HOUR_MS * 1e6);
    const suspendedMs = clock.suspendedMs();
    process.hrtime.bigint = bigint;
    expect(Math.round(suspendedMs / HOUR_MS)).to.equal(1);
  });

  it('shows no suspend when a test sets the date', async () => {
    const clock = new SuspendAwareClock(systemClock);
    for (const startMs = Date.now(); Date.now() === startMs;) await nextIteration();
    const { now } = Date;
    Date.now = () => now() + HOUR_MS;
    const suspendedMs = clock.suspendedMs();
    Date.now = now;
    expect(Math.round(suspendedMs / HOUR_MS)).to.equal(0);
  });
});
