import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import type { Bar, BarChart } from './bar-charts.js';
import type { LoadCurve, Timeline } from './suite.js';
import { formatFigure } from './table.js';

/** Draws the charts in two columns as an SVG image. Every axis is linear and includes zero. Equal input gives equal bytes. */
export function drawBarCharts(charts: readonly BarChart[]): string {
  const bars = charts.flatMap((chart) => chart.bars);
  const labelsPx = LABEL_GAP_PX + Math.round(LETTER_PX * Math.max(0, ...bars.map(({ label }) => label.length)));
  const parts: string[] = [];
  let topPx = 0;
  for (let first = 0; first < charts.length; first += COLUMNS) {
    const line = charts.slice(first, first + COLUMNS);
    for (const [column, each] of line.entries()) {
      const chart = drawBars(each, labelsPx);
      chart.setAttribute('x', String((column * WIDTH_PX) / COLUMNS));
      chart.setAttribute('y', String(topPx));
      parts.push(chart.outerHTML);
    }
    topPx += Math.max(...line.map(heightOf));
  }
  if (bars.some(({ low }) => low !== undefined)) {
    topPx += NOTE_PX;
    const note =
      'A bar with a line is the median of several rounds. The line is its 95 % confidence interval, or the range of up to 8 rounds.';
    parts.push(`<text x="${PADDING_PX}" y="${topPx - 4}" ${NOTE_STYLE}>${note}</text>`);
  }
  return image('Benchmark results by system', parts, topPx + PADDING_PX);
}

function drawBars(barChart: BarChart, labelsPx: number): Chart {
  const { title, unit, better, bars } = barChart;
  const endOf = ({ value, high = value }: Bar) => Math.max(0, high);
  const [least, most] = [Math.min(0, ...bars.map(({ value, low = value }) => low)), Math.max(...bars.map(endOf))];
  const heading = { frameAnchor: 'top-left', dx: PADDING_PX - labelsPx } as const;
  const subtitle = [unit, better === undefined ? '' : `${better} is better`].filter((text) => text !== '').join(', ');
  const chart: unknown = Plot.plot({
    document: newDocument() as never,
    width: WIDTH_PX / COLUMNS,
    height: heightOf(barChart),
    marginTop: HEADING_PX,
    marginRight: VALUE_PX,
    marginBottom: AXIS_PX,
    marginLeft: labelsPx,
    x: {
      domain: [least, most > least ? most : 1],
      label: null,
      grid: true,
      ticks: 3,
      tickSize: 0,
      tickFormat: formatTick,
    },
    y: { domain: bars.map(({ label }) => label), label: null, tickSize: 0, tickPadding: 6, padding: 0.2 },
    color: { type: 'identity' },
    marks: [
      Plot.text([title], { ...heading, dy: 20 - HEADING_PX, fontSize: 13, fontWeight: 'bold' }),
      Plot.text([subtitle], { ...heading, dy: 37 - HEADING_PX, fill: MUTED_COLOUR }),
      Plot.barX(bars, { x: 'value', y: 'label', fill: (bar: Bar) => (bar.isFlotilla ? OUR_COLOUR : PEER_COLOUR) }),
      Plot.ruleX([0]),
      Plot.ruleY(bars, { x1: 'low', x2: 'high', y: 'label' }),
      Plot.text(bars, {
        x: endOf,
        y: 'label',
        text: ({ value }: Bar) => formatFigure(value),
        textAnchor: 'start',
        dx: 4,
      }),
    ],
  });
  (chart as Chart).setAttribute('font-size', '12');
  return chart as Chart;
}

