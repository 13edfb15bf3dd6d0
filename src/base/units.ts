/** Durations and sizes as people write them. Code, configuration files and flags all use these parsers. */

/** Milliseconds, or text with units: `250`, `'250ms'`, `'30s'`, `'1m30s'`, `'30d'`. */
export type Duration = number | `${number}${DurationUnit}` | `${number}${DurationUnit}${string}${DurationUnit}`;
type DurationUnit = 'ms' | 's' | 'm' | 'h' | 'd' | 'w';

/** Bytes, or text with a unit: `65536`, `'64KiB'`, `'8MB'`, `'1GiB'`. */
export type Size = number | `${number}${'B' | 'kB' | 'KB' | 'MB' | 'GB' | 'TB' | 'KiB' | 'MiB' | 'GiB' | 'TiB'}`;

/** For error messages. */
export const DURATION_FORMS = 'milliseconds, or a duration such as 500ms, 30s, 1m30s, 6h or 30d';
export const SIZE_FORMS = 'bytes, or a size such as 64KiB, 8MB or 1.5GiB';

/** The value of a number, or of text that is a plain decimal number. `NaN` for anything else. */
export function parseNumber(input: unknown): number {
  if (typeof input === 'number') return input;
  return typeof input === 'string' && /^\s*\d+(?:\.\d+)?\s*$/.test(input) ? Number(input) : Number.NaN;
}

/** A duration in milliseconds, or `NaN` if the input is invalid. A number without a unit is in milliseconds. */
export function parseDuration(input: unknown): number {
  if (typeof input !== 'string' || !/[a-z]/i.test(input)) return parseNumber(input);
  let rest = input.trim();
  let totalMs = 0;
  let previousUnitMs = Number.POSITIVE_INFINITY;
  while (rest !== '') {
    const [part = '', digits, unit = ''] = /^(\d+(?:\.\d+)?) *([a-z]+) */i.exec(rest) ?? [];
    // `5M` means minutes to some and months to others.
    const unitMs = unit === 'M' ? undefined : DURATION_UNITS.get(unit.toLowerCase());
    if (unitMs === undefined || unitMs >= previousUnitMs) return Number.NaN;
    totalMs += Number(digits) * unitMs;
    previousUnitMs = unitMs;
    rest = rest.slice(part.length);
  }
  // Without the rounding, `1.1s` would be 1100.0000000000002.
  return Number(totalMs.toPrecision(15));
}

/**
 * A size in whole bytes, or `NaN` if the input is invalid. `MB` is decimal; `MiB` and `Mi` are binary. A bare `M` is
 * rejected, because it is decimal in Kubernetes and binary in Docker.
 */
export function parseSize(input: unknown): number {
  const [, digits, unit] = (typeof input === 'string' && /^\s*(\d+(?:\.\d+)?) *([a-z]+)\s*$/i.exec(input)) || [];
  const unitBytes = unit === undefined ? 1 : (SIZE_UNITS.get(unit.toLowerCase()) ?? Number.NaN);
  const exact = parseNumber(digits ?? input) * unitBytes;
  const bytes = unitBytes === 1 ? exact : Math.round(exact);
  return Number.isSafeInteger(bytes) ? bytes : Number.NaN;
}

function unitTable(rows: readonly (readonly [string, number])[]): ReadonlyMap<string, number> {
  return new Map(rows.flatMap(([names, value]) => names.split(' ').map((name) => [name, value] as const)));
}

const DURATION_UNITS = unitTable([
  ['ms msec millisecond milliseconds', 1],
  ['s sec secs second seconds', 1_000],
  ['m min mins minute minutes', 60_000],
  ['h hr hrs hour hours', 3_600_000],
  ['d day days', 86_400_000],
  ['w week weeks', 604_800_000],
]);

const SIZE_UNITS = unitTable([
  ['b byte bytes', 1],
  ['kb', 1e3],
  ['mb', 1e6],
  ['gb', 1e9],
  ['tb', 1e12],
  ['kib ki', 2 ** 10],
  ['mib mi', 2 ** 20],
  ['gib gi', 2 ** 30],
  ['tib ti', 2 ** 40],
]);
