import { useEffect, useRef } from 'preact/hooks';

import uPlot from 'uplot';

export interface Series {
  readonly label: string;
  readonly values: readonly (number | null)[];
  /** The dash pattern, so that lines can be distinguished without colour. */
  readonly dash?: readonly number[] | undefined;
  readonly format: (value: number) => string;
}

/** A chart over time, with a legend that follows the pointer. */
export function Chart(props: {
  readonly label: string;
  readonly endMs: number;
  readonly stepMs: number;
  readonly series: readonly Series[];
}) {
  const { label, endMs, stepMs, series } = props;
  const container = useRef<HTMLDivElement>(null);
  const chart = useRef<uPlot | undefined>(undefined);
  const steps = series[0]?.values.length ?? 0;
  const times = Array.from({ length: steps }, (_, at) => (endMs - (steps - 1 - at) * stepMs) / 1_000);
  const data = [times, ...series.map(({ values }) => [...values])] as uPlot.AlignedData;
  const latest = useRef(data);
  latest.current = data;
  useEffect(() => {
    const parent = container.current;
    if (parent === null) return undefined;
    const create = (): void => {
      chart.current?.destroy();
      chart.current = new uPlot(optionsOf(parent, series), latest.current, parent);
      show(chart.current, latest.current);
    };
    create();
    const resized = new ResizeObserver(() => chart.current?.setSize({ width: parent.clientWidth, height: HEIGHT }));
    resized.observe(parent);
    const theme = matchMedia('(prefers-color-scheme: dark)');
    theme.addEventListener('change', create);
    return () => {
      resized.disconnect();
      theme.removeEventListener('change', create);
      chart.current?.destroy();
    };
  }, []);
  useEffect(() => {
    if (chart.current !== undefined) show(chart.current, data);
  }, [data]);
  return <div class="chart" ref={container} role="img" aria-label={label} />;
}

/** While the pointer is outside the chart, the legend shows the latest values. */
function show(chart: uPlot, data: uPlot.AlignedData): void {
  chart.setData(data);
  if ((chart.cursor.left ?? -1) < 0 && data[0].length > 0) chart.setLegend({ idx: data[0].length - 1 });
}

function optionsOf(parent: HTMLElement, series: readonly Series[]): uPlot.Options {
  const style = getComputedStyle(parent);
  const colour = (name: string): string => style.getPropertyValue(name).trim();
  const axis = {
    stroke: colour('--muted'),
    font: `11px ${style.fontFamily}`,
    grid: { stroke: colour('--line'), width: 1 },
    ticks: { show: false },
  };
  const [first] = series;
  return {
    width: parent.clientWidth,
    height: HEIGHT,
    cursor: { y: false, points: { size: 5 } },
    legend: { live: true, markers: { dash: (_chart, at) => borderStyleOf(series[at - 1]?.dash) } },
    axes: [
      {
        ...axis,
        size: 24,
        incrs: MINUTES.map((minutes) => 60 * minutes),
        values: (_chart, times) => times.map((time) => new Date(time * 1_000).toTimeString().slice(0, 5)),
      },
      { ...axis, size: 62, values: (_chart, values) => values.map((value) => first?.format(value) ?? '') },
    ],
    scales: { y: { range: (_chart, _min, max) => [0, Math.max(max, 1) * 1.05] } },
    series: [
      {
        label: 'Time',
        value: (_chart, time) => (time === null ? '–' : new Date(time * 1_000).toTimeString().slice(0, 8)),
      },
      ...series.map(({ label, dash, format }) => ({
        label,
        stroke: colour(dash === undefined ? '--accent' : '--text'),
        width: 1.5,
        points: { show: false },
        ...(dash === undefined ? {} : { dash: [...dash] }),
        value: (_chart: uPlot, value: number | null) => (value === null ? '–' : format(value)),
      })),
    ],
  };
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
  let isOpen = false;
  const path = values
    .map((value, at) => {
      if (value === null) {
        isOpen = false;
        return '';
      }
      const command = isOpen ? 'L' : 'M';
      isOpen = true;
      const y = max === 0 ? SPARK_HEIGHT : SPARK_HEIGHT - (Math.min(value, max) / max) * SPARK_HEIGHT;
      return `${command}${((first + at) * step).toFixed(1)} ${(y + 1).toFixed(1)}`;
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
const MINUTES = [1, 2, 5, 10, 15, 30];
const SPARK_WIDTH = 120;
const SPARK_HEIGHT = 18;
