import { expect } from 'chai';
import type { TestPlan } from '../../../../src/cli/load/measure-load.js';
import { RpcError } from '../../../../src/index.js';
import { hasSlots, type Service, simulate, takes } from './simulate.js';

/** Latencies that are spread evenly from 1 to 9 s, in an irregular order. */
const spread = () => takes((call) => 1_000 + 8_000 * ((call * 0.618_034) % 1));
const straggler = (slow: number, othersMs: number) => takes((call) => (call === slow ? 10_000 : othersMs));
const repliesFrom =
  (atMs: number): Service =>
  (_, clock) =>
    clock.sleep(Math.max(1, atMs - clock.nowMs()));
const UNLIMITED = Number.POSITIVE_INFINITY;

describe('the throughput of a load test', () => {
  for (const ratePerSecond of [0.1, 0.25, 2.5, 12.5, 100, 10_000]) {
    it(`is the offered ${ratePerSecond} calls/s, with the true latency, if the service keeps up`, async () => {
      const [durationMs, latencyMs] = ratePerSecond > 100 ? [1_000, 20] : [15_000, 4_000];
      const report = await simulate({ ratePerSecond, durationMs }, takes(latencyMs));
      expect(report).to.deep.include({ callsPerSecond: ratePerSecond, verdict: 'passed', notes: [] });
      for (const value of Object.values(report.latencyMs)) expect(value).to.be.closeTo(latencyMs, latencyMs / 1_000);
    });
  }

  const CASES: [string, Partial<TestPlan>, () => Service, number][] = [
    ['one slow call in an open loop', { ratePerSecond: 100, durationMs: 5_000 }, () => straggler(450, 1), 100],
    ['a slow first call in an open loop', { ratePerSecond: 100, durationMs: 5_000 }, () => straggler(1, 1), 100],
    ['one slow call in a closed loop', { concurrency: 10, durationMs: 5_000 }, () => straggler(450, 100), 100],
    [
      'one slow call among a fixed number',
      { concurrency: 10, calls: 500, durationMs: UNLIMITED },
      () => straggler(490, 100),
      100,
    ],
    ['a fixed number at a low rate', { ratePerSecond: 0.1, calls: 3, durationMs: UNLIMITED }, () => takes(5), 0.1],
    [
      'one fast call among slow ones',
      { calls: 65, durationMs: UNLIMITED },
      () => takes((call) => (call === 1 ? 1 : 1_000)),
      65,
    ],
    [
      'a slow last tenth of a fixed number',
      { concurrency: 1, calls: 100, durationMs: UNLIMITED },
      () => takes((call) => (call > 90 ? 20_000 : 10)),
      99 / 180.9,
    ],
    ['a service that replies only after the load', { ratePerSecond: 100 }, () => repliesFrom(15_000), 1_000 / 15],
    ['a stall that outlasts the warm-up', { ratePerSecond: 100, warmupMs: 5_000 }, () => repliesFrom(5_500), 100],
    ['callers in lockstep', {}, () => takes(3_000), 64 / 3],
    ['callers in lockstep after a warm-up', { warmupMs: 4_000 }, () => takes(3_000), 64 / 3],
    ['calls that outlast the test', {}, () => takes(30_000), 64 / 30],
    ['more callers than slots', {}, () => hasSlots(1, 1_000), 1],
    ['an overloaded fast service', { ratePerSecond: 300 }, () => hasSlots(1, 10), 100],
    ['an overloaded slow service', { ratePerSecond: 50 }, () => hasSlots(8, 3_000), 8 / 3],
    ['an overloaded service after a warm-up', { ratePerSecond: 300, warmupMs: 3_000 }, () => hasSlots(1, 10), 100],
    ['a service that stalls halfway', { ratePerSecond: 100 }, () => takes((call) => (call > 500 ? 60_000 : 1)), 50],
    ['varied latencies after a warm-up', { ratePerSecond: 50, warmupMs: 9_000 }, spread, 50],
    ['varied latencies in a closed loop after a warm-up', { warmupMs: 20_000, durationMs: 30_000 }, spread, 64 / 5],
  ];
  for (const [name, plan, service, expected] of CASES) {
    it(`is right for ${name}`, async () => {
      expect((await simulate(plan, service())).callsPerSecond).to.be.closeTo(expected, 0.02 * expected);
    });
  }

  it('is a whole number in its older field, unless that would be misleading', async () => {
    const reports = await Promise.all([0.1, 2.5, 10.3].map((ratePerSecond) => simulate({ ratePerSecond }, takes(1))));
    expect(reports.map(({ throughput }) => throughput)).to.deep.equal([0.1, 2.5, 10]);
  });

  it('counts only the successes of a service that fails half of its calls', async () => {
    const report = await simulate({ ratePerSecond: 10 }, async (call, clock) => {
      await clock.sleep(5_000);
      if (call % 2 === 0) throw RpcError.of('DEADLINE', 'too late');
    });
    expect(report).to.include({ throughput: 5, calls: 50, failed: 50, verdict: 'failed' });
  });

  for (const plan of [{ ratePerSecond: 12.8 }, {}]) {
    it(`comes with a note if ${plan.ratePerSecond ? 'an open' : 'a closed'} loop is too short for its latencies`, async () => {
      const { throughput, notes } = await simulate(plan, spread());
      expect(throughput).to.be.below(12.8);
      expect(notes.join()).to.include('add a --warmup');
    });
  }
});

