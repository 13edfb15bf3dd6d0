import { expect } from 'chai';
import { milliseconds } from '../../../../src/cli/load/figures.js';
import { LoadProgress } from '../../../../src/cli/load/progress.js';
import { LoadRecord } from '../../../../src/cli/load/record.js';
import { formatReport } from '../../../../src/cli/load/report-text.js';
import { thresholdList } from '../../../../src/cli/load/thresholds.js';
import { Timeline } from '../../../../src/cli/load/timeline.js';
import { WorkerLog } from '../../../../src/cli/load/worker-log.js';
import { RpcError } from '../../../../src/index.js';
import { hasSlots, simulate } from './simulate.js';

/** 100 calls that take 1 to 100 ms, and then the failures. */
function exampleReport(failures: number, thresholds?: string) {
  const plan = { ratePerSecond: 10, durationMs: 10_000 + 100 * failures };
  return simulate(
    plan,
    (call, clock) => (call <= 100 ? clock.sleep(call) : Promise.reject(RpcError.of('DEADLINE', 'took\ntoo long'))),
    thresholds,
  );
}

describe('the report of a load test', () => {
  it('has throughput, percentiles, errors and retries', async () => {
    const report = await exampleReport(25);
    expect(report).to.include({ calls: 100, failed: 25, retries: 3, rescues: 2, throughput: 8, durationMs: 12_500 });
    // The failures have taken no time.
    const expected = { mean: 40.4, p50: 38, p90: 88, p95: 94, p99: 99, p999: 100, max: 100 };
    for (const [name, value] of Object.entries(report.latencyMs)) {
      expect(value, name).to.be.closeTo(expected[name as keyof typeof expected], 0.1);
    }
    expect(report.errors).to.deep.equal([
      { code: 'DEADLINE_EXCEEDED', reason: 'DEADLINE', count: 25, message: 'took\ntoo long' },
    ]);
  });

  it('is readable', async () => {
    const text = formatReport({ ...(await exampleReport(0)), workers: { w2: 75, w10: 25 } });
    expect(text).to.match(/^method +a\.b, 64 bytes, 10 calls\/s due$/m);
    expect(text).to.match(/^calls +100 answered, 0 failed, 3 retries, 2 also sent to another worker$/m);
    expect(text).to.match(/^p99\.9 +100 ms$/m);
    expect(text).to.match(/^w2 +75 +75\.0 %$/m);
    expect(text).to.not.include('ERROR');
    expect(text).to.match(/\nPASSED$/);
    expect(formatReport(await exampleReport(1))).to.match(/^DEADLINE_EXCEEDED \(DEADLINE\) +1 +took\\ntoo long$/m);
  });

  it('is all zeros, not NaN, when nothing was answered', async () => {
    const report = await simulate({ ratePerSecond: 1 }, () => Promise.reject(new Error('x')), 'errors<=100%');
    for (const value of Object.values(report.latencyMs)) expect(value).to.be.closeTo(0, 0.001);
    expect(report).to.include({ throughput: 0, verdict: 'failed' });
    expect(report.problems.join()).to.include('No calls succeeded');
  });

  it('gives the failures as the reason why a latency threshold is not met, if no call has succeeded', async () => {
    const { thresholds } = await simulate({ concurrency: 1, calls: 3 }, () => Promise.reject(new Error('x')), 'p99<1h');
    expect(thresholds[0]).to.include({ passed: false, measured: 'none succeeded, and 3 failed' });
  });
});

