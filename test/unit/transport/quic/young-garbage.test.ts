import { execFileSync } from 'node:child_process';
import { expect } from 'chai';
import { systemClock } from '../../../../src/system/index.js';
import { YoungGarbage } from '../../../../src/transport/quic/young-garbage.js';

describe('YoungGarbage', () => {
  /** Counts 100 bytes in each of 100 turns. */
  function collections(afterBytes: number, turnMs: number): number {
    let nowMs = 0;
    let count = 0;
    const clock = Object.create(systemClock, { nowMs: { value: () => nowMs } });
    const garbage = new YoungGarbage(clock, afterBytes, () => {
      count += 1;
    });
    for (let turn = 0; turn < 100; turn += 1, nowMs += turnMs) {
      garbage.count(100);
      garbage.collectIfDue();
    }
    return count;
  }

  it('is collected after so many bytes of a transfer', () => {
    expect(collections(1_000, 1)).to.equal(10);
  });

  it('is left to V8 if the bytes come slowly, or the option is 0', () => {
    expect([collections(1_000, 200), collections(0, 1)]).to.deep.equal([0, 0]);
  });

  it('is really collected, and the application gets no function gc by that', () => {
    const module = new URL('../../../../src/transport/quic/young-garbage.js', import.meta.url);
    const script = `
      import { GCProfiler } from 'node:v8';
      import { runInNewContext } from 'node:vm';
      import { YoungGarbage } from '${module}';
      const garbage = new YoungGarbage({ nowMs: () => 0 }, 1);
      const profiler = new GCProfiler();
      profiler.start();
      for (let i = 0; i < 20; i += 1) {
        garbage.count(1);
        garbage.collectIfDue();
      }
      const young = profiler.stop().statistics.filter(({ gcType }) => gcType === 'Scavenge');
      console.log(JSON.stringify([young.length >= 20, typeof gc, runInNewContext('typeof gc')]));`;
    const output = execFileSync(process.execPath, ['--input-type=module', '--eval', script], { encoding: 'utf8' });
    expect(JSON.parse(output)).to.deep.equal([true, 'undefined', 'undefined']);
  });
});