describe('the figures of streams', () => {
  /** Sends 100 bytes after 500 ms, and then every 100 ms. */
  const streams =
    (count: number): Service =>
    async (_call, clock, method, period) => {
      const stream = method.openStream(0);
      await clock.sleep(400);
      for (let sent = 0; sent < count; sent++) {
        await clock.sleep(100);
        if (count === UNLIMITED && period.ended.aborted) {
          const error = RpcError.of('CANCELLED_BY_CALLER', 'stopped');
          stream.fail(error);
          throw error;
        }
        stream.receive('é'.repeat(50));
      }
      stream.succeed();
    };

  const CASES: [string, Partial<TestPlan>, number, number][] = [
    ['an open loop', { ratePerSecond: 10 }, 46, 460],
    ['an open loop after a warm-up', { ratePerSecond: 10, warmupMs: 7_000 }, 46, 460],
    ['a closed loop', { concurrency: 6 }, 26, 52],
    ['endless feeds', { concurrency: 6 }, UNLIMITED, 57],
    ['endless feeds that began in the warm-up', { concurrency: 6, warmupMs: 1_050 }, UNLIMITED, 60],
  ];
  for (const [name, plan, count, expected] of CASES) {
    it(`are right for ${name}`, async () => {
      const { stream, verdict, failed } = await simulate(plan, streams(count), 'gap.max<101ms,messages>50');
      expect([verdict, failed]).to.deep.equal(['passed', 0]);
      expect(stream?.received.messagesPerSecond).to.be.closeTo(expected, 0.02 * expected);
      expect(stream?.received.bytesPerSecond).to.be.closeTo(100 * expected, 2 * expected);
      expect(stream?.gapMs?.p50).to.be.closeTo(100, 0.1);
      if (count < UNLIMITED) expect(stream?.firstMessageMs?.max).to.be.closeTo(500, 0.5);
    });
  }

  for (const [figure, messages] of [
    ['first', 0],
    ['gap', 5],
  ] as const) {
    it(`include the open wait of a feed that stalls after ${messages} messages`, async () => {
      const stalling: Service = async (call, clock, method, period) => {
        if (call > 1) return await streams(UNLIMITED)(call, clock, method, period);
        const stream = method.openStream(0);
        for (let sent = 0; sent < messages; sent++) stream.receive(1);
        await clock.sleep(10_001);
        stream.fail(RpcError.of('CANCELLED_BY_CALLER', 'stopped'));
      };
      const { thresholds } = await simulate({ concurrency: 6 }, stalling, `${figure}.max<1s`);
      expect(thresholds[0]?.value).to.be.closeTo(10_001, 10);
    });
  }
});
