import { Cron } from 'croner';
import { formatDuration, parseDuration } from '../base/index.js';

/** The occurrences of a job. Times are milliseconds since the Unix epoch. */
export interface Timetable {
  /** Describes the timetable to operators. Equal texts mean equal timetables. */
  readonly text: string;
  /** The first occurrence after `afterMs`; `undefined` if there is none. */
  next(afterMs: number): number | undefined;
}

/** Occurrences are the multiples of `intervalMs`, so that all workers agree on them whenever they start. */
export function intervalTimetable(intervalMs: number): Timetable {
  const shown = formatDuration(intervalMs).replace(/\.0| 0 \w+$/, '');
  return {
    text: `every ${parseDuration(shown) === intervalMs ? shown : `${intervalMs} ms`}`,
    next: (afterMs) => (Math.floor(afterMs / intervalMs) + 1) * intervalMs,
  };
}

/** @throws Error if the expression or the time zone is invalid, or the expression matches no date */
export function cronTimetable(expression: string, timeZone: string): Timetable {
  try {
    new Intl.DateTimeFormat('en', { timeZone }).format(0);
  } catch {
    throw new Error(`timeZone must be an IANA name such as Europe/Berlin, not ${JSON.stringify(timeZone)}`);
  }
  // Croner treats a string with a colon as a single date.
  if (expression.includes(':')) throw new Error(`${JSON.stringify(expression)} is not a cron expression`);
  // With `no-wildcard`, "30 2,14 * * *" runs twice every day, even when daylight saving time skips or repeats 02:30.
  const cron = new Cron(expression, { timezone: timeZone, mode: '5-or-6-parts', fixedTimeRule: 'no-wildcard' });
  const next = (afterMs: number): number | undefined => cron.nextRun(new Date(afterMs))?.getTime();
  if (next(0) === undefined) throw new Error(`the cron expression ${JSON.stringify(expression)} matches no date`);
  return { text: `${expression} (${timeZone})`, next };
}

/** The last occurrence up to `nowMs`, given that `firstMs` is one. Bisection keeps a long outage cheap. */
export function latestOccurrence(timetable: Timetable, firstMs: number, nowMs: number): number {
  let latestMs = firstMs;
  // No occurrence lies between `limitMs` and `nowMs`.
  let limitMs = nowMs;
  while ((timetable.next(latestMs) ?? Number.POSITIVE_INFINITY) <= nowMs) {
    const middleMs = Math.floor((latestMs + limitMs) / 2);
    const nextMs = timetable.next(middleMs) ?? Number.POSITIVE_INFINITY;
    if (nextMs <= nowMs) latestMs = nextMs;
    else limitMs = middleMs;
  }
  return latestMs;
}
