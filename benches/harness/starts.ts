import { findValue, type Row, summaryOf } from './row.js';

/** Joins the rows of several runs of a suite: first their medians, then `metric` of each run as a separate case. */
export function rowsOfStarts(starts: readonly (readonly Row[])[], metric: string): Row[] {
  const [first = []] = starts;
  if (starts.length === 1) return [...first];
  const medians = first.map((row) => {
    const values = starts.flatMap((rows) => findValue(rows, row.case, row.system, row.metric) ?? []);
    const { suite, system, unit } = row;
    return { suite, case: row.case, system, metric: row.metric, ...summaryOf(values), unit };
  });
  const each = starts.flatMap((rows, i) =>
    rows.filter((row) => row.metric === metric).map((row) => ({ ...row, case: caseOfStart(row.case, i + 1) })),
  );
  return [...medians, ...each];
}

export function caseOfStart(name: string, start: number): string {
  return `${name}#${start}`;
}
