import { expect } from 'chai';
import { type Measurement, measureLoad, type TestPlan } from '../../../../src/cli/load/measure-load.js';
import { LoadRecord } from '../../../../src/cli/load/record.js';
import { systemLoadClock } from '../../../../src/cli/load/run-load.js';
import { Schedule } from '../../../../src/cli/load/schedule.js';
import { RpcError } from '../../../../src/index.js';
import { asInputConsumed } from '../../../../src/rpc/messages/consumed-input.js';
import { FakeLoadClock } from './fake-clock.js';

interface Trial {
  readonly record: LoadRecord;
  readonly outcome: Measurement;
  readonly peak: number;
  readonly started: number;
}

/** Runs a plan against calls that take `serviceMs(n, nowMs)`, or fail when that is not a number. */
async function trial(
  plan: TestPlan,
  serviceMs: (call: number, nowMs: number) => number | Error,
  abort = new AbortController(),
): Promise<Trial> {
  const clock = new FakeLoadClock();
  const record = new LoadRecord({ ended: abort.signal });
  let inProgress = 0;
  let peak = 0;
  let started = 0;
  const call = async (): Promise<void> => {
    started += 1;
    inProgress += 1;
    peak = Math.max(peak, inProgress);
    const service = serviceMs(started, clock.nowMs());
    try {
      if (service instanceof Error) throw service;
      await clock.sleep(service);
    } finally {
      inProgress -= 1;
    }
  };
  const outcome = await clock.run(measureLoad(plan, { call, record, clock, signal: abort.signal }));
  return { record, outcome, peak, started };
}

describe('a closed-loop load', () => {
  const plan: TestPlan = { concurrency: 4, durationMs: 1_000, ratePerSecond: undefined };

  it('counts an upload that has consumed its input under the cause of its failure', async () => {
    const rejected = asInputConsumed(RpcError.of('OVERLOADED', 'full')) as RpcError;
    const { record } = await trial(plan, (call) => (call === 1 ? rejected : 10));
    expect(record.errorCounts()).to.deep.equal([
      { code: 'RESOURCE_EXHAUSTED', reason: 'OVERLOADED', count: 1, message: 'full' },
    ]);
  });

  it('keeps the given number of calls in flight for its duration', async () => {
    const { record, peak, outcome } = await trial(plan, () => 10);
    expect(peak).to.equal(4);
    expect(record.calls).to.equal(400);
    expect(outcome.elapsedMs).to.equal(1_000);
    expect(record.latencies.percentileMs(50)).to.be.closeTo(10, 0.02);
  });

  it('waits for in-flight calls at its end', async () => {
    const { record, outcome } = await trial(plan, () => 700);
    expect(record.calls).to.equal(8);
    expect(outcome.elapsedMs).to.equal(1_400);
  });

  it('counts failures by code and reason, and does not spin on calls that fail immediately', async () => {
    const { record, started } = await trial(plan, (call) =>
      call % 2 === 0 ? RpcError.of('NO_WORKER', 'none') : new TypeError('broken'),
    );
    expect(started).to.equal(400);
    expect(record.calls).to.equal(0);
    expect(record.failed).to.equal(400);
    expect(record.errorCounts().map(({ code, reason, count }) => [code, reason, count])).to.have.deep.members([
      ['UNAVAILABLE', 'NO_WORKER', 200],
      ['SCRIPT', 'TypeError', 200],
    ]);
  });

  it('ends early on request', async () => {
    const abort = new AbortController();
    const { record } = await trial(
      plan,
      (call) => {
        if (call === 9) abort.abort();
        return 10;
      },
      abort,
    );
    // The ninth call is still answered; nobody sends another.
    expect(record.calls).to.equal(9);
  });
});

describe('an open-loop load', () => {
  it('sends calls at the target rate, regardless of earlier ones', async () => {
    const { record, peak, outcome } = await trial(
      { concurrency: 1_000, durationMs: 1_000, ratePerSecond: 500 },
      () => 100,
    );
    expect(record.calls).to.equal(500);
    expect(peak).to.be.within(49, 52);
    expect(outcome.unsent).to.equal(0);
  });

  it('charges a stall to every call that it delayed', async () => {
    // One call at a time; the first takes 500 ms, the others nothing: 250 were due behind it.
    const plan: TestPlan = { concurrency: 1, durationMs: 1_000, ratePerSecond: 500 };
    const { record, outcome } = await trial(plan, (call) => (call === 1 ? 500 : 0));
    expect([record.calls, outcome.unsent]).to.deep.equal([500, 0]);
    expect(record.latencies.percentileMs(100)).to.be.closeTo(500, 2);
    // Half of the calls waited, evenly from 0 to 500 ms: the 75th percentile lies in the middle of them.
    expect(record.latencies.percentileMs(75)).to.be.greaterThan(100);
  });

  it('reports how many calls were due and could not be sent', async () => {
    const plan: TestPlan = { concurrency: 2, durationMs: 1_000, ratePerSecond: 100 };
    const { record, outcome } = await trial(plan, () => 10_000);
    expect(record.calls).to.equal(2);
    expect(outcome.unsent).to.equal(98);
  });

  it('continues after failures', async () => {
    const plan: TestPlan = { concurrency: 10, durationMs: 1_000, ratePerSecond: 100 };
    const { record } = await trial(plan, (call) => (call <= 50 ? RpcError.of('NO_WORKER', 'none') : 1));
    expect([record.failed, record.calls]).to.deep.equal([50, 50]);
  });

  it('makes at least one call, however low the rate', async () => {
    const { record } = await trial({ concurrency: 1, durationMs: 100, ratePerSecond: 0.1 }, () => 1);
    expect(record.calls).to.equal(1);
  });
});

