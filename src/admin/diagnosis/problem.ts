import { escapeText, formatDuration, type RpcCode } from '../../base/index.js';
import type { Survey } from '../ask-directors.js';

/** Something that is wrong with a cluster, and what to do about it. */
export interface Problem {
  /** `down` when the cluster accepts no writes or serves no calls. */
  readonly state: 'down' | 'degraded';
  readonly what: string;
  readonly todo: string;
  /** When it began, in milliseconds since the epoch; missing if that is unknown. */
  readonly sinceMs?: number | undefined;
  /** Set if the problem is that the calls of a method fail. */
  readonly calls?: FailingCalls | undefined;
}

/** The recent calls of a method, on the workers where they fail. Mistakes of callers do not count as failures. */
export interface FailingCalls {
  readonly method: string;
  readonly workers: readonly string[];
  readonly failed: number;
  readonly total: number;
  /** The most frequent first. */
  readonly codes: readonly { readonly code: RpcCode; readonly count: number }[];
  readonly latest: {
    readonly worker: string;
    readonly code: RpcCode;
    /** In milliseconds since the epoch. */
    readonly atMs: number;
    /** Missing unless the reader may administer the cluster. It is untrusted text. */
    readonly message?: string | undefined;
    /** The id of its entry in the worker's log, if it has one. */
    readonly failureId?: string | undefined;
  };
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

/** One line for a terminal, and a second one with the latest error of failing calls. */
export function formatProblem(label: string, problem: Warning, wallMs: number): string {
  const { todo, calls } = problem;
  const line = escapeText(`${label}: ${whatAndWhen(problem, wallMs)}: ${todo}`);
  if (calls === undefined) return line;
  const { worker, atMs, code, message = '(only administrators see its message)' } = calls.latest;
  const latest = `the latest on ${worker}, ${ago(atMs, wallMs)}: ${code}: ${message}`;
  return `${line}\n  ${calls.failed} of ${calls.total} recent calls have failed, ${escapeText(latest)}`;
}

/** What is wrong and, if that is known, since when. */
export function whatAndWhen({ what, sinceMs }: Warning, wallMs: number): string {
  return sinceMs === undefined ? what : `${what} (began ${ago(sinceMs, wallMs)})`;
}

function ago(atMs: number, wallMs: number): string {
  return `${formatDuration(Math.max(0, wallMs - atMs))} ago`;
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
