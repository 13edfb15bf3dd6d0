import { existsSync } from 'node:fs';
import { expect } from 'chai';
import { systemClock } from '../../../src/system/index.js';

describe('the scheduler times of the system clock', () => {
  it('are milliseconds of this thread, where the kernel reports them', () => {
    const times = systemClock.schedulerTimes?.();
    const { user, system } = process.cpuUsage();
    const processMs = (user + system) / 1_000;
    if (existsSync('/proc/thread-self/schedstat')) {
      expect(times?.runMs).to.be.within(processMs / 100, processMs + 100);
      expect(times?.waitMs).to.be.within(0, 1_000 * process.uptime() + 10_000);
    } else expect(times).to.equal(undefined);
  });
});
