import { expect } from 'chai';
import { RpcError } from '../../../../src/base/index.js';
import { type LatencyHistogram, LoadRecord } from '../../../../src/cli/load/record.js';
import { MeasuredStream, StreamRecord } from '../../../../src/cli/load/stream-record.js';
import { TestPeriod } from '../../../../src/cli/load/test-period.js';
import { Timeline } from '../../../../src/cli/load/timeline.js';
import { SimulatedClock } from '../../../../src/testing/index.js';

const CANCELLED = RpcError.of('CANCELLED_BY_CALLER', 'stopped');
const TIMEOUT = RpcError.of('DEADLINE', 'too late');

/** A load test of one streaming method, in virtual time. */
class Run {
  readonly clock = new SimulatedClock();
  readonly interrupt = new AbortController();
  readonly timeline = new Timeline();
  readonly period: TestPeriod;
  readonly record: LoadRecord;
  readonly streams: StreamRecord;

  constructor({ hasWarmup = false } = {}) {
    const { clock } = this;
    const sleep = (ms: number) => new Promise<void>((resolve) => clock.setTimer(ms, resolve));
    this.period = new TestPeriod(
      { nowMs: () => clock.nowMs(), sleep },
      this.interrupt.signal,
      hasWarmup,
      this.timeline,
    );
    this.record = new LoadRecord(this.period);
    this.streams = new StreamRecord(this.period);
  }

  /** @param waitedMs how long after its due time the call is sent */
  open(waitedMs = 0): MeasuredStream {
    return new MeasuredStream(this.period, this.record, this.streams, waitedMs);
  }

  /** Delivers a message after each of the waits. */
  receive(stream: MeasuredStream, ...waitsMs: number[]): void {
    for (const waitMs of waitsMs) {
      this.clock.standStill(waitMs);
      stream.receive('abc');
    }
  }

  timesMs(): Record<'first' | 'gaps' | 'calls', number[]> {
    const { streams, record } = this;
    return { first: valuesOf(streams.firstMessages), gaps: valuesOf(streams.gaps), calls: valuesOf(record.latencies) };
  }
}

/** In ascending order and whole milliseconds. */
function valuesOf(histogram: LatencyHistogram): number[] {
  const { count } = histogram;
  return Array.from({ length: count }, (_, at) => Math.round(histogram.percentileMs((100 * (at + 0.5)) / count)));
}

