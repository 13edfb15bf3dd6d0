/**
 * A job's records in the key-value store. `flotilla/schedules/NAME/state` is its {@link JobState} as JSON.
 * `flotilla/schedules/NAME/claim` exists, under a lease, while a worker runs the job. One transaction writes both, so a
 * run that has not ended and has no claim was interrupted.
 */
import { isRecord, RpcError, unsupportedFormat } from '../base/index.js';
import type { Metadata, MetadataEntry } from '../metadata/index.js';

const SCHEDULE_PREFIX = 'flotilla/schedules/';
export const SCHEDULE_FORMAT = 1;
export const SCHEDULE_PERMISSIONS: readonly string[] = ['read', 'write', 'watch'].map(
  (verb) => `${verb}:${SCHEDULE_PREFIX}*`,
);

/**
 * One attempt to run a job for one of its scheduled times (an occurrence). Times are milliseconds since the Unix epoch,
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

export interface ScheduleStatus {
  readonly name: string;
  /** The interval, or the cron expression with its time zone. */
  readonly timetable: string;
  /** The first occurrence that no worker has claimed. It can be in the past if no running worker defines the job. */
  readonly nextAtMs?: number | undefined;
  readonly lastRun?: RunStatus | undefined;
  /** The last run that failed or was interrupted. Later successes do not clear it. */
  readonly lastError?: { readonly scheduledAtMs: number; readonly message: string } | undefined;
}

export interface JobState extends Omit<ScheduleStatus, 'name'> {
  readonly format: typeof SCHEDULE_FORMAT;
  /** Occurrences up to this time are claimed or skipped. It never decreases. */
  readonly settledUntilMs: number;
}

export function keysOf(name: string): { readonly prefix: string; readonly state: string; readonly claim: string } {
  const prefix = `${SCHEDULE_PREFIX}${name}/`;
  return { prefix, state: `${prefix}state`, claim: `${prefix}claim` };
}

/** @throws FlotillaError `FORMAT_UNSUPPORTED`; RpcError `KV_INVALID` if something else has written the key */
export function stateOf(entry: MetadataEntry, isClaimed: boolean): JobState {
  const value = parseEntry(entry);
  if (isRecord(value) && typeof value.format === 'number' && value.format !== SCHEDULE_FORMAT) {
    throw unsupportedFormat(entry.key, value.format, SCHEDULE_FORMAT);
  }
  if (!isRecord(value) || !Number.isFinite(value.settledUntilMs) || typeof value.timetable !== 'string') {
    throw RpcError.of('KV_INVALID', `${entry.key} does not hold the state of a schedule: delete the key`);
  }
  const state = value as unknown as JobState;
  const { lastRun } = state;
  if (isClaimed || lastRun?.outcome !== 'running') return state;
  const lastError = { scheduledAtMs: lastRun.scheduledAtMs, message: `worker ${lastRun.worker} lost its claim` };
  return { ...state, lastRun: { ...lastRun, outcome: 'interrupted' }, lastError };
}

/** Returns the last and next run of every stored job, sorted by name. Includes jobs that no worker defines any more. */
export async function listSchedules(metadata: Metadata): Promise<ScheduleStatus[]> {
  const list: ScheduleStatus[] = [];
  let previousKey = '';
  for await (const entry of metadata.entries({ prefix: SCHEDULE_PREFIX })) {
    const name = entry.key.slice(SCHEDULE_PREFIX.length, entry.key.lastIndexOf('/'));
    const keys = keysOf(name);
    if (entry.key === keys.state) {
      // The claim of a job sorts directly before its state.
      const { timetable, nextAtMs, lastRun, lastError } = stateOf(entry, previousKey === keys.claim);
      list.push({ name, timetable, nextAtMs, lastRun, lastError });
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