describe('a load with a fixed number of calls', () => {
  const plan = { concurrency: 4, durationMs: Number.POSITIVE_INFINITY, calls: 10 };

  for (const ratePerSecond of [undefined, 1_000]) {
    it(`makes exactly that many after its warm-up, in ${ratePerSecond ? 'an open' : 'a closed'} loop`, async () => {
      const { record, started, outcome } = await trial({ ...plan, ratePerSecond, warmupMs: 100 }, () => 50);
      expect([record.calls, outcome.unsent]).to.deep.equal([10, 0]);
      expect(started).to.be.within(18, 22);
    });
  }

  it('counts failed calls, and ends at its duration if that comes first', async () => {
    const failing = await trial({ ...plan, ratePerSecond: undefined }, () => RpcError.of('NO_WORKER', 'none'));
    expect(failing.record.failed).to.equal(10);
    expect((await trial({ ...plan, ratePerSecond: undefined, durationMs: 100 }, () => 60)).record.calls).to.equal(8);
  });
});

describe('the warm-up of a load', () => {
  it('is left out of the counts, the latencies and the errors', async () => {
    const plan = { concurrency: 100, durationMs: 1_000, warmupMs: 1_000, ratePerSecond: 100 };
    const { record, started } = await trial(plan, (call) => {
      if (call === 1) return new Error('cold');
      return call <= 100 ? 500 : 5;
    });
    expect([started, record.calls, record.failed]).to.deep.equal([200, 100, 0]);
    expect(record.latencies.latencies().max).to.be.closeTo(5, 0.01);
  });
});

describe('the iterations of a script', () => {
  const plan = { concurrency: 2, durationMs: 100, ratePerSecond: undefined, graceMs: 1_000 };

  it('fail if they outlast the grace period', async () => {
    const { record, outcome } = await trial(plan, (call) => (call === 1 ? 1e9 : 500));
    expect([record.calls, record.failed, outcome.elapsedMs]).to.deep.equal([1, 1, 1_100]);
    expect(record.errorCounts()[0]?.message).to.include('still running 1000 ms after');
  });

  it('get that period from the start of the last of a fixed number', async () => {
    const counted = { ...plan, calls: 3, durationMs: Number.POSITIVE_INFINITY };
    const { record, outcome } = await trial(counted, (call) => (call === 1 ? 1e9 : 500));
    expect([record.calls, record.failed]).to.deep.equal([2, 1]);
    expect(outcome.elapsedMs).to.be.within(1_500, 1_520);
    const limited = await trial({ ...counted, durationMs: 5_000 }, () => 4_000);
    expect(limited.record.calls).to.equal(2);
  });

  it('do not block a fixed number if all callers hang', async () => {
    const counted = { ...plan, calls: 5, durationMs: Number.POSITIVE_INFINITY };
    const { record } = await trial(counted, (call) => (call <= 2 ? 60_000 : 1));
    expect([record.calls, record.failed]).to.deep.equal([3, 2]);
  });

  it('are stopped, and do not fail, when the test is interrupted', async () => {
    const abort = new AbortController();
    const interrupting = (call: number) => {
      if (call === 2) abort.abort();
      return 1e9;
    };
    const { record } = await trial(plan, interrupting, abort);
    expect([record.calls, record.failed, record.stopped]).to.deep.equal([0, 0, 2]);
  });

  it('let timers run although they do no I/O', async () => {
    let [nowMs, ticks] = [0, 0];
    const sleep = () => systemLoadClock.sleep(0).then(() => void ticks++);
    const call = async () => void nowMs++;
    const target = {
      call,
      record: new LoadRecord(),
      clock: { nowMs: () => nowMs, sleep },
      signal: new AbortController().signal,
    };
    await measureLoad({ ...plan, durationMs: 10_000 }, target);
    expect(ticks).to.be.greaterThan(30);
  });
});

describe('the schedule of an open loop', () => {
  it('gives each call the time at which it was due, once', () => {
    const schedule = new Schedule(1_000, { ratePerSecond: 100, durationMs: 50 });
    const take = (nowMs: number, count: number) => Array.from({ length: count }, () => schedule.take(nowMs));
    expect(schedule.take(999)).to.equal(undefined);
    expect(take(1_025, 4)).to.deep.equal([1_000, 1_010, 1_020, undefined]);
    expect(schedule.countOverdue(1_045)).to.equal(2);
    expect(take(9_999, 3)).to.deep.equal([1_030, 1_040, undefined]);
  });

  it('has a call for each whole interval, despite rounding errors', () => {
    for (let hundredths = 1; hundredths <= 1_000; hundredths++) {
      const schedule = new Schedule(0, { ratePerSecond: hundredths / 100, durationMs: 100_000 });
      expect(schedule.countOverdue(100_000)).to.equal(hundredths);
    }
  });
});
