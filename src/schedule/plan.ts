import type { JobState } from './state.js';
import { latestOccurrence, type Timetable } from './timetable.js';

/** The validated job options that decide which occurrences run. */
export interface OccurrencePolicy {
  readonly timetable: Timetable;
  readonly missed: 'latest' | 'all' | 'skip';
  readonly graceMs: number;
  readonly interrupted: 'skip' | 'retry';
}

export type JobStep =
  | { readonly type: 'run'; readonly scheduledAtMs: number; readonly attempt: number }
  | { readonly type: 'skip'; readonly untilMs: number }
  | { readonly type: 'wait'; readonly untilMs: number };

/** Decides the next step for a job that no worker is running. */
export function planNext({ settledUntilMs, lastRun }: JobState, policy: OccurrencePolicy, nowMs: number): JobStep {
  if (policy.interrupted === 'retry' && lastRun?.outcome === 'interrupted' && lastRun.attempt < ATTEMPTS_MAX) {
    return { type: 'run', scheduledAtMs: lastRun.scheduledAtMs, attempt: lastRun.attempt + 1 };
  }
  const firstMs = policy.timetable.next(settledUntilMs) ?? Number.POSITIVE_INFINITY;
  if (firstMs > nowMs) return { type: 'wait', untilMs: firstMs };
  if (policy.missed === 'all') return { type: 'run', scheduledAtMs: firstMs, attempt: 1 };
  const latestMs = latestOccurrence(policy.timetable, firstMs, nowMs);
  const isMissed = nowMs - latestMs > policy.graceMs || latestMs < (lastRun?.endedAtMs ?? 0);
  if (policy.missed === 'skip' && isMissed) return { type: 'skip', untilMs: latestMs };
  return { type: 'run', scheduledAtMs: latestMs, attempt: 1 };
}

/** A job that crashes its worker must not take down one worker after another. */
const ATTEMPTS_MAX = 3;
