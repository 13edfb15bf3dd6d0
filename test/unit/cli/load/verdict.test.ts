import { expect } from 'chai';
import * as fc from 'fast-check';
import type { TestPlan } from '../../../../src/cli/load/measure-load.js';
import { HICCUP_MS } from '../../../../src/cli/load/run-load.js';
import { RpcError } from '../../../../src/index.js';
import type { FakeLoadClock } from './fake-clock.js';
import { hasSlots, type Service, simulate, takes } from './simulate.js';

/** What a service does with one call. A call that hangs takes for ever. */
interface Handling {
  readonly ms: number;
  readonly fails?: boolean;
}

const NEVER = Number.POSITIVE_INFINITY;

/** Waits as a caller does: until the call ends, times out or is cancelled. */
async function wait(clock: FakeLoadClock, { ms, fails }: Handling, timeoutMs: number, signal?: AbortSignal) {
  await clock.sleep(Math.min(ms, timeoutMs), signal);
  if (signal?.aborted) throw RpcError.of('CANCELLED_BY_CALLER', 'stopped');
  if (ms > timeoutMs) throw RpcError.of('DEADLINE', 'no reply');
  if (fails) throw RpcError.of('CONNECTION_LOST', 'gone');
}

function worstOf(...all: Handling[]): Handling {
  return { ms: Math.max(...all.map(({ ms }) => ms)), fails: all.some(({ fails }) => fails) };
}

type Calls = (call: number) => Handling;

/** A unary call, or the wait for a job. In a script, it is measured both as an iteration and in the row of its method. */
const unary =
  (calls: Calls, timeoutMs: number): Service =>
  (call, clock, method) =>
    method.reply(() => wait(clock, calls(call), timeoutMs));

/** An iteration that passes the script's signal to its call. */
const stoppable =
  (calls: Calls, timeoutMs: number): Service =>
  (call, clock, method, period) =>
    method.reply(() => wait(clock, calls(call), timeoutMs, period.ended));

/** A stream with one message, which comes before or after its delay. */
const streamOf =
  (delayed: 'first' | 'end') =>
  (calls: Calls, timeoutMs: number): Service =>
  async (call, clock, method) => {
    const stream = method.openStream(0);
    try {
      if (delayed === 'end') stream.receive(1);
      await wait(clock, calls(call), timeoutMs, stream.stopped);
      stream.receive(1);
      stream.succeed();
    } catch (error) {
      stream.fail(error);
      throw error;
    }
  };

