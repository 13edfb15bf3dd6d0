import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import type { SoakReport } from './run-soak.js';
import { MEASURES } from './verdict.js';

/**
 * Writes an HTML page with one chart for each metric, which has a line for each process. The page is self-contained.
 */
export function writeReport(path: string, { minutes, done, failed, series, log }: SoakReport): void {
  const charts = MEASURES.map((measure) => {
    const lines = series.filter((one) => one.measure === measure);
    const startMs = Math.min(...lines.map(({ points }) => points[0]?.atMs ?? 0));
    const scale = measure.endsWith('Bytes') ? 2 ** 20 : 1;
    return {
      title: `${TITLES[measure]}${scale === 1 ? '' : ' (MiB)'}`,
      lines: lines.map(({ process, isFlat, points }) => ({
        label: isFlat ? process : `${process} (grows)`,
        points: points.map(({ atMs, value }) => [(atMs - startMs) / 60_000, value / scale]),
      })),
    };
  });
  const head = `${minutes} minutes, ${done} operations, ${failed} failed. Each measure must be flat after the first third.`;
  const data = JSON.stringify(charts).replaceAll('<', '\\u003c');
  writeFileSync(
    path,
    `<!doctype html>
<html lang="en">
<meta charset="utf-8">
<title>Flotilla: soak test</title>
<style>${fileOf('uplot/dist/uPlot.min.css')}
body { font: 15px system-ui, sans-serif; margin: 2rem; }</style>
<h1>Soak test</h1>
<p>${head}</p>
<script>${fileOf('uplot/dist/uPlot.iife.min.js')}</script>
<script>(${draw.toString()})(${data});</script>
<h2>Warnings of the nodes</h2>
<pre>${log.replaceAll('&', '&amp;').replaceAll('<', '&lt;') || 'none'}</pre>
</html>
`,
  );
}

/** Runs in the browser. */
function draw(charts: readonly Chart[]): void {
  const colors = ['#0072b2', '#d55e00', '#009e73', '#cc79a7', '#e69f00', '#56b4e9'];
  for (const { title, lines } of charts) {
    const tables = lines.map(({ points }) => [points.map(([x]) => x), points.map(([, y]) => y)]);
    const options = {
      title,
      width: 1_000,
      height: 260,
      scales: { x: { time: false } },
      axes: [{ label: 'minutes' }, {}],
      series: [{}, ...lines.map(({ label }, index) => ({ label, stroke: colors[index], spanGaps: true }))],
    };
    new uPlot(options, uPlot.join(tables), document.body);
  }
}

interface Chart {
  readonly title: string;
  readonly lines: readonly { readonly label: string; readonly points: readonly (readonly [number, number])[] }[];
}

/** What the page loads before it calls `draw`. */
declare const uPlot: {
  new (options: unknown, data: unknown, target: unknown): unknown;
  join(tables: unknown): unknown;
};
declare const document: { readonly body: unknown };

const TITLES = {
  memoryBytes: 'Resident memory',
  heapBytes: 'JavaScript heap after a garbage collection',
  bufferBytes: 'Buffers after a garbage collection',
  handles: 'Open files and sockets',
  timers: 'Timers',
  logBytes: 'Raft log',
  diskBytes: 'Data directory',
} as const;

const require = createRequire(import.meta.url);
function fileOf(module: string): string {
  return readFileSync(require.resolve(module), 'utf8');
}
