import { useEffect, useLayoutEffect, useRef } from 'preact/hooks';

import uPlot from 'uplot';

export interface Series {
  readonly label: string;
  readonly values: readonly (number | null)[];
  /** The dash pattern, so that lines can be distinguished without colour. */
  readonly dash?: readonly number[] | undefined;
  /** The name of a CSS variable. */
  readonly colour?: string | undefined;
  readonly format: (value: number) => string;
}

export interface HorizontalAxis {
  readonly label: string;
  readonly values: readonly number[];
  readonly format: (value: number) => string;
  /** Default: `format`. */
  readonly formatTick?: (value: number) => string;
  /** The distances that ticks may have. */
  readonly tickSteps?: readonly number[];
  /** Whether the values are Unix times in seconds. The legend then shows the latest values by default. */
  readonly isTime?: boolean;
  /** Default: the first value. */
  readonly min?: number;
  /** Whether each value is drawn as a point, because there are few. */
  readonly hasPoints?: boolean;
}

interface PlotProps {
  readonly label: string;
  readonly x: HorizontalAxis;
  readonly series: readonly Series[];
  /** Labelled vertical lines. */
  readonly marks?: readonly { readonly at: number; readonly label: string }[] | undefined;
  readonly height: number;
  /** The vertical axis reaches at least this value. */
  readonly topMin: number;
}

/** A chart over the time of day. */
export function Chart(props: {
  readonly label: string;
  readonly endMs: number;
  readonly stepMs: number;
  readonly series: readonly Series[];
}) {
  const { label, endMs, stepMs, series } = props;
  const steps = series[0]?.values.length ?? 0;
  const x: HorizontalAxis = {
    label: 'Time',
    values: Array.from({ length: steps }, (_, at) => (endMs - (steps - 1 - at) * stepMs) / 1_000),
    format: (time) => new Date(time * 1_000).toTimeString().slice(0, 8),
    formatTick: (time) => new Date(time * 1_000).toTimeString().slice(0, 5),
    tickSteps: MINUTES.map((minutes) => 60 * minutes),
    isTime: true,
  };
  return <Plot label={label} x={x} series={series} height={HEIGHT} topMin={1} />;
}

/** A line chart, with a legend that follows the pointer. */
export function Plot(props: PlotProps) {
  const { label, x, series, height } = props;
  const container = useRef<HTMLDivElement>(null);
  const chart = useRef<uPlot | undefined>(undefined);
  const data = [[...x.values], ...series.map(({ values }) => [...values])] as uPlot.AlignedData;
  const latest = useRef(data);
  latest.current = data;
  useEffect(() => {
    const parent = container.current;
    if (parent === null) return undefined;
    const create = (): void => {
      chart.current?.destroy();
      chart.current = new uPlot(optionsOf(parent, props), latest.current, parent);
    };
    create();
    const resized = new ResizeObserver(() => chart.current?.setSize({ width: parent.clientWidth, height }));
    resized.observe(parent);
    const theme = matchMedia('(prefers-color-scheme: dark)');
    theme.addEventListener('change', create);
    return () => {
      resized.disconnect();
      theme.removeEventListener('change', create);
      chart.current?.destroy();
    };
  }, []);
  // A layout effect, so that the legend changes together with the figures around it.
  useLayoutEffect(() => {
    chart.current?.setData(data);
  }, [data]);
  return <div class="chart" ref={container} role="img" aria-label={label} />;
}

/** Formats a value of the legend: that under the pointer, or else the latest one of a chart over time. */
function legendOf(format: (value: number) => string, isTime: boolean): uPlot.Series.Value {
  return ({ data }, pointed, series, index) => {
    const value = index === null && isTime ? data[series]?.at(-1) : pointed;
    return typeof value === 'number' ? format(value) : '–';
  };
}

function optionsOf(parent: HTMLElement, { x, series, marks = [], height, topMin }: PlotProps): uPlot.Options {
  const style = getComputedStyle(parent);
  const colourOf = (name: string): string => style.getPropertyValue(name).trim();
  const axis = {
    stroke: colourOf('--muted'),
    font: `11px ${style.fontFamily}`,
    grid: { stroke: colourOf('--line'), width: 1 },
    ticks: { show: false },
  };
  const [first] = series;
  const { min, tickSteps, formatTick = x.format, isTime = false, hasPoints = false } = x;
  return {
    width: parent.clientWidth,
    height,
    padding: [marks.length === 0 ? null : MARK_ROWS * MARK_ROW_HEIGHT, null, null, null],
    cursor: { y: false, points: { size: 5 } },
    legend: { live: true, markers: { dash: (_chart, at) => borderStyleOf(series[at - 1]?.dash) } },
    axes: [
      {
        ...axis,
        size: 24,
        ...(tickSteps && { incrs: [...tickSteps] }),
        values: (_chart, values) => values.map(formatTick),
      },
      {
        ...axis,
        size: isTime ? 62 : 72,
        values: (_chart, values) => values.map((value) => first?.format(value) ?? ''),
      },
    ],
    scales: {
      x: {
        time: isTime,
        ...(min !== undefined && { range: (_chart, from, to) => [from === x.values[0] ? min : from, to] }),
      },
      y: { range: (_chart, _min, max) => [0, (Math.max(max, topMin) || 1) * 1.05] },
    },
    hooks: { draw: [(chart) => drawMarks(chart, marks, colourOf('--text'), style.fontFamily)] },
    series: [
      { label: x.label, value: legendOf(x.format, isTime) },
      ...series.map(({ label, dash, colour = dash === undefined ? '--accent' : '--text', format }) => ({
        label,
        stroke: colourOf(colour),
        width: 1.5,
        points: { show: hasPoints, ...(!hasPoints && { filter: isolatedPoints }) },
        ...(dash === undefined ? {} : { dash: [...dash] }),
        value: legendOf(format, isTime),
      })),
    ],
  };
}

