import type { NodeHistory } from '../node/index.js';
import type { NodeAnswer } from './node-answers.js';
import type { ClusterHistory, TrafficColumn, WorkerHistory } from './snapshot.js';

/** Aligns the last hour of all nodes on one time axis. */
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
    return Array.from({ length: steps }, (_, at) => {
      const value = at < first || at >= steps - lateSteps ? undefined : read(at - first);
      return value === undefined || !Number.isFinite(value) ? null : rounded(value);
    });
  };
  const sum = (name: TrafficColumn): number[] => {
    const columns = known.map(({ history, lateSteps }) =>
      column(history, lateSteps, (at) => perSecond(history[name][at])),
    );
    return Array.from({ length: steps }, (_, at) =>
      rounded(columns.reduce((total, each) => total + (each[at] ?? 0), 0)),
    );
  };
  const workers = known.filter(({ member }) => member.role === 'worker').slice(0, WORKERS_MAX);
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
  return Number(value.toPrecision(3));
}

const STEP_MS = 15_000;
const STEPS_MAX = 240;
const WORKERS_MAX = 200;
