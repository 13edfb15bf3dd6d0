import * as Plot from '@observablehq/plot';
import { parseHTML } from 'linkedom';
import type { Row } from './row.js';

/**
 * Draws the results as an SVG image: a chart for each metric, with a group of bars for each case and a bar for each system.
 * Cases with different systems get different charts. The scale is logarithmic, because systems and cases differ by factors, so
 * a value of 0 or less has a number but no bar.
 *
 * @param metrics what to draw; a case that has none of them is drawn with its first metric
 */
export function drawPlot(rows: readonly Row[], metrics?: readonly string[]): string {
  const { document } = parseHTML('<html><body></body></html>') as unknown as { readonly document: object };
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
  const size = `width="${WIDTH_PX}" height="${top}" viewBox="0 0 ${WIDTH_PX} ${top}"`;
  return `<svg xmlns="http://www.w3.org/2000/svg" ${size}><title>Results by system</title><rect width="100%" height="100%" fill="white"/>${charts.join('')}</svg>\n`;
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

function groupBy(rows: readonly Row[], keyOf: (row: Row) => string): Row[][] {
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