describe('a worse service never gets a better verdict', () => {
  const CALLS = 20;
  /** Some calls, as the better service handles them, and what the worse one adds to that. */
  const faults = fc.array(
    fc.record({
      call: fc.integer({ min: 1, max: CALLS }),
      own: fc.record({ ms: fc.constantFrom(150, 400, 1_500, 1_500, NEVER) }),
      added: fc.record({ ms: fc.constantFrom(10, 1_500, NEVER, NEVER), fails: fc.boolean() }),
    }),
    { minLength: 1, maxLength: 3 },
  );
  /** The time that the worse service takes for all calls. */
  const slowdown = fc.oneof({ arbitrary: fc.constant(10), weight: 3 }, fc.constantFrom(1_500, NEVER));
  const plans = fc.constantFrom<Partial<TestPlan>>(
    { ratePerSecond: 20, durationMs: 1_000 },
    { ratePerSecond: 8, durationMs: 2_500 },
    { ratePerSecond: 8, durationMs: 2_500, concurrency: 2 },
    { concurrency: 5, calls: CALLS, durationMs: 2_500 },
  );
  const limits = (...figures: string[]) =>
    fc
      .tuple(
        fc.option(fc.tuple(fc.constantFrom(...figures), fc.constantFrom('<100', '<=400', '<1s', '<2s'))),
        fc.constantFrom('', 'errors<=25%', 'errors<=4', 'errors<=4,unsent<=50%'),
      )
      .map(([latency, errors]) => [latency?.join(''), errors].filter(Boolean).join() || undefined);

  const KINDS = [
    ['unary calls', unary, [200, 2_000], limits('p90', 'p95', 'max', 'mean')],
    ['the rows of a script', unary, [200, 2_000], limits('a.b:p90', 'a.b:p95', 'a.b:max', 'a.b:mean')],
    ['iterations that the end of the test stops', stoppable, [2_000, 30_000], limits('p90', 'max', 'mean')],
    ['streams that start late', streamOf('first'), [2_000, NEVER], limits('p90', 'max', 'first.p90', 'first.max')],
    ['streams that stall', streamOf('end'), [2_000, NEVER], limits('p90', 'max', 'mean', 'gap.max')],
  ] as const;
  for (const [name, service, timeouts, thresholds] of KINDS) {
    it(`in a test of ${name}`, async () => {
      const timeout = fc.constantFrom<number>(...timeouts);
      await fc.assert(
        fc.property(plans, timeout, thresholds, faults, slowdown, async (plan, timeoutMs, limit, all, ms) => {
          // If every stream has sent a message and then pauses for less than a hiccup until the test ends, all look like healthy feeds.
          fc.pre(name !== 'streams that stall' || ms === 10 || Number(plan.durationMs) > HICCUP_MS);
          const at = (call: number) => all.filter((fault) => fault.call === call);
          const better: Calls = (call) => worstOf({ ms: 10 }, ...at(call).map(({ own }) => own));
          const worse: Calls = (call) => worstOf({ ms }, better(call), ...at(call).map(({ added }) => added));
          const isScript = limit?.includes(':') === true;
          const passes = async (calls: Calls): Promise<boolean> =>
            (await simulate({ ...plan, isScript }, service(calls, timeoutMs), limit)).verdict === 'passed';
          return !(await passes(worse)) || (await passes(better));
        }),
        { numRuns: 60 },
      );
    });
  }

  it('in a test of throughput, if it has less capacity', async () => {
    const workMs = fc.integer({ min: 20, max: 120 });
    const plan = fc.constantFrom<Partial<TestPlan>>({ ratePerSecond: 40 }, { concurrency: 4 });
    await fc.assert(
      fc.property(plan, workMs, workMs, fc.integer({ min: 15, max: 40 }), async (load, one, other, rate) => {
        const passes = async (ms: number): Promise<boolean> =>
          (await simulate({ ...load, durationMs: 1_000 }, hasSlots(2, ms), `rate>=${rate}`)).verdict === 'passed';
        return !(await passes(Math.max(one, other))) || (await passes(Math.min(one, other)));
      }),
      { numRuns: 30 },
    );
  });
});

