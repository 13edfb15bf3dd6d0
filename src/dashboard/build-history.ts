import type { NodeHistory } from '../node/index.js';
import type { NodeAnswer } from './node-answers.js';
import type { ClusterHistory, TrafficColumn, WorkerHistory } from './snapshot.js';

/** Aligns the last hour of the polled nodes on one time axis. */
export function buildHistory(answers: readonly NodeAnswer[], nowMs: number, wallMs: number): ClusterHistory {
  const known = answers.flatMap(({ member, activity, answeredMs = nowMs }) => {
    if (activity === undefined) return [];
    const { history } = activity;
    const lateSteps = Math.floor((nowMs - answeredMs + history.ageMs) / history.stepMs);
    return history.stepMs === STEP_MS ? [{ member, history, lateSteps }] : [];
  });
  const steps = Math.min(
    STEPS_MAX,
    Math.max(0, ...known.map(({ history, lateSteps }) => history.load.length + lateSteps)),
  );
  const column = (history: NodeHistory, lateSteps: number, read: (at: number) => number): (number | null)[] => {
    const first = steps - lateSteps - history.load.length;
    const values = new Array<number | null>(steps).fill(null);
    for (let at = Math.max(0, first); at < Math.min(steps, steps - lateSteps); at += 1) {
      const value = read(at - first);
      if (Number.isFinite(value)) values[at] = rounded(value);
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
  const workers = known.filter(({ member }) => member.role === 'worker');
  return {
    stepMs: STEP_MS,
    endMs: wallMs,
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
      workers.map(({ member, history, lateSteps }): [string, WorkerHistory] => {
        const of = (read: (at: number) => number) => column(history, lateSteps, read);
        return [
          member.id,
          {
            callsPerS: of((at) => perSecond((history.data[at] ?? 0) + (history.bulk[at] ?? 0))),
            failuresPerS: of((at) => perSecond(history.failed[at])),
            p99Ms: of((at) => history.p99Ms[at] ?? 0),
            load: of((at) => history.load[at] ?? 0),
          },
        ];
      }),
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
