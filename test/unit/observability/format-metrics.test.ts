import { expect } from 'chai';
import { LatencyHistogram } from '../../../src/base/index.js';
import { formatMetrics, formatProcessMetrics } from '../../../src/observability/format-metrics.js';
import { countersOf, durations, type Metric, single } from '../../../src/observability/metric.js';
import { promtool } from '../../support/promtool.js';

function node(...metrics: readonly Metric[]) {
  return { id: 'w1', metrics: () => metrics };
}

describe('metrics', () => {
  it('are the Prometheus text format, labels escaped', async () => {
    const samples = [{ labels: { state: 'a"b\\c\nd', zone: 'z' }, value: 2 }, { value: 0.5 }];
    const text = await formatMetrics(node({ name: 'workers', type: 'gauge', help: 'Workers.', samples }));
    expect(text).to.equal(
      '# HELP flotilla_workers Workers.\n# TYPE flotilla_workers gauge\n' +
        'flotilla_workers{state="a\\"b\\\\c\\nd",zone="z"} 2\nflotilla_workers 0.5\n',
    );
  });

  it('name counters in snake case with _total, and skip non-numeric values', () => {
    const labels = undefined;
    const help = 'Attempts of a call that followed a failed one.';
    expect(countersOf({ clientRetries: 3, name: 'x' })).to.deep.equal([
      { ...single('counter', 'client_retries_total', help, 3), samples: [{ labels, value: 3 }] },
    ]);
  });

  it('have histograms in seconds, with the exact number and sum of the samples', async () => {
    const latency = new LatencyHistogram();
    for (const ms of [0.1, 1, 3, 100_000]) latency.record(ms);
    const text = await formatMetrics(node(durations('wait_seconds', 'Waits.', [{ labels: { a: 'b' }, latency }])));
    expect(text).to.include('flotilla_wait_seconds_bucket{a="b",le="0.000128"} 1\n');
    expect(text).to.include('flotilla_wait_seconds_bucket{a="b",le="0.002048"} 2\n');
    expect(text).to.include('flotilla_wait_seconds_bucket{a="b",le="0.004096"} 3\n');
    expect(text).to.include('flotilla_wait_seconds_bucket{a="b",le="+Inf"} 4\n');
    expect(text).to.match(/^flotilla_wait_seconds_sum{a="b"} 100\.0041\nflotilla_wait_seconds_count{a="b"} 4$/m);
  });

  it('of several nodes in a process share names, and differ in the label node', async () => {
    const up = node(single('gauge', 'up', 'Up.', 1));
    const text = await formatMetrics(up, { ...up, id: 'w2' });
    expect(text.match(/^# TYPE/gm)).to.have.length(1);
    expect(text).to.include('flotilla_up{node="w1"} 1\nflotilla_up{node="w2"} 1\n');
  });

  it('of the process have names that Prometheus accepts', async function () {
    const text = await formatProcessMetrics();
    expect(text).to.include('process_open_fds');
    const said = promtool(this, ['check', 'metrics'], text);
    expect(said).to.equal('0 ');
  });
});