/** The values between two gaps, which no line shows. */
function isolatedPoints({ data }: uPlot, series: number): number[] {
  const has = (at: number): boolean => typeof data[series]?.[at] === 'number';
  return Array.from(data[0], (_, at) => at).filter((at) => has(at) && !has(at - 1) && !has(at + 1));
}

/** Draws each mark as a dashed line. A label takes the first row that has room for it, or is left out. */
function drawMarks(chart: uPlot, marks: NonNullable<PlotProps['marks']>, colour: string, fontFamily: string): void {
  const { ctx, bbox } = chart;
  const pixel = uPlot.pxRatio;
  const rowEnds = Array.from({ length: MARK_ROWS }, () => 0);
  ctx.save();
  Object.assign(ctx, {
    strokeStyle: colour,
    fillStyle: colour,
    lineWidth: pixel,
    textAlign: 'left',
    textBaseline: 'top',
  });
  ctx.font = `${11 * pixel}px ${fontFamily}`;
  ctx.setLineDash([3 * pixel, 3 * pixel]);
  for (const { at, label } of marks.toSorted((a, b) => a.at - b.at)) {
    const left = Math.round(chart.valToPos(at, 'x', true));
    if (left < bbox.left || left > bbox.left + bbox.width) continue;
    const width = ctx.measureText(label).width + 8 * pixel;
    const from = left + width > ctx.canvas.width ? left - width : left;
    const row = rowEnds.findIndex((end) => end <= from);
    const top = row * MARK_ROW_HEIGHT * pixel;
    ctx.beginPath();
    ctx.moveTo(left, row === -1 ? bbox.top : top);
    ctx.lineTo(left, bbox.top + bbox.height);
    ctx.stroke();
    if (row === -1) continue;
    rowEnds[row] = from + width;
    ctx.fillText(label, from + 4 * pixel, top);
  }
  ctx.restore();
}

function borderStyleOf(dash: Series['dash']): string {
  if (dash === undefined) return 'solid';
  return dash[0] === 1 ? 'dotted' : 'dashed';
}

/** The last hour as a sparkline. It has no axes: the current value is shown next to it. */
export function Sparkline(props: {
  readonly values: readonly (number | null)[] | undefined;
  /** The value at the top. Default: the largest one. */
  readonly top?: number;
  readonly label: string;
}) {
  const { values = [], top, label } = props;
  const max = top ?? Math.max(0, ...values.map((value) => value ?? 0));
  const steps = shownSteps(values.length);
  const step = SPARK_WIDTH / (steps - 1);
  const first = steps - values.length;
  const path = values
    .map((value, at) => {
      if (value === null) return '';
      const y = max === 0 ? SPARK_HEIGHT : SPARK_HEIGHT - (Math.min(value, max) / max) * SPARK_HEIGHT;
      const point = `${((first + at) * step).toFixed(1)} ${(y + 1).toFixed(1)}`;
      // A line of length 0 shows a value between two gaps as a dot.
      return typeof values[at - 1] === 'number' ? `L${point}` : `M${point}h0`;
    })
    .join('');
  return (
    <svg
      class="spark"
      viewBox={`0 0 ${SPARK_WIDTH} ${SPARK_HEIGHT + 2}`}
      preserveAspectRatio="none"
      role="img"
      aria-label={label}
    >
      <path d={path} />
    </svg>
  );
}

/**
 * At least 5 minutes, and no more than is known, so that a new cluster's first values are not squeezed into an hour.
 */
function shownSteps(known: number): number {
  return Math.max(20, known);
}

const HEIGHT = 140;
const MARK_ROWS = 3;
const MARK_ROW_HEIGHT = 13;
const MINUTES = [1, 2, 5, 10, 15, 30];
const SPARK_WIDTH = 120;
const SPARK_HEIGHT = 18;
