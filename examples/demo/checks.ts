/** The demo's checks. Each takes the observed results and returns a description of what is wrong, or `undefined`. */

export interface IndexSums {
  readonly terms: ReadonlyMap<string, number>;
  readonly bytes: number;
}

/** Checks that the workers counted the same terms and bytes as a single process. */
export function checkIndex(expected: IndexSums, actual: IndexSums): string | undefined {
  if (expected.terms.size === 0) return 'the texts have no terms: nothing can be compared';
  const names = new Set([...expected.terms.keys(), ...actual.terms.keys()]);
  const different = [...names].filter((term) => expected.terms.get(term) !== actual.terms.get(term));
  if (different.length > 0) {
    const examples = different
      .slice(0, 3)
      .map((term) => `"${term}" ${actual.terms.get(term) ?? 0} instead of ${expected.terms.get(term) ?? 0}`);
    return `${different.length} of ${names.size} terms differ from the count of a single process: ${examples.join(', ')}`;
  }
  if (actual.bytes !== expected.bytes) return `the workers saw ${actual.bytes} of ${expected.bytes} bytes`;
  return undefined;
}

/** Checks that every worker got some of the work, if there was enough for all. */
export function checkShares(what: string, shares: ReadonlyMap<string, number>): string | undefined {
  const total = [...shares.values()].reduce((sum, share) => sum + share, 0);
  if (total < shares.size * PARTS_PER_WORKER_MIN) return undefined;
  const idle = [...shares].filter(([, share]) => share === 0).map(([id]) => id);
  return idle.length === 0 ? undefined : `${idle.join(' and ')} got none of ${total} ${what}`;
}

export interface LoadOutcome {
  readonly calls: number;
  readonly failed: number;
  readonly firstFailure: string | undefined;
  /** Number of answers from processes that are not workers of the demo. */
  readonly foreign: number;
}

/** Checks that there were calls, and that the workers of the demo answered all of them. */
export function checkLoad({ calls, failed, firstFailure, foreign }: LoadOutcome): string | undefined {
  if (failed > 0) return `${failed} of ${calls + failed} calls failed, the first with: ${firstFailure ?? 'no message'}`;
  if (calls === 0) return 'no call was answered';
  if (foreign > 0) return `${foreign} calls were answered by a process that is not a worker of the demo`;
  return undefined;
}

export interface RestartOutcome extends LoadOutcome {
  readonly worker: string;
  /** The signal that ended the worker, or its exit code. */
  readonly endedBy: string | undefined;
  /** Number of answers between the worker's exit and its return. */
  readonly callsWhileGone: number;
  /** Number of answers from the killed process after its exit, which must be 0. */
  readonly callsAfterDeath: number;
  readonly callsAfterReturn: number;
}

/**
 * Checks that the worker was killed under load without a failed call, that others answered meanwhile, and that the
 * restarted worker answers calls again.
 */
export function checkRestart(outcome: RestartOutcome): string | undefined {
  const { worker, endedBy, callsWhileGone, callsAfterDeath, callsAfterReturn } = outcome;
  if (endedBy !== 'SIGKILL') return `${worker} should have been killed, but exited ${endedBy ?? 'on its own'}`;
  const load = checkLoad(outcome);
  if (load !== undefined) return load;
  if (callsAfterDeath > 0) return `${callsAfterDeath} calls were answered by ${worker} after it was dead`;
  if (callsWhileGone === 0) return `no call was answered while ${worker} was down`;
  if (callsAfterReturn === 0) return `${worker} answered no calls after its restart`;
  return undefined;
}

export interface FailoverOutcome {
  readonly director: string;
  readonly successor: string;
  readonly endedBy: string | undefined;
  readonly acknowledged: number;
  readonly failed: number;
  readonly firstFailure: string | undefined;
  readonly writtenMeanwhile: number;
  /** Number of acknowledged writes that are lost. */
  readonly missing: number;
}

/**
 * Checks that the leader was killed, another director took over, writes continued, and no acknowledged write was lost.
 */
export function checkFailover(
  outcome: FailoverOutcome,
  failedCalls: number,
  firstFailedCall: string | undefined,
): string | undefined {
  const { director, successor, endedBy, acknowledged, failed, firstFailure, writtenMeanwhile, missing } = outcome;
  if (endedBy !== 'SIGKILL') return `${director} should have been killed, but exited ${endedBy ?? 'on its own'}`;
  if (successor === director) return `${director} leads although it is dead`;
  if (missing > 0) return `${missing} of ${acknowledged} acknowledged writes are lost`;
  if (failed > 0) return `${failed} writes failed, the first with: ${firstFailure ?? 'no message'}`;
  if (writtenMeanwhile === 0) return `nothing was written while ${director} was down`;
  if (failedCalls > 0) {
    return `${failedCalls} calls to workers failed, the first with: ${firstFailedCall ?? 'no message'}`;
  }
  return undefined;
}

/** Checks that the restarted workers ran all jobs. A job's result is the process id of its worker. */
export function checkJobs(results: readonly number[], workerPids: readonly number[]): string | undefined {
  const foreign = results.filter((pid) => !workerPids.includes(pid)).length;
  return foreign === 0 ? undefined : `${foreign} of ${results.length} jobs did not run on a restarted worker`;
}

/** Checks that every node ended with exit code 0. */
export function checkExits(exits: ReadonlyMap<string, string>): string | undefined {
  const wrong = [...exits].filter(([, exit]) => exit !== 'code 0').map(([id, exit]) => `${id} with ${exit}`);
  return wrong.length === 0 ? undefined : `not every node exited with code 0: ${wrong.join(', ')}`;
}

/** With fewer parts per worker than this, an idle worker is not an error. */
const PARTS_PER_WORKER_MIN = 4;
