import type { RpcError } from '../../../src/index.js';
import { isShed } from '../../../src/rpc/index.js';
import type { EndedCall } from './use/calls.js';

/** An idempotent call that has failed before its deadline. */
export interface EarlyFailure {
  readonly error: Pick<RpcError, 'reason' | 'attempts'>;
  /** The worker instances that the client listed as active both when the call began and when it failed. */
  readonly activeInstances: readonly string[];
  /** The instances whose address has served a draining process. Without a leader, their records stay active. */
  readonly drainedInstances: readonly string[];
  /** How many worker processes have ended recently enough to have received the call. */
  readonly endedWorkers: number;
}

/**
 * Whether the client was allowed to give up: all attempts may have run, two processes have ended while they ran the
 * call, or there was no worker to wait for. A listed worker that was killed is no excuse, because the client cannot
 * distinguish it from an interrupted network.
 */
export function mayFailEarly(failure: EarlyFailure): boolean {
  const { error, activeInstances, drainedInstances, endedWorkers } = failure;
  const { reason, attempts = [] } = error;
  const executed = attempts.filter(({ maybeExecuted }) => maybeExecuted).length;
  if (executed >= ATTEMPTS_MAX || (executed >= 2 && endedWorkers >= 2)) return true;
  // A full list omits attempts, so the last one may have been the third that ran.
  if (attempts.length >= LISTED_MAX && attempts.at(-1)?.maybeExecuted === true) return true;
  if (reason !== 'NO_WORKER' && reason !== 'DRAINING') return false;
  // After a connection error, a call waits a minute for a worker to register, which is longer than any timeout here.
  if (attempts.some((attempt) => CONNECTION_ERRORS.includes(attempt.reason))) return false;
  // Without a connection error, rejections use up attempts too.
  if (reason === 'DRAINING' && attempts.length >= ATTEMPTS_MAX) return true;
  return activeInstances.every((instance) => drainedInstances.includes(instance));
}

/** No call of any kind may be shed without an overload, however little time it has left. */
export function isShedWithoutOverload({ error, sawOverload }: EndedCall): boolean {
  return error !== undefined && isShed(error) && sawOverload !== true;
}

/** A period in which a process was not allowed to run. */
export interface Suspension {
  readonly startMs: number;
  endMs?: number;
}

/**
 * Whether the suspensions of a worker explain why it has just shed a call with more than {@link SHED_SLACK_MS} left. A worker
 * expects a call to take as long as its recent calls, or twice as long if they were late, and a suspension makes those slow.
 */
export function isExplainedBySuspension(
  { timeoutMs, leftMs = 0 }: Pick<EndedCall, 'timeoutMs' | 'leftMs'>,
  suspensions: readonly Suspension[],
  nowMs: number,
): boolean {
  const startedMs = nowMs - (timeoutMs - leftMs);
  // A starved worker is suspended repeatedly, and one handler can span all of those periods.
  let suspendedMs = 0;
  let sinceMs = startedMs;
  for (const { startMs, endMs = nowMs } of suspensions.toReversed()) {
    if (endMs < sinceMs - CATCH_UP_MS) break;
    suspendedMs += endMs - startMs;
    sinceMs = Math.min(sinceMs, startMs);
  }
  return leftMs <= SHED_SLACK_MS + 2 * suspendedMs;
}

/** A worker's current process. */
export interface WorkerProcess {
  readonly id: string;
  readonly instance: string | undefined;
  /** When the last fault of the worker, of the clients or of the link between them ended; 0 if there was none. */
  readonly wellSinceMs: number;
}

/**
 * Finds a worker that refutes `NO_WORKER`: the client has known its process, and can reach it. Whether the registry still
 * lists it does not matter, and neither does the state of the directors.
 *
 * @param settledMs a fault that has ended before this time is no excuse
 */
export function reachableWorker(
  workers: readonly WorkerProcess[],
  knownInstances: readonly string[],
  settledMs: number,
): WorkerProcess | undefined {
  return workers.find(
    ({ instance = '', wellSinceMs }) => knownInstances.includes(instance) && wellSinceMs <= Math.max(0, settledMs),
  );
}

/** The time that a shed call may have left: twice the longest handler, a round trip and the worker's margin. */
export const SHED_SLACK_MS = 1_000;
/** The time in which a resumed worker starts the calls that have piled up. */
const CATCH_UP_MS = 1_000;
const CONNECTION_ERRORS = ['CONNECTION_LOST', 'NOT_CONNECTED', 'CONNECT_FAILED'];
/** The default of `retry.attemptsMax`. */
const ATTEMPTS_MAX = 3;
/** How many attempts an error lists. */
const LISTED_MAX = 10;
