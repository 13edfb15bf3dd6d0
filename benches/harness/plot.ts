import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import type { Row } from './row.js';
import type { Timeline } from './suite.js';

/**
 * Draws the results as an SVG image: a chart for each metric, with a group of bars for each case and a bar for each system.
 * Cases with different systems get different charts. The scale is logarithmic, because systems and cases differ by factors, so
 * a value of 0 or less has a number but no bar.
 *
 * @param metrics what to draw; a case that has none of them is drawn with its first metric
 */
export function drawPlot(rows: readonly Row[], metrics?: readonly string[]): string {
  const document = newDocument();
  const shown = shownRows(rows, metrics ?? [...firstMetrics(rows), 'p99Ms']);
  const charts: string[] = [];
  let top = 0;
  for (const ofMetric of groupBy(shown, ({ metric }) => metric)) {
    const systemsOf = (name: string) =>
      namesOf(
        ofMetric.filter((row) => row.case === name),
        'system',
      ).join();
    for (const group of groupBy(ofMetric, (row) => systemsOf(row.case))) {
      const chart = drawChart(group, domainOf(ofMetric), shown, document);
      chart.setAttribute('y', String(top));
      charts.push(chart.outerHTML.replace('>', `><title>${group[0]?.metric}</title>`));
      top += Number(chart.getAttribute('height')) + GAP_PX;
    }
  }
  return image('Results by system', charts, top);
}

/** Draws heartbeat latency over time as an SVG image: a chart for each title, with a line for each system. */
export function drawTimelines(timelines: readonly Timeline[]): string {
  const labels = [...new Set(timelines.map(({ label }) => label))];
  const charts = groupBy(timelines, ({ title }) => title).map((group, index) => {
    const chart = drawLines(group, labels);
    chart.setAttribute('y', String(index * TIMELINE_PX));
    return chart.outerHTML;
  });
  return image('Heartbeat latency during a snapshot transfer', charts, charts.length * TIMELINE_PX);
}

/** @param labels those of all charts, which have the same colour for a system */
function drawLines(timelines: readonly Timeline[], labels: readonly string[]): Chart {
  const marks = timelines.flatMap(({ label, points, endSeconds }, index) => {
    const colour = LINE_COLOURS[labels.indexOf(label) % LINE_COLOURS.length] ?? 'black';
    const legend = { frameAnchor: 'top-right', textAnchor: 'start', dx: 16, dy: 22 * index } as const;
    return [
      Plot.line(points, { stroke: colour, strokeWidth: 1.75 }),
      Plot.dot(endSeconds === undefined ? [] : [[endSeconds, 0]], { fill: colour, symbol: 'triangle', r: 5 }),
      Plot.text([label], { ...legend, fill: colour, fontWeight: 'bold' }),
    ];
  });
  const chart: unknown = Plot.plot({
    document: newDocument() as never,
    width: WIDTH_PX,
    height: TIMELINE_PX,
    marginTop: 56,
    marginRight: 210,
    marginBottom: 52,
    marginLeft: 56,
    x: {
      label: 'Seconds (the transfer begins at the dashed line and ends at ▲)',
      zero: true,
      labelAnchor: 'center',
      labelArrow: false,
      labelOffset: 40,
    },
    y: { label: null, zero: true, nice: true, grid: true, ticks: 5 },
    marks: [
      Plot.text([`Heartbeat round trip (ms): ${timelines[0]?.title}`], {
        frameAnchor: 'top-left',
        dx: -40,
        dy: -38,
        fontSize: 15,
        fontWeight: 'bold',
      }),
      Plot.ruleY([0]),
      Plot.ruleX([timelines[0]?.beginSeconds], { strokeDasharray: '3 3' }),
      ...marks,
    ],
  });
  (chart as Chart).setAttribute('font-size', '13');
  return chart as Chart;
}

