import type { NodeHistory } from '../node/index.js';
import type { ClusterHistory, TrafficColumn, WorkerHistory } from './snapshot.js';

/** The figures that one process of a node has last reported. */
export interface ProcessHistory {
  /** Identifies the process. */
  readonly key: string;
  readonly id: string;
  readonly role: string;
  readonly history: NodeHistory;
  readonly answeredMs: number;
}

/** Aligns the last hour of all processes on one time axis. Those of one worker share its columns. */
export function buildHistory(processes: readonly ProcessHistory[], nowMs: number, wallMs: number): ClusterHistory {
  const known = processes.flatMap(({ id, role, history, answeredMs }) => {
    // A step that has ended since the last poll does not make a node late, or the last sums would lack that node.
    const lateSteps = Math.floor((nowMs - answeredMs) / STEP_MS);
    const endMs = Math.round(wallMs - (nowMs - answeredMs + history.ageMs) + lateSteps * STEP_MS);
    return history.stepMs === STEP_MS ? [{ id, role, history, lateSteps, endMs }] : [];
  });
  const steps = Math.min(
    STEPS_MAX,
    Math.max(0, ...known.map(({ history, lateSteps }) => history.load.length + lateSteps)),
  );
  const column = (own: typeof known, read: (history: NodeHistory, at: number) => number): (number | null)[] => {
    const values = new Array<number | null>(steps).fill(null);
    for (const { history, lateSteps } of own) {
      const first = steps - lateSteps - history.load.length;
      for (let at = Math.max(0, first); at < Math.min(steps, steps - lateSteps); at += 1) {
        const value = read(history, at - first);
        if (Number.isFinite(value)) values[at] = Math.max(values[at] ?? 0, rounded(value));
      }
    }
    return values;
  };
  const sum = (name: TrafficColumn): number[] => {
    const totals = new Float64Array(steps);
    for (const { history, lateSteps } of known) {
      const counts = history[name];
      const first = steps - lateSteps - history.load.length;
      for (let at = Math.max(0, first); at < Math.min(steps, steps - lateSteps); at += 1) {
        const rate = perSecond(counts[at - first]);
        if (Number.isFinite(rate)) totals[at] = (totals[at] ?? 0) + rate;
      }
    }
    return Array.from(totals, rounded);
  };
  const workers = Map.groupBy(
    known.filter(({ role }) => role === 'worker'),
    ({ id }) => id,
  );
  return {
    stepMs: STEP_MS,
    endMs: Math.max(0, ...known.map(({ endMs }) => endMs)),
    steps,
    classes: {
      control: sum('control'),
      data: sum('data'),
      bulk: sum('bulk'),
      controlBytes: sum('controlBytes'),
      dataBytes: sum('dataBytes'),
      bulkBytes: sum('bulkBytes'),
    },
    workers: Object.fromEntries(
      Array.from(workers, ([id, own]): [string, WorkerHistory] => [
        id,
        {
          endMs: own.reduce((latest, each) => (each.lateSteps <= latest.lateSteps ? each : latest)).endMs,
          callsPerS: column(own, ({ data, bulk }, at) => perSecond((data[at] ?? 0) + (bulk[at] ?? 0))),
          failuresPerS: column(own, ({ failed }, at) => perSecond(failed[at])),
          // A node reports 0 for a step in which no handler has finished. A measured time is never 0.
          p99Ms: column(own, ({ p99Ms }, at) => p99Ms[at] || Number.NaN),
          load: column(own, ({ load }, at) => load[at] ?? 0),
        },
      ]),
    ),
  };
}

function perSecond(count = 0): number {
  return (count * 1_000) / STEP_MS;
}

/** Three significant digits are enough for a chart, and keep the message small. */
function rounded(value: number): number {
  if (value === 0) return 0;
  if (value < 1e-9 || value >= 1_000) return Number(value.toPrecision(3));
  // A history has up to 200,000 values, for which `toPrecision` is too slow.
  let scale = 1;
  while (value * scale < 100) scale *= 10;
  return Math.round(value * scale) / scale;
}

const STEP_MS = 15_000;
const STEPS_MAX = 240;
export const HISTORY_SPAN_MS = STEPS_MAX * STEP_MS;
