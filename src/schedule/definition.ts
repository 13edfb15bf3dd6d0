import { types } from 'node:util';
import { type Duration, FlotillaError, messageOf, OPTION, OptionReader, oneOf, parseDuration } from '../base/index.js';
import type { ClusterClient } from '../client/index.js';
import { ambiguityOf } from './cron-dialects.js';
import type { OccurrencePolicy } from './plan.js';
import { cronTimetable, intervalTimetable, type Timetable } from './timetable.js';

/** Set either `every` or `cron`. */
export interface ScheduleOptions {
  /** An interval of at least 100 ms. Runs are due at its multiples since the Unix epoch, so `'1h'` means on the hour in UTC. */
  readonly every?: Duration | undefined;
  /** A cron expression of five fields, or of six with the seconds first. */
  readonly cron?: string | undefined;
  /** The IANA time zone of `cron`. Default UTC, because workers may differ in their local time. */
  readonly timeZone?: string | undefined;
  /**
   * What happens to occurrences that could not start on time, because no worker was available or the previous run had not ended:
   * `latest` (the default) runs the most recent one, `all` runs each in order, and `skip` waits for the next one.
   */
  readonly missed?: 'latest' | 'all' | 'skip' | undefined;
  /** How late a run may start with `missed: 'skip'`. Default 10 s. */
  readonly graceMs?: Duration | undefined;
  /**
   * What happens to a run whose worker crashed, lost its lease or shut down: `skip` (the default) runs an occurrence at most once,
   * and `retry` starts it up to three times. A run that throws has failed, and is not retried.
   */
  readonly interrupted?: 'skip' | 'retry' | undefined;
  /**
   * Aborts the signal of a run after this time, and fails it. A run that has not ended 5 s later loses its claim, so that the
   * next one can start and may overlap it. Default: no limit.
   */
  readonly timeoutMs?: Duration | undefined;
  /** With false, a run that ignores `timeoutMs` keeps its claim until it ends, so the next one cannot overlap it. Default true. */
  readonly abandonRuns?: boolean | undefined;
  /** How long a claim outlives its worker, from 1 s. A handler must not block the event loop for more than half of it. Default 10 s. */
  readonly leaseMs?: Duration | undefined;
}

/** What the handler of a schedule receives for one run. It is unrelated to the durable jobs of `flotilla-rpc/jobs`. */
export interface JobContext {
  /** The occurrence. It is the same for all attempts, which makes it an idempotency key. */
  readonly scheduledAt: Date;
  /** 1, or more with `interrupted: 'retry'`. */
  readonly attempt: number;
  /**
   * Aborted before another worker can start a run, when a drain runs out of time, and after `timeoutMs`. The run has then not
   * succeeded, even if the handler returns.
   */
  readonly signal: AbortSignal;
  /** Larger than that of every earlier run of this schedule. A resource that rejects smaller tokens is safe from a paused worker. */
  readonly fencingToken: number;
  /** A metadata key whose `createRevision` equals `fencingToken` while the run holds its claim. Compare them in transactions. */
  readonly key: string;
  /** The worker's client, with the worker's permissions. */
  readonly client: ClusterClient;
}

export type JobHandler = (context: JobContext) => unknown;

export interface ScheduleDefinition extends OccurrencePolicy {
  readonly name: string;
  readonly timeoutMs: number;
  readonly abandonRuns?: boolean | undefined;
  readonly leaseMs: number;
  readonly handler: JobHandler;
  /** What each worker logs about the options when it starts. */
  readonly warning: string | undefined;
}

/** @throws FlotillaError `OPTION_INVALID` */
export function checkSchedule(name: string, options: ScheduleOptions, handler: JobHandler): ScheduleDefinition {
  try {
    if (typeof name !== 'string' || !NAME.test(name)) {
      throw new Error('a name has 1 to 48 letters, digits, - and _, and begins with a letter');
    }
    if (typeof handler !== 'function') throw new Error('the third argument must be the function to run');
    if (types.isGeneratorFunction(handler)) throw new Error('the function to run cannot be a generator');
    const read = OPTIONS.readStrictly(options);
    const { missed = 'latest', interrupted = 'skip', graceMs = 10_000, leaseMs = 10_000 } = read;
    return {
      name,
      handler,
      missed,
      interrupted,
      abandonRuns: read.abandonRuns,
      timetable: timetableOf(read),
      warning: ambiguityOf(read.cron ?? ''),
      graceMs: within('graceMs', graceMs, 200, Number.POSITIVE_INFINITY),
      timeoutMs: within('timeoutMs', read.timeoutMs ?? Number.POSITIVE_INFINITY, 1, Number.POSITIVE_INFINITY),
      leaseMs: within('leaseMs', leaseMs, 1_000, 7 * DAY_MS),
    };
  } catch (cause) {
    throw new FlotillaError('OPTION_INVALID', `schedule ${JSON.stringify(name)}: ${messageOf(cause)}`, { cause });
  }
}

function timetableOf({ every, cron, timeZone }: ScheduleOptions): Timetable {
  if (cron !== undefined && every === undefined) return cronTimetable(cron.trim(), timeZone ?? 'UTC');
  if (every === undefined || cron !== undefined) throw new Error('give either every or cron');
  if (timeZone !== undefined) throw new Error('timeZone applies only to cron');
  return intervalTimetable(within('every', every, 100, 366 * DAY_MS));
}

function within(name: string, duration: Duration, minMs: number, maxMs: number): number {
  const valueMs = Math.round(parseDuration(duration));
  if (valueMs < minMs) throw new Error(`${name} must be at least ${minMs} ms, not ${valueMs} ms`);
  if (valueMs > maxMs) throw new Error(`${name} must be at most ${maxMs / DAY_MS} days`);
  return valueMs;
}

const NAME = /^[A-Za-z][A-Za-z0-9_-]{0,47}$/;
const DAY_MS = 86_400_000;
const OPTIONS = new OptionReader('OPTION_INVALID', {
  every: OPTION.duration,
  cron: OPTION.key,
  timeZone: OPTION.key,
  missed: oneOf('latest', 'all', 'skip'),
  graceMs: OPTION.duration,
  interrupted: oneOf('skip', 'retry'),
  timeoutMs: OPTION.duration,
  abandonRuns: OPTION.flag,
  leaseMs: OPTION.duration,
});