describe('the verdict of a load test', () => {
  const saturated = (thresholds?: string) =>
    simulate({ ratePerSecond: 100, durationMs: 6_000, concurrency: 16 }, hasSlots(1, 60), thresholds);

  it('is incomplete if calls were never sent, unless a threshold decides', async () => {
    const report = await saturated();
    expect(report.verdict).to.equal('incomplete');
    expect(formatReport(report)).to.match(/^INCOMPLETE: 46\d of 600 calls \(7\d(\.\d)? %\) were never sent/m);
    expect(formatReport(report)).to.not.include('PASSED');
    expect((await saturated('unsent=0')).verdict).to.equal('failed');
    expect((await saturated('p99<1h')).verdict).to.equal('failed');
    expect((await saturated('unsent<90%')).verdict).to.equal('passed');
  });

  it('is incomplete if the duration ends a test before its number of calls', async () => {
    const { verdict, problems } = await simulate({ concurrency: 1, calls: 1_000 }, hasSlots(1, 500));
    expect([verdict, ...problems]).to.deep.equal([
      'incomplete',
      '--duration ended the test after 20 calls, before --calls did.',
    ]);
  });

  it('counts a feed that was opened in the warm-up and fails after it', async () => {
    const lost = RpcError.of('CONNECTION_LOST', 'gone');
    const report = await simulate({ concurrency: 1, warmupMs: 1_000 }, (call, clock) =>
      call === 1 ? clock.sleep(3_000).then(() => Promise.reject(lost)) : clock.sleep(1_000),
    );
    expect(report).to.include({ failed: 1, verdict: 'failed' });
  });

  it('fails if a stopped iteration ran for most of the test, although others finished', async () => {
    const stopAfter = (slowCall: number) =>
      simulate({ ratePerSecond: 10 }, async (call, clock, _, period) => {
        await clock.sleep(10);
        while (call === slowCall && !period.ended.aborted) await clock.sleep(10);
        if (call === slowCall) period.ended.throwIfAborted();
      });
    expect(await stopAfter(40)).to.include({ failed: 1, verdict: 'failed' });
    expect(await stopAfter(100)).to.include({ stopped: 1, verdict: 'passed' });
  });

  it('rejects a fraction as a number of errors', () => {
    expect(() => thresholdList('errors<0.01')).to.throw("such as 'errors<1%'");
  });

  it('allows failed calls only up to a threshold on errors', async () => {
    const verdicts: string[] = [];
    for (const limit of ['p50<1s', 'errors<=25', 'errors<25', 'errors <= 20 %', 'errors<19.9%']) {
      verdicts.push((await exampleReport(25, limit)).verdict);
    }
    expect(verdicts).to.deep.equal(['failed', 'passed', 'failed', 'passed', 'failed']);
  });

  it('compares each threshold with its figure', async () => {
    const met = 'p75<76ms,p75>74,p99.9>0.099s,p999<101ms,mean<51ms,max<1s,rate>=10/s,rate==10,errors=0';
    const missed = 'p75<74ms,mean>51,max<99ms,rate>10,errors>0,first.p50<1h,c.d:p50<1h';
    expect((await exampleReport(0, met)).problems).to.deep.equal([]);
    const { thresholds, problems } = await exampleReport(0, missed);
    expect(thresholds.filter(({ passed }) => passed)).to.deep.equal([]);
    expect(problems[0]).to.equal('The threshold p75<74ms is not met: 75 ms.');
    expect(problems.at(-1)).to.include('c.d:p50<1h is not met: the report has no such row');
  });

  it('rejects a malformed threshold, and shows the allowed forms', () => {
    const texts = [
      '',
      'rate',
      'p99<',
      'p0<1',
      'p0.99<1',
      'first.p.5<1',
      'p101<1',
      'p99<5%',
      'p99<-1',
      'rate>1%',
      'errors<1s',
      'x<1',
      'p99<1,',
    ];
    for (const text of [...texts, 'first.rate>1', 'a.b:unsent=0', 'p9.9.9<1', 'constructor<1']) {
      expect(() => thresholdList(text), text).to.throw("'p99<200ms'");
    }
  });
});