function heightOf({ bars }: BarChart): number {
  return HEADING_PX + bars.length * BAR_PX + AXIS_PX;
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
    const colour = lineColour(labels.indexOf(label));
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

/** Draws successful calls against offered load as an SVG image: a chart for each title, with a line for each system. */
export function drawLoadCurves(curves: readonly LoadCurve[]): string {
  const labels = [...new Set(curves.map(({ label }) => label))];
  const groups = groupBy(curves, ({ title }) => title);
  const widthPx = Math.floor(WIDTH_PX / Math.min(groups.length, CURVE_COLUMNS));
  const heightPx = Math.ceil(groups.length / CURVE_COLUMNS) * CURVES_PX;
  const charts = groups.map((group, index) => {
    const chart = drawCurves(group, labels, widthPx);
    chart.setAttribute('x', String((index % CURVE_COLUMNS) * widthPx));
    chart.setAttribute('y', String(Math.floor(index / CURVE_COLUMNS) * CURVES_PX));
    return chart.outerHTML;
  });
  const entries = [
    ...labels.map((label, index) => `<tspan fill="${lineColour(index)}" font-weight="bold">● ${label}</tspan>`),
    'The dashed line is the capacity.',
  ];
  const legend = entries.map(
    (entry, index) =>
      `<text x="${PADDING_PX + index * LEGEND_ENTRY_PX}" y="${heightPx + PADDING_PX}" ${NOTE_STYLE}>${entry}</text>`,
  );
  return image('Successful calls against offered load', [...charts, ...legend], heightPx + NOTE_PX);
}

function drawCurves(curves: readonly LoadCurve[], labels: readonly string[], widthPx: number): Chart {
  const heading = { frameAnchor: 'top-left', dx: -28 } as const;
  const chart: unknown = Plot.plot({
    document: newDocument() as never,
    width: widthPx,
    height: CURVES_PX,
    marginTop: 60,
    marginBottom: 52,
    marginLeft: 40,
    x: {
      type: 'log',
      ticks: [...new Set(curves.flatMap(({ points }) => points.map(([load]) => load)))],
      tickFormat: (load: number) => `${load}×`,
      inset: 10,
      label: 'Offered load / capacity (log scale)',
      labelAnchor: 'center',
      labelArrow: false,
      labelOffset: 40,
    },
    y: { label: null, zero: true, nice: true, grid: true, ticks: 5 },
    marks: [
      Plot.text([curves[0]?.title], { ...heading, dy: -46, fontSize: 13, fontWeight: 'bold' }),
      Plot.text(['successful calls/s, higher is better'], { ...heading, dy: -29, fill: MUTED_COLOUR }),
      Plot.ruleY([0]),
      Plot.ruleY([Math.max(...curves.map(({ capacity }) => capacity))], { strokeDasharray: '3 3' }),
      ...curves.flatMap(({ label, points }, index) => {
        const stroke = lineColour(labels.indexOf(label));
        // Rings of different sizes stay visible where systems have the same value.
        return [Plot.line(points, { stroke, strokeWidth: 1.75 }), Plot.dot(points, { stroke, r: 2 + 2 * index })];
      }),
    ],
  });
  (chart as Chart).setAttribute('font-size', '12');
  return chart as Chart;
}

function lineColour(index: number): string {
  return LINE_COLOURS[index % LINE_COLOURS.length] ?? 'black';
}

/** The image has its own background and text colour, so it is readable on light and dark pages. */
function image(title: string, charts: readonly string[], heightPx: number): string {
  const size = `width="${WIDTH_PX}" height="${heightPx}" viewBox="0 0 ${WIDTH_PX} ${heightPx}"`;
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size} color="black"><title>${title}</title><rect width="100%" height="100%" fill="white"/>${charts.join('')}</svg>\n`;
}

function newDocument(): object {
  return (parseHTML('<html><body></body></html>') as unknown as { readonly document: object }).document;
}

/** The subset of an SVG element that is used here, because the DOM types are not loaded. */
interface Chart {
  readonly outerHTML: string;
  setAttribute(name: string, value: string): void;
}

function formatTick(value: number): string {
  return value.toLocaleString('en', { maximumSignificantDigits: 3, notation: 'compact' });
}

function groupBy<T>(rows: readonly T[], keyOf: (row: T) => string): T[][] {
  return [...Map.groupBy(rows, keyOf).values()];
}

const WIDTH_PX = 860;
const COLUMNS = 2;
const CURVE_COLUMNS = 3;
const PADDING_PX = 12;
const HEADING_PX = 54;
const AXIS_PX = 18;
const VALUE_PX = 62;
const NOTE_PX = 26;
const LETTER_PX = 6.5;
const LABEL_GAP_PX = 18;
const BAR_PX = 16;
const TIMELINE_PX = 320;
const CURVES_PX = 300;
const LEGEND_ENTRY_PX = 90;
const OUR_COLOUR = '#3d9be0';
const PEER_COLOUR = '#b4bac2';
const MUTED_COLOUR = '#555555';
const NOTE_STYLE = `font-family="system-ui, sans-serif" font-size="12" fill="${MUTED_COLOUR}"`;
const LINE_COLOURS = ['#0072b2', '#008a63', '#a8508a', '#d55e00', '#222222', '#9a7400', '#6a51c4', '#777777'];
