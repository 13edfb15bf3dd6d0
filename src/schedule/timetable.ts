import { Cron } from 'croner';
import { formatDuration, parseDuration } from '../base/index.js';
import { rejectOtherDialects } from './cron-dialects.js';

/** The occurrences of a schedule. Times are milliseconds since the Unix epoch. */
export interface Timetable {
  /** Describes the timetable to operators. Equal texts mean equal timetables. */
  readonly text: string;
  /** The first occurrence after `afterMs`; `undefined` if there is none. */
  next(afterMs: number): number | undefined;
  /** The number of occurrences after `afterMs` and up to `untilMs`. A cron expression counts at most 100. */
  count(afterMs: number, untilMs: number): number;
}

/** A timetable, by its text, that applied up to `untilMs`. */
export interface EarlierTimetable {
  readonly timetable: string;
  readonly untilMs: number;
}

/** Occurrences are the multiples of `intervalMs`, so that all workers agree on them whenever they start. */
export function intervalTimetable(intervalMs: number): Timetable {
  const shown = formatDuration(intervalMs).replace(/\.0| 0 \w+$/, '');
  return {
    text: `every ${parseDuration(shown) === intervalMs ? shown : `${intervalMs} ms`}`,
    next: (afterMs) => (Math.floor(afterMs / intervalMs) + 1) * intervalMs,
    count: (afterMs, untilMs) => Math.max(0, Math.floor(untilMs / intervalMs) - Math.floor(afterMs / intervalMs)),
  };
}

/** @throws Error if the expression or the time zone is invalid, or the expression matches no date */
export function cronTimetable(expression: string, timeZone: string): Timetable {
  try {
    new Intl.DateTimeFormat('en', { timeZone }).format(0);
  } catch {
    throw new Error(`timeZone must be an IANA name such as Europe/Berlin, not ${JSON.stringify(timeZone)}`);
  }
  rejectOtherDialects(expression);
  // With `no-wildcard`, "30 2,14 * * *" runs twice every day, even when daylight saving time skips or repeats 02:30.
  const cron = new Cron(expression, { timezone: timeZone, mode: '5-or-6-parts', fixedTimeRule: 'no-wildcard' });
  const next = (afterMs: number): number | undefined => cron.nextRun(new Date(afterMs))?.getTime();
  if (next(0) === undefined) throw new Error(`the cron expression ${JSON.stringify(expression)} matches no date`);
  const count = (afterMs: number, untilMs: number): number => {
    let found = 0;
    for (let atMs = next(afterMs); atMs !== undefined && atMs <= untilMs && found < COUNT_MAX; atMs = next(atMs))
      found += 1;
    return found;
  };
  return { text: `${expression} (${timeZone})`, next, count };
}

/** The occurrences of each earlier timetable while it applied, followed by those of `current`. */
export function joinTimetables(earlier: readonly EarlierTimetable[] | undefined, current: Timetable): Timetable {
  return (earlier ?? []).reduceRight((later: Timetable, { timetable, untilMs: endMs }): Timetable => {
    const own = parseTimetable(timetable);
    return {
      text: current.text,
      next(afterMs) {
        const nextMs = own?.next(afterMs);
        return nextMs !== undefined && nextMs <= endMs ? nextMs : later.next(Math.max(afterMs, endMs));
      },
      count: (afterMs, untilMs) =>
        (own?.count(afterMs, Math.min(untilMs, endMs)) ?? 0) + later.count(Math.max(afterMs, endMs), untilMs),
    };
  }, current);
}

/** The inverse of `Timetable.text`; `undefined` for a stored expression that is not valid. */
function parseTimetable(text: string): Timetable | undefined {
  const [, expression, timeZone = ''] = /^(.*) \((.*)\)$/s.exec(text) ?? [];
  try {
    if (expression !== undefined) return cronTimetable(expression, timeZone);
    return intervalTimetable(parseDuration(text.slice('every '.length)));
  } catch {
    return undefined;
  }
}

/** The last occurrence up to `nowMs`, given that `firstMs` is one. Bisection keeps a long outage cheap. */
export function latestOccurrence(timetable: Pick<Timetable, 'next'>, firstMs: number, nowMs: number): number {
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

/** Finding an occurrence in a time zone is slow enough that counting those of a long outage would block the event loop. */
const COUNT_MAX = 100;
