import { escapeText } from '../../base/index.js';

export interface TableColumn<Row> {
  readonly title: string;
  readonly value: (row: Row) => string;
  readonly align?: 'left' | 'right';
}

/** Formats rows as a table with titles. Cells are escaped. Columns are aligned and two spaces apart; lines have no trailing spaces. */
export function formatTable<Row>(columns: readonly TableColumn<Row>[], rows: readonly Row[]): string {
  const cells = [
    columns.map(({ title }) => title),
    ...rows.map((row) => columns.map(({ value }) => escapeText(value(row)))),
  ];
  const widths = columns.map((_, index) => Math.max(...cells.map((line) => (line[index] ?? '').length)));
  return cells
    .map((line) =>
      line
        .map((cell, index) => {
          const width = widths[index] ?? 0;
          return columns[index]?.align === 'right' ? cell.padStart(width) : cell.padEnd(width);
        })
        .join('  ')
        .trimEnd(),
    )
    .join('\n');
}

/** Formats pairs as lines `name  value`, with the values aligned. */
export function formatPairs(pairs: readonly (readonly [string, string])[]): string {
  const width = Math.max(...pairs.map(([name]) => name.length));
  return pairs.map(([name, value]) => escapeText(`${name.padEnd(width)}  ${value}`).trimEnd()).join('\n');
}

/** Formats a value that may be unknown. */
export function orDash<T>(value: T | undefined, format: (value: T) => string): string {
  return value === undefined ? '-' : format(value);
}

/** `2026-01-02T03:04:05Z`. */
export function formatTime(wallMs: number | undefined): string {
  return wallMs === undefined ? '-' : new Date(wallMs).toISOString().replace(/\.\d+Z$/, 'Z');
}

/** `1,234`, in every locale. */
export function formatCount(count: number): string {
  return count.toLocaleString('en');
}

/** `17 B`, `1.5 KiB`, `20 MiB`, `1.5 GiB`. */
export function formatBytes(bytes: number): string {
  const power = bytes < 1 ? 0 : Math.min(UNITS.length - 1, Math.floor(Math.log2(bytes) / 10));
  return `${Number((bytes / 1024 ** power).toFixed(1))} ${UNITS[power]}`;
}

const UNITS = ['B', 'KiB', 'MiB', 'GiB'];
