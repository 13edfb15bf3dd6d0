import { findValue, type Row } from './row.js';
import { formatValue } from './table.js';

/** A bound for a measured value, or for its ratio to the value of another system or case. */
export interface Goal {
  readonly case: string;
  readonly metric: string;
  readonly system: string;
  /** The bound applies to the ratio to this system or case. Omitted fields default to those of the goal. */
  readonly against?: { readonly system?: string; readonly case?: string };
  readonly atLeast?: number;
  readonly atMost?: number;
}

export interface GoalOutcome {
  readonly reached: boolean;
  /** The outcome as one line of text. */
  readonly text: string;
}

/** Checks the goals for which the run has measurements. */
export function checkGoals(goals: readonly Goal[], rows: readonly Row[]): GoalOutcome[] {
  return goals.flatMap((goal) => {
    const ours = findValue(rows, goal.case, goal.system, goal.metric);
    if (ours === undefined) return [];
    if (goal.against === undefined) return [judge(goal, ours, '')];
    const theirs = findValue(rows, goal.against.case ?? goal.case, goal.against.system ?? goal.system, goal.metric);
    return theirs === undefined || theirs === 0 ? [] : [judge(goal, ours / theirs, 'x')];
  });
}

function judge(goal: Goal, value: number, suffix: string): GoalOutcome {
  const reached =
    value >= (goal.atLeast ?? Number.NEGATIVE_INFINITY) && value <= (goal.atMost ?? Number.POSITIVE_INFINITY);
  const bound =
    goal.atLeast === undefined ? `at most ${formatValue(goal.atMost)}` : `at least ${formatValue(goal.atLeast)}`;
  const peer = goal.against?.system ?? goal.against?.case;
  const what = `${goal.case} ${goal.metric}${goal.system === 'flotilla' ? '' : ` of ${goal.system}`}${peer === undefined ? '' : ` / ${peer}`}`;
  return {
    reached,
    text: `goal ${reached ? 'reached' : 'MISSED '}  ${what}: ${formatValue(value)}${suffix} (${bound}${suffix})`,
  };
}
