import { escapeText, formatDuration } from '../../base/index.js';
import type { Survey } from '../ask-directors.js';

/** Something that is wrong with a cluster, and what to do about it. */
export interface Problem {
  /** `down` when the cluster accepts no writes or serves no calls. */
  readonly state: 'down' | 'degraded';
  readonly what: string;
  readonly todo: string;
  /** When it began, in milliseconds since the epoch; missing if that is unknown. */
  readonly sinceMs?: number | undefined;
}

/** What will become a problem unless an operator acts. Warnings do not affect the verdict. */
export type Warning = Omit<Problem, 'state'>;

/** The first lines of `flotilla status`: whether the cluster is healthy and, if not, what to do. */
export function formatVerdict(problems: readonly Problem[], survey: Survey, wallMs: number): string {
  if (problems.length === 0) return `WELL: ${formatSize(survey)}`;
  return summarizeProblems(problems)
    .map((problem) => formatProblem(problem.state.toUpperCase(), problem, wallMs))
    .join('\n');
}

/** The number of directors that answer and of active workers. */
export function formatSize({ answering }: Survey): string {
  return `${plural(answering.length, 'director')} and ${plural(answering[0]?.status.workers.active ?? 0, 'worker')}`;
}

/** One line for a terminal. */
export function formatProblem(label: string, { what, todo, sinceMs }: Warning, wallMs: number): string {
  const age = sinceMs === undefined ? '' : ` (began ${formatDuration(Math.max(0, wallMs - sinceMs))} ago)`;
  return escapeText(`${label}: ${what}${age}: ${todo}`);
}

/** Shortens a list for human readers: of the problems with the same remedy, it keeps the first few and counts the rest. */
export function summarizeProblems(problems: readonly Problem[]): Problem[] {
  const totals = new Map<string, number>();
  const numbered = problems.map((problem) => {
    const number = (totals.get(problem.todo) ?? 0) + 1;
    totals.set(problem.todo, number);
    return { problem, number };
  });
  return numbered
    .filter(({ number }) => number <= SIMILAR_MAX)
    .map(({ problem, number }) => {
      const omitted = (totals.get(problem.todo) ?? 0) - SIMILAR_MAX;
      if (number > 1 || omitted <= 0) return problem;
      return { ...problem, what: `${problem.what} (${plural(omitted, 'similar problem')} not listed)` };
    });
}

/** `1 worker`, `2 workers`. */
export function plural(number: number, what: string): string {
  return `${number} ${what}${number === 1 ? '' : 's'}`;
}

const SIMILAR_MAX = 10;
