/** What an operator does to a schedule. Each function needs the permissions on `flotilla/schedules/NAME/*` that workers need. */
import { RpcError } from '../base/index.js';
import type { Metadata } from '../metadata/index.js';
import { ScheduleStore } from './schedule-store.js';
import { listSchedules, PROBE_MS, type ScheduleState } from './state.js';

/**
 * Requests one extra run, also of a paused schedule. It starts when a worker is available and the current run has ended.
 * Requests that are made before it starts share it.
 *
 * @returns the run's `scheduledAt`
 * @throws RpcError `SCHEDULE_UNKNOWN`
 */
export async function runSchedule(metadata: Metadata, name: string): Promise<Date> {
  let requestedAtMs = 0;
  await change(metadata, name, (state) => {
    requestedAtMs = state.requestedAtMs ?? Math.floor(metadata.clock.wallMs());
    return { ...state, requestedAtMs };
  });
  return new Date(requestedAtMs);
}

/**
 * Starts no occurrence until {@link resumeSchedule}, also after a deploy. The current run continues.
 *
 * @throws RpcError `SCHEDULE_UNKNOWN`
 */
export async function pauseSchedule(metadata: Metadata, name: string): Promise<void> {
  await change(metadata, name, (state) => ({ ...state, paused: true }));
}

/**
 * Ends a pause. The schedule's option `missed` applies to the occurrences that passed during it.
 *
 * @throws RpcError `SCHEDULE_UNKNOWN`
 */
export async function resumeSchedule(metadata: Metadata, name: string): Promise<void> {
  await change(metadata, name, (state) => ({ ...state, paused: undefined }));
}

/**
 * Deletes the state of a schedule that no worker defines any more. Workers have 12 s to object.
 *
 * @throws RpcError `SCHEDULE_UNKNOWN`; `SCHEDULE_IN_USE` if a running worker defines the schedule and would create it again
 */
export async function removeSchedule(metadata: Metadata, name: string): Promise<void> {
  const { clock } = metadata;
  const store = new ScheduleStore(metadata, name);
  const inUse = (): RpcError =>
    RpcError.of(
      'SCHEDULE_IN_USE',
      `a running worker defines the schedule ${name}: pause it, or deploy workers without it`,
    );
  const modRevision = await change(metadata, name, (state, isClaimed) => {
    if (isClaimed) throw inUse();
    return { ...state, probedAtMs: Math.floor(clock.wallMs()) };
  });
  // A worker with another timetable answers only when the probe has expired.
  await store.changed('state', modRevision, clock.wallMs() + PROBE_MS + 2_000);
  if ((await store.replace({ modRevision }, undefined)) === undefined) throw inUse();
}

async function change(
  metadata: Metadata,
  name: string,
  apply: (state: ScheduleState, isClaimed: boolean) => ScheduleState,
): Promise<number> {
  const revision = await new ScheduleStore(metadata, name).update(
    ({ state, isClaimed }) => state && apply(state, isClaimed),
  );
  if (revision !== undefined) return revision;
  const names = (await listSchedules(metadata).catch(() => [])).map((status) => status.name);
  const known = names.length === 0 ? '' : `; known schedules: ${names.slice(0, 20).join(', ')}`;
  throw RpcError.of('SCHEDULE_UNKNOWN', `no worker has defined a schedule ${JSON.stringify(name)}${known}`);
}