describe("the load tester's timing of streams", () => {
  it('counts how late a call was sent in its first message and its latency, but in no gap', () => {
    const run = new Run();
    run.clock.standStill(100);
    const stream = run.open(40);
    run.receive(stream, 10, 5, 7);
    stream.succeed();
    expect(run.timesMs()).to.eql({ first: [50], gaps: [5, 7], calls: [62] });
    expect(valuesOf(run.timeline.at(110).firstMessages)).to.eql([50]);
    expect(run.timeline.at(110).messages).to.equal(3);
  });

  it('measures only the later gaps and messages of a stream from the warm-up, but charts all', () => {
    const run = new Run({ hasWarmup: true });
    const [early, late] = [run.open(), run.open()];
    run.receive(early, 10, 5);
    run.open().fail(TIMEOUT);
    run.period.isMeasuring = true;
    run.receive(early, 7);
    run.receive(late, 1);
    early.succeed();
    expect(run.timesMs()).to.eql({ first: [], gaps: [7], calls: [] });
    expect([run.streams.total.received.messages, run.streams.ofSuccesses.received.messages]).to.eql([2, 0]);
    expect([run.timeline.at(0).messages, run.streams.isEndless]).to.eql([4, false]);
  });

  for (const [name, waitsMs, lastWaitMs, hasReplies, expected] of [
    ['counts the wait for a first message that never comes', [], 30, true, { first: [32], gaps: [], calls: [32] }],
    ['counts a stall before a failure as a gap', [10, 5], 5, true, { first: [12], gaps: [5, 5], calls: [22] }],
    ['ignores a wait that a failure has cut short', [10, 5], 4, true, { first: [12], gaps: [5], calls: [21] }],
    ['counts no wait for a failed upload', [], 30, false, { first: [], gaps: [], calls: [32] }],
  ] as const) {
    it(name, () => {
      const run = new Run();
      const stream = run.open(2);
      run.receive(stream, ...waitsMs);
      run.clock.standStill(lastWaitMs);
      stream.fail(TIMEOUT, hasReplies);
      expect(run.timesMs()).to.eql(expected);
      expect([run.record.failed, run.streams.silent, run.streams.openWaitMs]).to.eql([1, 0, 0]);
    });
  }

  it('gives stopped feeds no latency, and reports the silent ones and the longest wait', () => {
    const run = new Run();
    const [silent, active] = [run.open(), run.open()];
    run.receive(active, 20);
    run.clock.standStill(10);
    run.period.end();
    for (const stream of [silent, active]) stream.fail(CANCELLED);
    expect(run.timesMs()).to.eql({ first: [20, 30], gaps: [10], calls: [] });
    expect(run.record).to.include({ stopped: 2, failed: 0 });
    expect([run.streams.silent, run.streams.openWaitMs, run.period.hasStoppedFeeds]).to.eql([1, 30, true]);
  });

  it('gives a stopped stream a latency once another has ended, unless its reader had left', () => {
    for (const isWhole of [true, false]) {
      const run = new Run();
      const [finished, stopped] = [run.open(), run.open()];
      run.clock.standStill(10);
      finished.succeed(isWhole);
      run.clock.standStill(10);
      run.period.end();
      stopped.fail(CANCELLED);
      expect(run.timesMs().calls).to.eql(isWhole ? [10, 20] : [10]);
    }
  });

  it('counts messages and bytes in total, during the load, and of successful calls', () => {
    const run = new Run();
    const [good, bad] = [run.open(), run.open()];
    good.sendList([new Uint8Array(10)]);
    bad.sendList([new Uint8Array(100)]);
    good.send('é');
    good.receive([1, 2, 3]);
    bad.receive('x');
    run.period.end();
    good.succeed();
    bad.fail(TIMEOUT);
    const { total, duringLoad, ofSuccesses } = run.streams;
    expect(total).to.eql({ sent: { messages: 2, bytes: 12 }, received: { messages: 2, bytes: 5 } });
    expect(duringLoad).to.eql({ sent: { messages: 1, bytes: 2 }, received: { messages: 2, bytes: 5 } });
    expect(ofSuccesses).to.eql({ sent: { messages: 2, bytes: 12 }, received: { messages: 1, bytes: 4 } });
  });

  for (const [name, isEndless, loadMs, opens, graceMs] of [
    ['a feed when the load ends', true, 5_000, 'before', 0],
    ['a finite stream 30 s after a short load', false, 5_000, 'before', 30_000],
    ['a finite stream after the length of a long load', false, 50_000, 'before', 50_000],
    ['a feed that is opened after the load 1 s later', true, 5_000, 'after', 1_000],
    ['a finite stream that is opened after the load 30 s later', false, 5_000, 'after', 30_000],
  ] as const) {
    it(`stops ${name}`, async () => {
      const run = new Run();
      if (!isEndless) run.open().succeed();
      const before = run.open();
      run.clock.standStill(loadMs);
      run.period.end();
      const { stopped } = opens === 'before' ? before : run.open();
      await run.clock.runUntil(() => stopped.aborted, 100_000);
      expect(run.clock.nowMs() - loadMs).to.equal(graceMs);
    });
  }

  it('stops finite streams once the test is both interrupted and ended, in either order', () => {
    const steps = [(run: Run) => run.interrupt.abort(), (run: Run) => run.period.end()];
    for (const order of [steps, steps.toReversed()]) {
      const run = new Run();
      run.open().succeed();
      const { stopped } = run.open();
      const states = order.map((step) => {
        step(run);
        return stopped.aborted;
      });
      expect(states).to.eql([false, true]);
    }
  });
});
