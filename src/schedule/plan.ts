/** The transitions of a schedule's state, as pure functions. */
import { type Attempt, lostClaim, type RunStatus, type ScheduleState } from './state.js';
import { joinTimetables, latestOccurrence, type Timetable } from './timetable.js';

/** The validated schedule options that decide which occurrences run. */
export interface OccurrencePolicy {
  readonly timetable: Timetable;
  readonly missed: 'latest' | 'all' | 'skip';
  readonly graceMs: number;
  readonly interrupted: 'skip' | 'retry';
}

/** Consecutive occurrences that will not run, and the option that says so. */
export interface Skipped {
  readonly reason: 'missed' | 'interrupted';
  readonly firstMs: number;
  readonly count: number;
}

/** A state to store. With `run`, the same transaction claims the schedule. */
export interface Transition {
  readonly state: ScheduleState;
  readonly run?: Attempt;
  readonly skipped?: Skipped | undefined;
}

/** Decides the next step for a schedule that no worker is running: a transition, or the time until which to wait. */
export function planNext(state: ScheduleState, policy: OccurrencePolicy, nowMs: number): Transition | number {
  const { lastRun, requestedAtMs } = state;
  if (lastRun?.outcome === 'running')
    return { state: lostClaim(state), skipped: skippedByInterruption(lastRun, policy) };
  if (state.paused && requestedAtMs === undefined) return Number.POSITIVE_INFINITY;
  if (lastRun?.outcome === 'interrupted' && skippedByInterruption(lastRun, policy) === undefined) {
    return { state, run: { scheduledAtMs: lastRun.scheduledAtMs, attempt: lastRun.attempt + 1 } };
  }
  if (requestedAtMs !== undefined) {
    return { state: { ...state, requestedAtMs: undefined }, run: { scheduledAtMs: requestedAtMs, attempt: 1 } };
  }
  return planReturned(state, policy, nowMs) ?? planOccurrence(state, policy, nowMs);
}

function planOccurrence(state: ScheduleState, policy: OccurrencePolicy, nowMs: number): Transition | number {
  const timetable = joinTimetables(state.earlier, policy.timetable);
  const firstMs = timetable.next(state.settledUntilMs) ?? Number.POSITIVE_INFINITY;
  if (firstMs > nowMs) return firstMs;
  const dueMs = policy.missed === 'all' ? firstMs : latestOccurrence(timetable, firstMs, nowMs);
  const isLate = nowMs - dueMs > policy.graceMs || dueMs < (state.lastRun?.endedAtMs ?? 0);
  const isSkipped = policy.missed === 'skip' && isLate;
  const count = timetable.count(state.settledUntilMs, isSkipped ? dueMs : dueMs - 1);
  const skipped = count === 0 ? undefined : ({ reason: 'missed', firstMs, count } as const);
  const next = { state: settled(state, policy.timetable, dueMs), skipped };
  return isSkipped ? next : { ...next, run: { scheduledAtMs: dueMs, attempt: 1 } };
}

/** A returned occurrence is late, so `missed` applies to it. */
function planReturned(state: ScheduleState, policy: OccurrencePolicy, nowMs: number): Transition | undefined {
  const [run, ...rest] = state.returned ?? [];
  if (run === undefined) return undefined;
  const { scheduledAtMs: firstMs } = run;
  const next = { ...state, returned: rest.length === 0 ? undefined : rest };
  const isSuperseded = (policy.timetable.next(firstMs) ?? Number.POSITIVE_INFINITY) <= nowMs;
  const isMissed =
    policy.missed === 'skip' ? nowMs - firstMs > policy.graceMs : policy.missed === 'latest' && isSuperseded;
  if (isMissed && run.attempt === 1) return { state: next, skipped: { reason: 'missed', firstMs, count: 1 } };
  return { state: next, run };
}

/**
 * Takes a state over into the cluster `clusterId`. If it comes from another cluster, as after a restore, the occurrences that are
 * due may have run there. Like interrupted runs, they run only if the handler is safe to repeat.
 */
