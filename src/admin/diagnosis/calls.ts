import { FAULT_SHARE_MIN, FAULT_WINDOW_MS, type RecentCalls } from '../../node/index.js';
import type { NodeReport } from '../director-client.js';
import { groupBy } from '../group-by.js';
import type { FailingCalls, Problem } from './problem.js';

/** One problem for each method whose calls fail, in the whole cluster or on some of its workers. Most failures first. */
export function failingMethods(reports: readonly NodeReport[], wallMs: number): Problem[] {
  const all = reports.flatMap(({ member, activity: { recentCalls = [] } }) =>
    recentCalls.map((recent): WorkerCalls => ({ ...recent, worker: member.id })),
  );
  return [...groupBy(all, ({ method }) => method).values()]
    .flatMap((workers) => {
      const current = withoutOutdated(workers, wallMs);
      const failing = isFailing(current) ? current : workers.filter((worker) => isFailing([worker]));
      return problemOf(failing, wallMs) ?? [];
    })
    .sort((a, b) => b.calls.failed - a.calls.failed);
}

type WorkerCalls = RecentCalls & { readonly worker: string };

function isFailing(workers: readonly WorkerCalls[]): boolean {
  const { failed, total } = countsOf(workers);
  return failed >= FAULTS_MIN && failed >= total * FAULT_SHARE_MIN;
}

function countsOf(workers: readonly WorkerCalls[]) {
  const failed = sumOf(codesOf(workers).map(({ count }) => count));
  return { failed, total: Math.max(failed, sumOf(workers.map(({ calls }) => calls))) };
}

/** The most frequent first. */
function codesOf(workers: readonly WorkerCalls[]): FailingCalls['codes'] {
  const all = workers.flatMap(({ faults }) => faults?.codes ?? []);
  return [...groupBy(all, ({ code }) => code)]
    .map(([code, counts]) => ({ code, count: sumOf(counts.map(({ count }) => count)) }))
    .sort((a, b) => b.count - a.count);
}

/** A worker reports old faults until its next call. They say nothing about the whole method once another worker has served one. */
function withoutOutdated(workers: readonly WorkerCalls[], wallMs: number): WorkerCalls[] {
  const servedAtMs = workers.reduce((newest, worker) => Math.max(newest, worker.servedAtMs), 0);
  const oldestMs = Math.min(servedAtMs, wallMs - FAULT_WINDOW_MS);
  return workers.filter(({ faults }) => faults === undefined || faults.latest.atMs >= oldestMs);
}

/** The sentence has no counts, so that it stays the same while the problem lasts, and no user's text, because everyone sees it. */
function problemOf(candidates: readonly WorkerCalls[], wallMs: number) {
  const failing = candidates.flatMap(({ faults, ...rest }) => (faults === undefined ? [] : [{ ...rest, faults }]));
  const [newest] = failing.toSorted((a, b) => b.faults.latest.atMs - a.faults.latest.atMs);
  if (newest === undefined) return undefined;
  const { method, worker, faults } = newest;
  const calls: FailingCalls = {
    method,
    workers: [...new Set(failing.map((each) => each.worker))],
    ...countsOf(failing),
    codes: codesOf(failing),
    latest: { ...faults.latest, worker },
  };
  const { workers, codes } = calls;
  const more = workers.length > NAMED_MAX ? ` and ${workers.length - NAMED_MAX} more` : '';
  const names = codes.map(({ code }) => code).sort();
  const isOverload = codes[0]?.code === 'RESOURCE_EXHAUSTED' || codes[0]?.code === 'DEADLINE_EXCEEDED';
  return {
    state: 'degraded',
    what: `calls of \`${method}\` fail on ${workers.slice(0, NAMED_MAX).join(', ')}${more} with ${names.join(', ')}`,
    todo: isOverload ? RELIEVE : REPAIR,
    sinceMs: failing.reduce((earliest, each) => Math.min(earliest, each.faults.sinceMs), wallMs),
    calls,
  } as const;
}

function sumOf(numbers: readonly number[]): number {
  return numbers.reduce((sum, number) => sum + number, 0);
}

const FAULTS_MIN = 3;
const NAMED_MAX = 3;
const RELIEVE = 'check what the handler waits for, and the load in `flotilla top`; add workers if they are busy';
const REPAIR = "check the last deploy and the handler's dependencies; the worker's log has the stack of each exception";
