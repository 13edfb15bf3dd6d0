import { expect } from 'chai';
import * as fc from 'fast-check';
import { newOutlierRecord, OutlierDetector } from '../../../../src/client/workers/outlier-detection.js';
import { parseOptions } from '../../../../src/config/index.js';

const OUTLIER = parseOptions().outlier;

describe('OutlierDetector', () => {
  it('ejects a worker after the configured number of consecutive failures', () => {
    const detector = new OutlierDetector({ ...OUTLIER, consecutiveFailures: 3 });
    const worker = newOutlierRecord();
    expect(detector.countFailure(worker, 2, 0)).to.equal(false);
    expect(detector.countFailure(worker, 2, 0)).to.equal(false);
    worker.failures = 0; // a success in between
    expect(detector.countFailure(worker, 2, 0)).to.equal(false);
    expect(detector.countFailure(worker, 2, 0)).to.equal(false);
    expect(detector.countFailure(worker, 2, 0)).to.equal(true);
    expect(detector.ejectedCount).to.equal(1);
  });

  it('doubles the duration of each ejection up to the maximum, and halves it while the worker is healthy', () => {
    const detector = new OutlierDetector({
      ...OUTLIER,
      consecutiveFailures: 1,
      ejectionBaseMs: 100,
      ejectionMaxMs: 350,
    });
    const worker = newOutlierRecord();
    let now = 0;
    const lengths: number[] = [];
    for (let round = 0; round < 4; round += 1) {
      detector.countFailure(worker, 2, now);
      lengths.push(worker.ejectedUntilMs - now);
      expect(detector.readmitWhenDue(worker, worker.ejectedUntilMs - 1)).to.equal(false);
      now = worker.ejectedUntilMs;
      expect(detector.readmitWhenDue(worker, now)).to.equal(true);
    }
    expect(lengths).to.deep.equal([100, 200, 350, 350]);
    for (let healthy = 0; healthy < 4; healthy += 1) {
      now += 350;
      detector.readmitWhenDue(worker, now);
    }
    detector.countFailure(worker, 2, now);
    expect(worker.ejectedUntilMs - now).to.equal(100);
  });

  it('never ejects more than half of the workers', async () => {
    await fc.assert(
      fc.property(fc.integer({ min: 1, max: 9 }), fc.array(fc.tuple(fc.nat(8), fc.nat(500))), (count, events) => {
        const detector = new OutlierDetector({ ...OUTLIER, consecutiveFailures: 2, ejectionBaseMs: 300 });
        const workers = Array.from({ length: count }, newOutlierRecord);
        let now = 0;
        for (const [which, waitMs] of events) {
          now += waitMs;
          for (const worker of workers) detector.readmitWhenDue(worker, now);
          detector.countFailure(workers[which % count]!, count, now);
          const ejected = workers.filter((worker) => worker.ejectedUntilMs !== 0).length;
          expect(ejected).to.equal(detector.ejectedCount);
          expect(ejected).to.be.at.most(count / 2);
        }
      }),
    );
  });

  it('does not count a worker as ejected after it was removed', () => {
    const detector = new OutlierDetector({ ...OUTLIER, consecutiveFailures: 1 });
    const worker = newOutlierRecord();
    detector.countFailure(worker, 2, 0);
    detector.forget(worker);
    expect(detector.ejectedCount).to.equal(0);
  });

  it('ejects no worker when consecutiveFailures is 0', () => {
    const detector = new OutlierDetector({ ...OUTLIER, consecutiveFailures: 0 });
    expect(detector.countFailure(newOutlierRecord(), 10, 0)).to.equal(false);
  });
});
