/** Operations on the jobs of a method that match a selection. */
import { LIMITS, operationError, RpcError } from '../base/index.js';
import type { JobServiceClient } from './directors.js';
import type { JobSelection } from './options.js';
import { hasEnded, isUnsuccessful, type JobStatus } from './protocol/status.js';

/** Returns the number of jobs that were changed. A job keeps its sequence, so one that fails again is not retried twice. */
export async function changeJobs(
  directors: JobServiceClient,
  method: string,
  action: 'cancel' | 'retry',
  selection: JobSelection,
): Promise<number> {
  const applies = (state: JobStatus['state']): boolean =>
    action === 'cancel' ? !hasEnded(state) : isUnsuccessful(state);
  if (selection.state !== undefined && !applies(selection.state)) {
    throw operationError('INPUT_INVALID', `cannot ${action} jobs whose state is ${selection.state}`);
  }
  const change = async ({ id, atMs }: JobStatus): Promise<boolean> => {
    const { status } = await directors.change({ method, id, action, atMs });
    return action === 'cancel' ? status?.state === 'cancelled' : status !== undefined;
  };
  let changed = 0;
  let after: number | undefined;
  do {
    const page = await directors.list({ ...selection, method, after, limit: PAGE_JOBS });
    const outcomes = await Promise.allSettled(page.filter(({ state }) => applies(state)).map(change));
    for (const outcome of outcomes) {
      // A job that cannot be changed, for example because its submitter's certificate is revoked, must not block the rest.
      if (outcome.status === 'rejected' && RpcError.from(outcome.reason).reason !== 'FORBIDDEN') throw outcome.reason;
      if (outcome.status === 'fulfilled' && outcome.value) changed += 1;
    }
    after = page[PAGE_JOBS - 1]?.sequence;
  } while (after !== undefined);
  return changed;
}

const PAGE_JOBS = LIMITS.jobsPerRequestMax / 4;
