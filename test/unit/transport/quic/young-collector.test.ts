import { execFileSync } from 'node:child_process';
import { expect } from 'chai';
import { YoungCollector } from '../../../../src/transport/quic/young-collector.js';

describe('YoungCollector', () => {
  const MiB = 2 ** 20;

  /** Transfers 1 MiB in each of 100 event-loop iterations, in which buffer memory grows by `growthBytes`. */
  function collections(afterBytes: number, growthBytes: number, isGarbage: boolean): number {
    let bytes = 0;
    let count = 0;
    const collectYoung = (): void => {
      count += 1;
      if (isGarbage) bytes = 0;
    };
    const garbage = new YoungCollector(afterBytes, { externalBytes: () => bytes, collectYoung });
    for (let iteration = 0; iteration < 100; iteration += 1) {
      bytes += growthBytes;
      garbage.count(MiB);
      garbage.collectIfDue();
    }
    return count;
  }

  it('is collected whenever the buffers have grown by the threshold, even if the application keeps them', () => {
    expect([collections(9 * MiB, MiB, true), collections(9 * MiB, MiB, false)]).to.deep.equal([10, 11]);
  });

  it('is left to V8 if a transfer allocates no buffers', () => {
    expect(collections(MiB, 0, true)).to.equal(0);
  });

  it('is really collected, without exposing a gc function to the application', () => {
    const module = new URL('../../../../src/transport/quic/young-collector.js', import.meta.url);
    const script = `
      import { GCProfiler } from 'node:v8';
      import { runInNewContext } from 'node:vm';
      import { YoungCollector } from '${module}';
      const garbage = new YoungCollector(1);
      const kept = [];
      const profiler = new GCProfiler();
      profiler.start();
      for (let i = 0; i <= 20; i += 1) {
        kept.push(new ArrayBuffer(100_000));
        garbage.count(1e6);
        garbage.collectIfDue();
      }
      const young = profiler.stop().statistics.filter(({ gcType }) => gcType === 'Scavenge');
      console.log(JSON.stringify([young.length >= 15, typeof gc, runInNewContext('typeof gc')]));`;
    const output = execFileSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' });
    expect(JSON.parse(output)).to.deep.equal([true, 'undefined', 'undefined']);
  });
});
