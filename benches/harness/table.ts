import type { Row } from './row.js';
import { isTie, spreadPercentOf } from './spread.js';

/**
 * The rows as a table, with a line for each case and metric and a column for each system. Further columns show the
 * ratio of `subject` to each other system that has a case in common with it. For rates a ratio above 1 is better, for
 * times and CPU one below 1. A difference within the spreads is shown as `tie`.
 */
export function renderTable(rows: readonly Row[], subject: string): string {
  const systems = unique(rows.map((row) => row.system));
  const ourCases = new Set(rows.filter(({ system }) => system === subject).map((row) => row.case));
  const isPeer = (system: string) => rows.some((row) => row.system === system && ourCases.has(row.case));
  const peers = systems.filter((system) => system !== subject && isPeer(system));
  const columns = [...(systems.includes(subject) ? [subject] : []), ...systems.filter((system) => system !== subject)];
  const header = ['case', 'metric', 'unit', ...columns, ...peers.map((peer) => `/ ${peer}`)];
  const lines: string[][] = [];
  for (const caseName of unique(rows.map((row) => row.case))) {
    const ofCase = rows.filter((row) => row.case === caseName);
    let shownCase = caseName;
    for (const metric of unique(ofCase.map((row) => row.metric))) {
      const rowOf = (system: string) => ofCase.find((row) => row.system === system && row.metric === metric);
      const cells = columns.map(rowOf);
      const ratios = peers.map((peer) => ratio(rowOf(subject), rowOf(peer)));
      const unit = ofCase.find((row) => row.metric === metric)?.unit ?? '';
      lines.push([shownCase, metric, unit, ...cells.map(formatCell), ...ratios]);
      shownCase = '';
    }
  }
  return align([header, ...lines], 3);
}

/**
 * Formats a number for comparison: whole with grouped thousands from 100 on, otherwise with three significant digits.
 */
export function formatValue(value: number | undefined): string {
  if (value === undefined) return '-';
  if (Math.abs(value) >= 100) return Math.round(value).toLocaleString('en-US');
  return String(Number(value.toPrecision(3)));
}

/** Formats a measured figure with two significant digits, because further ones are noise. */
export function formatFigure(value: number): string {
  return value.toLocaleString('en-US', { maximumSignificantDigits: 2 });
}

/** A median of differing rounds is followed by its spread. Other values can be exact counts, so they keep their digits. */
export function formatCell(row: Row | undefined): string {
  if (row === undefined) return '-';
  const spread = spreadPercentOf(row);
  const isConstant = row.min === row.value && row.max === row.value;
  if (spread === undefined || isConstant) return formatValue(row.value);
  return `${formatFigure(row.value)} (${Math.round(spread)}%)`;
}

function ratio(ours: Row | undefined, theirs: Row | undefined): string {
  if (ours === undefined || theirs === undefined || theirs.value === 0) return '-';
  return isTie(ours, theirs) ? 'tie' : `${formatFigure(ours.value / theirs.value)}x`;
}

/** Aligns the cells in columns: the first `leftCount` columns to the left, the others to the right. */
export function align(lines: readonly (readonly string[])[], leftCount: number): string {
  const widths = (lines[0] ?? []).map((_, column) => Math.max(...lines.map((line) => (line[column] ?? '').length)));
  const draw = (line: readonly string[]) =>
    line
      .map((cell, column) =>
        column < leftCount ? cell.padEnd(widths[column] ?? 0) : cell.padStart(widths[column] ?? 0),
      )
      .join('  ')
      .trimEnd();
  const [header = [], ...body] = lines;
  const rule = widths.map((width) => '-'.repeat(width)).join('  ');
  return [draw(header), rule, ...body.map(draw)].join('\n');
}

function unique(values: readonly string[]): string[] {
  return [...new Set(values)];
}
