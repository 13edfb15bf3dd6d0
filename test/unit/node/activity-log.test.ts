import { expect } from 'chai';
import { LatencyHistogram } from '../../../src/base/index.js';
import { ActivityLog } from '../../../src/node/activity-log.js';
import { decodeNodeActivity } from '../../../src/node/index.js';
import { ClassLatency, type MethodLatency } from '../../../src/rpc/index.js';
import { SimulatedClock } from '../../../src/testing/index.js';
import { EndpointCounters } from '../../../src/transport/endpoint-counters.js';

const CALLS = { inFlight: 0, started: 0, failed: 0, handlerMs: none(), recentHandlerMs: none() };
const STATS = {
  id: 'w1',
  role: 'worker',
  uptimeMs: 1,
  isDraining: false,
  connections: 0,
  inFlight: 0,
  calls: { control: CALLS, data: CALLS, bulk: CALLS },
};

function none() {
  return { count: 0, p50Ms: 0, p99Ms: 0 };
}

function logWith(latencies: readonly MethodLatency[]) {
  const clock = new SimulatedClock();
  const counters = {
    controlCallsStarted: 0,
    dataCallsStarted: 0,
    bulkCallsStarted: 0,
    dataCallsFailed: 0,
    bulkCallsFailed: 0,
  };
  const server = {
    counters,
    handlerLatency: new ClassLatency(),
    methods: { latencies: () => latencies, outcomes: () => [] },
  };
  let busyMs = 0;
  const log = new ActivityLog({
    server: () => server as never,
    endpoint: { counters: new EndpointCounters() },
    bulkEndpoint: undefined,
    clock,
    busyMs: () => busyMs,
    paths: () => [{ to: 'd1', roundTripMs: 0.4, missed: 0 }],
  });
  const work = (ms: number): void => {
    busyMs += ms;
  };
  return { clock, counters, server, log, work, report: () => decodeNodeActivity({ stats: STATS, ...log.report() }) };
}

describe('a node’s record of its last hour', () => {
  it('has the calls, latencies and load of each step', async () => {
    const { clock, counters, server, work, report } = logWith([]);
    expect(report().history.data).to.deep.equal([]);
    counters.dataCallsStarted = 30;
    counters.dataCallsFailed = 3;
    server.handlerLatency.data.record(8);
    work(7_500);
    await clock.advance(15_000);
    counters.dataCallsStarted = 40;
    await clock.advance(16_000);
    const { history, paths } = report();
    expect(history).to.deep.include({ data: [30, 10], failed: [3, 0], load: [0.5, 0], ageMs: 1_000 });
    expect(history.p99Ms[0]).to.be.within(7, 9);
    expect(paths).to.deep.equal([{ to: 'd1', roundTripMs: 0.4, missed: 0 }]);
  });

  it('keeps an hour and no more', async () => {
    const { clock, report } = logWith([]);
    await clock.advance(5_000_000);
    expect(report().history.load).to.have.length(240);
  });

  it('has the methods of the last minutes, without those of the framework', async () => {
    const latency = new LatencyHistogram();
    const of = (method: string, code: 'OK' | 'INTERNAL'): MethodLatency => ({
      method,
      trafficClass: 'data',
      code,
      latency,
    });
    const { clock, report } = logWith([
      of('text.count', 'OK'),
      of('text.count', 'INTERNAL'),
      of('flotilla.node.ping', 'OK'),
    ]);
    latency.record(1);
    const [method, ...others] = report().methods;
    expect(others).to.deep.equal([]);
    expect(method).to.deep.include({ method: 'text.count', failed: 1 });
    const merged = new LatencyHistogram();
    merged.addFilled(method?.buckets ?? []);
    expect(merged.count).to.equal(2);
    await clock.advance(601_000);
    expect(report().methods).to.deep.equal([]);
  });
});

describe('the recent calls in a node’s report', () => {
  const decode = (recentCalls: unknown) => decodeNodeActivity({ ...logWith([]).report(), recentCalls });
  const failing = (message: string, code = 'INTERNAL') => {
    const faults = { codes: [{ code, count: 3 }], sinceMs: 1, latest: { code, atMs: 1, message } };
    return { method: 'shop.pay', calls: 3, servedAtMs: 0, faults };
  };

  it('may be missing', () => {
    expect(decode(undefined).recentCalls).to.equal(undefined);
  });

  it('are limited in size and number, and have only known codes', () => {
    expect(decode([failing('x'.repeat(512))]).recentCalls).to.have.length(1);
    for (const lie of [[failing('x'.repeat(513))], [failing('x', 'a text')], Array(2_049).fill(failing('x'))]) {
      expect(() => decode(lie)).to.throw('malformed activity');
    }
  });
});