/** The image has its own background and text colour, so it is readable on light and dark pages. */
function image(title: string, charts: readonly string[], heightPx: number): string {
  const size = `width="${WIDTH_PX}" height="${heightPx}" viewBox="0 0 ${WIDTH_PX} ${heightPx}"`;
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size} color="black"><title>${title}</title><rect width="100%" height="100%" fill="white"/>${charts.join('')}</svg>\n`;
}

function newDocument(): object {
  return (parseHTML('<html><body></body></html>') as unknown as { readonly document: object }).document;
}

/** The rows to draw, in the order of `metrics`. */
function shownRows(rows: readonly Row[], metrics: readonly string[]): Row[] {
  const chosen = [...new Set(metrics)].flatMap((metric) => rows.filter((row) => row.metric === metric));
  const others = groupBy(
    rows.filter((row) => !chosen.some((each) => each.case === row.case)),
    (row) => row.case,
  );
  return [...chosen, ...others.flatMap((ofCase) => ofCase.filter(({ metric }) => metric === ofCase[0]?.metric))];
}

/** @param all the rows of all charts, which have the same margins, and the same colour for a system */
function drawChart(rows: readonly Row[], [least, most]: Domain, all: readonly Row[], document: object): Chart {
  const [systems, cases] = [namesOf(rows, 'system'), namesOf(rows, 'case')];
  const marginFor = (names: string[]) => LABEL_GAP_PX + LETTER_PX * Math.max(...names.map(({ length }) => length));
  const end = ({ value }: Row): number => Math.max(value, least);
  const units = namesOf(rows, 'unit').join(', ');
  const chart: unknown = Plot.plot({
    document: document as never,
    width: WIDTH_PX,
    height: MARGIN_PX + cases.length * (systems.length * BAR_PX + GROUP_GAP_PX),
    marginLeft: marginFor(namesOf(all, 'system')),
    marginRight: marginFor(namesOf(all, 'case')),
    marginBottom: AXIS_PX,
    x: {
      type: 'log',
      label: `${rows[0]?.metric}${units === '' ? '' : ` (${units})`}`,
      grid: true,
      tickFormat: ',',
      domain: [least, most],
    },
    y: { label: null, domain: systems },
    fy: { label: null, domain: cases },
    color: { domain: namesOf(all, 'system'), scheme: 'tableau10' },
    marks: [
      Plot.barX(rows, { x1: least, x2: end, y: 'system', fy: 'case', fill: 'system' }),
      Plot.text(rows, {
        x: end,
        y: 'system',
        fy: 'case',
        text: (row: Row) => formatNumber(row.value),
        textAnchor: 'start',
        dx: 4,
      }),
    ],
  });
  return chart as Chart;
}

/** The subset of an SVG element that is used here, because the DOM types are not loaded. */
interface Chart {
  readonly outerHTML: string;
  getAttribute(name: string): string | null;
  setAttribute(name: string, value: string): void;
}

type Domain = readonly [least: number, most: number];

function domainOf(rows: readonly Row[]): Domain {
  const values = rows.map(({ value }) => value).filter((value) => value > 0);
  return values.length === 0 ? [1, 10] : [Math.min(...values) / 2, Math.max(...values) * 2];
}

function formatNumber(value: number): string {
  return value.toLocaleString('en', { maximumSignificantDigits: 3 });
}

function firstMetrics(rows: readonly Row[]): string[] {
  return groupBy(rows, (row) => row.case).flatMap(([first]) => first?.metric ?? []);
}

function namesOf(rows: readonly Row[], field: 'case' | 'system' | 'unit'): string[] {
  return [...new Set(rows.map((row) => row[field]))];
}

function groupBy<T>(rows: readonly T[], keyOf: (row: T) => string): T[][] {
  return [...new Set(rows.map(keyOf))].map((key) => rows.filter((row) => keyOf(row) === key));
}

const WIDTH_PX = 860;
const MARGIN_PX = 60;
const AXIS_PX = 36;
const LETTER_PX = 6;
const LABEL_GAP_PX = 20;
const BAR_PX = 16;
const GROUP_GAP_PX = 10;
const GAP_PX = 12;
const TIMELINE_PX = 320;
const LINE_COLOURS = ['#0072b2', '#008a63', '#a8508a', '#d55e00', '#222222', '#9a7400', '#6a51c4', '#777777'];
