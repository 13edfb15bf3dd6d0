import { expect } from 'chai';
import { drawPlot, drawTimelines } from '../../../benches/harness/plot.js';

describe('benchmark plots', () => {
  const row = (system: string, metric: string, value: number) => ({
    suite: 'rpc',
    case: 'echo',
    system,
    metric,
    value,
    unit: metric === 'rps' ? 'calls/s' : 'ms',
  });
  const rows = [row('flotilla', 'rps', 1_234), row('http2', 'rps', 87), row('http2', 'p99Ms', 3), row('http2', 'x', 5)];

  it('is an SVG image with a chart for each metric, and the value at each bar', () => {
    const svg = drawPlot(rows);
    expect(svg).to.match(/^<svg xmlns=/);
    for (const text of ['rps (calls/s)', 'p99Ms (ms)', '>1,230<', '>87<', '>flotilla<', '>echo<'])
      expect(svg).to.include(text);
    expect(svg).not.to.include('x (ms)');
  });

  it('draws timelines with the same title in one chart, whose latency axis starts at 0', () => {
    const points = [
      [1, 400],
      [2, 500],
    ] as const;
    const line = (title: string, label: string) => ({ title, label, points, beginSeconds: 1, endSeconds: 2 });
    const svg = drawTimelines([
      line('slow', 'Flotilla'),
      line('slow', 'etcd'),
      { ...line('fast', 'etcd'), endSeconds: undefined },
    ]);
    expect(svg.match(/(?<=\(ms\): )\w+/g)).to.deep.equal(['slow', 'fast']);
    for (const text of ['>Flotilla<', '>etcd<', '>100<', '>500<']) expect(svg).to.include(text);
  });

  it('leaves out no case, even if it has other metrics or no positive value', () => {
    const more = [...rows, { ...row('flotilla', 'growth', -0.25), case: 'slope' }];
    for (const metrics of [undefined, ['rps']])
      expect(drawPlot(more, metrics)).to.include('>slope<').and.include('>-0.25<');
  });

  it('gives a case no lines for the systems of other cases', () => {
    const svg = drawPlot([row('gzip', 'rps', 1), { ...row('lease', 'rps', 2), case: 'reads' }]);
    expect(svg.match(/<title>rps</g)).to.have.length(2);
  });

  it('shows the metrics that the suite has chosen', () => {
    expect(drawPlot(rows, ['x', 'missing']))
      .to.include('x (ms)')
      .and.not.to.include('rps');
  });
});