describe('calls without a reply', () => {
  const plan = { ratePerSecond: 50, durationMs: 2_000 };
  const hanging: Calls = (call) => ({ ms: call % 25 === 0 ? NEVER : 10 });

  it('count in the latencies with the time that they waited', async () => {
    const { latencyMs } = await simulate(plan, unary(hanging, 2_000));
    expect(latencyMs.p99).to.be.closeTo(2_000, 2);
  });

  it('miss a limit on a percentile that they reach, even if their timeout is shorter', async () => {
    const { thresholds } = await simulate(plan, unary(hanging, 200), 'p99<500ms,p96<500ms,mean<20ms');
    expect(thresholds.map(({ passed }) => passed)).to.deep.equal([false, true, true]);
    expect(thresholds[0]).to.include({ value: null, measured: '4 of 100 got no reply' });
    const streams = await simulate(plan, streamOf('first')(hanging, 200), 'first.p99<500ms,errors<5%');
    expect(streams.verdict).to.equal('failed');
  });

  it('include the wait for a job whose iteration was abandoned', async () => {
    const script = { ...plan, isScript: true, graceMs: 1_000 };
    const { thresholds } = await simulate(script, unary(hanging, NEVER), 'a.b:p99<1h,a.b:p95<1s');
    expect(thresholds.map(({ passed }) => passed)).to.deep.equal([false, true]);
  });

  it('include the unsent calls that a threshold allows', async () => {
    const limits = 'p50<1h,mean<1h,p10<1h';
    const { thresholds } = await simulate({ ...plan, concurrency: 1 }, takes(100), `${limits},unsent<90%`);
    expect(thresholds.map(({ passed }) => passed)).to.deep.equal([false, false, true, true]);
  });

  it('fail a test if some streams hang after a message, unless a threshold allows these errors', async () => {
    const streams = streamOf('end')(hanging, NEVER);
    expect(await simulate(plan, streams)).to.include({ verdict: 'failed', failed: 4 });
    expect(await simulate(plan, streams, 'errors<5%')).to.include({ verdict: 'passed' });
    expect(await simulate(plan, streams, 'errors<5%,p99<1h')).to.include({ verdict: 'failed' });
  });

  it('make a test incomplete if all streams hang after a message', async () => {
    const streams = streamOf('end')(() => ({ ms: NEVER }), NEVER);
    expect((await simulate(plan, streams)).verdict).to.equal('incomplete');
  });

  it('may be feeds that pause, if a threshold limits the longest gap', async () => {
    const feeds = streamOf('end')(() => ({ ms: NEVER }), NEVER);
    expect((await simulate(plan, feeds, 'gap.max<1m')).verdict).to.equal('passed');
    expect((await simulate(plan, feeds, 'gap.p50<1m')).verdict).to.equal('failed');
  });

  it('make a test incomplete sooner if a worker was lost', async () => {
    const feeds: Service = (call, clock, ...rest) =>
      clock.sleep(8_000).then(() => streamOf('end')(() => ({ ms: NEVER }), NEVER)(call, clock, ...rest));
    const lost = await simulate({ concurrency: 2 }, feeds, undefined, [{ atMs: 1, worker: 'w1', event: 'left' }]);
    expect([(await simulate({ concurrency: 2 }, feeds)).verdict, lost.verdict]).to.deep.equal(['passed', 'incomplete']);
  });
});

describe('a threshold at its boundary', () => {
  it('is met by a share of errors that equals it', async () => {
    const service = unary((call) => ({ ms: 1, fails: call <= 7 }), 100);
    const { thresholds } = await simulate({ ratePerSecond: 100, durationMs: 1_000 }, service, 'errors<=7%,errors<7%');
    expect(thresholds.map(({ passed }) => passed)).to.deep.equal([true, false]);
  });

  it('is met by a latency that equals it', async () => {
    const limits = 'max<=100ms,mean<=100ms,p50=100ms,p99<100ms,mean<100ms';
    const { thresholds } = await simulate({ ratePerSecond: 10, durationMs: 1_000 }, takes(100), limits);
    expect(thresholds.map(({ passed }) => passed)).to.deep.equal([true, true, true, false, false]);
  });

  for (const ratePerSecond of [12.34, 500]) {
    it(`is met by the offered ${ratePerSecond} calls/s, although the latencies vary`, async () => {
      const service = takes((call) => 1 + 200 * (((call - 1) * 0.618_034) % 1));
      const report = await simulate({ ratePerSecond, durationMs: 2_000 }, service, `rate>=${ratePerSecond}`);
      expect(report.problems).to.deep.equal([]);
    });
  }

  it('is missed by a service that is 2 % too slow', async () => {
    const report = await simulate({ ratePerSecond: 102, durationMs: 2_000 }, hasSlots(1, 10), 'rate>=102');
    expect(report.verdict).to.equal('failed');
  });
});

describe('a healthy service on a busy machine', () => {
  const paused: Service = (_, clock) => clock.sleep(clock.nowMs() < 1_700 ? 1 : Math.max(1, 2_300 - clock.nowMs()));

  it('passes if it is paused at the end of the load, while all slots are taken', async () => {
    const report = await simulate({ ratePerSecond: 100, durationMs: 2_000, concurrency: 5 }, paused, 'rate>=100');
    expect(report).to.include({ verdict: 'passed', calls: 200, unsent: 0 });
  });

  it('passes if its last stream takes much longer than all others', async () => {
    const service = streamOf('end')((call) => ({ ms: call === 20 ? 5_000 : 10 }), NEVER);
    expect(await simulate({ ratePerSecond: 10, durationMs: 2_000 }, service)).to.include({ verdict: 'passed' });
  });
});
