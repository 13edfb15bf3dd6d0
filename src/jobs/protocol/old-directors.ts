import { asOperationError, clusterError, RpcError } from '../../base/index.js';

/** The error of a job call while `director` runs a release without jobs. */
export function upgradeNeeded(director: string, maybeExecuted = false, needs = 'jobs need Flotilla 0.4.0'): RpcError {
  const message = `${needs} on all directors: upgrade ${director}`;
  return asOperationError(clusterError('FAILED_PRECONDITION', message, { maybeExecuted }));
}

export function childrenNeedUpgrade(director: string): RpcError {
  return upgradeNeeded(director, false, "listing a job's children needs Flotilla 0.6.0");
}

/** Replaces the error with which a director of such a release answers a job call. Other errors are returned unchanged. */
export function explainOldDirector(error: unknown): unknown {
  // A 0.4.0 follower passes on the code of its leader's error, but not the reason.
  if (!(error instanceof RpcError) || error.code !== 'UNIMPLEMENTED') return error;
  // Only the message tells whether the director that was asked is old, or the leader to which it has forwarded the call.
  const [, director] = /(\S+) serves no method/.exec(error.message) ?? [];
  if (director === undefined) return error;
  const isForChildren = error.message.includes('flotilla.jobs.children');
  return isForChildren ? childrenNeedUpgrade(director) : upgradeNeeded(director, error.maybeExecuted);
}
