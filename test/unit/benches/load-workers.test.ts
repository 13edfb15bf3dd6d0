import { expect } from 'chai';
import { LatencyRecorder } from '../../../benches/harness/latency.js';
import { loadWorkers } from '../../../benches/systems/flotilla/load-workers.js';

describe('the CPU time of workers in a benchmark', () => {
  it('does not include the warm-up', async () => {
    let usedUs = 0;
    const request = async <Result>(_method: string, _job?: unknown, onEvent?: (event: string) => void) => {
      usedUs += 900;
      onEvent?.('measuring');
      usedUs += 100;
      return { calls: 1, elapsedMs: 1, cpuUs: 0, latency: [], histogram: new LatencyRecorder().encode() } as Result;
    };
    const job = { concurrency: 1, warmupMs: 9, measureMs: 1 };
    const { workersCpuUs } = await loadWorkers({ sumOfWorkers: async () => usedUs }, [{ request }], 'measure', job);
    expect(workersCpuUs).to.equal(100);
  });
});