describe('the log of workers', () => {
  const worker = (id: string, instance: string, calls = 0) => ({
    record: { id, instance },
    calls,
    standing: { responds: true, isDraining: false, presence: 'running' },
  });

  it('counts each attempt once, also those of a worker that has just left or was briefly not listed', () => {
    const [first, second, other] = [worker('w10', 'a', 1), worker('w10', 'b'), worker('w2', 'a')];
    const log = new WorkerLog([first, other]);
    [first.calls, other.calls, second.calls] = [11, 20, 5];
    log.update([second], 100);
    other.calls = 23;
    log.update([second, other], 200);
    expect(log.counts()).to.deep.equal([
      ['w2', 23],
      ['w10', 15],
    ]);
  });

  it('notes when a worker stops responding, recovers, restarts and drains', () => {
    const [first, second] = [worker('w1', 'a'), worker('w1', 'b')];
    const log = new WorkerLog([first]);
    for (const [atMs, responds] of [true, false, false, true].entries()) {
      first.standing.responds = responds;
      log.update([first], atMs);
    }
    log.update([second], 4);
    second.standing.isDraining = true;
    log.update([second], 5);
    log.update([], 6);
    const events = log.events.map(({ atMs, event }) => `${atMs} ${event}`);
    expect(events).to.deep.equal(['1 stopped responding', '3 recovered', '4 left', '4 joined', '5 left']);
  });
});

describe('the timeline of a load test', () => {
  it('has a bounded number of intervals after a day, and loses no call', () => {
    const timeline = new Timeline();
    for (let second = 0; second < 86_400; second += 10)
      timeline.at(second * 1_000).latencies.add(second < 43_200 ? 1 : 100);
    const { intervals, intervalMs } = timeline;
    expect(intervals.length).to.be.within(200, 400);
    expect(intervals.reduce((sum, { latencies }) => sum + latencies.count, 0)).to.equal(8_640);
    const firstSlow = intervals.findIndex(({ latencies }) => latencies.percentileMs(100) > 50);
    expect(firstSlow).to.equal(Math.floor(43_200_000 / intervalMs));
  });
});

describe('the end of a timeline', () => {
  it('keeps the last call, and merges the intervals of a low rate', () => {
    const timeline = new Timeline();
    for (let atMs = 100; atMs < 12_000; atMs += 200) timeline.at(atMs).successes += 1;
    timeline.at(12_010).successes += 1;
    timeline.end(12_010);
    expect(timeline.intervals.map(({ successes }) => successes)).to.deep.equal([10, 10, 10, 10, 10, 11]);
  });
});

describe('progress', () => {
  function shown(isTTY: boolean): string {
    let text = '';
    const record = new LoadRecord();
    const output = { isTTY, columns: 60, write: (more: string) => (text += more) };
    const progress = new LoadProgress(output, { durationMs: 10_000 });
    for (let i = 0; i < 2_000; i += 1) record.success(2);
    progress.show(1_000, record, 0);
    record.failure(new Error('x'));
    progress.show(2_000, record, 0);
    progress.end();
    return text;
  }

  it('is a plain line each second where there is no terminal', () => {
    expect(shown(false)).to.equal('1/10 s  2,000/s  p50 2 ms  p99 2 ms\n2/10 s  1/s  p50 2 ms  p99 2 ms  1 failed\n');
  });

  it('shows no latency before a call has ended', () => {
    let text = '';
    const output = { isTTY: false, columns: 60, write: (more: string) => (text += more) };
    new LoadProgress(output, { durationMs: 10_000 }).show(1_000, new LoadRecord(), 0);
    expect(text).to.equal('1/10 s  0/s\n');
  });

  it('is one line on a terminal, redrawn, cut to the width and then cleared', () => {
    const text = shown(true);
    expect(text).to.not.include('\n');
    expect(text.endsWith('\r\u001b[K')).to.equal(true);
    const lines = text.split('\r\u001b[K').filter((line) => line !== '');
    expect(lines).to.have.length(2);
    expect(lines[0]).to.match(/^\[##\.{22}\] 1\/10 s {2}2,000\/s/);
    for (const line of lines) expect(line.length).to.be.lessThan(60);
  });

  it('gives latencies three digits', () => {
    expect([0.43812, 12.06, 1_234.5].map(milliseconds)).to.deep.equal(['0.438 ms', '12.1 ms', '1230 ms']);
  });
});

describe('the record of a load test', () => {
  it('keeps the latency of a job that takes hours', () => {
    const record = new LoadRecord();
    record.success(7_200_000);
    expect(record.latencies.latencies().max).to.be.closeTo(7_200_000, 7_200);
  });
});
