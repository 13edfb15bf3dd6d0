import { messageOf, RpcError } from '../base/index.js';
import { type Caller, type ClusterCallOptions, type ServiceClient, serviceClient } from '../rpc/index.js';
import { JobService, type JobUpdate, type WaitRequest } from './protocol/messages.js';

export type JobServiceClient = ServiceClient<typeof JobService.methods, ClusterCallOptions>;

/** Returns the directors' job service as the handles of jobs use it. Its `wait` takes exactly one job. */
export function directorsOf(client: Caller<ClusterCallOptions>): JobServiceClient {
  return serviceClient(SERVICE, client);
}

/**
 * Resolves when the job has ended or is gone, and with `seen` also when it has other progress. The client merges the waits and
 * carries them through outages: see `src/client/job-polls.ts`.
 */
export async function nextUpdate(
  directors: JobServiceClient,
  job: WaitRequest['jobs'][number],
  signal: AbortSignal | undefined,
): Promise<JobUpdate> {
  try {
    const [update] = await directors.wait({ jobs: [job] }, { signal });
    return update as JobUpdate;
  } catch (error) {
    throw signal?.aborted === true ? waitEnded(signal.reason) : error;
  }
}

function waitEnded(cause: unknown): RpcError {
  return RpcError.of('CANCELLED_BY_CALLER', `the wait has ended, but not the job: ${messageOf(cause)}`, { cause });
}

const SERVICE: typeof JobService = {
  ...JobService,
  methods: {
    ...JobService.methods,
    wait: { ...JobService.methods.wait, isSharedPoll: true },
    // A cancelled handler must be able to cancel the jobs that it has submitted.
    change: { ...JobService.methods.change, isCleanup: true },
  },
};
