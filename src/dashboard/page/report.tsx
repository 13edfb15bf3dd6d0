/** The page of `flotilla loadtest --report`. */
import { options, render } from 'preact';
import { escapeText } from '../../base/escape-text.js';
import type { ReportChart, ReportPage, ReportTable } from '../report-page.js';
import { type HorizontalAxis, Plot } from './chart.js';
import { escapeAllText } from './escape.js';
import { count, percent } from './format.js';
import { Panel } from './panel.js';
import { StatusLine } from './verdict.js';

function Report({ title, verdict, problems, notes, summary, charts, tables }: ReportPage) {
  const { level, word } = VERDICTS[verdict];
  return (
    <div class="report">
      <h1>Load test of {title}</h1>
      <div role="status">
        {(problems.length === 0 ? [''] : problems).map((text) => (
          <StatusLine key={text} level={level} word={word} text={text} />
        ))}
        {notes.map((note) => (
          <p key={note} class="note">
            {note}
          </p>
        ))}
      </div>
      <Panel id="summary" title="Summary">
        <dl>
          {summary.map(([name, value]) => (
            <div key={name}>
              <dt>{name}</dt>
              <dd>{value}</dd>
            </div>
          ))}
        </dl>
      </Panel>
      <div class="panels">{charts.map(ChartPanel)}</div>
      <div class="panels">{tables.map(TablePanel)}</div>
    </div>
  );
}

function ChartPanel({ title, x, unit, series, marks }: ReportChart) {
  return (
    <Panel key={title} id={idOf(title)} title={title}>
      <Plot
        label={title}
        x={{ values: x.values, ...AXES[x.unit] }}
        // uPlot renders the legend, so `escapeAllText` does not see these labels.
        series={series.map(({ label, values }, at) => ({
          label: escapeText(label),
          values,
          format: FORMATS[unit],
          colour: label === 'failed' ? '--bad' : COLOURS[at % COLOURS.length],
          dash: at < COLOURS.length ? undefined : [6, 3],
        }))}
        marks={marks}
        height={HEIGHT}
        topMin={0}
      />
    </Panel>
  );
}

function TablePanel({ title, columns, rows }: ReportTable) {
  const classOf = (at: number): string => (columns[at]?.align === 'right' ? '' : 'text');
  return (
    <Panel key={title} id={idOf(title)} title={title}>
      <div class="table">
        <table>
          <thead>
            <tr>
              {columns.map((column, at) => (
                <th scope="col" key={column.title} class={classOf(at)}>
                  {column.title.toLowerCase()}
                </th>
              ))}
            </tr>
          </thead>
          <tbody>
            {rows.map((row) => (
              <tr key={row}>
                {row.map((cell, at) => (
                  <td key={columns[at]} class={classOf(at)}>
                    {cell}
                  </td>
                ))}
              </tr>
            ))}
          </tbody>
        </table>
      </div>
    </Panel>
  );
}

/** The prefix keeps the dashboard's rules for its own panels from applying. */
function idOf(title: string): string {
  return `report-${title.toLowerCase().replaceAll(' ', '-')}`;
}

/** Three significant digits, or a whole number. */
function figure(value: number): string {
  return value < 100 ? String(Number(value.toPrecision(3))) : count(Math.round(value));
}

const VERDICTS = {
  passed: { level: 'well', word: 'Passed' },
  incomplete: { level: 'degraded', word: 'Incomplete' },
  failed: { level: 'down', word: 'Failed' },
} as const;
const FORMATS: Readonly<Record<ReportChart['unit'], (value: number) => string>> = {
  perSecond: (value) => `${figure(value)}/s`,
  ms: (value) => `${figure(value)} ms`,
  share: percent,
};
const AXES: Readonly<Record<ReportChart['x']['unit'], Omit<HorizontalAxis, 'values'>>> = {
  seconds: { label: 'Time', format: (value) => `${figure(value)} s`, min: 0 },
  offered: { label: 'Offered', format: FORMATS.perSecond, min: 0, hasPoints: true },
  nines: {
    label: 'Percentile',
    format: (nines) => `${Number((100 - 100 / 10 ** nines).toFixed(Math.ceil(nines)))} %`,
    tickSteps: [1, 2],
  },
};
const COLOURS = ['--accent', '--orange', '--good', '--purple', '--teal', '--pink', '--warn', '--muted'];
const HEIGHT = 220;

const page: ReportPage = JSON.parse(document.getElementById('report')?.textContent ?? '');
document.title = `${VERDICTS[page.verdict].word}: ${escapeText(page.title)} · Flotilla load test`;
escapeAllText();
// The charts are drawn in effects. This completes them before the page has loaded, which screenshots rely on.
options.requestAnimationFrame = queueMicrotask.bind(window);
render(<Report {...page} />, document.body);
