import { expect } from 'chai';
import { silentLogger } from '../../../src/base/index.js';
import { BusyReporter } from '../../../src/node/busy-reporter.js';
import type { WatchedWorker } from '../../../src/system/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';

describe('BusyReporter', () => {
  it('has a worker checked from the start of a handler until shortly after its end, and needs no timer otherwise', async () => {
    const clock = new SimulatedClock();
    const updates: WatchedWorker[] = [];
    const directors = [{ host: '10.0.0.1', port: 1 }];
    const reporter = new BusyReporter({
      runtime: { clock, logger: silentLogger },
      self: { id: 'w1', instance: 'a', methods: [{ name: 'text.count' }] },
      busyMsMax: 60_000,
      directors: () => directors,
      watch: () => ({ update: (worker) => void updates.push(worker), close: () => undefined }),
    });
    reporter.start();
    reporter.useKey(new Uint8Array(48));
    for (const port of [2, 3]) {
      expect(updates.splice(0).at(-1)?.isIdle).to.equal(true);
      expect(clock.timersPending).to.equal(0);
      directors.push({ host: '10.0.0.1', port });
      reporter.runningOf('text.count')?.count(1);
      expect(updates[0]).to.deep.include({ isIdle: false, directors });
      await clock.advance(60_000);
      expect(updates).to.have.length(1);
      reporter.runningOf('text.count')?.count(-1);
      await clock.advance(5_000);
    }
  });
});