export function planTakeover(
  state: ScheduleState,
  policy: OccurrencePolicy,
  clusterId: string,
  nowMs: number,
): Transition {
  if (state.clusterId === undefined || policy.interrupted === 'retry') return { state: { ...state, clusterId } };
  const { settledUntilMs, returned = [] } = state;
  const timetable = joinTimetables(state.earlier, policy.timetable);
  const untilMs = Math.max(settledUntilMs, nowMs);
  const count = returned.length + timetable.count(settledUntilMs, untilMs);
  const firstMs = returned[0]?.scheduledAtMs ?? timetable.next(settledUntilMs) ?? untilMs;
  return {
    state: settled({ ...state, clusterId, returned: undefined }, policy.timetable, untilMs),
    skipped: count === 0 ? undefined : { reason: 'interrupted', firstMs, count },
  };
}

/** The occurrence of an interrupted run, unless it will be retried. */
export function skippedByInterruption(run: Attempt, policy: OccurrencePolicy): Skipped | undefined {
  if (policy.interrupted === 'retry' && run.attempt < ATTEMPTS_MAX) return undefined;
  return { reason: 'interrupted', firstMs: run.scheduledAtMs, count: 1 };
}

/** Makes `timetable` apply from `fromMs`. Occurrences of the stored one that are due by then remain due. */
export function withTimetable(state: ScheduleState | undefined, timetable: Timetable, fromMs: number): ScheduleState {
  if (state === undefined) return settled({ timetable: timetable.text, settledUntilMs: fromMs }, timetable, fromMs);
  const earlier = [...(state.earlier ?? []), { timetable: state.timetable, untilMs: fromMs }];
  const changed = { ...state, timetable: timetable.text, replaced: state.timetable, earlier, probedAtMs: undefined };
  return settled(changed, timetable, state.settledUntilMs);
}

/**
 * Gives back an attempt whose handler never started.
 *
 * @param before the state that the claim was to replace
 * @returns `undefined` if the claim was never stored, or another worker has retried the occurrence
 */
export function withReturned(
  state: ScheduleState,
  before: ScheduleState,
  run: RunStatus,
  policy: OccurrencePolicy,
): ScheduleState | undefined {
  const { scheduledAtMs, attempt } = run;
  const isLast = isSameRun(state.lastRun, run);
  const isSkipped = isSameRun(state.lastLost, run) && skippedByInterruption(run, policy) !== undefined;
  if (!isLast && !isSkipped) return undefined;
  const { lastRun, lastError } = isLast ? before : state;
  const restored = { ...state, lastRun, lastError, lastLost: isLast ? before.lastLost : undefined };
  // A restored interrupted run is retried anyway.
  if (isLast && attempt > 1 && lastRun?.scheduledAtMs === scheduledAtMs) return restored;
  if (before.requestedAtMs === scheduledAtMs)
    return { ...restored, requestedAtMs: state.requestedAtMs ?? scheduledAtMs };
  return { ...restored, returned: [...(state.returned ?? []), { scheduledAtMs, attempt }] };
}

export function isSameRun(one: RunStatus | undefined, other: RunStatus): boolean {
  return (
    one?.worker === other.worker && one.startedAtMs === other.startedAtMs && one.scheduledAtMs === other.scheduledAtMs
  );
}

/** Marks the occurrences up to `untilMs` as used, and drops the earlier timetables when they have none left. */
function settled(state: ScheduleState, timetable: Timetable, untilMs: number): ScheduleState {
  const nextAtMs = joinTimetables(state.earlier, timetable).next(untilMs);
  const changedAtMs = Math.max(untilMs, ...(state.earlier ?? []).map((each) => each.untilMs));
  if (nextAtMs !== undefined && nextAtMs <= changedAtMs) return { ...state, settledUntilMs: untilMs, nextAtMs };
  return { ...state, settledUntilMs: changedAtMs, nextAtMs, earlier: undefined };
}

/** A handler that crashes its worker must not take down one worker after another. */
const ATTEMPTS_MAX = 3;
