import { parseFilter, type Tags } from './filter.js';

/**
 * Explains why a valid filter matches none of `workers`, if the cause is a likely typo. The result is empty or starts
 * with `; `.
 */
export function filterAdvice(text: string, workers: readonly Tags[]): string {
  const [list, key, values] =
    /([\w./:@+*-]+)\s*=\s*([\w./:@+*-]+(?:\s*,\s*[\w./:@+*-]+(?=\s*(?:,|$)))+)/.exec(text) ?? [];
  const sample = workers.slice(0, SAMPLE_MAX);
  const asSet = list === undefined ? text : text.replace(list, `${key} in (${values})`);
  if (asSet !== text && firstMatch(asSet, sample) !== undefined) return `; did you mean ${JSON.stringify(asSet)}?`;
  const similar = sample.find((tags) => firstMatch(text.toLowerCase(), [normalised(tags)]) !== undefined);
  return similar === undefined
    ? ''
    : `; case and spaces are significant, and a worker has the tags ${JSON.stringify(similar)}`;
}

function firstMatch(text: string, workers: readonly Tags[]): Tags | undefined {
  try {
    return workers.find(parseFilter(text));
  } catch {
    return undefined;
  }
}

function normalised(tags: Tags): Tags {
  return Object.fromEntries(Object.entries(tags).map((pair) => pair.map((part) => part.trim().toLowerCase())));
}

/** Bounds the search, which runs for every failing call. */
const SAMPLE_MAX = 32;
