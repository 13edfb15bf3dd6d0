import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect } from 'chai';
import { formatMetrics } from '../../../src/index.js';
import { promtool } from '../../support/promtool.js';
import { PROJECT_ROOT, readProjectFile } from '../../unit/project/project-root.js';
import { healthyCluster } from './healthy-cluster.js';

/** Enough to fill the 5-minute ranges. A pending alert fails the test, so it need not outlast each `for`. */
const MINUTES = 6;

describe('a healthy cluster that uses every feature', () => {
  /** The value of each series in each minute. `_` is promtool's notation for a missing sample. */
  const scraped = new Map<string, string[]>();

  before(async () => {
    const { clock, nodes, problems } = await healthyCluster();
    for (let minute = 0; minute <= MINUTES; minute += 1) {
      if (minute > 0) await clock.advance(60_000);
      for (const [at, node] of nodes.entries()) record(minute, `node-${at}`, `up 1\n${await formatMetrics(node)}`);
    }
    expect(problems()).to.deep.equal([]);
  });

  it('has no shipped alert firing or pending at any time', function () {
    expectEmpty(this, [`count_over_time(ALERTS[${MINUTES + 1}m])`]);
  });

  it("shows only its long and cancelled jobs in Grafana's panels of slow and failed calls", function () {
    const slow = `(${panelQuery('Call duration, p99')}) > 1`;
    const failed = `(${panelQuery('Failed calls per second')}) > 0`;
    const exceptJobs = 'unless on (method) flotilla_jobs{method="shop.render"}';
    expectEmpty(this, [`${slow} ${exceptJobs}`, `${failed} ${exceptJobs}`, `absent(${slow})`, `absent(${failed})`]);
  });

  function record(minute: number, instance: string, text: string): void {
    for (const [, name, labels = '', value] of text.matchAll(/^(\w+)(?:\{(.*)\})? (\S+)$/gm)) {
      const series = `${name}{job="flotilla",instance="${instance}",${labels}}`;
      const values = scraped.get(series) ?? new Array(MINUTES + 1).fill('_');
      values[minute] = value;
      scraped.set(series, values);
    }
  }

  /** Evaluates the shipped rules after each scrape, and expects that the queries have no result at the end. */
  function expectEmpty(context: Mocha.Context, queries: readonly string[]): void {
    const test = {
      interval: '1m',
      input_series: Array.from(scraped, ([series, values]) => ({ series, values: values.join(' ') })),
      promql_expr_test: queries.map((expr) => ({ expr, eval_time: `${MINUTES}m`, exp_samples: [] })),
    };
    const rules = join(PROJECT_ROOT, 'examples/monitoring/alerts.yml');
    const dir = mkdtempSync(join(tmpdir(), 'flotilla-alerts-'));
    try {
      writeFileSync(join(dir, 'test.yml'), JSON.stringify({ rule_files: [rules], tests: [test] }));
      const output = promtool(context, ['test', 'rules', join(dir, 'test.yml')]);
      expect(output, output).to.match(/^0 .*SUCCESS\s*$/s);
    } finally {
      rmSync(dir, { recursive: true });
    }
  }
});

function panelQuery(title: string): string {
  const dashboard: { panels: { title: string; targets: { expr: string }[] }[] } = JSON.parse(
    readProjectFile('examples/monitoring/dashboard.json'),
  );
  const panel = dashboard.panels.find((each) => each.title === title);
  return panel!.targets[0]!.expr.replaceAll('$__rate_interval', '5m');
}
