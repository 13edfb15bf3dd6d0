import type { CallOptions } from '../../rpc/index.js';

/**
 * The clock time at which a call ends, or `Infinity`.
 *
 * @param defaultTimeoutMs the timeout of a call that has none in its options; 0 for no timeout
 */
export function deadlineOf(options: CallOptions | undefined, startedAtMs: number, defaultTimeoutMs: number): number {
  const timeoutMs = options?.timeoutMs ?? defaultTimeoutMs;
  const ownDeadlineMs = timeoutMs === 0 ? Number.POSITIVE_INFINITY : startedAtMs + timeoutMs;
  return Math.min(ownDeadlineMs, options?.context?.deadline ?? Number.POSITIVE_INFINITY);
}

/** The option `timeoutMs` for a deadline. 0 would mean no deadline, so a call without time left gets the smallest positive number. */
export function timeoutUntil(deadlineMs: number, nowMs: number): number {
  return deadlineMs === Number.POSITIVE_INFINITY ? 0 : Math.max(deadlineMs - nowMs, Number.EPSILON);
}
