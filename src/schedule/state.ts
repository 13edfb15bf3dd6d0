/**
 * A schedule's records in the key-value store. `flotilla/schedules/NAME/state` is its {@link ScheduleState} as JSON.
 * `flotilla/schedules/NAME/claim` exists, under a lease, while a worker runs the schedule. One transaction writes both, so a
 * run that has not ended and has no claim was interrupted. Each owner has an empty, leased key `flotilla/schedules/NAME/worker-RANK-ID`.
 */
import { isRecord, RpcError, unsupportedFormat } from '../base/index.js';
import type { Metadata, MetadataEntry } from '../metadata/index.js';
import type { EarlierTimetable } from './timetable.js';

const SCHEDULE_PREFIX = 'flotilla/schedules/';
export const SCHEDULE_FORMAT = 2;
/** How long workers have to answer a probe; see {@link ScheduleState.probedAtMs}. */
export const PROBE_MS = 10_000;
export const SCHEDULE_PERMISSIONS: readonly string[] = ['read', 'write', 'watch'].map(
  (verb) => `${verb}:${SCHEDULE_PREFIX}*`,
);

/**
 * One attempt to run a schedule for one of its scheduled times (an occurrence). Times are milliseconds since the Unix epoch,
 * by the worker's clock.
 */
export interface RunStatus {
  readonly scheduledAtMs: number;
  readonly attempt: number;
  readonly worker: string;
  readonly startedAtMs: number;
  /** Missing while it runs, and if the worker was lost. */
  readonly endedAtMs?: number | undefined;
  readonly outcome: 'running' | 'succeeded' | 'failed' | 'interrupted';
}

export type Attempt = Pick<RunStatus, 'scheduledAtMs' | 'attempt'>;

export interface ScheduleStatus {
  readonly name: string;
  /** The interval, or the cron expression with its time zone. */
  readonly timetable: string;
  /** The first occurrence that no worker has claimed. It can be in the past if no running worker defines the schedule. */
  readonly nextAtMs?: number | undefined;
  readonly lastRun?: RunStatus | undefined;
  /** The last run that failed or was interrupted. Later successes do not clear it. */
  readonly lastError?: { readonly scheduledAtMs: number; readonly message: string } | undefined;
  /** True between `pauseSchedule` and `resumeSchedule`. */
  readonly paused?: boolean | undefined;
  /** When `runSchedule` requested a run that has not started yet. */
  readonly requestedAtMs?: number | undefined;
}

export interface ScheduleState extends Omit<ScheduleStatus, 'name'> {
  /** Occurrences up to this time are claimed or skipped. It never decreases. */
  readonly settledUntilMs: number;
  /** Replaced timetables, oldest first, while one of them has occurrences left. */
  readonly earlier?: readonly EarlierTimetable[] | undefined;
  /** Attempts that were claimed, but whose handler never started. */
  readonly returned?: readonly Attempt[] | undefined;
  /** The last run whose claim expired. It tells a worker that was cut off that its claim had been stored. */
  readonly lastLost?: RunStatus | undefined;
  /** The timetable before the current one. */
  readonly replaced?: string | undefined;
  /** Set if it was replaced only because none of its workers answered a probe. It returns when one of them does. */
  readonly isFallback?: boolean | undefined;
  /** Asks whether a running worker has the stored timetable. Such a worker answers by deleting this field. */
  readonly probedAtMs?: number | undefined;
  /** The cluster in which workers last used this state. In another one, it may lack runs that have happened. */
  readonly clusterId?: string | undefined;
}

export function keysOf(name: string): Readonly<Record<'prefix' | 'state' | 'claim' | 'owners', string>> {
  const prefix = `${SCHEDULE_PREFIX}${name}/`;
  return { prefix, state: `${prefix}state`, claim: `${prefix}claim`, owners: `${prefix}worker-` };
}

/** @throws FlotillaError `FORMAT_UNSUPPORTED`; RpcError `KV_INVALID` if something else has written the key */
export function decodeState(entry: MetadataEntry): ScheduleState {
  const value = parseEntry(entry);
  if (isRecord(value) && typeof value.format === 'number' && value.format > SCHEDULE_FORMAT) {
    throw unsupportedFormat(entry.key, value.format, SCHEDULE_FORMAT);
  }
  if (!isRecord(value) || !Number.isFinite(value.settledUntilMs) || typeof value.timetable !== 'string') {
    throw RpcError.of('KV_INVALID', `${entry.key} does not hold the state of a schedule: delete the key`);
  }
  return value as unknown as ScheduleState;
}

export function encodeState(state: ScheduleState): object {
  return { ...state, format: SCHEDULE_FORMAT };
}

/** The state of a schedule without a claim: a run that has not ended was interrupted. */
export function lostClaim(state: ScheduleState): ScheduleState {
  const { lastRun } = state;
  if (lastRun?.outcome !== 'running') return state;
  const lastError = { scheduledAtMs: lastRun.scheduledAtMs, message: `worker ${lastRun.worker} lost its claim` };
  const lastLost = { ...lastRun, outcome: 'interrupted' } as const;
  return { ...state, lastRun: lastLost, lastLost, lastError };
}

/** Returns the last and next run of every stored schedule, sorted by name. Includes schedules that no worker defines any more. */
export async function listSchedules(metadata: Metadata): Promise<ScheduleStatus[]> {
  const list: ScheduleStatus[] = [];
  let previousKey = '';
  for await (const entry of metadata.entries({ prefix: SCHEDULE_PREFIX })) {
    const name = entry.key.slice(SCHEDULE_PREFIX.length, entry.key.lastIndexOf('/'));
    const keys = keysOf(name);
    if (entry.key === keys.state) {
      // The claim of a schedule sorts directly before its state.
      const state = previousKey === keys.claim ? decodeState(entry) : lostClaim(decodeState(entry));
      const { timetable, nextAtMs, lastRun, lastError, paused, requestedAtMs } = state;
      const controls = { ...(paused && { paused }), ...(requestedAtMs && { requestedAtMs }) };
      list.push({ name, timetable, nextAtMs, lastRun, lastError, ...controls });
    }
    previousKey = entry.key;
  }
  return list;
}

function parseEntry(entry: MetadataEntry): unknown {
  try {
    return entry.json();
  } catch {
    return undefined;
  }
}
