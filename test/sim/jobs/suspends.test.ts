import { expect } from 'chai';
import { jobCluster } from './job-cluster.js';

describe('a running job whose worker’s wall clock', () => {
  for (const [name, jumpMs, reason] of [
    ['shows a suspend longer than its lease is aborted at the next tick', 20_000, 'NO_LEADER'],
    ['shows a shorter suspend continues', 5_000, undefined],
    ['is set back continues', -3_600_000, undefined],
  ] as const) {
    it(name, async () => {
      const { cluster, work, run, start, advance, setConnected, runs } = await jobCluster();
      const worker = start();
      await run(work.safe({ ms: 1e9 }));
      await cluster.until(() => runs.length === 1);
      setConnected(worker, false);
      cluster.process(worker).jumpWallClock(jumpMs);
      await advance(501);
      expect(runs[0]!.context.signal.reason?.reason).to.equal(reason);
      setConnected(worker, true);
      const next = await run(work.once({ ms: 20_000 }));
      expect(await run(next.result())).to.be.a('string');
    });
  }
});
