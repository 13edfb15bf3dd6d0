import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { sweepLoads } from '../../../../src/cli/input/flags.js';
import { runSweep } from '../../../../src/cli/load/sweep.js';
import { formatSweep, sweepVerdict } from '../../../../src/cli/load/sweep-report.js';
import { FakeLoadClock } from './fake-clock.js';

/** Sweeps a FIFO server with one slot. Unless it sheds, it also works for callers that have given up. */
async function sweep(loads: string, { sheds = true, workMs = 50, concurrency = 1_000, stopAtMs = 1e9 } = {}) {
  const clock = new FakeLoadClock();
  const stop = new AbortController();
  const plan = { loads: sweepLoads(loads), concurrency, durationMs: 2_000, timeoutMs: 500 };
  let freeAtMs = 0;
  const call = async (): Promise<void> => {
    if (clock.nowMs() >= stopAtMs) stop.abort();
    const latencyMs = Math.max(freeAtMs - clock.nowMs(), 0) + workMs;
    if (sheds && latencyMs > 300) throw RpcError.of('OVERLOADED', 'too busy');
    freeAtMs = clock.nowMs() + latencyMs;
    await clock.sleep(Math.min(latencyMs, plan.timeoutMs));
    if (latencyMs > plan.timeoutMs) throw RpcError.of('DEADLINE', 'too late');
  };
  const ignore = () => undefined;
  const target = { call, clock, signal: stop.signal, onProgress: ignore, onStep: ignore, onEnd: ignore };
  const result = await clock.run(runSweep(plan, target));
  const verdict = sweepVerdict(result, [], stop.signal.aborted);
  const report = { method: 'a.b', workers: {}, workerEvents: [], ...plan, ...result, ...verdict };
  return { text: formatSweep(report), ...report };
}

describe('a load sweep', () => {
  it('shows that a service which sheds keeps its capacity and recovers', async () => {
    const { capacity, text, problems } = await sweep('0.5x,2x');
    expect(capacity).to.equal(20);
    expect(text).to.match(/^ +2x +40 +20 +20 +0 +300 ms +300 ms +0\.40 s$/m);
    expect(text).to.match(/^0\.5x {2}#{20}\.{20} {2}10\/s \(50 % of capacity\)$/m);
    expect(problems).to.deep.equal([]);
  });

  it('shows that a service which does not shed collapses', async () => {
    const { capacity, text, problems } = await sweep('10,40', { sheds: false });
    expect(capacity).to.equal(undefined);
    expect(text).to.match(/^ +40 +0 +0 +40 +- +- +not recovered$/m);
    expect(problems.join()).to.include('did not recover from 40/s');
  });

  it('measures no recovery if the first load is too high', async () => {
    const { steps, problems } = await sweep('40,50');
    expect(steps.map(({ recoveryMs }) => recoveryMs)).to.deep.equal([undefined, undefined]);
    expect(problems.join()).to.include('start with a lower load');
  });

  it('is incomplete if calls beyond the concurrency limit were not sent', async () => {
    const { steps, text, verdict } = await sweep('10,40', { concurrency: 2 });
    expect(verdict).to.equal('incomplete');
    expect(steps[1]?.perSecond).to.include({ successful: 20, unsent: 20 });
    expect(text).to.include('UNSENT/S').and.include('raise --concurrency');
  });

  it('is incomplete, and keeps the completed steps, when it is stopped', async () => {
    const { steps, verdict } = await sweep('10,40', { stopAtMs: 4_000 });
    expect([steps.length, verdict]).to.deep.equal([1, 'incomplete']);
    expect((await sweep('1x', { stopAtMs: 0 })).text).to.include('stopped before');
  });

  it('fails with the cause if it cannot measure the capacity', async () => {
    expect(await sweep('1x', { workMs: 400 }).catch(String)).to.include('no call succeeded: too busy');
  });

  it('rejects loads that are malformed, mixed, out of range or not ascending', () => {
    for (const text of ['', 'x', 'a.b', '1x,', '1x,200', '0', '-1', '101x', '3x,1x', '5,5']) {
      expect(() => sweepLoads(text), text).to.throw('Allowed: ');
    }
  });
});
