import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { expect } from 'chai';
import { barChartsOf } from '../../../benches/harness/bar-charts.js';
import { drawBarCharts, drawTimelines } from '../../../benches/harness/plot.js';
import type { Row } from '../../../benches/harness/row.js';

describe('benchmark plots', () => {
  const row = (system: string, metric: string, value: number): Row => ({
    suite: 'rpc',
    case: 'echo',
    system,
    metric,
    value,
    unit: metric === 'rps' ? 'calls/s' : 'ms',
  });
  const rows = [row('addon', 'rps', 1_234), row('http2', 'rps', 87), row('http2', 'p99Ms', 3), row('http2', 'x', 5)];
  const echo = { case: 'echo', metric: 'rps', title: 'Echo', unit: 'Calls per second', better: 'higher' } as const;
  const draw = (drawn: readonly Row[], suite: Parameters<typeof barChartsOf>[1] = {}) =>
    drawBarCharts(barChartsOf(drawn, suite));

  it('draws the measured charts of the suite, with names, values and the better direction', () => {
    const svg = draw(rows, { charts: [echo, { ...echo, case: 'other', title: 'Other' }] });
    expect(svg).to.match(/^<svg xmlns=/);
    for (const text of ['Echo', 'Calls per second, higher is better', 'Flotilla (addon)', 'node:http2', '1,200', '87'])
      expect(svg).to.include(`>${text}<`);
    expect(svg).not.to.match(/Other|p99Ms/);
  });

  it('makes a bar six times as long for six times the value', () => {
    const svg = draw([row('addon', 'rps', 600), row('http2', 'rps', 100)]);
    const [long = 0, short = 0] = [...svg.matchAll(/<rect [^>]*width="([\d.]+)"/g)].map((match) => Number(match[1]));
    expect(long / short).to.be.closeTo(6, 0.01);
  });

  it('explains the line for the spread only if there is one', () => {
    expect(draw(rows)).not.to.include('confidence interval');
    expect(draw([{ ...row('addon', 'rps', 2), min: 1, max: 4 }])).to.include('confidence interval');
  });

  it('draws the same bytes from saved results', () => {
    expect(draw(JSON.parse(JSON.stringify(rows)))).to.equal(draw(rows));
  });

  it('without charts, draws the chosen metrics, or else the first one and the p99', () => {
    const headings = (plotted?: string[]) =>
      barChartsOf(rows, plotted === undefined ? {} : { plotted }).map(({ title, better }) => `${title} ${better}`);
    expect(headings()).to.deep.equal(['echo: rps higher', 'echo: p99Ms lower']);
    expect(headings(['x', 'missing'])).to.deep.equal(['echo: x lower']);
  });

  it('without charts, leaves out no case, even if it has other metrics or no positive value', () => {
    const more = [...rows, { ...row('flotilla', 'growth', -0.25), case: 'slope' }];
    expect(draw(more, { plotted: ['rps'] }))
      .to.include('>slope: growth<')
      .and.include('>-0.25<');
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

  const saved = existsSync('benches/results') ? readdirSync('benches/results') : [];
  for (const name of ['rpc', 'raft'].filter((suite) => saved.includes(`${suite}.json`))) {
    it(`${name}.svg in the book shows the saved results`, async () => {
      const suite = (await import(`../../../benches/suites/${name}.js`))[`${name}Suite`];
      const svg = draw(JSON.parse(readFileSync(`benches/results/${name}.json`, 'utf8')), suite);
      const command = `npm run bench -- ${name} --from benches/results/${name}.json --plot book/src/reference/${name}.svg`;
      expect(readFileSync(`book/src/reference/${name}.svg`, 'utf8') === svg, `run ${command}`).to.equal(true);
    });
  }
});
